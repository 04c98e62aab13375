"""Shapes of `/v1/circles/{circle}/role`."""

from __future__ import annotations

from pkn_protocol.control.circles import Circle
from pkn_protocol.control.routes import Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class RoleRequest:
    """A member, and their new `role`: `admin`, `writer` or `reader`."""

    person: str
    role: str
    yes: bool = False
    """The answer to the error `unconfirmed`."""


OLDER_MEMBERS_IGNORE_ROLES = (
    "Their pkn does not enforce roles: it shows readers' edits, and as an admin's it admits nobody by a"
    " link for readers."
)
"""A sentence for the faces, on the members in `Circle.older` of a circle with readers."""

SET_ROLE = Route("POST /v1/circles/{circle}/role", RoleRequest, Circle, "Give a member a role")
