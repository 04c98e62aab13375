"""`pkn doctor`."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_cli.command import command
from pkn_cli.context import App, typed
from pkn_cli.diagnosis import daemon, machine
from pkn_cli.diagnosis.finding import Finding
from pkn_cli.failures import AlreadyTold, Failure, NotRunning
from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import harmless
from pkn_cli.output.tables import print_fields
from pkn_cli.service.manager import installed
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import PEERS
from pkn_protocol.control.status import ALERTS, STATUS, Alert


@command(
    "doctor",
    prints="what it checked, and for each fault what to do. The exit status is 1 if it found a fault.",
    examples=["pkn doctor"],
)
def doctor(app: App) -> None:
    """Find out what is wrong, and what to do.

    The command checks your daemon, its version and database, the disk, keys, clock, network, announcements
    and firewall. It changes nothing.
    """
    findings = list(_findings(app))
    faults = [one for one in findings if one.next]
    if app.json:
        checks = [
            {"check": one.check, "ok": not one.next, "found": one.found, "next": one.next or None}
            for one in findings
        ]
        app.print_json({"ok": not faults, "checks": checks})
    else:
        print_fields([(one.check, harmless(one.found)) for one in findings if not one.next])
        for one in faults:
            app.say()
            app.advise(f"{one.check}: {one.found}")
            app.say(f"  → {harmless(one.next)}")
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
        yield from (Finding(one.code, one.text, one.next) for one in _alerts(app))
        if status.clock_off_s is None:
            yield machine.clock(app.home)
        if status.removed:
            yield daemon.removal()
        else:
            yield from daemon.network(app.client.call(PEERS))
    except NotRunning as failure:
        yield Finding("daemon", failure.message, typed("up"))
        yield machine.clock(app.home)
    except Failure as failure:
        yield Finding("daemon", failure.message, failure.hint or f"{typed('log')} says more")
    yield machine.disk(app.home)
    yield machine.keys(app.home)
    yield machine.service(installed(app.home))
    yield machine.editor()


def _alerts(app: App) -> tuple[Alert, ...]:
    try:
        return app.client.call(ALERTS).alerts
    except Failure as failure:
        # An older daemon has no alerts.
        if failure.code == ErrorCode.NO_SUCH_ROUTE:
            return ()
        raise
