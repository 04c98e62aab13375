"""Sealed records of one batch, whose inner signatures are verified together."""

from __future__ import annotations

from pkn_protocol.records.circles import EpochKey
from pkn_protocol.records.codec import decode_record
from pknd.environment import Environment
from pknd.sync.intake import Intake
from tests.pknd.store.people import Person


async def test_a_false_signature_inside_costs_only_its_own_record(env: Environment, anna: Person) -> None:
    epoch = EpochKey(bytes(32))
    notes = [anna.note(f"Tide {number}", audience="trusted") for number in range(3)]
    notes[1] = decode_record(notes[1].block.replace(b"Tide", b"Tire"))
    sealed = [anna.sealed(note, epoch, number) for number, note in enumerate(notes)]
    await env.store.write(anna.join)
    intake = Intake(env, epochs=lambda: {epoch.tag: epoch}, near=frozenset, quota=lambda _author: None)
    try:
        taken = await intake.take([record.block for record in sealed], lambda _author: True)
    finally:
        intake.close()
    assert taken.added == [sealed[0], sealed[2]]
    assert taken.fault is not None
