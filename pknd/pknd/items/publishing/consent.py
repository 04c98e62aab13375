"""The consent that comes with a request, to share credentials and hidden content.

The front ends set it once for each request, and `SharingCheck` reads it, so no route has to pass it on. Work
without a request is treated as a script's.
"""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, nullcontext
from contextvars import ContextVar
from dataclasses import field, replace
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.values import dataclass
from pknd.base.errors import DomainError
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.items.publishing.inputs import Input


class ConsentMissing(DomainError):
    """Refusal to share something unless the user agrees. The same request with `token` is that yes."""

    def __init__(self, message: str, token: str, step: Step = Step.SEND_ANYWAY, advice: str = "") -> None:
        super().__init__(ErrorCode.CONFIDENTIAL, message, Notice(advice, NextStep(step, {"consent": token})))
        self.token = token
        self.step = step


@dataclass(slots=True)
class Consent:
    """What the user of one request has sent and agreed to, and what the check has to tell them."""

    can_ask: bool = False
    """Whether a refusal reaches a person as a question. It never lets more go out than a no would."""
    tokens: frozenset[str] = frozenset()
    covers_all: bool = False
    reads_as_prose: bool = False
    """Whether the user overrules the lines of prose that look like a mark for private notes."""
    stale_readers: str | None = None
    """While sharing is paused: the sentence that names the readers, unless the user has agreed to them."""
    inputs: list[Input] = field(default_factory=list)
    refusal: ConsentMissing | None = None
    warnings: list[str] = field(default_factory=list)
    """Remarks on what readers get, such as a document's comments."""

    def take_warnings(self, known: Sequence[str] = ()) -> tuple[str, ...]:
        """Hand out the warnings once. Leave out those that a `known` warning includes."""
        warnings = dict.fromkeys(self.warnings)
        self.warnings.clear()
        return tuple(text for text in warnings if not any(text in other for other in known))


_CONSENT = ContextVar[Consent]("CONSENT")


def current_consent() -> Consent:
    return _CONSENT.get(None) or Consent()


def check_readers_are_agreed() -> None:
    """Refuse to share with the readers of a restored state, whom the user may have removed since."""
    if (warning := current_consent().stale_readers) is not None:
        raise DomainError(ErrorCode.UNCONFIRMED, f"nothing was shared: {warning!s}", NextStep(Step.REVIEW))


def remember_input(content: ParsedContent, *, text: str | None = None, path: str | None = None) -> None:
    """Spare the rules a second reading of the request's text or file, which an entrance has just parsed."""
    for given in current_consent().inputs:
        if (given.text, given.path) == (text, path and Path(path)):
            given.content = content


@contextmanager
def with_consent(consent: Consent) -> Iterator[Consent]:
    previous = _CONSENT.set(consent)
    try:
        yield consent
    finally:
        _CONSENT.reset(previous)


@contextmanager
def publishing_consent(*, is_given: bool, has_option: bool = True) -> Iterator[None]:
    """Apply the field `secret` of a request to publish, and let a refusal name the option that sets it."""
    try:
        with with_consent(replace(current_consent(), covers_all=True)) if is_given else nullcontext():
            yield
    except ConsentMissing as refusal:
        if not has_option or refusal.step is Step.READ_AS_PROSE:
            raise
        raise ConsentMissing(refusal.message, refusal.token, Step.PUBLISH_ANYWAY) from None
