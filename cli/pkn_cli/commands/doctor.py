"""`pkn doctor`."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.diagnosis import daemon, machine
from pkn_cli.diagnosis.finding import Finding
from pkn_cli.failures import AlreadyTold, Failure, NotRunning
from pkn_cli.output.advised import typed
from pkn_cli.output.alerts import print_alert
from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.tables import print_fields
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import NETWORK, PEERS, Peers
from pkn_protocol.control.status import ALERTS, STATUS, Alert


@command(
    "doctor",
    prints="what it checked, and for each fault what to do. The exit status is 1 if it found a fault.",
    examples=["pkn doctor"],
)
def doctor(app: App) -> None:
    """Find out what is wrong, and what to do.

    The command checks your daemon, its version and database, the disk, keys, clock, network, announcements
    and firewall, and lists all present troubles. It changes nothing.
    """
    findings = list(_findings(app))
    # The daemon's own alert, which has a time, takes the place of the check of that name.
    alerted = {finding.check for finding in findings if finding.since and finding.next}
    findings = [finding for finding in findings if finding.since or finding.check not in alerted]
    faults = [finding for finding in findings if finding.next]
    if app.json:
        checks = [
            {"check": finding.check, "ok": not finding.next, "found": finding.found}
            | {"next": finding.next or None, "hint": finding.hint or None, "since": finding.since}
            for finding in findings
        ]
        app.print_json({"ok": not faults, "checks": checks})
    else:
        notes = [finding for finding in findings if not finding.next and (finding.hint or finding.since)]
        sound = [finding for finding in findings if finding not in notes + faults]
        print_fields([(finding.check, sanitized(finding.found)) for finding in sound])
        for note in notes:
            print_alert(app, f"{note.check} (no fault)", note.found, note.hint, note.since)
        for fault in faults:
            print_alert(app, fault.check, fault.found, fault.next, fault.since)
        if not faults:
            app.say()
            app.say("No fault found.")
    if faults:
        raise AlreadyTold(f"{count(len(faults), 'fault')} found")


def _findings(app: App) -> Iterator[Finding]:
    if not app.home.is_dir():
        yield Finding("home", f"there is none in {app.home}", typed("up"))
        return
    try:
        status = app.client.call(STATUS)
        yield Finding("daemon", f"runs as process {status.pid}")
        yield from daemon.state(status)
        for alert in _alerts(app):
            yield Finding(alert.code, alert.text, alert.next, alert.hint, alert.since)
        if status.clock_off_s is None:
            yield machine.clock(app.home)
        if status.removed:
            yield daemon.removal()
        else:
            yield from daemon.network(_peers(app))
    except NotRunning as failure:
        yield machine.stopped(app.home, failure)
        yield machine.clock(app.home)
    except Failure as failure:
        yield Finding("daemon", failure.message, failure.hint or f"{typed('log')} says more")
    yield machine.disk(app.home)
    yield machine.keys(app.home)
    yield machine.service(app.home)
    yield machine.editor()


def _peers(app: App) -> Peers:
    try:
        return app.client.call(NETWORK)
    except Failure as failure:
        if failure.code == ErrorCode.NO_SUCH_ROUTE:  # an older daemon
            return app.client.call(PEERS)
        raise


def _alerts(app: App) -> tuple[Alert, ...]:
    try:
        return app.client.call(ALERTS).alerts
    except Failure as failure:
        # An older daemon has no alerts.
        if failure.code == ErrorCode.NO_SUCH_ROUTE:
            return ()
        raise
