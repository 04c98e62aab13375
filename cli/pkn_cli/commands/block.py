"""The command `pkn block`."""

from __future__ import annotations

import click

from pkn_cli import options
from pkn_cli.command import command
from pkn_cli.confirmation import confirm
from pkn_cli.context import App
from pkn_cli.output.amounts import count
from pkn_cli.output.people import relationship_label
from pkn_cli.output.references import key_ref, person_name
from pkn_cli.output.terminal import can_ask
from pkn_cli.person_actions import PRINTS_PERSON, run_person_action
from pkn_protocol.control.people import BLOCK, PERSON, Trust


@command("block", prints=PRINTS_PERSON, examples=["pkn block mallory", "pkn block mallory --yes"])
@click.argument("person")
@options.yes("Do not ask whether this is the right person.")
def block(app: App, person: str, yes: bool) -> None:
    """Block a person, and delete their items here.

    Your daemon refuses their devices from now on, which they can notice, and you no longer vouch for them.
    On a terminal you are asked first.

    They leave the teams that you alone manage, whose links end. In other teams they go on reading you, and
    their past edits of common pages stay. The command lists what still joins you.

    Undo: pkn unblock; then pkn trust, pkn vouch and pkn team add, for what the block has ended.
    """
    if not yes and can_ask():
        target = app.client.call(PERSON.of(person))
        if target.trust is not Trust.BLOCKED:
            name = person_name(target.petname, target.name) or "no name"
            if target.circles:
                app.note("a block removes them from the teams that you alone manage, whose links then end")
            confirm(
                f"Block {name} ({key_ref(target.id)}, {relationship_label(target)}) "
                f"and delete {count(target.items, 'item')} of theirs here?",
                otherwise="nothing was changed",
            )
        # The full id: the user confirmed this person, and no other.
        person = target.id
    run_person_action(app, BLOCK.of(person), undo=["unblock"])
