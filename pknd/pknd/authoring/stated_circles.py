"""Circles and people that a text names as its audience."""

from __future__ import annotations

from dataclasses import replace

from pknd.capture.captured import Captured
from pknd.errors import DomainError
from pknd.trust.audiences import find_audience, full_circle_name
from pknd.trust.view import PeopleView


def with_circle(captured: Captured, view: PeopleView, asked: str | None) -> Captured:
    """Give a text the audience that its fields name. It stays private if there is none of that name.

    A friend can give a circle any name, also one that old notes have. So its bare name counts only if the
    user has joined the circle, or has `asked` for that audience.
    """
    if captured.circle is None:
        return captured
    try:
        audience = find_audience(view, captured.circle)
    except DomainError:
        return captured
    # The warning that there is no such audience begins with the reason.
    warnings = tuple(one for one in captured.warnings if not one.startswith(captured.audience_reason))
    circle = view.circles.get(audience)
    is_meant = audience == asked or audience in view.joined or "/" in captured.circle
    if circle is not None and circle.owner != view.me and not is_meant:
        name = full_circle_name(view, circle)
        reason = f'"{circle.name}" is a circle that {view.name(circle.owner)[0]} added you to'
        warning = f"{reason}; the text is kept private: write audience: {name}, or join that circle"
        return replace(captured, audience_reason=reason, warnings=(*warnings, warning))
    return replace(
        captured,
        audience=audience,
        circle=None,
        audience_reason=f"it says audience: {captured.circle}",
        warnings=warnings,
    )
