"""Timeouts and resource limits of connections (SPEC, Transport, Limits)."""

from __future__ import annotations

from pkn_protocol.values import value_class

KIB = 1024
MIB = 1024 * KIB

PIECE_BYTES = 256 * KIB
"""Size of the pieces in which blocks are written.

Over TLS this is several times faster than aiohttp's file response.
"""


@value_class
class Limits:
    """Timeouts and resource limits of connections. The `bulk_` fields concern blocks sent over HTTP.

    Times are in seconds, sizes in bytes. Tests shorten the times, and nothing else changes them.
    """

    handshake_seconds: float = 5.0
    """Time from accepting a connection to authenticating the peer, TLS included.

    It is enough for a slow radio link, and so short that idle connections cannot occupy all slots.
    """
    dial_seconds: float = 10.0
    """Time for connecting and TLS, before the handshake. It allows three retransmissions of a lost SYN."""
    ticket_seconds: float = 10.0
    """Time for the holder of a ticket to connect with it."""
    max_handshakes: int = 32
    """Connections whose handshake is not finished, in total."""
    max_handshakes_per_network: int = 16
    """Unfinished handshakes from one /24 or /64. It is half, so that one network cannot take all slots."""
    connections_per_minute: int = 240
    """New connections from one /24 or /64. This allows a team to restart at once, but not a flood."""
    max_strangers: int = 32
    """Incoming connections from people outside the horizon, in total."""

    send_seconds: float = 20.0
    """A peer that reads nothing for this long is dropped. A phone that changes networks is back sooner."""
    close_seconds: float = 1.0
    """Time for telling the peer why a connection ends. The daemon stops within two seconds."""
    duplicate_seconds: float = 5.0
    """Time for the other side to decide which of two duplicate connections stays."""
    ping_seconds: float = 30.0
    """Interval between pings, shorter than the idle timeout of home routers.

    RFC 5382 asks for 124 minutes, but many routers keep an idle connection for less than 60 s.
    """
    pong_seconds: float = 15.0
    """Time for the answer to a regular ping."""
    check_seconds: float = 3.0
    """Time for the answer to a ping when the connection is suspected to be dead."""

    outbox_frames: int = 128
    outbox_bytes: int = 2 * MIB
    """Capacity of the queue for a peer that reads slowly. Senders wait when it is full."""
    inbox_frames: int = 256
    inbox_bytes: int = 4 * MIB
    """Capacity of the queue of received messages. Reading pauses when it is full."""
    max_queued_replies: int = 16
    """Replies to one request that wait for their reader; each is at most 256 KiB."""
    reply_stall_seconds: float = 10.0
    """A request whose replies stay unread for this long is cancelled, so that other requests go on."""
    max_open_requests: int = 32
    """Unanswered requests of one side. Sending more is a protocol violation."""
    max_concurrent_answers: int = 8
    """Requests of one peer that are answered concurrently. The others wait."""

    peer_burst: int = 64 * MIB
    peer_rate: int = 4 * MIB
    """Bytes a second that one peer may send unrequested after its burst. Reading slows down above that."""
    strangers_burst: int = 16 * MIB
    strangers_rate: int = MIB
    """Bytes a second that all strangers together may send unrequested after their burst."""
    frame_cost: int = KIB
    """Bytes charged for each frame on top of its length, for decoding and dispatch."""

    bulk_per_peer: int = 4
    """Blocks that one peer may fetch at a time."""
    bulk_per_low_latency_peer: int = 2
    """Blocks that are fetched at a time from a peer with low latency.

    The CPU is the bottleneck there, and two more threads would only keep a new record waiting twice as long.
    """
    bulk_low_latency_ms: float = 5.0
    """Round-trip time below which a peer counts as having low latency."""
    bulk_total: int = 32
    """Blocks that are sent at a time to all peers together. Each takes up to 1 MiB of memory."""
    bulk_to_strangers: int = 8
    """Blocks that are sent at a time to all people beyond the horizon together."""
    bulk_per_network: int = 4
    """Blocks that are sent at a time to strangers of one /24 or /64.

    It is half of their total, so that one network cannot take all slots.
    """
    bulk_strangers_burst: int = 64 * MIB
    bulk_strangers_rate: int = 16 * MIB
    """Bytes of blocks a second for all strangers together, after their burst.

    A large video takes minutes, and uses a fraction of a local network.
    """
    max_bulk_refusals: int = 64
    """Requests refused in a row because of `bulk_per_peer`, beyond which the peer is at fault.

    pkn's own client asks for no more than it may have, and waits if it is refused anyway.
    """
    bulk_write_seconds: float = 20.0
    """Time for the peer to read one piece of a block."""
    bulk_connect_seconds: float = 5.0
    bulk_read_seconds: float = 20.0
    """Time without a received byte after which a transfer counts as interrupted."""
    bulk_block_seconds: float = 120.0
    """Time for a whole block of 1 MiB, which means at least 9 KiB/s."""
    bulk_tries: int = 3
    """Attempts to start or resume one block while the connection lives."""
