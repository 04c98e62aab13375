"""Texts of others in the page: what they say is shown, and nothing of theirs runs or calls anybody."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pkn_protocol.control.items import Linked
from pknd.formats.html.renderer import Renderer
from pknd.formats.html.rendering import markdown_html
from pknd.formats.html.sanitizer import sanitize_html
from pknd.items.links.resolved import Links

LINKED = {"stall.md": "/items/stall", "smoke.png": "/items/smoke", "[[Nest boxes|boxes]]": "/items/boxes"}


def shown(text: str, title: str | None = None) -> str:
    return str(sanitize_html(markdown_html(text, title or ""), LINKED.get))


def test_links_lead_to_the_items_they_mean() -> None:
    page = shown("See [stall](stall.md) and [[Nest boxes|boxes]].")
    assert '<a href="/items/stall"' in page
    assert '<a href="/items/boxes"' in page
    assert ">boxes</a>" in page


def test_a_picture_is_shown_where_it_is_an_item() -> None:
    assert '<img src="/items/smoke/content" alt="Smoke"' in shown("![Smoke](smoke.png)")


def test_a_picture_in_the_web_is_a_link_and_is_not_loaded() -> None:
    page = shown("![Seen?](https://example.org/pixel.png)")
    assert "<img" not in page
    assert '<a href="https://example.org/pixel.png"' in page


def test_tables_tasks_code_and_formulas_are_rendered() -> None:
    page = shown("| a |\n|---|\n| 1 |\n\n- [x] done\n\n```python\nreturn 1\n```\n\n$\\frac{a}{b}$")
    assert "<table>" in page
    assert 'type="checkbox"' in page
    assert '<span class="hl-k">return</span>' in page
    assert "<mfrac>" in page


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (
            "![Smoke at *eight* degrees](smoke.png)",
            "<figcaption>Smoke at <em>eight</em> degrees</figcaption>",
        ),
        ('![Smoke](smoke.png "a < b")', "<figcaption>a &lt; b</figcaption>"),
        ("![Kitchen](smoke.png)", "<figcaption>Kitchen</figcaption>"),
        (
            "![The *new* oven|200](smoke.png)",
            '"200" loading="lazy"><figcaption>The <em>new</em> oven</figcaption>',
        ),
        *((f"![{name}](smoke.png)", "></p>") for name in ("smoke", "IMG_0042", "Untitled")),
        ("![[smoke.png|Thin smoke|200]]", 'alt="Thin smoke" width="200"'),
        ("![[smoke.png|200]]", 'alt="smoke.png" width="200"'),
        ("| a |\n|--:|\n| 1 |", '<td align="right">'),
        ("## The sums", 'id="text-the-sums"'),
        ("[[#The sums]]", 'href="#text-the-sums"'),
        ("It is ==*very* late==.", "<mark><em>very</em> late</mark>."),
        ("if a==b or c==d, x == y == z", "if a==b or c==d, x == y == z"),
    ],
)
def test_the_habits_of_programs_for_notes_are_rendered(text: str, expected: str) -> None:
    assert expected in shown(text)


def test_embedded_items_are_players_or_links() -> None:
    kinds = {"call.mp3": "audio/mpeg", "clip.mp4": "video/mp4", "map.pdf": "application/pdf"}
    links = Links(
        [Linked(name[:-4], name, name, kind) for name, kind in kinds.items()],
        {"[[call.mp3]]": "call", "map.pdf": "map"},
    )
    text = '![[call.mp3]] ![](pkn:clip) ![](map.pdf) <video autoplay src="https://example.org/a.mp4"></video>'
    page = sanitize_html(links.rewrite_html(markdown_html(text)), links.find_url)
    assert '<audio src="/items/call/content"' in page and '<video src="/items/clip/content"' in page
    assert '<a href="/items/map"' in page and ">map.pdf</a>" in page
    assert not re.search("<img|autoplay|example", page)


def test_prices_are_no_formulas() -> None:
    assert "costs $5 and $6" in shown("It costs $5 and $6, or $ 7 $.")


def test_a_heading_that_repeats_the_title_is_shown_once() -> None:
    assert "Rules" not in shown("[Read online](https://a.example)\n\n# Rules\n\nBe kind.", "Rules")
    assert "<h1" not in shown("---\ntags: [a]\n---\n# Nest  boxes\n\nOpening 28 mm.", "Nest boxes")
    assert "<h1" in shown("# Another heading", "Nest boxes")


@pytest.mark.parametrize(
    "text",
    [
        "<script>alert(1)</script>",
        "<img src=x onerror=alert(1)>",
        "[a](javascript:alert(1))",
        '<a href="javascript:alert(1)">a</a>',
        "<iframe src=https://example.org></iframe>",
        '<form action="https://example.org"><button>Go</button></form>',
        '<p style="position:fixed">over the page</p>',
        '<svg onload="alert(1)"><script>alert(1)</script></svg>',
        '<a class="pkn" href="https://example.org">pkn</a>',
        '<link rel="stylesheet" href="https://example.org/a.css">',
        "<math><mtext><style><img src=x onerror=alert(1)></style></mtext></math>",
    ],
)
def test_nothing_of_others_runs_or_dresses_up_as_the_page(text: str) -> None:
    for page in (shown(text), str(sanitize_html(text, LINKED.get))):
        tags = "".join(re.findall(r"<[^>]*>", page))
        assert not re.search(r"<(script|iframe|form|button|svg|style|link)\b", tags)
        assert not re.search(r"\bon\w+=|javascript:|style=|class=\"(?!hl-|wide)", tags)


@given(st.text(st.sampled_from("<>&\"'=[]()!`$*_#|-\n\\ abimgsrcxhref:/"), max_size=200))
def test_no_text_calls_anybody(text: str) -> None:
    for page in (shown(text), str(sanitize_html(text, LINKED.get))):
        for source in re.findall(r"<[^>]*\bsrc=\"([^\"]*)\"", page):
            assert source.startswith("/items/")


@pytest.mark.slow
async def test_a_text_that_takes_too_long_is_shown_as_written() -> None:
    renderer, patient = Renderer(seconds=0.3), Renderer(seconds=60)
    slow = "- *a*\n" * 500_000 + "\n<script>"
    try:
        assert "&lt;script&gt;" in await renderer.render_markdown(slow)
        assert "<em>well</em>" in await patient.render_markdown("All is *well* again.")
    finally:
        await renderer.close()
        await patient.close()


@pytest.mark.parametrize("levels", [10, 50, 80])
def test_a_deep_list_hides_nothing(levels: int) -> None:
    page = shown("".join(f"{'  ' * level}- item\n" for level in range(levels)) + "\nThe rest")
    assert page.count("item") == levels and "The rest" in page


@pytest.mark.parametrize(
    "link", ["{% link stall.md %}", '{{< ref "stall.md" >}}', "{{ site.baseurl }}stall.md"]
)
def test_templates_of_site_generators_are_links(link: str) -> None:
    assert re.fullmatch(r'<p><a href="/items/stall"[^>]*>it</a></p>\s*', shown(f"[it]({link}){{: .button}}"))


def test_a_badge_keeps_its_link() -> None:
    page = shown("[![Build](https://example.org/b.svg)](stall.md) <img src='https://example.org/c.png'>")
    assert re.findall('href="(.*?)"', page) == ["/items/stall", "https://example.org/c.png"]
