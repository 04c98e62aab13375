"""The page uses the web's usual words, and sends nobody to a terminal for what it can do itself."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from jinja2 import Environment, nodes

from pknd.faces import web
from pknd.faces.web.common.advice import WAYS
from pknd.faces.web.common.words import sentence

JARGON = re.compile(
    r"\b(sealed|horizon|distance|cuttings?|claimed|retract\w*|petname|circles?|items?|daemons?"
    r"|taken? (it |them )?back)\b",
    re.IGNORECASE,
)
COMMAND = re.compile(r"<code>pkn ([a-z]+)")
TERMINAL_ONLY = {"web", "up", "device", "import", "verify"}
TEMPLATES = sorted(Path(web.__file__).with_name("templates").rglob("*.html"))


def words_of(template: Path) -> Iterator[str]:
    """Yield the text between the tags, and the strings that are no keys."""
    tree = Environment(autoescape=True).parse(template.read_text("utf-8"))
    yield re.sub(r"<[^>]*>", " ", " ".join(one.data for one in tree.find_all(nodes.TemplateData)))
    for one in tree.find_all(nodes.Const):
        if isinstance(one.value, str) and (" " in one.value or one.value.istitle()):
            yield one.value


def test_no_template_has_jargon() -> None:
    texts = [(one.name, text) for one in TEMPLATES for text in words_of(one)]
    texts += [(step, way.words) for step, way in WAYS.items()]
    assert [(name, found[0]) for name, text in texts for found in JARGON.finditer(text)] == []


def test_commands_are_named_only_where_the_page_has_no_way() -> None:
    assert {name for one in TEMPLATES for name in COMMAND.findall(one.read_text("utf-8"))} <= TERMINAL_ONLY


@pytest.mark.parametrize(
    ("message", "shown"),
    [
        ("'a cutting board' was retracted by its author", "'a cutting board' was deleted by its author."),
        ("the author's cutting is in Ann's /notes/cutting", "The author's copy is in Ann's /notes/cutting."),
        ("retract it: `pkn retract abcd`", "Delete it: `pkn retract abcd`."),
        ("an item of the circle's trash (2 items).", "A page of the team's trash (2 pages)."),
        ("the daemon left sewing circle: pkn circle join", "pkn left sewing circle: pkn circle join."),
        ("", ""),
    ],
)
def test_messages_of_the_daemon_are_reworded_but_not_the_titles_in_them(message: str, shown: str) -> None:
    assert sentence(message, ["sewing circle"]) == shown
