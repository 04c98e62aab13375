"""Real daemons in a full mesh: what one publishes reaches all soon, and hardly anybody gets it twice."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from contextlib import AsyncExitStack
from itertools import combinations
from pathlib import Path

import pytest

from pkn_protocol.control.items import PublishRequest
from pkn_protocol.records.codec import decode_record
from pkn_protocol.records.ids import did_key
from pkn_protocol.records.model import Record
from pknd.network.sync.intake import Checked, Intake
from tests.support.inside import Inside, until

PEOPLE = ("Ann", "Ben", "Cem", "Dora", "Eli", "Fay")
NOTES = 40


def notes(one: Inside) -> int:
    return int(
        one.env.store.read_now(
            lambda db: db.execute("SELECT count(*) FROM record WHERE kind = 'note'").fetchone()[0]
        )
    )


def peers_in_step(one: Inside) -> int:
    return sum(peer.in_step.is_set() for peer in one.daemon.network.sync.peers().values())


async def test_a_record_comes_in_full_hardly_more_than_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    came: list[Record] = []
    check = Intake.check

    async def noted(intake: Intake, blocks: Sequence[bytes], *rules: Callable[..., bool]) -> Checked:
        came.extend(map(decode_record, blocks))
        return await check(intake, blocks, *rules)

    monkeypatch.setattr(Intake, "check", noted)
    # All daemons share one event loop, so each has a part of a machine's speed. With the real clock a slow
    # machine would make them ask for records that are on their way.
    began = time.time()
    monkeypatch.setattr(Inside, "now", lambda _: int((began + (time.time() - began) / len(PEOPLE)) * 1000))
    people = [Inside(name, tmp_path) for name in PEOPLE]
    async with AsyncExitStack() as stack:
        daemons = [await stack.enter_async_context(person.running()) for person in people]
        for one in daemons:
            for other, name in zip(daemons, PEOPLE, strict=True):
                if one is not other:
                    await one.social.people.trust(did_key(other.social.people.view.me), petname=name)
        for one, other in combinations(daemons, 2):
            await other.network.channel.dial("127.0.0.1", one.network.channel.port)
        await until("a full mesh", lambda: all(peers_in_step(one) == len(PEOPLE) - 1 for one in people))
        for number in range(NOTES):
            author = daemons[number % len(daemons)]
            await author.library.items.publish(
                PublishRequest(text=f"# Note {number}\n\ntext", audience="public")
            )
            await until("the note at all", lambda n=number: all(notes(p) == n + 1 for p in people))  # type: ignore[misc]
        # People write a few records about themselves meanwhile, which others replace soon.
        received = sum(record.kind == "note" for record in came)
        assert received >= NOTES * (len(PEOPLE) - 1)
        assert received / (NOTES * (len(PEOPLE) - 1)) <= 1.2
