"""The outcome of a dial, its explanation, and the backoff before the next dial."""

from enum import Enum, auto

from pkn_protocol.channel.errors import ChannelError, CloseCode, WrongDevice
from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.records.ids import DeviceId
from pkn_protocol.values import value_class
from pknd.network.channel.network import HIDDEN_REASON
from pknd.network.channel.tunnels import ProxyFailed

FIRST_BACKOFF_SECONDS = 1.0
MAX_BACKOFF_SECONDS = 300.0
_REFUSAL_CODES = frozenset(
    {
        CloseCode.BLOCKED,
        CloseCode.NO_COMMON_VERSION,
        CloseCode.TOO_MANY,
        CloseCode.OVER_BUDGET,
        CloseCode.BAD_MESSAGE,
        CloseCode.BAD_PROOF,
    }
)
ALLOW_NETWORK_ADVICE = (
    "on macOS allow Python in System Settings > Privacy & Security > Local Network, and restart pkn; "
    "if it is not listed, turn off the start at login; elsewhere check this computer's firewall"
)
_NOT_VISIBLE_ADVICE = "ask its owner for an invitation, or to become visible if you share a local network"
DIAL_ADVICE = {
    NoticeCode.UNKNOWN_HOST: "check its spelling, and that this computer is online",
    NoticeCode.PORT_CLOSED: "start pkn there, or check the port and its firewall",
    NoticeCode.NO_ANSWER: "check that the computer is on, and that its firewall allows this port",
    NoticeCode.TLS_STALLED: "check that pkn responds there; if large packets get lost, lower the MTU",
    NoticeCode.NO_ROUTE: "check that the computer is on and in this network, and its firewall",
    NoticeCode.NO_NETWORK: "connect this computer to that network or VPN",
    NoticeCode.DIAL_DENIED: ALLOW_NETWORK_ADVICE,
}


class DialOutcome(Enum):
    """Result of a dial to one address."""

    CONNECTED = auto()
    SELF = auto()
    """The device that answered has this device's own key."""
    WRONG_DEVICE = auto()
    DUPLICATE = auto()
    REFUSED = auto()
    FAILED = auto()


@value_class
class DialFailure:
    """A failed dial, with the user's next step if there is one."""

    outcome: DialOutcome
    problem: str
    advice: str = ""
    code: NoticeCode | None = None
    answering_device: DeviceId | None = None
    """The device that answered in place of the expected one."""

    def to_notice(self) -> Notice:
        return Notice("; ".join(filter(None, (self.problem, self.advice))), code=self.code)


def explain_failure(error: Exception) -> DialFailure:
    """Describe the error of a dial, in the same words for the peer list, `connect` and `join`."""
    if isinstance(error, WrongDevice):
        return DialFailure(DialOutcome.WRONG_DEVICE, error.reason, answering_device=DeviceId(error.device))
    if isinstance(error, ChannelError) and HIDDEN_REASON in error.reason:
        return DialFailure(DialOutcome.REFUSED, error.reason, _NOT_VISIBLE_ADVICE, NoticeCode.NOT_VISIBLE)
    if isinstance(error, ChannelError):
        is_busy = error.code in (CloseCode.TOO_MANY, CloseCode.TOO_SLOW)
        return DialFailure(outcome_of(error.code), error.reason, code=NoticeCode.CROWDED if is_busy else None)
    if not isinstance(error, OSError):
        return DialFailure(DialOutcome.FAILED, "an error on this side", "see the log")
    if isinstance(error, ProxyFailed):
        return DialFailure(DialOutcome.FAILED, str(error), "check the address, and the setting proxy")
    default_code = NoticeCode.NO_ANSWER if isinstance(error, TimeoutError) else None
    code = next((text.code for text in error.args if isinstance(text, Notice)), default_code)
    return DialFailure(
        DialOutcome.FAILED, str(error) or "no answer", DIAL_ADVICE.get(code, "") if code else "", code
    )


def is_refusal(code: CloseCode) -> bool:
    """Tell whether a close code means that one side refuses the other, so that dialling soon is useless."""
    return code in _REFUSAL_CODES


def outcome_of(code: CloseCode) -> DialOutcome:
    """Return the outcome of a handshake that ended with this code."""
    outcomes = {
        CloseCode.SELF: DialOutcome.SELF,
        CloseCode.WRONG_DEVICE: DialOutcome.WRONG_DEVICE,
        CloseCode.DUPLICATE: DialOutcome.DUPLICATE,
    }
    return outcomes.get(code, DialOutcome.REFUSED if code in _REFUSAL_CODES else DialOutcome.FAILED)


def backoff_seconds(failures: int, jitter: float) -> float:
    """Return the delay before the next dial, which doubles with each failure in a row.

    `jitter` is uniform in 0 to 1, so that many devices do not dial together.
    """
    full_delay = min(MAX_BACKOFF_SECONDS, FIRST_BACKOFF_SECONDS * 2.0 ** min(max(0, failures - 1), 16))
    return full_delay * (0.5 + jitter / 2)
