"""The error that a user gets to read: what was wrong, and what to do."""

from __future__ import annotations

from pkn_protocol.control.errors import Candidate, ErrorBody, ErrorCode
from pkn_protocol.control.steps import NextStep, Notice, Step, joined


class DomainError(Exception):
    """A failure with a reason that the user can understand.

    `code` is stable (`pkn_protocol.control.errors.ErrorCode`, or a finer one of a captured source). `message`
    says in one line what is wrong. `hint` says what to do: a plain sentence that fits every face, a step that
    each face words itself, or a `Notice` with both. `candidates` are what an ambiguous reference may mean.
    """

    def __init__(
        self,
        code: str,
        message: str,
        hint: str | NextStep = "",
        candidates: tuple[Candidate, ...] = (),
    ) -> None:
        super().__init__(message)
        self.code = str(code)
        self.message = message
        self.hint = Notice("", hint) if isinstance(hint, NextStep) else hint
        self.candidates = candidates

    def body(self) -> ErrorBody:
        """Return the error as the control API shows it."""
        if not isinstance(self.hint, Notice) or (next_step := self.hint.next_step) is None:
            return ErrorBody(self.code, self.message, self.hint, self.candidates)
        return ErrorBody(
            self.code, self.message, self.hint, self.candidates, str(next_step.step), next_step.facts
        )

    def line(self) -> str:
        """Return the message and the hint in one line."""
        return joined(self.message, self.hint)


def summarise_error(error: BaseException) -> DomainError:
    """Turn any error into a `DomainError` for an alert, without frames or any of the user's texts."""
    default_hint = Notice("restart pkn, and report the fault if it stays", NextStep(Step.SHOW_LOG))
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    if isinstance(error, DomainError):
        return DomainError(error.code, error.message, error.hint or default_hint)
    return DomainError(
        ErrorCode.INTERNAL, getattr(error, "strerror", None) or type(error).__name__, default_hint
    )
