"""`pkn peers`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence

import click

from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.amounts import ago, format_fetch_progress, format_time, size
from pkn_cli.output.command_hints import typed
from pkn_cli.output.people import advice_on_strangers, known_name, relationship_label
from pkn_cli.output.piped import wording
from pkn_cli.output.reach import describe_connection, describe_reach, reach_fields
from pkn_cli.output.references import device_ref, key_ref
from pkn_cli.output.relationships import (
    advice_on_missing_trust,
    advice_on_trusting_back,
    describe_step,
    describe_their_trust,
    is_awaiting_trust,
    short_ago,
)
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.tables import print_fields, print_table
from pkn_cli.output.terminal import is_piped
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.people import (
    PEER,
    PEERS,
    Announcement,
    Found,
    Peer,
    PeerAddress,
    Peers,
    PeerState,
    Trust,
)

_TEXT_BY_ANNOUNCEMENT_STATE = {
    Announcement.OFF: "off ({command} turns it on)",
    Announcement.WAITING: "sent; no result yet",
    Announcement.SEEN: "sent; this does not show that the network passes it on",
    Announcement.NOT_SEEN: "sent but not received: this network or a firewall may block multicast",
}
_TEXT_BY_DISCOVERY = {
    Found.INBOUND: "it connected to this computer",
    Found.MDNS: "on the local network",
    Found.MANUAL: "by its address",
    Found.INTRODUCED: "by an invitation, or through another computer",
}


@command(
    "peers",
    prints="a table: name, relation to you, whether they have trusted you, how many of their notes are here, "
    "connection, whether you are in step, and the person's id (the computer's, if they have several). "
    "A pipe gets device, name, person, trust, state, round-trip time, number of items, and how your "
    "daemon found them. With PERSON or DEVICE, all details of those computers.",
    examples=["pkn peers", "pkn peers Carla"],
)
@click.argument("device", required=False, metavar="[PERSON|DEVICE]")
def peers(app: App, device: str | None) -> None:
    """List the other computers that yours knows.

    Two computers are in step when they have the same records of all that they share. "Trusted you" says that
    a person once did: nobody is told when trust ends.

    The table says whether a connection is direct, or through which friend it goes. Computers that were seen
    on this network but not reached follow. The details list each address with its last outcome.

    If there are none, the command shows where your daemon listens, whether announcements work on this
    network, and what to try.
    """
    if device is None:
        listing = app.call_for_result(PEERS)
        _print_peers(app, listing)
        _print_connection_problems(app, listing)
        return
    try:
        print_peer(app.call_for_result(PEER.of(device)))
    except Failure as failure:
        if failure.code != ErrorCode.AMBIGUOUS or app.json or not failure.candidates:
            raise
        for candidate in failure.candidates:
            print_peer(app.call_for_result(PEER.of(candidate.ref)))
            app.say("")


def _print_peers(app: App, listing: Peers) -> None:
    if not listing.peers:
        announcement_text = (
            "off, by the setting hidden"
            if listing.hidden
            else _TEXT_BY_ANNOUNCEMENT_STATE[listing.announcement]
        )
        app.say(wording("No other computer is known yet."))
        hint = listing.hint or f"{typed('connect HOST[:PORT]')} with the address of another person's computer"
        # An alert has the cause, and other advice would mislead.
        print_fields(
            [
                ("listens on", sanitized(", ".join(listing.listen)) or "no address"),
                (
                    "announcement",
                    "" if listing.alerts else announcement_text.format(command=typed("config set mdns true")),
                ),
                *reach_fields(None if listing.alerts or listing.unreached else listing.reach),
                ("try", "" if listing.alerts or listing.unreached else sanitized(hint)),
            ]
        )
        return
    if is_piped():
        _print_piped_table(listing.peers)
    else:
        _print_terminal_tables(listing.peers)
    reach = listing.reach
    if reach is None or listing.alerts or listing.unreached:
        return
    if is_piped() or (reach.advice and any(map(_may_be_cut_off, listing.peers))):
        summary, advice = describe_reach(reach)
        app.say_wrapped(f"From the internet: {summary}" + (f"; {advice}" if advice else ""))


def _may_be_cut_off(peer: Peer) -> bool:
    """Tell whether the router may explain a peer's absence. A colleague who was here has only gone home."""
    has_gone_home = bool(peer.circles) and peer.last_seen is not None
    return peer.state is not PeerState.ONLINE and not has_gone_home


