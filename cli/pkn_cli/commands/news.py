"""`pkn news`."""

from __future__ import annotations

import json
import sys
from collections.abc import Sequence
from dataclasses import replace

import click

from pkn_cli import options
from pkn_cli.client import read
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.numbers import remember_items
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import ago, count
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import id_of
from pkn_cli.output.news import print_news
from pkn_cli.output.references import claimed_name, key_ref
from pkn_cli.output.sign_offs import print_to_read
from pkn_cli.output.tables import line_number
from pkn_protocol.control.news import (
    DEFAULT_LINES,
    FOLLOW_NEWS,
    MARK_SEEN,
    MAX_LINES,
    NEWS,
    MemberChange,
    News,
    NewsFilter,
    SeenRequest,
)


@command(
    "news",
    prints="one line for each piece of news: reference, person and event, title, kind and age. "
    "Mentions, answers and suggestions come first.",
    examples=["pkn news", "pkn news --peek --json", "pkn news --follow", "pkn news --history"],
)
@click.option("-f", "--follow", is_flag=True, help="Keep showing news until Ctrl-C.")
@click.option("--peek", is_flag=True, help="Do not mark the news as seen.")
@click.option(
    "--all", "every", is_flag=True, help="Show one line for each item, even for many by one person."
)
@click.option(
    "--limit",
    type=click.IntRange(1, MAX_LINES),
    default=DEFAULT_LINES,
    metavar="N",
    help=f"Show at most N lines (default {DEFAULT_LINES}); the rest stays for next time.",
)
@click.option("--history", is_flag=True, help="Show the news that you have seen, the latest first.")
@options.team()
@options.ready()
def news(
    app: App,
    follow: bool,
    peek: bool,
    every: bool,
    limit: int,
    history: bool,
    circle: str | None,
    ready: bool,
) -> None:
    """Show what is new since you last looked.

    News counts as seen once it is printed, even into a pipe; --peek changes that. More than five items by one
    person share a line, and so do the ratings of an item. Retracted items and replaced versions are left out.

    In a team, it is news too when somebody trashes, restores or erases an item. If they erase your words,
    the news names the private copy that your machine has kept.

    Your daemon asks no peer for this, so nobody learns what you have seen.
    """
    if history and follow:
        raise click.UsageError("--history and --follow cannot be used together")
    if ready and not follow:
        raise click.UsageError("--ready needs --follow")
    wanted, peek = NewsFilter(limit, not every, circle, history), peek or history
    if follow:
        _follow(app, wanted, peek=peek, ready=ready)
        return
    reply = app.client.json(NEWS, wanted)
    found = read(News, reply)
    if app.json:
        app.print_json(reply)
    else:
        _print(app, found, following=False)
    sys.stdout.flush()
    if found.lines or found.has_people:
        if not peek:
            _mark_seen(app, found, circle)
        if found.left:
            app.note(
                f"{count(found.left, 'more line')}" + ("; --limit N shows more" if peek else " next time")
            )
    elif history:
        app.note("the history is empty")
    else:
        app.note(
            f"nothing {'else ' * bool(found.to_read)}new"
            + ("" if found.looked is None else f"; you looked {ago(found.looked)}")
        )
        if not peek:
            _mark_seen(app, found, circle)


def _follow(app: App, wanted: NewsFilter, *, peek: bool, ready: bool) -> None:
    for event in app.client.lines(FOLLOW_NEWS, wanted, ready=app.say_ready if ready else None):
        if event.get("event") != "news":
            continue
        reply = event.get("news") or {}
        found = read(News, reply)
        if app.json:
            for line in reply.get("lines") or ():
                click.echo(json.dumps(line))
            # Scripts expect only items on stdout, but news of people are marked as seen with them.
            if found.has_people and not peek:
                click.echo(json.dumps({"news": {**reply, "lines": []}}), err=True)
        else:
            _print(app, found, following=True)
        sys.stdout.flush()
        if (found.lines or found.has_people) and not peek:
            _mark_seen(app, found, wanted.circle)
    raise Failure(
        "cut-off", "pknd has stopped", f"start it with: {typed('up')}, and then run this command again"
    )


def _print(app: App, found: News, *, following: bool) -> None:
    print_to_read(app, found.to_read)
    for friend in found.joined:
        name = sanitized(friend.name) or key_ref(friend.id)
        event = (
            f"{name} let you in by their invitation"
            if friend.inviter
            else f"{name} joined by your invitation"
        )
        app.advise(f"{event}; you trust each other now")
    _print_members(app, found.members)
    for new in found.roles:
        app.advise(sanitized(f"{new.admin} changed your role in {new.circle} to {new.role}"))
    for late in found.refused:
        app.advise(
            sanitized(
                f"{late.remover} tried to remove {', '.join(late.people)} from {late.circle};"
                f" this machine refused that, because {late.remover} had been removed or demoted"
            )
        )
    for one in found.trusting:
        name = claimed_name(one.name) if one.name else key_ref(one.id)
        app.advise(f"{name} trusts you; to trust them back: {typed('trust {}', key_ref(one.id))}")
    numbered = not following and remember_items(app.home, [id_of(line.item) for line in found.lines])
    for number, line in enumerate(found.lines, 1):
        print_news(line, line_number(number, len(found.lines)) if numbered else "")


def _print_members(app: App, changes: Sequence[MemberChange]) -> None:
    newcomers: dict[str, list[str]] = {}
    for one in changes:
        name, circle = claimed_name(one.name) if one.claimed else sanitized(one.name), sanitized(one.circle)
        if one.present:
            newcomers.setdefault(circle, []).append("you" if one.own else name)
            continue
        cause = sanitized(replace(one, name=name).cause)
        if one.own or one.added_by or not (cause or one.asked):
            out = "you are" if one.own else f"{name} is"
            app.advise(f"{out} no longer in {circle}" + (f": {cause}" if cause else ""))
        else:
            app.advise(f"{cause} from {circle}" if cause else f"{name} has left {circle}")
        if one.ends_links:
            app.advise(f"the links to {circle} no longer work; make a new one for newcomers")
        if one.trusted:
            untrust = typed("untrust {}", key_ref(one.id))
            app.advise(f"{name} still reads all that you publish to trusted people; to end that: {untrust}")
    for circle, names in newcomers.items():
        app.advise(f"{', '.join(names)} joined {circle}")


def _mark_seen(app: App, found: News, circle: str | None) -> None:
    entries = tuple(line.item.item for line in found.lines if line.item.feed)
    app.client.json(MARK_SEEN, SeenRequest(found.upto, circle, entries or None))
    if not app.json and (unread := sum(line.count - 1 for line in found.lines if line.feed)):
        app.note(f"{count(unread, 'more entry', 'more entries')} to read: {typed('feed read --unread')}")
