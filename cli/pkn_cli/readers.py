"""Giving an item other readers, after showing the plan."""

from __future__ import annotations

from dataclasses import replace

from pkn_cli.asking import confirm
from pkn_cli.context import App
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.published import print_published
from pkn_cli.output.terminal import can_ask
from pkn_protocol.control.items import Published
from pkn_protocol.control.readers import CHANGE_READERS, ReadersRequest


def change_readers(app: App, item: str, request: ReadersRequest, circle: str | None) -> None:
    """Give an own item other readers. Print the plan on stderr, and then the new item as any edit does."""
    route, asks = CHANGE_READERS.of(item), not request.confirmed and can_ask()
    with StatusLine("reading", enabled=not app.json):
        planned = app.client.call(route, replace(request, dry_run=True))
    if asks or not app.json:
        for line in planned.plan:
            app.note(f"{line[:1].upper()}{line[1:]}.")
    if asks and planned.published is None:
        confirm("Go on?", otherwise="nothing was changed")
    with StatusLine("publishing", enabled=not app.json):
        reply = app.client.json(route, replace(request, confirmed=request.confirmed or asks))
    print_published(app, app.result(Published, reply["published"] | {"plan": reply["plan"]}))
