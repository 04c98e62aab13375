"""Texts on a terminal: Markdown becomes readable, nothing of it is lost, and nothing in it is obeyed."""

import cProfile
import re
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from wcwidth import wcswidth

from pkn_cli.output.markdown import render_markdown
from pkn_cli.output.sheets import csv_lines, office_lines
from pkn_cli.output.texts import text_lines
from pkn_protocol.control.items import TextState
from tests.cli.conftest import Run, Terminal
from tests.cli.daemon import FakeDaemon
from tests.cli.shapes import DETAIL

_STYLE = re.compile(r"\x1b\[[0-9;]*m")
_PAGE = """---
tags: [aerodynamics]
servings: 4
---
# Boundary layers

Thin, and **decisive**: see [[stall]], [drag](drag.md) and <https://example.org/a>. #physics

- one
- [ ] open
- [x] done

```python
def lift(speed): return speed ** 2
```

> A quote that is long enough to be wrapped, and that keeps its bar on each of the lines.

| force | newton |
|-------|-------:|
| drag  |   12.5 |
"""


def _shown(terminal: Terminal, **environment: str) -> str:
    status, shown = terminal("show", "x", LINES="200", **{"COLUMNS": "70", **environment})
    assert status == 0, shown
    return shown.replace("\r", "")


@pytest.mark.slow
def test_markdown_is_rendered_on_a_terminal_and_not_in_a_pipe(
    daemon: FakeDaemon, on_terminal: Terminal, run: Run
) -> None:
    daemon.on("GET", "/v1/items/x", replace(DETAIL, text=_PAGE))
    coloured = _shown(on_terminal)
    plain = _STYLE.sub("", coloured)
    assert "\x1b[1mdecisive\x1b[0m" in coloured and "**" not in plain.replace("speed ** 2", "")
    assert "see [[stall]], drag (drag.md) and https://example.org/a. #physics" in " ".join(plain.split())
    assert "• one\n☐ open\n☑ done\n" in plain
    assert "\x1b[35mdef\x1b[0m" in coloured and "    def lift(speed): return speed ** 2\n" in plain
    assert plain.count("│ ") == 2
    assert re.search(r"^force +newton\n─+\ndrag +12\.5$", plain, re.MULTILINE)
    assert plain.count("Boundary layers") == 1 and "servings" not in plain
    assert run("show", "x").stdout.endswith(f"\n\n{_PAGE}")


def test_without_colours_the_marks_stay(daemon: FakeDaemon, on_terminal: Terminal) -> None:
    daemon.on("GET", "/v1/items/x", replace(DETAIL, text=f"{_PAGE}\n## Lift\n\n`up`"))
    shown = _shown(on_terminal, NO_COLOR="1")
    assert "\x1b" not in shown
    assert "**decisive**" in shown and "\n## Lift\n" in shown and "`up`" in shown


_TYPED = "Anna      3\n  Bruno   12\n\n      Carla  7"


@pytest.mark.parametrize("media_type", ["text/plain", "text/markdown", "text/x-org"])
def test_a_text_without_markdown_stays_as_it_was_typed(
    media_type: str, daemon: FakeDaemon, on_terminal: Terminal
) -> None:
    daemon.on("GET", "/v1/items/x", replace(DETAIL, text=_TYPED, media_type=media_type))
    assert f"\n\n{_TYPED}\n" in _shown(on_terminal)


def test_other_markup_is_not_taken_for_markdown(daemon: FakeDaemon, on_terminal: Terminal) -> None:
    text = "* Heading\n** TODO *bold*"
    daemon.on("GET", "/v1/items/x", replace(DETAIL, text=text, media_type="text/plain"))
    assert text in _shown(on_terminal)


def test_lines_of_a_poem_stay_and_wrapped_lines_flow() -> None:
    poem = "Roses are red\nviolets are blue"
    prose = "The air sticks to a surface: right at the skin its speed\nis zero, and further out it flows."
    assert _lines(f"{poem}\n\n---", 90)[:2] == poem.split("\n")
    assert _lines(f"{prose}\n\n---", 96)[0] == prose.replace("\n", " ")


_EVIL = (
    "\x1b]8;;http://evil\x07x\x1b]8;;\x07",
    "**&#8238;exe** &#x202e; &#27;[2J",
    "[bold red]not[/] [link=http://evil]rich[/link]",
    "[name](https://example.org/a)",
    "```\x1b[2J\n\x1b[31mred\n```",
    "| a\x1b[2J |\n|--|\n| &#8238; |",
    "![&#8238;](http://x/&#8238;)",
)


