"""Shape of `reach` in `/v1/status` and `/v1/peers`."""

from __future__ import annotations

from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class Reachability:
    """Whether people beyond the local network can reach this machine.

    `state` is `open` (at `address`), `introduced` (through the friends named in `introducers`), `closed` or
    `off`; later versions may add others. `summary` says it in words, and `advice` says what would help.
    `port_waits`: the router will be asked for a port once others are expected.
    `pipes` and `relayed_bytes` count what this machine passes on for friends now and today.
    """

    state: str
    summary: str
    advice: str = ""
    address: str | None = None
    introducers: tuple[str, ...] = ()
    helper: bool = False
    pipes: int = 0
    relayed_bytes: int = 0
    most_relayed_bytes: int = 0
    port_waits: bool = False
