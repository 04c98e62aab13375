"""A short text that refers to itself causes its readers little work, and loses no word."""

import pytest

from pkn_cli.output.markdown import render_markdown
from pknd.formats.html.org import OrgNote
from pknd.formats.html.rendering import markdown_html

WIDE_TABLE = "|a" * 150 + "|\n" + "|-" * 150 + "|\n" + "x\n" * 150 + "\n"
RUNAWAY_MARKDOWN = {
    "references": f"[a]: https://kiln.test/{'y' * 20_000}\n\n" + "[a] " * 1000,
    "titles": f'[a]: kiln.png "{"y" * 20_000}"\n\n' + "![a] " * 1000,
    "tables": WIDE_TABLE * 100,
    "quoted tables": "".join(f"> {line}\n" for line in (WIDE_TABLE * 30).split("\n")),
}
NESTED_MACROS = "#+MACRO: m0 kiln\n" + "".join(
    f"#+MACRO: m{level} " + ("{{{m" + str(level - 1) + "}}} ") * 9 + "\n" for level in range(1, 9)
)


@pytest.mark.parametrize("name", RUNAWAY_MARKDOWN)
def test_markdown_that_unfolds_too_far_is_shown_as_it_is_written(name: str) -> None:
    text = RUNAWAY_MARKDOWN[name] + "\n\nThe end."
    markup = markdown_html(text)
    assert "This text is not formatted" in markup and "The end." in markup
    assert len(markup) < 3 * len(text)
    assert render_markdown(text, 80) is None


def test_large_tables_and_many_references_are_formatted() -> None:
    table = "|a|b|c|\n|-|-|-|\n" + "||||\n" * 4000 + "|short|\n" * 500
    markup = markdown_html(f"{table}\n[a]: https://kiln.test/{'y' * 200}\n\n" + "[a] " * 1000)
    assert (markup.count("<td"), markup.count("<a ")) == (13_500, 1000)


@pytest.mark.parametrize(
    "formula",
    [
        r"\def\a#1{\a{#1#1}}\a{x}",
        r"\newcommand{\a}[1]{#1#1#1}" + r"\a{" * 25 + "x" + "}" * 25,
        r"\newenvironment{a}[1]{\begin{a}{#1#1}}{\end{a}}\begin{a}{x}\end{a}",
    ],
    ids=["recursive", "nested", "environment"],
)
def test_a_formula_whose_macros_multiply_stays_source(formula: str) -> None:
    markup = markdown_html(f"${formula}$ and " + r"$\newcommand{\d}[1]{\frac{d#1}{dx}}\d f+\d{\d g}$")
    assert f"<code>{formula}</code>" in markup
    assert (markup.count("<math"), markup.count("<mfrac")) == (1, 3)


@pytest.mark.parametrize(
    "text",
    [
        NESTED_MACROS + "{{{m8}}}",
        "#+macro: m {{{m}}}{{{m}}}\n{{{m}}}",
        "#+MACRO: m " + "$1" * 9 + "\n" + "{{{m(" * 8 + "kiln" + ")}}}" * 8,
        "#+MACRO: m " + "kiln " * 2000 + "\n" + "{{{m}}}" * 2000,
    ],
    ids=["nested", "recursive", "arguments", "repeated"],
)
def test_pandoc_gets_no_org_macros_that_multiply(text: str) -> None:
    source = OrgNote(text).source
    assert "#+macro" not in source.lower() and "repeat too much" in source


def test_ordinary_org_macros_stay() -> None:
    text = "#+MACRO: version 1.$1\n#+MACRO: name Kiln {{{version(2)}}}\n\nSee {{{name}}} of {{{date}}}.\n"
    assert OrgNote(text).source.endswith(text)
