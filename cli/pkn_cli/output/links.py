"""Links of a text to other items, as references that `pkn show` takes."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from urllib.parse import unquote

from markdown_it.token import Token

from pkn_cli.output.references import item_ref

_WIKI = re.compile(r"\[\[([^\[\]\n]+)\]\]")


def name_targets(tokens: Sequence[Token], targets: Mapping[str, str]) -> None:
    """Put the reference of its item in place of each path, and behind each wiki link."""
    refs = {unquote(href).replace("\\|", "|"): item_ref(item) for href, item in targets.items()}

    def with_ref(link: re.Match[str]) -> str:
        ref = refs.get(unquote(f"[[{link[1].strip()}]]"))
        return link[0] if ref is None else f"{link[0]} ({ref})"

    for token in (child for block in tokens for child in block.children or ()):
        if token.type == "text":
            token.content = _WIKI.sub(with_ref, token.content)
        for name in {"href", "src"} & token.attrs.keys():
            token.attrs[name] = refs.get(unquote(str(token.attrs[name])), token.attrs[name])
