"""Giving an item or a folder other readers, after showing the plan."""

from __future__ import annotations

from dataclasses import replace

import click

from pkn_cli.asking import confirm
from pkn_cli.client import read
from pkn_cli.context import App
from pkn_cli.failures import AlreadyTold, Failure
from pkn_cli.output.amounts import count
from pkn_cli.output.deliveries import note_deletions, with_deliveries
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.published import print_published
from pkn_cli.output.references import item_ref
from pkn_cli.output.terminal import can_ask
from pkn_protocol.control.items import Published
from pkn_protocol.control.readers import CHANGE_READERS, ReadersChanged, ReadersRequest


def change_readers(app: App, item: str, request: ReadersRequest, circle: str | None) -> None:
    """Give an item or a circle's folder other readers. Print the plan on stderr, and then what is new."""
    route, asks = CHANGE_READERS.of(item), not request.confirmed and can_ask()
    # On a terminal the user reads what would be erased, and can say no.
    request = replace(request, circle=circle, others=request.others or asks)
    with StatusLine("reading", enabled=not app.json):
        try:
            planned = app.client.call(route, replace(request, dry_run=True))
        except Failure as failure:
            if not failure.is_unknown_key("others"):
                raise
            # A daemon from before an update erases nothing.
            request = replace(request, others=False)
            planned = app.client.call(route, replace(request, dry_run=True))
    if asks or not app.json:
        for line in planned.plan:
            app.note(sanitized(f"{line[:1].upper()}{line[1:]}."))
    if planned.pages == 0:
        # A page that changes meanwhile must not go without a question.
        request = replace(request, dry_run=True)
    elif asks and planned.published is None:
        question = "Update the copies?" if planned.updates else "Go on?"
        if planned.erases:
            question = "Erase this for good, and go on? (--keep makes a copy instead.)"
        confirm(question, otherwise="nothing was changed")
        if planned.new_readers and not request.signatures:
            names = sanitized(", ".join(planned.new_readers))
            question = f"Show the signatures, signed texts and comments to {names} too?"
            request = replace(request, signatures=click.confirm(question, err=True))
    # A copy erases nothing, but `others` decides which attachments it gets.
    others = planned.erases or (request.keep and request.others)
    with StatusLine("publishing", enabled=not app.json):
        reply = app.client.json(route, replace(request, confirmed=request.confirmed or asks, others=others))
    if circle is None:
        shown = with_deliveries(app, reply["published"] | {"plan": reply["plan"]})
        print_published(app, app.result(Published, shown))
        note_deletions(app)
        return
    done = read(ReadersChanged, reply)
    if app.json:
        app.print_json(with_deliveries(app, reply))
    else:
        for published in done.moved:
            print_published(app, published)
        for one in done.left:
            app.note(f"{item_ref(one.id)} {title_of(one.title)} stays: {sanitized(one.reason)}")
    note_deletions(app)
    if done.left:
        raise AlreadyTold(f"{count(len(done.left), 'item')} could not be moved")
