"""Shapes for changing a member's role, by `/v1/circles/{circle}/role`."""

from __future__ import annotations

from pkn_protocol.control.circles import Circle
from pkn_protocol.control.routes import Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class RoleRequest:
    """A request to give a member a new `role`: `admin`, `writer` or `reader`."""

    person: str
    role: str
    yes: bool = False
    """The user's confirmation, after the error `unconfirmed`."""


OLDER_MEMBERS_IGNORE_ROLES = (
    "Their pkn does not enforce roles: it shows readers' edits, and as an admin's it admits nobody by a"
    " link for readers."
)
"""The warning that front ends show about the members in `Circle.older`, if the circle has readers."""

SET_ROLE = Route("POST /v1/circles/{circle}/role", RoleRequest, Circle, "Give a member a role")
