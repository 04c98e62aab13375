"""`pkn signoff`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import click

from pkn_cli import options
from pkn_cli.command import DefaultGroup
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import count
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.sign_offs import print_record, print_to_read, sharing_advice
from pkn_cli.writing import text_given
from pkn_protocol.control import sign_offs

_PRINTS = "a reference, the item's title, and what was done."
_by = click.option("--by", metavar="YYYY-MM-DD", help="Ask them to read it by this day.")
_people = click.option(
    "--person", "people", multiple=True, metavar="NAME", help="Only this member; repeatable."
)
_again = click.option("--again", is_flag=True, help="Ask those who have signed the same text, too.")
_share = click.option("--share", is_flag=True, help="Give the present text to newer members who lack it.")
_request = click.option("--request", metavar="REF", help="This request instead of the newest.")


@click.group("signoff", cls=DefaultGroup, default="list")
def signoff() -> None:
    """Ask a team to read a page; sign or approve it.

    A request stays in each member's pkn news until they sign. You sign, approve or ask for only a text that
    you have read, written, or named as ITEM@3.
    """


@signoff.command("request", prints=_PRINTS, examples=["pkn signoff request Safety --by 2027-03-19"])
@click.argument("item")
@click.argument("text", nargs=-1)
@options.combined(_by, _people, _again)
def ask(
    app: App, item: str, text: tuple[str, ...], by: str | None, people: tuple[str, ...], again: bool
) -> None:
    """Ask the team to read and sign this version. TEXT is a note to them."""
    note = text_given(text, "text") if text else ""
    done = app.answer(
        sign_offs.ASK.of(item), sign_offs.AskRequest(people, by, note, again, _known(app, item))
    )
    _print(app, done, f"waiting for {count(done.people, 'person', 'people')} to read {done.text.words}")


@signoff.command("sign", prints=_PRINTS, examples=["pkn signoff sign Safety"])
@click.argument("item")
def sign(app: App, item: str) -> None:
    """Sign that you have read this version."""
    done = app.answer(sign_offs.SIGN.of(item), sign_offs.SignRequest(_known(app, item)))
    _print(app, done, f"signed as read: {done.text.words}")


@signoff.command("approve", prints=_PRINTS, examples=["pkn signoff approve Safety@3"])
@click.argument("item")
def approve(app: App, item: str) -> None:
    """Approve this version, as an admin."""
    done = app.answer(sign_offs.APPROVE.of(item), sign_offs.SignRequest(_known(app, item)))
    _print(app, done, f"approved {done.text.words}")


@signoff.command("remind", prints=_PRINTS, examples=["pkn signoff remind Safety"])
@click.argument("item")
@options.combined(_people, _request, _share)
def remind(app: App, item: str, people: tuple[str, ...], request: str | None, share: bool) -> None:
    """Remind those who have not signed."""
    done = app.answer(sign_offs.REMIND.of(item), sign_offs.RemindRequest(request, people, share))
    _print(app, done, f"reminded {count(done.people - len(done.shut_out), 'person', 'people')}")


@signoff.command("end", prints=_PRINTS, examples=["pkn signoff end Safety"])
@click.argument("item")
@_request
def end(app: App, item: str, request: str | None) -> None:
    """End a request to read."""
    _print(app, app.answer(sign_offs.END_REQUEST.of(item), sign_offs.RequestChoice(request)), "request ended")


@signoff.command("list", prints="a line for each member or request.", examples=["pkn signoff list Safety"])
@click.argument("item", required=False)
@_request
def list_signatures(app: App, item: str | None, request: str | None) -> None:
    """List who has signed ITEM, or else the requests that wait for you."""
    if item is not None:
        print_record(app, app.answer(sign_offs.RECORD.of(item), sign_offs.RequestChoice(request)))
    elif request is not None:
        raise click.UsageError("--request needs ITEM")
    elif waiting := app.answer(sign_offs.TO_READ).requests:
        print_to_read(app, waiting)
    else:
        app.note(f"no request waits for you; to see who has signed a page: {typed('signoff list ITEM')}")


def _known(app: App, item: str) -> tuple[str, ...]:
    """Return the versions to sign. Raises Failure unless the user has read, written or named them."""
    found = app.client.call(sign_offs.TO_SIGN.of(item))
    if found.is_known:
        return found.text.versions
    ref, earlier = item_ref(found.item), found.earlier
    step = f"read it, and try again: {typed('show {}', ref)}"
    if earlier is None or not earlier.numbers:
        raise Failure("conflict", f"you have not read {found.text.words} on this machine", step)
    if len(earlier.numbers) == len(found.text.numbers) == 1:
        step = f"read the changes, and try again: {typed('diff {} {}', ref, earlier.numbers[0])}"
    raise Failure("conflict", f"you read {earlier.words}, and it has changed to {found.text.words}", step)


def _print(app: App, written: sign_offs.SignOffWritten, said: str) -> None:
    app.say(f"{item_ref(written.id)}  {title_of(written.title)}  ({said}{', unchanged' * written.unchanged})")
    for warning in written.warnings:
        app.note(f"pkn: {warning}")
    if written.shut_out:
        app.note(sharing_advice(written.item))


_ACTS = {
    "read": (sign, ()),
    "approve": (approve, ()),
    "please-read": (ask, ("by", "person", "again")),
    "remind": (remind, ("person", "request", "share")),
    "end-request": (end, ("request",)),
}
"""Released flags of `pkn comment`, each with its subcommand and options."""
comment_options = options.hidden(
    *(click.option(f"--{act}", is_flag=True) for act in _ACTS), _by, _people, _again, _share, _request
)


def run_comment_options(
    item: str, text: tuple[str, ...], given: Mapping[str, Any], *, has_others: bool
) -> bool:
    """Run the subcommand that `comment_options` name. False if they name none."""
    named = [name.replace("_", "-").replace("people", "person") for name, value in given.items() if value]
    if not named:
        return False
    act = next((one for one in named if one in _ACTS), None)
    if act is None:
        fitting = " or ".join(f"--{one}" for one, (_, flags) in _ACTS.items() if named[0] in flags)
        raise click.UsageError(f"--{named[0]} needs {fitting}")
    if other := next((one for one in named if one not in (act, *_ACTS[act][1])), None):
        raise click.UsageError(f"--{act} and --{other} cannot be used together")
    if has_others or (text and act != "please-read"):
        raise click.UsageError(
            f"--{act} is no comment, and takes {'no other mark' if has_others else 'no TEXT'}"
        )
    subcommand, values = _ACTS[act][0], {**given, "item": item, "text": text}
    arguments = {param.name: values[param.name] for param in subcommand.params if param.name in values}
    click.get_current_context().invoke(subcommand, **arguments)
    return True
