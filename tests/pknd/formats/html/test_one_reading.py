"""Capture finds the links, pictures, tags and mentions that the renderer shows, with any line ends."""

import re
from cProfile import Profile
from itertools import count, product
from random import Random

import pytest

from pkn_protocol.text.headings import find_headings
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.formats.capture.syntax.at_signs import find_at_signs
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.html.rendering import markdown_html
from tests.support.markdown_reading import captured, shown
from tests.support.sizes import sizes

LINE_ENDS = ("\n", "\r\n", "\r")
_WORDS = (
    *("[a](N.md)", "![a](N.png)", "[[N]]", "![[N.png]]", '<img src="N.png">', "a #tagN", "a @whoN") * 2,
    *("`", "`", "``", "\\`", "\\\\`", "it`s", "`[[N]]`", "$x[a](N.md)$", "$5", "word", "<user>", "**"),
    *("\\[a](N.md)", "\\[[N]]", '<b title="`">', "[`a`](N.md)", "[[N `a`]]", "[a][label]", "<https://a.b/`>"),
    *("%%[[N]]%%", "a <!-- #tagN -->", "[![a](N.png)](N.md)", '[a](<N b.md> "`")'),
)
_LINES = ("", "", "```", "~~~", "````", "***", "===", "<div>", "</div>", "[label]: N.md")
_MARGINS = ("", "", "", "", " ", "  ", "    ", "\t", "# ", "- ", "> ", "2. ")
_CONTAINERS = (
    *(("- ", "  "), ("1. ", "   "), ("* ", "\t"), ("-   ", "    "), ("> ", "> "), ("> [!note]\n> ", "> ")),
    *(("!!! note\n    ", "    "), ('=== "Tab"\n\n    ', "    "), ("\nTerm\n: ", "  ")),
)


def _words(chance: Random) -> str:
    return " ".join(chance.choices(_WORDS, k=chance.randint(1, 3)))


def _blocks(chance: Random, depth: int) -> str:
    blocks = []
    for kind in chance.choices(range(9 if depth < 2 else 7), k=chance.randint(1, 5 - depth)):
        if kind < 5:
            blocks.append(chance.choice(_MARGINS) + (_words(chance) if kind < 3 else chance.choice(_LINES)))
        elif kind == 5:
            fence = chance.choice(("```", "~~~"))
            blocks.append(f"{fence}\n{_words(chance)}\n{fence}")
        elif kind == 6:
            blocks.append(f"\n| a | b | c |\n|---|---|---|\n| {_words(chance)} | {_words(chance)} |")
        else:
            opening, margin = chance.choice(_CONTAINERS)
            blocks.append(opening + _blocks(chance, depth + 1).replace("\n", f"\n{margin}"))
    return "".join(block + chance.choice(("\n", "\n\n")) for block in blocks).removesuffix("\n")


def generated(seed: int) -> str:
    numbers = count()
    return re.sub("N", lambda _: f"x{next(numbers)}", _blocks(Random(seed), 0))


def check(text: str, chance: Random) -> None:
    links, prose = shown(text)
    mixed = re.sub("\n", lambda _: chance.choice(LINE_ENDS[:2]), text)
    for saved in (*(text.replace("\n", end) for end in LINE_ENDS), f"\ufeff{mixed}"):
        assert captured(saved) == (links, set(re.findall(r"#(tag\w+)", prose))), saved
        shared = without_comments(saved)
        assert {shared[at:].split()[0] for at in find_at_signs(shared)} == set(re.findall(r"@\w+", prose)), (
            saved
        )


@sizes("texts", 150, 5000)
def test_capture_finds_what_the_renderer_shows(texts: int) -> None:
    for seed in range(texts):
        check(generated(seed), Random(seed))


def test_a_description_may_begin_below_its_colon() -> None:
    check("Term\n:\n\n    [a](x1.md)\n", Random(0))


@pytest.mark.parametrize(("opening", "margin"), [("", ""), ("  ", "  "), ("    ", "    "), *_CONTAINERS])
def test_the_index_has_the_headings_that_the_renderer_shows_after_code(opening: str, margin: str) -> None:
    closings = ("", "```", f"{margin}```", f"{margin}    ```", f"{margin}~~~", f"{margin}- ```")
    for before, closing in product(("", f"a\n\n{margin}", f"a\nb\n{margin}"), closings):
        text = f"{opening}{before}```\n{margin}# code\n{closing}\n\n# one\n\n```\n# two\n```\n\nthree\n===\n"
        headings = re.findall(r"<h\d[^>]*>(\w+)", markdown_html(text))
        for end in LINE_ENDS[:2]:
            assert [words for *_, words in find_headings(text.replace("\n", end))] == headings, text


@pytest.mark.parametrize(
    "text",
    [
        "- a\nb\n\n    [[c]]",
        "a[^1]\n\n[^1]: b\n\n    [[c]]\n\n        [[d]]",
        ":::tip\na `\n:::\n[[b]] `\n\n::: mermaid\nA[[c]]\n:::",
        "$$\n[[a]]\n\n$$\n$HOME/$USER [[b]]",
        "100%% sure #tag1 [[a]]\n\n50%% off, and <!-- #tag2",
        "[a [b](c.md)](d.md) e](f.md) [g](h i) [[1]](j.md) [k](\nl.md\n)",
        '<code><a href="a.md">b #tag1</a></code>',
    ],
)
def test_rarer_syntax_is_read_alike(text: str) -> None:
    check(text, Random(0))


@pytest.mark.parametrize("end", LINE_ENDS)
@pytest.mark.parametrize(
    ("text", "audience"),
    [
        ("```\nls\n```\n\n#private\n", "private"),
        ("\ufeff#private", "private"),
        ("---\naudience: private\n---\na", "private"),
        ("\ufeff---\ntags: [private]\n---\na", "private"),
        ("```\nnever closed\n\n#private", "private"),
        ("it`s #private and it`s mine", "private"),
        ("a ` b\n#private `", "private"),
        ("a\n\n\t#private", "private"),
        ("- a\n\n\t\t- b #private", "private"),
        ("1. a\n   b\n\n        c #private", "private"),
        ("a\n\n>     b #private", "private"),
        ("```\nls\n    ```\n#private\n```sh\nls\n```", "private"),
        ("- a\n  ```\nls\n  ```\n#private\n```\nls\n```", "private"),
        ("```\nls\n\n#private\n\n```sh\nls\n```", "private"),
        ("````\n```\n#private\n```\n````", None),
        ("**#private**", "private"),
        ("%% #private %%", "private"),
        ("Write ` #private` or\n```\n#private\n```\n\n    class A { #private }", None),
    ],
)
def test_a_doubtful_tag_keeps_a_note_private(text: str, audience: str | None, end: str) -> None:
    assert capture_markdown(text.replace("\n", end), fallback_title="").audience == audience


@pytest.mark.parametrize(("opening", "filler"), [(":::a[", "]{"), ("{% link", " ")])
def test_a_long_unfinished_line_is_read_to_its_end(opening: str, filler: str) -> None:
    assert captured(f"{opening}{filler * 100_000}x\n\n[[b]]")[0] == {"[[b]]"}


@pytest.mark.parametrize("line", ["\n", "b\n"])
def test_deep_lists_do_not_multiply_the_work_on_a_line(line: str) -> None:
    def calls(depth: int) -> int:
        with Profile() as profile:
            find_at_signs(f"{'- ' * depth}`a`\n{line * 2000}@anna")
        return sum(entry.callcount for entry in profile.getstats())

    assert calls(59) < 2 * calls(1)