def _print_terminal_tables(peers: Sequence[Peer]) -> None:
    """Print the user's own people first. The others get a table of their own, where the id matters most."""
    peers = sorted(peers, key=lambda peer: (not known_name(peer), known_name(peer).lstrip('“"').casefold()))
    near = [peer for peer in peers if peer.trust in (Trust.SELF, Trust.TRUSTED) or peer.circles]
    others = [peer for peer in peers if peer not in near]
    if near:
        needs_ids = len({peer.author for peer in near}) < len(near)
        droppable = ("relation", "connection", "notes") if needs_ids else ("id", "relation", "connection")
        _print_terminal_table(near, shows_step=True, droppable=droppable)
    if near and others:
        click.echo()
    if others:
        _print_terminal_table(others, shows_step=False, droppable=("notes", "relation", "connection"))


def _print_terminal_table(peers: Sequence[Peer], *, shows_step: bool, droppable: Sequence[str]) -> None:
    # A computer's id tells a person's computers apart, and `pkn trust` takes it too.
    computers = Counter(peer.author for peer in peers)
    rows = [
        {
            "name": known_name(peer) or "no name",
            "relation": relationship_label(peer),
            "trusted you": describe_their_trust(peer),
            "notes": f"{peer.items:,}",
            "connection": _describe_state(peer),
            "in step": describe_step(peer) if shows_step else "",
            "id": key_ref(peer.author)
            if peer.author and computers[peer.author] == 1
            else device_ref(peer.device),
        }
        for peer in peers
    ]
    headers = [header for header in rows[0] if any(row[header] for row in rows)]
    print_table(
        headers,
        [[row[header] for header in headers] for row in rows],
        flexible=0,
        shrinkable=(1,),
        droppable=[headers.index(header) for header in droppable],
    )


def _print_piped_table(peers: Sequence[Peer]) -> None:
    print_table(
        ["device", "name", "person", "trust", "state", "rtt", "items", "found"],
        [
            [
                device_ref(peer.device),
                known_name(peer),
                key_ref(peer.author) if peer.author else "",
                relationship_label(peer),
                _describe_state(peer),
                _format_rtt(peer),
                peer.items,
                peer.found.value,
            ]
            for peer in peers
        ],
        flexible=1,
    )


def _print_connection_problems(app: App, listing: Peers) -> None:
    """Print connection problems and advice to standard error, so that scripts get only the table."""
    for advice in (
        advice_on_missing_trust(listing.peers),
        advice_on_trusting_back(listing.peers),
        advice_on_strangers([peer for peer in listing.peers if not is_awaiting_trust(peer)]),
    ):
        if advice:
            app.note(advice)
    for peer in listing.unreached:
        name = peer.name or "A computer"
        app.note(f"{name} was seen on this network {ago(peer.seen)}, but not reached")
        app.note(f"  {_describe_address(peer.address_book[0])}")
    for alert in listing.alerts:
        app.note(f"{alert.text}; {alert.next or alert.hint}")
    if listing.peers and listing.hint:
        app.note(f"this network: {listing.hint}")


def _describe_address(peer_address: PeerAddress) -> str:
    parts = [f"connected {ago(peer_address.worked)}"] if peer_address.worked else []
    if peer_address.failing:
        parts += [f"failed {ago(peer_address.failed or 0)}: {peer_address.error}", peer_address.hint]
    return sanitized(
        f"{peer_address.address} ({peer_address.origin}) {'; '.join(filter(None, parts)) or 'not tried'}"
    )


def print_peer(peer: Peer) -> None:
    """Print all details of one peer."""
    name = ("name", known_name(peer))
    device = (wording("computer id"), sanitized(peer.device))
    person = (wording("person id"), sanitized(peer.author or "not known yet"))
    print_fields(
        [
            *([device, name, person] if is_piped() else [name]),
            (wording("relation"), relationship_label(peer)),
            ("trusted you", describe_their_trust(peer)),
            (wording("connection"), _describe_state(peer)),
            ("in step", describe_step(peer)),
            ("last seen", "" if peer.last_seen is None else format_time(peer.last_seen)),
            ("round trip", _format_rtt(peer)),
            ("addresses", "" if peer.address_book else sanitized(", ".join(peer.addresses))),
            *(("address", _describe_address(peer_address)) for peer_address in peer.address_book),
            ("found", wording(_TEXT_BY_DISCOVERY[peer.found])),
            ("version", sanitized(peer.version or "")),
            ("items here", str(peer.items)),
            ("fetching", format_fetch_progress(peer.fetching)),
            ("received", size(peer.bytes_in)),
            ("sent", size(peer.bytes_out)),
            ("problem", sanitized(peer.problem or "")),
            *([] if is_piped() else [person, device]),
        ]
    )


def _describe_state(peer: Peer) -> str:
    if peer.state is PeerState.ONLINE:
        return f"online, {describe_connection(peer)}" if peer.way else "online"
    return "not connected" if peer.last_seen is None else f"seen {short_ago(peer.last_seen)}"


def _format_rtt(peer: Peer) -> str:
    return "" if peer.rtt_ms is None else f"{peer.rtt_ms:.1f} ms"
