"""`pkn peers`."""

from __future__ import annotations

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import ago, fetched, moment, size
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.people import advice_on_strangers, standing
from pkn_cli.output.reach import reach_fields, way_to
from pkn_cli.output.references import device_ref, key_ref, person_name
from pkn_cli.output.tables import print_fields, print_table
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import PEER, PEERS, Announcement, Peer, PeerAddress, Peers, PeerState

_ANNOUNCED = {
    Announcement.OFF: "off ({command} turns it on)",
    Announcement.WAITING: "sent; no result yet",
    Announcement.SEEN: "sent; this does not show that the network passes it on",
    Announcement.NOT_SEEN: "sent but not received: this network or a firewall may block multicast",
}


@command(
    "peers",
    prints="a table of peers: device, name, person, trust, state, round-trip time, number of items, and "
    "how your daemon found them. With PERSON or DEVICE, all details of those peers.",
    examples=["pkn peers", "pkn peers Carla"],
)
@click.argument("device", required=False, metavar="[PERSON|DEVICE]")
def peers(app: App, device: str | None) -> None:
    """List the peers that your daemon knows.

    The state says whether a connection is direct, or through which friend it goes. Computers that were seen
    on this network but not reached follow. The details list each address with its last outcome.

    If there are none, the command shows where your daemon listens, whether announcements work on this
    network, and what to try.
    """
    if device is None:
        known = app.answer(PEERS)
        _print_all(app, known)
        _print_obstacles(app, known)
        return
    try:
        print_peer(app.answer(PEER.of(device)))
    except Failure as failure:
        if failure.code != ErrorCode.AMBIGUOUS or app.json or not failure.candidates:
            raise
        for candidate in failure.candidates:
            print_peer(app.answer(PEER.of(candidate.ref)))
            app.say("")


def _print_all(app: App, known: Peers) -> None:
    if not known.peers:
        announced = "off, by the setting hidden" if known.hidden else _ANNOUNCED[known.announcement]
        app.say("No peers yet.")
        hint = known.hint or f"{typed('connect HOST[:PORT]')} with the address of another person's machine"
        # An alert has the cause, and other advice would mislead.
        print_fields(
            [
                ("listens on", sanitized(", ".join(known.listen)) or "no address"),
                (
                    "announcement",
                    "" if known.alerts else announced.format(command=typed("config set mdns true")),
                ),
                *reach_fields(None if known.alerts or known.unreached else known.reach),
                ("try", "" if known.alerts or known.unreached else sanitized(hint)),
            ]
        )
        return
    print_table(
        ["device", "name", "person", "trust", "state", "rtt", "items", "found"],
        [
            [
                device_ref(peer.device),
                person_name(peer.petname, peer.name),
                key_ref(peer.author) if peer.author else "",
                standing(peer),
                _state(peer),
                _rtt(peer),
                peer.items,
                peer.found.value,
            ]
            for peer in known.peers
        ],
        flexible=1,
        spare=(7, 5, 6, 2),
    )
    if known.reach is not None and not (known.alerts or known.unreached):
        advice = f"; {known.reach.advice}" if known.reach.advice else ""
        app.advise(sanitized(f"From the internet: {known.reach.summary}{advice}"))


def _print_obstacles(app: App, known: Peers) -> None:
    """Print to standard error, so that scripts find the table alone."""
    if advice := advice_on_strangers(known.peers):
        app.note(advice)
    for peer in known.unreached:
        name = peer.name or "A computer"
        app.note(f"{name} was seen on this network {ago(peer.seen)}, but not reached")
        app.note(f"  {_outcome(peer.address_book[0])}")
    for alert in known.alerts:
        app.note(f"{alert.text}; {alert.next or alert.hint}")
    if known.peers and known.hint:
        app.note(f"this network: {known.hint}")


def _outcome(entry: PeerAddress) -> str:
    parts = [f"connected {ago(entry.worked)}"] if entry.worked else []
    if entry.failing:
        parts += [f"failed {ago(entry.failed or 0)}: {entry.error}", entry.hint]
    return sanitized(f"{entry.address} ({entry.origin}) {'; '.join(filter(None, parts)) or 'not tried'}")


def print_peer(peer: Peer) -> None:
    """Print all details of one peer."""
    print_fields(
        [
            ("device", sanitized(peer.device)),
            ("name", person_name(peer.petname, peer.name)),
            ("person", sanitized(peer.author or "not known yet")),
            ("trust", standing(peer)),
            ("state", _state(peer)),
            ("last seen", "" if peer.last_seen is None else moment(peer.last_seen)),
            ("round trip", _rtt(peer)),
            ("addresses", "" if peer.address_book else sanitized(", ".join(peer.addresses))),
            *(("address", _outcome(entry)) for entry in peer.address_book),
            ("found", peer.found.value),
            ("version", sanitized(peer.version or "")),
            ("items here", str(peer.items)),
            ("fetching", fetched(peer.fetching)),
            ("received", size(peer.bytes_in)),
            ("sent", size(peer.bytes_out)),
            ("problem", sanitized(peer.problem or "")),
        ]
    )


def _state(peer: Peer) -> str:
    if peer.state is PeerState.ONLINE:
        return f"online, {way_to(peer)}" if peer.way else "online"
    return "not connected" if peer.last_seen is None else f"seen {ago(peer.last_seen)}"


def _rtt(peer: Peer) -> str:
    return "" if peer.rtt_ms is None else f"{peer.rtt_ms:.1f} ms"
