"""`pkn feed`: add, list, read, refresh, remove, export, serve."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Any

import click

from pkn_cli.client import read
from pkn_cli.command import DefaultGroup
from pkn_cli.context import App
from pkn_cli.descriptors import is_descriptor, readable_by_daemon
from pkn_cli.failures import AlreadyTold, no_file
from pkn_cli.feed_choice import choice_of, choice_options
from pkn_cli.numbers import remember_items
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import ago, count, size
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import age_of, title_of
from pkn_cli.output.references import item_ref
from pkn_cli.output.tables import print_table
from pkn_cli.output.terminal import accent, bold, columns
from pkn_cli.saving import save
from pkn_cli.work import run_work
from pkn_protocol.control.feeds import (
    ADD_FEED,
    DOWNLOAD,
    ENTRIES,
    FEEDS,
    FEEDS_AS_OPML,
    MARK_ENTRIES,
    REFRESH_FEEDS,
    REMOVE_FEED,
    SERVE_FEED,
    SERVED_FEEDS,
    STOP_FEED,
    AddedFeeds,
    AddFeedRequest,
    Download,
    DownloadRequest,
    Entries,
    EntryFilter,
    Feed,
    FeedChoice,
    FeedRemoval,
    RefreshedFeeds,
    RefreshFeedsRequest,
    SeenEntries,
)

_LIST_ENDINGS = (".opml", ".xml")
_TIME = re.compile(r"([0-9]{1,5})(m|h|d)")
_UNITS = {"m": 60_000, "h": 3_600_000, "d": 86_400_000}
_MAX_LISTED_PROBLEMS = 10


class _Time(click.ParamType[int]):
    """Time such as 30m, 4h or 1d, in milliseconds."""

    name = "time"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> int:
        found = _TIME.fullmatch(str(value))
        if found is None:
            self.fail(f"{value!r} is no time; write 30m, 4h or 1d", param, ctx)
        return int(found[1]) * _UNITS[found[2]]


@click.group("feed", cls=DefaultGroup, default="list")
def feed() -> None:
    """Follow blogs, news sites and podcasts.

    Their entries arrive in pkn news and pkn feed read, and pkn query finds them. They are private.
    """


@feed.command(
    "add",
    prints="the title of each new feed, its number, and how many entries came.",
    examples=["pkn feed add example.org", "pkn feed add subscriptions.opml --every 4h"],
)
@click.argument("sources", nargs=-1, required=True, metavar="URL|FILE.opml...")
@click.option("-t", "--tag", "tags", multiple=True, metavar="TAG", help="Tag all entries; repeatable.")
@click.option("--every", type=_Time(), metavar="TIME", help="Time between two looks, such as 30m, 4h or 1d.")
def add(app: App, sources: tuple[str, ...], tags: tuple[str, ...], every: int | None) -> None:
    """Follow feeds.

    URL is the address of a feed, or of a site's own page, which names its feed. FILE.opml is a list that
    another reader of feeds has exported; its folders become tags.

    Your daemon then looks at each feed every hour (setting feed_hours). The site sees your IP address and the
    times.
    """
    replies = [_add(app, source, tags, every) for source in sources]
    if app.json:
        app.print_json(replies[0] if len(replies) == 1 else replies)


def _add(app: App, source: str, tags: tuple[str, ...], every: int | None) -> object:
    if _is_file(source):
        request = AddFeedRequest(path=readable_by_daemon(source), tags=tags, every=every)
    else:
        request = AddFeedRequest(address=source, tags=tags, every=every)
    reply = app.client.json(ADD_FEED, request)
    if not app.json:
        print_added(app, read(AddedFeeds, reply), is_list=request.path is not None)
    return reply


def print_added(app: App, added: AddedFeeds, *, is_list: bool) -> None:
    """Print which feeds are new."""
    if is_list:
        known = f", {len(added.known)} known already" if added.known else ""
        app.say(f"{count(len(added.added), 'feed')} added{known}; the entries arrive within minutes")
    else:
        for one in added.added:
            app.say(
                f"{sanitized(one.title)} is feed {one.number}; {count(added.entries, 'entry', 'entries')}"
            )
        for one in added.known:
            app.say(f"{sanitized(one.title)} is feed {one.number} already")
    if added.older:
        app.note(f"pkn takes only the newest, and left out {count(added.older, 'entry', 'entries')}")
    for address in added.refused[:_MAX_LISTED_PROBLEMS]:
        app.note(f"{address} is not a web address, so it was left out")


def _is_file(source: str) -> bool:
    if "://" in source:
        return False
    if is_descriptor(source) or os.path.isfile(source):  # noqa: PTH113
        return True
    if source.endswith(_LIST_ENDINGS) and "/" not in source:
        raise no_file(source)
    return False


@feed.command(
    "list",
    prints="a table of your feeds: number, title, entries, last and next look, and what is wrong.",
    examples=["pkn feed list"],
)
def list_feeds(app: App) -> None:
    """List your feeds."""
    found = app.answer(FEEDS).feeds
    if not found:
        app.note(f"you follow no feed; to follow one: {typed('feed add URL')}")
        return
    print_table(
        ["feed", "title", "entries", "looked", "next", "problem"],
        [
            [
                one.number,
                one.title,
                f"{one.entries}, {one.unread} unread" if one.unread and columns() else one.entries,
                "" if one.looked is None else ago(one.looked),
                "never" if one.next is None else ago(one.next),
                _problem(one),
            ]
            for one in found
        ],
        flexible=1,
        soft=(5,),
        spare=(3, 4),
    )


@feed.command(
    "read",
    prints="a table of entries, newest first: reference, whether it is unread, title, feed and date.",
    examples=["pkn feed read --unread", "pkn feed read harbour", "pkn feed read 3 --mark-all"],
)
@click.argument("feed", required=False)
@click.option("--unread", is_flag=True, help="Only unread entries.")
@click.option(
    "--limit", type=click.IntRange(1, 1000), default=30, metavar="N", help="Show at most N (default 30)."
)
@click.option("--peek", is_flag=True, help="Do not mark the listed entries as read.")
@click.option("--mark-all", is_flag=True, help="Mark the entries beyond the limit as read too.")
def read_entries(app: App, feed: str | None, unread: bool, limit: int, peek: bool, mark_all: bool) -> None:
    """List the entries of one feed, or of all.

    An entry counts as read once it is listed. pkn show prints its text, and pkn feed get downloads its
    recording.
    """
    if peek and mark_all:
        raise click.UsageError("--peek and --mark-all cannot be used together")
    found = read(Entries, reply := app.client.json(ENTRIES, EntryFilter(feed, unread, limit)))
    if app.json:
        app.print_json(reply)
    elif found.entries:
        rows = [
            [
                item_ref(one.item.item),
                "unread" * one.unread,
                one.item.title,
                one.item.feed,
                age_of(one.item),
                one.enclosures or "",
            ]
            for one in found.entries
        ]
        numbered = remember_items(app.home, [one.item.item for one in found.entries])
        headers = ["item", "state", "title", "feed", "date", "files"]
        print_table(headers, rows, flexible=2, soft=(3,), spare=(5,), numbered=numbered)
    else:
        app.note(f"there are no {'unread ' * unread}entries")
    shown = tuple(one.item.item for one in found.entries if one.unread)
    if mark_all or (shown and not peek):
        app.client.json(MARK_ENTRIES, SeenEntries(feed, None if mark_all else shown))
    if (more := found.total - len(found.entries)) and not (mark_all or app.json):
        app.note(
            f"{more:,} more, {found.unread - len(shown):,} of them unread; --unread or --limit N shows them"
        )


def _problem(one: Feed) -> str:
    if one.problem is None:
        return ""
    return one.problem if one.failures < 2 else f"{one.problem} ({one.failures} times)"


@feed.command(
    "refresh",
    prints="how many feeds were looked at, and how many entries are new or changed.",
    examples=["pkn feed refresh", "pkn feed refresh 3"],
)
@click.argument("feeds", nargs=-1, metavar="[FEED]...")
def refresh(app: App, feeds: tuple[str, ...]) -> None:
    """Look at feeds now.

    FEED is a number of pkn feed list, an address, or a part of a title. A site that has asked for a pause is
    left alone until then, and so is a feed that failed five times within its last hour.
    """
    reply = run_work(app, REFRESH_FEEDS, RefreshFeedsRequest(feeds), "looking at feeds")
    done = read(RefreshedFeeds, reply)
    if app.json:
        app.print_json(reply)
    else:
        changed = f", {done.changed} changed" if done.changed else ""
        app.say(f"{count(done.feeds, 'feed')}: {count(done.new, 'new entry', 'new entries')}{changed}")
        for one in done.waiting[:_MAX_LISTED_PROBLEMS]:
            app.note(f"{one.title} was left alone: {one.problem}")
        for one in done.failed[:_MAX_LISTED_PROBLEMS]:
            app.note(f"{one.title}: {one.problem}")
    if done.failed:
        raise AlreadyTold(f"{count(len(done.failed), 'feed')} failed", typed("feed list"))


@feed.command(
    "remove",
    prints="the title and the address of the removed feed.",
    examples=["pkn feed remove 3", "pkn feed remove example.org --entries"],
)
@click.argument("feed")
@click.option("--entries", is_flag=True, help="Delete its entries too, but for those that you marked.")
def remove(app: App, feed: str, entries: bool) -> None:
    """Stop following a feed.

    Without --entries its entries stay until they expire. Those that you tagged, rated, commented on or edited
    always stay.
    """
    gone = app.answer(REMOVE_FEED.of(feed), FeedRemoval(entries))
    with_them = f", with {count(gone.retracted, 'entry', 'entries')}" if gone.retracted else ""
    app.say(f"{sanitized(gone.feed.title)} is removed{with_them}; it was at {sanitized(gone.feed.url)}")


@feed.command(
    "export",
    prints="the path of the file; without FILE, the list itself.",
    examples=["pkn feed export feeds.opml"],
)
@click.argument("file", required=False)
def export(app: App, file: str | None) -> None:
    """Export the list of your feeds as an OPML file.

    Other readers of feeds import it, and so does pkn feed add.
    """
    opml = app.answer(FEEDS_AS_OPML).opml
    if file is None:
        click.echo(opml, nl=False)
        return
    save(file, [opml.encode()])
    app.say(sanitized(str(Path(file))))


@feed.command(
    "serve",
    prints="the address of the feed; with --list, a table of served feeds.",
    examples=["pkn feed serve", "pkn feed serve --tag physics --to trusted", "pkn feed serve --stop 2"],
)
@choice_options
@click.option("--list", "listing", is_flag=True, help="List the feeds that are served.")
@click.option("--stop", type=int, metavar="N", help="Stop serving feed N of that list, for good.")
def serve(app: App, listing: bool, stop: int | None, **chosen: Any) -> None:
    """Serve your items as a feed to programs on this machine.

    A reader of feeds or a podcast player follows the address. It works whenever your daemon runs, on this
    machine alone. It holds a secret: other programs and users of the machine who know the address can read
    the feed. It is Atom, or with --podcast RSS 2.0, which Apple's player needs.
    """
    if listing:
        _list_served(app)
    elif stop is not None:
        app.say(f"feed {app.answer(STOP_FEED.of(stop)).number} is no longer served")
    else:
        app.say(app.answer(SERVE_FEED, choice_of(**chosen)).address)


def _list_served(app: App) -> None:
    found = app.answer(SERVED_FEEDS).feeds
    if not found:
        app.note(f"no feed is served; to serve your public items: {typed('feed serve')}")
        return
    print_table(
        ["feed", "items", "address"],
        [[one.number, _described(one.choice), one.address] for one in found],
        flexible=1,
    )


def _described(choice: FeedChoice) -> str:
    """Write a choice of items as the options that make it."""
    given = [
        *(f"--tag {tag}" for tag in choice.tags),
        *([f"--author {choice.author}"] if choice.author else []),
        *([f"--kind {choice.kind}"] if choice.kind else []),
        *([f"--query '{choice.query}'"] if choice.query else []),
        *(["--all"] if choice.everybody else []),
        *(["--podcast"] if choice.podcast else []),
        *([f"--to {choice.audience}"] if choice.audience != "public" else []),
    ]
    return " ".join(given) or "your public items"


@feed.command(
    "get", prints="reference, title and size of the recording.", examples=["pkn feed get h2kq7xmv3a"]
)
@click.argument("item")
@click.option(
    "--number", type=click.IntRange(1), default=1, metavar="N", help="Which one, if the entry has several."
)
@click.option("--transcript", is_flag=True, help="Download only its transcript.")
def get(app: App, item: str, number: int, transcript: bool) -> None:
    """Download the recording or film of an entry.

    It becomes a private item, which stays as long as the entry. pkn open plays it, and pkn get --save makes
    a file of it. The entry's transcript comes too, if the feed has one. A download that broke off goes on.
    """
    request = DownloadRequest(item, number, transcript)
    reply = run_work(app, DOWNLOAD, request, "downloading", hint="repeat the command to go on", in_bytes=True)
    done = app.result(Download, reply)
    app.say(f"{accent(item_ref(done.item))}  {bold(title_of(done.title))}  ({size(done.size)}, private)")
    for warning in done.warnings:
        app.note(sanitized(warning))
    act, command = ("read", "show") if transcript else ("play", "open")
    app.note(f"to {act} it: {typed('{} {}', command, item_ref(done.item))}")