@pytest.mark.parametrize("text", _EVIL)
def test_nothing_in_a_text_is_obeyed(text: str, daemon: FakeDaemon, on_terminal: Terminal) -> None:
    daemon.on("GET", "/v1/items/x", replace(DETAIL, text=f"# Harm\n\n{text}"))
    shown = _STYLE.sub("", _shown(on_terminal, PAGER="less"))
    assert not re.search("[\x00-\x09\x0b-\x1f\x7f-\x9f\u202a-\u202e]", shown)
    if "[/]" in text:
        assert text in shown
    if "example" in text:
        assert "name (https://example.org/a)" in shown


def _lines(text: str, width: int) -> list[str]:
    lines = render_markdown(text, width)
    assert lines is not None
    return [_STYLE.sub("", line) for line in lines]


@settings(deadline=None)
@given(
    st.lists(
        st.sampled_from(
            [
                *(
                    "# ",
                    "- ",
                    "> ",
                    "1. ",
                    "    ",
                    "```\n",
                    "\n",
                    "\n\n",
                    "\n| a | b |\n|--|--|\n| c | word |\n",
                    "***",
                ),
                *(
                    "word",
                    "**b**",
                    "`c`",
                    "[x](y)",
                    "![p](q)",
                    "$a_1$",
                    "<br>",
                    "<div>",
                    "&amp;",
                    "北京",
                    "~~s~~",
                ),
            ]
        ),
        max_size=40,
    ),
    st.integers(40, 120),
)
def test_any_markdown_fits_and_keeps_its_words(pieces: list[str], width: int) -> None:
    text = "".join(pieces)
    lines = render_markdown(text, width)
    if lines is None:
        return
    shown = [_STYLE.sub("", line) for line in lines]
    for line in shown:
        one_word = len(line.strip("│ ").split()) < 2
        assert wcswidth(line) <= width or one_word or line.strip("│ •☐") in text, shown
    for word in ("word", "北京"):
        assert "".join("".join(shown).split()).count(word) == text.count(word), (text, shown)


def test_deep_nesting_loses_nothing() -> None:
    assert render_markdown(">" * 500 + " deep", 80) is None


def test_a_wide_table_becomes_a_list_on_a_narrow_terminal() -> None:
    names = [f"column{number}" for number in range(12)]
    table = "\n".join(["|".join(names), "|".join(["--"] * 12), "|".join("abcdefghijkl")])
    assert _lines(table, 60) == [
        f"{name}  {letter}" for name, letter in zip(names, "abcdefghijkl", strict=True)
    ]


def test_a_picture_says_how_to_open_it(daemon: FakeDaemon, run: Run) -> None:
    picture = replace(
        DETAIL, text=None, text_state=TextState.NONE, media_type="image/png", name="a;rm -rf b.png"
    )
    daemon.on("GET", "/v1/items/x", picture)
    told = run("show", "x").stderr
    assert "pkn open h2kq7xmv3a" in told and "rm -rf" not in told


@pytest.mark.slow
def test_a_table_of_countless_cells_is_shown_as_typed() -> None:
    table = f"|{'a|' * 200}\n|{'-|' * 200}\n" + "a\n" * 1_000
    assert render_markdown(table, 80) is None


@pytest.mark.parametrize("gap", ["\n", "\n\n"])
@pytest.mark.parametrize("lay_out", [csv_lines, office_lines])
def test_one_long_row_does_not_multiply_the_work_for_a_table(lay_out, gap: str) -> None:
    def count_calls(size: int) -> int:
        text = "Name," * size + "Price\n" + f"Bolt,Leeds\nNut,York{gap}" * size
        if lay_out is office_lines:
            text = text.replace(",", " | ").replace("\n", "\n\n")
        with cProfile.Profile() as profile:
            assert "".join(lay_out(text, 80)).count("York") == size
        return sum(entry.callcount for entry in profile.getstats())

    assert count_calls(400) < 2.2 * count_calls(200)


def test_a_cell_of_countless_accents_is_measured_once(monkeypatch: pytest.MonkeyPatch) -> None:
    measured = list[int]()

    def measure(text: str) -> int:
        measured.append(len(text))
        return wcswidth(text)

    monkeypatch.setattr("wcwidth.wcswidth", measure)
    text = f"Name,Note\nBolt,{'e' * 100}{'\u0301' * 2000}\n"
    assert "".join(csv_lines(text, 80)).count("\u0301") == 2000
    assert sum(measured) < 20 * len(text)


def test_a_pipe_gets_the_rows_of_a_table_with_old_line_ends() -> None:
    assert list(text_lines("a,b\rchair,45\r", markdown=False)) == ["a,b", "chair,45"]
