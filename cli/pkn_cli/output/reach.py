"""Lines on how this machine and its peers reach each other."""

from pkn_cli.output.amounts import count, size
from pkn_cli.output.safe_text import sanitized
from pkn_protocol.control.people import Peer
from pkn_protocol.control.reach import Reachability


def reach_fields(reach: Reachability | None) -> list[tuple[str, str]]:
    """Return fields that say how this machine can be reached, and what it relays for friends."""
    if reach is None:
        return []
    relay_usage_text = (
        f"{count(reach.pipes, 'connection')} for friends, {size(reach.relayed_bytes)} today "
        f"(at most {size(reach.most_relayed_bytes)})"
    )
    return [
        ("from outside", sanitized(reach.summary)),
        # A problem of Tor has an alert of its own.
        ("Tor", sanitized(reach.tor.summary) if reach.tor and not reach.tor.advice else ""),
        ("would help", sanitized(reach.advice)),
        ("relays", relay_usage_text if reach.helper or reach.pipes or reach.relayed_bytes else ""),
    ]


def describe_connection(peer: Peer) -> str:
    """Say whether a connection is direct, or through whom it goes."""
    return sanitized(f"through {peer.through}" if peer.through else peer.way or "")
