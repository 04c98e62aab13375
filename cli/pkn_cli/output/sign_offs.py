"""Sign-offs in a terminal: the lines above a text, the inbox's requests, and the record."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import moment
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref, name_of
from pkn_cli.output.tables import print_table
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.control.sign_offs import (
    CLAIMED_TIMES,
    READ,
    SHUT_OUT,
    ReadRequest,
    Signer,
    SignOffRecord,
)
from pkn_protocol.control.summaries import Contributor

if TYPE_CHECKING:
    from pkn_cli.context import App


def _name(who: Contributor) -> str:
    return name_of(who, own=who.own)


def _names(people: Sequence[Contributor]) -> str:
    return ", ".join(map(_name, people))


def _request_words(request: ReadRequest, what: str) -> str:
    whom = _names(request.people) or f"everyone in {sanitized(request.circle)}"
    is_asked = request.waits and not request.asker.own
    asks = "asks you" if is_asked else f"asked {whom}"
    due = f" by {sanitized(request.due)}" if request.due else ""
    reminded = f" (reminded {moment(request.reminded)})" if request.reminded and is_asked else ""
    note = f": {sanitized(' '.join(request.note.split()))}" if request.note else ""
    return f"{_name(request.asker)} {asks} to read {what}{due}{reminded}{note}"


def standing_lines(item: ItemDetail) -> Iterator[str]:
    """Tell a reader of the approval, their own signature and the open requests."""
    if (standing := item.sign_offs) is None:
        return
    ref = item_ref(item.item)
    if approval := standing.approval:
        said = f"by {_name(approval.by)}, {moment(approval.time)}"
        if approval.text.is_current:
            yield f"approved {said}" + (f" · {item_ref(approval.id)}" if approval.by.own else "")
        else:
            difference = (
                f"; for the difference: {typed('diff {} --approved', ref)}" if approval.text.numbers else ""
            )
            yield f"not the approved text: {approval.text.words} was approved {said}{difference}"
    if (own := standing.own) and not own.text.is_current:
        changes = f"; for the changes: {typed('diff {} --signed', ref)}" if own.text.numbers else ""
        yield f"you {'signed' if own.mark == READ else 'confirmed'} another text, {own.text.words}{changes}"
    elif own and own.mark == READ:
        yield f"you signed it as read, {moment(own.time)} · {item_ref(own.id)}"
    for one in standing.requests:
        if one.waits or one.manages:
            yield _request_words(one, "this" if one.text.is_current or one.waits else one.text.words)
        if one.manages:
            yield f"{one.signed} of {one.asked} signed; for the names: {typed('signoff list {}', ref)}"
    if any(one.waits for one in standing.requests) and item.id in item.heads:
        # The reference names this very version, in case somebody edits meanwhile.
        exact = ref if len(item.shown) > 1 else f"{ref}@1" if item.id == item.item else item_ref(item.id)
        yield f"when you have read it: {typed('signoff sign {}', exact)}"


def print_to_read(app: App, requests: Sequence[ReadRequest]) -> None:
    for one in requests:
        ref = item_ref(one.item)
        if one.waits:
            app.advise(f"{ref}  {_request_words(one, title_of(one.title))}")
        if one.shut_out:
            app.advise(f"{ref}  {shut_out_words(one.item, one.shut_out, title_of(one.title))}")
    if any(one.waits for one in requests):
        app.note(f"a request stays until you sign: {typed('signoff sign ITEM')}")


def sharing_advice(item: str) -> str:
    return f"to send it with the present text: {typed('signoff remind {} --share', item_ref(item))}"


def shut_out_words(item: str, people: Sequence[Contributor], title: str = "it") -> str:
    problem = f"{_names(people)} joined without the past, and cannot open the request to read {title}"
    return f"{problem}; {sharing_advice(item)}"


def print_record(app: App, record: SignOffRecord) -> None:
    request, ref = record.request, item_ref(record.item)
    if request is not None:
        app.advise(_request_words(request, f"{request.text.words} of {title_of(record.title)}"))
        ended = f"; the request ended {moment(request.ended)}" if request.ended else ""
        app.say(f"{request.signed} of {request.asked} signed{ended}")
    rows = [_row(one) for one in sorted(record.signers, key=lambda one: one.signature is not None)]
    rows += [[_name(one.by), "approved", moment(one.time), one.text.words] for one in record.approvals]
    if not rows:
        app.note("nobody has signed it")
        return
    print_table(["name", "state", "when", "text"], rows, flexible=3)
    app.note(CLAIMED_TIMES)
    if request is not None and request.shut_out:
        app.note(shut_out_words(record.item, request.shut_out))
    if request is not None and not (request.ended or request.text.is_current):
        app.note(f"the text has changed; to ask again: {typed('signoff request {}', ref)}")
    for one in record.requests:
        if request is not None and one.id != request.id:
            command = typed("signoff list {} --request {}", ref, item_ref(one.id))
            app.note(f"for {one.text.words}, asked by {_name(one.asker)}, {moment(one.time)}: {command}")


def _row(one: Signer) -> list[str]:
    name = _name(one.person) + (" (has left)" if one.has_left else "")
    if one.signature is not None:
        return [name, "signed", moment(one.signature.time), one.signature.text.words]
    state = "cannot open it" if one.state == SHUT_OUT else "reminded" if one.reminded else "not signed"
    when = moment(one.reminded) if one.reminded else ""
    return [name, state, when, f"earlier: {one.earlier.text.words}" if one.earlier else ""]
