"""Titles and excerpts read as plain text, and their code stays."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pknd.formats.capture.syntax.excerpts import markdown_excerpt, plain_excerpt
from pknd.formats.capture.syntax.headings import title_heading
from pknd.formats.capture.syntax.markdown_stripping import plain_inline, plain_markdown


@pytest.mark.parametrize(
    ("written", "read"),
    [
        ("`Vec<T>` in Rust", "Vec<T> in Rust"),
        ("Vec<T> and <b>Option<String></b>", "Vec<T> and Option<String>"),
        ("The **`__init__`** of __init__.py", "The __init__ of __init__.py"),
        ("`*args`, `**kwargs` and `<div>`", "*args, **kwargs and <div>"),
        (r"\*Not\* ***very*** late, Q&amp;A", "*Not* very late, Q&A"),
        ("[`a[0](x)`](b_(c).md) and grid[1][2] {#anchor}", "a[0](x) and grid[1][2]"),
        ("x^2", "x^2"),
    ],
)
def test_titles_passages_and_excerpts_agree(written: str, read: str) -> None:
    assert title_heading(f"# {written}\n") == plain_markdown(written).strip() == read
    assert plain_excerpt(markdown_excerpt(written, ""), "text/markdown") == read


def test_an_excerpt_has_the_words_of_blocks() -> None:
    badges = "[![Build](https://example.org/b.svg)](https://example.org)\n" * 30
    text = "# `Tides`\n> [!note] Early\n- [ ] See [the\ntable][t]\n\n[t]: t.md\n| a | [[b\\|c]] |\n|--|--|\n"
    assert markdown_excerpt(f"{badges}{text}```\n__x__\n```", "Tides") == "Early See the table a · c __x__"


def test_an_excerpt_of_a_released_program_is_shown_without_marks() -> None:
    assert plain_excerpt("**See** [a](a.md) and [b](https://exa…", "text/markdown") == "See a and b"


@given(st.text("ab *_<>[]()\\&;#|~=", min_size=1))
def test_any_code_stays(code: str) -> None:
    assert plain_inline(f"*the* `{code}`") == f"the {code}"


def test_brackets_stay_unless_they_are_a_link() -> None:
    assert markdown_excerpt("[Tides] [sic]\n\n[tides]: t.md", "") == "Tides [sic]"


@pytest.mark.parametrize(
    ("written", "read"),
    [
        ("- ~~~\n  __a__\n  ~~~~\n\n__b__", "__a__ b"),
        ("```\r\n*a*\r\n```\r\n*b*", "*a* b"),
        ("- it`s *a*\n- it`s b", "it`s a it`s b"),
        ("end of code\n```\n\n*a* `*b*`", "end of code a *b*"),
    ],
)
def test_code_ends_where_readers_see_it_end(written: str, read: str) -> None:
    assert plain_markdown(written).split() == read.split()
