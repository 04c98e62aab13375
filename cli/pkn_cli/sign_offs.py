"""The options of `pkn comment` that ask for, give and end signatures."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Any

import click

from pkn_cli.context import App, typed
from pkn_cli.failures import Failure
from pkn_cli.output.amounts import count
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.sign_offs import sharing_advice
from pkn_cli.writing import text_given
from pkn_protocol.control import sign_offs

_ACTS = {
    "read": ("Sign that you have read this version.", ()),
    "approve": ("Approve this version, as an admin.", ()),
    "please-read": ("Ask the team to read this version.", ("by", "person", "again")),
    "remind": ("Remind those who have not signed.", ("person", "request", "share")),
    "end-request": ("End a request to read.", ("request",)),
}
"""The help of each act, and the options that go with it."""
_OPTIONS = (
    *(click.option(f"--{act}", is_flag=True, help=words) for act, (words, _) in _ACTS.items()),
    click.option("--by", metavar="YYYY-MM-DD", help="Ask them to read it by this day."),
    click.option(
        "--person",
        "people",
        multiple=True,
        metavar="NAME",
        help="Ask or remind only this member; repeatable.",
    ),
    click.option("--again", is_flag=True, help="Ask those who have signed the same text, too."),
    click.option("--share", is_flag=True, help="Give the present text to newer members who lack it."),
    click.option("--request", metavar="REF", help="Remind of, or end, this request instead of your newest."),
)


def sign_off_options(function: Callable[..., None]) -> Callable[..., None]:
    for option in reversed(_OPTIONS):
        function = option(function)
    return function


def note_shown(app: App, item: str, shown: tuple[str, ...], since: tuple[str, ...] = ()) -> None:
    """Tell the daemon which text the user has seen, since they sign no other."""
    # The text is printed already, and an older daemon has no such route.
    with suppress(Failure):
        app.client.json(sign_offs.NOTE_SHOWN.of(item), sign_offs.ShownText(shown, since))


def _known(app: App, item: str) -> tuple[str, ...]:
    """Return the versions to sign. Raises Failure unless the user has read, written or named them."""
    found = app.client.call(sign_offs.TO_SIGN.of(item))
    if found.is_known:
        return found.text.versions
    ref, earlier = item_ref(found.item), found.earlier
    step = f"read it, and try again: {typed(f'show {ref}')}"
    if earlier is None or not earlier.numbers:
        raise Failure("conflict", f"you have not read {found.text.words} on this machine", step)
    if len(earlier.numbers) == len(found.text.numbers) == 1:
        step = f"read the changes, and try again: {typed(f'diff {ref} {earlier.numbers[0]}')}"
    raise Failure("conflict", f"you read {earlier.words}, and it has changed to {found.text.words}", step)


def write_sign_off(
    app: App, item: str, text: tuple[str, ...], given: Mapping[str, Any], *, has_others: bool
) -> bool:
    """Do the act that the options name, and print the result. False if they name none."""
    named = [name.replace("_", "-").replace("people", "person") for name, value in given.items() if value]
    if not named:
        return False
    act = next((one for one in named if one in _ACTS), None)
    if act is None:
        fitting = " or ".join(f"--{one}" for one, (_, options) in _ACTS.items() if named[0] in options)
        raise click.UsageError(f"--{named[0]} needs {fitting}")
    if other := next((one for one in named if one not in (act, *_ACTS[act][1])), None):
        raise click.UsageError(f"--{act} and --{other} cannot be used together")
    if has_others or (text and act != "please-read"):
        raise click.UsageError(
            f"--{act} is no comment, and takes {'no other mark' if has_others else 'no TEXT'}"
        )
    if act == "please-read":
        note = text_given(text, "text") if text else ""
        asking = sign_offs.AskRequest(given["people"], given["by"], note, given["again"], _known(app, item))
        written = app.answer(sign_offs.ASK.of(item), asking)
        said = f"waiting for {count(written.people, 'person', 'people')} to read {written.text.words}"
    elif act == "remind":
        reminding = sign_offs.RemindRequest(given["request"], given["people"], given["share"])
        written = app.answer(sign_offs.REMIND.of(item), reminding)
        said = f"reminded {count(written.people - len(written.shut_out), 'person', 'people')}"
    elif act == "end-request":
        written = app.answer(sign_offs.END_REQUEST.of(item), sign_offs.RequestChoice(given["request"]))
        said = "request ended"
    else:
        route = sign_offs.SIGN if act == "read" else sign_offs.APPROVE
        written = app.answer(route.of(item), sign_offs.SignRequest(_known(app, item)))
        said = f"{'signed as read:' if act == 'read' else 'approved'} {written.text.words}"
    app.say(f"{item_ref(written.id)}  {title_of(written.title)}  ({said}{', unchanged' * written.unchanged})")
    for warning in written.warnings:
        app.note(f"pkn: {warning}")
    if written.shut_out:
        app.note(sharing_advice(written.item))
    return True
