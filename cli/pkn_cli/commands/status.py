"""`pkn status`."""

from __future__ import annotations

import sys

import click

from pkn_cli import options
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.leads import leads_line, note_leads
from pkn_cli.output.advised import typed
from pkn_cli.output.alerts import is_due, note_defaults, note_old_daemon, print_alert
from pkn_cli.output.amounts import ago, count, fetched, moment, size, span
from pkn_cli.output.deliveries import note_undelivered
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.joins import note_waiting_joins
from pkn_cli.output.meaning import state_line
from pkn_cli.output.reach import reach_fields
from pkn_cli.output.recognition import failure_lines, recognition_line
from pkn_cli.output.tables import print_fields
from pkn_cli.service.manager import installed, system_unit_of
from pkn_protocol.control.status import CLOCK, NEWER_RELEASE, STATUS, NightlyBackup, Recovered, Status

_WEEK_SECONDS = 7 * 86_400


@command(
    "status",
    prints="your name, the addresses of your daemon, the number of items and peers, and disk space.",
    examples=["pkn status", "pkn status --json", "pkn status --review"],
)
@click.option("--review", is_flag=True, help="Show what waits while sharing is paused, and ask to resume.")
@options.yes("With --review: resume sharing without asking.")
def status(app: App, review: bool, yes: bool) -> None:
    """Show the state of your daemon and what it stores.

    Once a week it reminds you of your recovery words, until you have written them down. Your id and this
    device's key are in pkn id.

    After a restore, a repair or a recovery your daemon shares nothing by itself. --review lists the people,
    folders, files, feeds and invitations that wait. Remove what is out of date, then say yes.
    """
    if review:
        from pkn_cli.reviewing import review_sharing

        review_sharing(app, yes=yes)
        return
    about = app.answer(STATUS)
    print_fields(
        [
            ("you", sanitized(about.name) or _without_name(about)),
            ("fingerprint", sanitized(about.fingerprint)),
            ("recovered", _recovered(about.recovered)),
            ("removed", _removed() if about.removed else ""),
            ("clock", _clock(about)),
            ("home", sanitized(about.home)),
            ("pknd", f"{sanitized(about.version)}, process {about.pid}, up {span(about.uptime_s)}"),
            ("starts", _starts(app)),
            ("listens on", sanitized(", ".join(about.listen))),
            *reach_fields(about.reach),
            ("peers", f"{about.peers_online} online"),
            ("fetching", fetched(about.fetching)),
            (
                "holds",
                f"{count(about.items, 'item')} in {count(about.records, 'record')} "
                f"by {count(about.authors, 'person', 'people')}",
            ),
            ("leads", leads_line(about.leads)),
            ("news", f"{count(about.news, 'item')}: {typed('news')}" if about.news else ""),
            ("to read", f"{count(about.to_read, 'request')}: {typed('news')}" if about.to_read else ""),
            (
                "disk",
                f"{size(about.own_bytes)} of yours, {size(about.held_bytes - about.index_bytes)} for others "
                f"and {size(about.index_bytes)} of indexes (these two at most {size(about.max_disk_bytes)})",
            ),
            ("meaning", state_line(about.meaning)),
            ("recognise", recognition_line(about.recognition)),
            ("backup", _backup(about.backup)),
        ]
    )
    for line in failure_lines(about.recognition):
        app.note(line)
    note_waiting_joins(app)
    note_undelivered(app, about.undelivered)
    for heard in about.last_heard:
        app.note(f"nobody else in {heard.circle} is online; last heard: {heard.name}, {ago(heard.time)}")
    note_old_daemon(app, about)
    if sys.stderr.isatty():
        note_defaults(app, about)
        if about.leads and about.leads.gives is None:
            note_leads(app, about, may_ask=not yes)
    for alert in about.alerts:
        print_alert(app, alert.code, alert.text, alert.next or alert.hint, alert.since)
        if alert.code == NEWER_RELEASE:
            app.say(f"  to hide this: {typed('config set skip_releases NUMBER')}")
    if (
        about.author_secret_on_disk
        and about.recovered is None
        and is_due(app.home, "recovery-words", _WEEK_SECONDS)
    ):
        app.say()
        app.advise(
            "You have not written down your recovery words. If this disk is lost, they are the only way back "
            f"to your identity: {typed('identity recovery-words')}"
        )


def _removed() -> str:
    return f"this machine is no longer one of your devices; {typed('doctor')} says what to do"


def _starts(app: App) -> str:
    if unit := system_unit_of(app.home):
        # Only on a server, since subprocess would slow each status down.
        from pkn_cli.service.ownership import take_over_command, unit_state
        from pkn_client.process import daemon_process

        state = unit_state(unit)
        if state is not None and state.pid != daemon_process(app.home):
            return f"with the system, but systemd does not watch this run: {take_over_command(unit)}"
        return f"with the system, by {unit}"
    if installed(app.home) is not None:
        return "when you log in"
    return f"when you type {typed('up')} (at each login: {typed('service install')})"


def _recovered(recovered: Recovered | None) -> str:
    if recovered is None:
        return ""
    if recovered.written is None or recovered.newer_until is None:
        return "your list of trusted people is not back yet; connect to a friend who has it"
    return (
        f"your list of trusted people, as it was {moment(recovered.written)}; a newer one may arrive until "
        f"{moment(recovered.newer_until)}"
    )


def _backup(backup: NightlyBackup | None) -> str:
    if backup is None:
        return ""
    last = "none yet" if backup.made is None else f"made {ago(backup.made)}"
    problem = f"; a new one failed: {backup.problem}" if backup.problem else ""
    return sanitized(f"{last}, in {backup.folder}{problem}")


def _clock(about: Status) -> str:
    """An older daemon has no alert that names the computer."""
    off_s = about.clock_off_s
    if off_s is None or any(alert.code == CLOCK for alert in about.alerts):
        return ""
    side = "ahead of" if off_s > 0 else "behind"
    return f"{span(abs(off_s))} {side} the clocks of your peers; set the date and time of this machine"


def _without_name(about: Status) -> str:
    """A recovered home gets its name from friends."""
    return "" if about.recovered else f"no name is set yet; choose one with {typed('up --name NAME')}"
