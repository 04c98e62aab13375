"""Validation of the dates that limit lists and queries."""

from __future__ import annotations

from datetime import datetime

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.moments import period_of
from pknd.base.errors import DomainError


def checked_period(text: str | None, now: int) -> str | None:
    """Parse a date or period that the user typed. Return None if `text` is empty.

    Raises DomainError if `text` is invalid.
    """
    try:
        return period_of(text, datetime.fromtimestamp(now / 1000).astimezone()) if text else None
    except ValueError as error:
        raise DomainError(ErrorCode.BAD_QUERY, str(error)) from error
