"""Limits on who writes into a named circle. Its keys alone do not say that: removed members keep old ones."""

from __future__ import annotations

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.records.model import Record
from pkn_protocol.records.rosters import name_in
from pknd.social.trust.view import PeopleView


def may_bring(view: PeopleView, peer: AuthorId, tag: bytes, inner: Record) -> bool:
    """Tell whether a record that is sealed under the epoch `tag` is taken from a peer."""
    audience = inner.audience or ""
    if peer == view.me:
        return True
    known = [one for one in (*view.circles.values(), *view.offered.values()) if tag in one.epochs]
    if not known:
        return name_in(audience) is None
    return any(one.id == audience and peer in one.people for one in known)
