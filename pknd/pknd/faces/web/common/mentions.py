"""Mentions as links to people."""

from __future__ import annotations

import html
import re
from collections.abc import Sequence

from markupsafe import Markup

from pkn_protocol.control.comments import Mention
from pknd.formats.capture.syntax.at_signs import AT_SIGN, NAME_END

_TAG = re.compile(r'(<(?>"[^"]*"|[^">])*+>)')
_NO_PROSE = re.compile(r"<(/?)(?:a|code|pre|math)[\s>]")


def with_mentions(clean: Markup, mentions: Sequence[Mention]) -> Markup:
    """Link the mentions in HTML that is cleaned or escaped already, outside code and other links."""
    if not mentions:
        return clean
    people = {
        form[1:]: one.person
        for one in mentions
        for form in (html.escape(one.text, quote=False), str(Markup.escape(one.text)))
    }
    names = "|".join(map(re.escape, sorted(people, key=len, reverse=True)))
    written = re.compile(rf"(?<!`){AT_SIGN}({names}){NAME_END}")

    def link(name: re.Match[str]) -> str:
        return f'<a class="mention" href="/people/{people[name[1]]}">{name[0]}</a>'

    parts, depth = _TAG.split(str(clean)), 0
    for place, part in enumerate(parts):
        if place % 2 == 0:
            parts[place] = part if depth else written.sub(link, part)
        elif tag := _NO_PROSE.match(part):
            depth += -1 if tag[1] else 1
    return Markup("".join(parts))  # noqa: S704 - only links to keys were added
