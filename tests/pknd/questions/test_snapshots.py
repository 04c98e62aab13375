"""The text of an enclosure."""

import re
import time
from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pknd.base.errors import DomainError
from pknd.formats.capture.syntax.html_documents import escape_inert_text
from pknd.formats.capture.syntax.org import ORG
from pknd.formats.html.headings import read_headings
from pknd.formats.html.rendering import markdown_html
from pknd.questions.snapshots import (
    find_local_links,
    rewrite_local_links,
    snapshot_markdown,
    without_file_names,
)
from tests.support.sizes import promised

ID = "bafyreigdyrzt5sfp7udm7hu76uh7y26nf3efuylqabf3oclgtqy55fbzdi"
LINKS = {
    "[[Secret]]": "(link left out)",
    "![[Secret#Part]]": "(link left out)",
    "[[Secret|the list]]": "the list",
    "[the [long] list](Secret.md 'Secret (old)')": "the [long] list",
    "[list](<a Secret.md>)": "list",
    "![](Secret.png)": "(link left out)",
    "[![lid](lid.png)](Secret.md)": "![lid](pkn:new)",
    "[the photo](lid.png)": "the photo",
    "![[lid.png|300]]": "![](pkn:new)",
    '<img src="lid.png"> <a href="Secret.md">list</a>': '<img src="pkn:new"> <a href="">list</a>',
    f"pkn:{ID}": "(link left out)",
    f"pkn:{ID}#Secret": "(link left out)",
    f"[list](pkn:{ID}#Secret)": "list",
    f"[list](http://127.0.0.1:7868/items/{ID})": "list",
    "[list](obsidian://open?file=Secret)": "list",
    "[shop](https://example.org/a_(b))": "[shop](https://example.org/a_(b))",
    "`[[ -f x ]]`": "`[[ -f x ]]`",
}
PICTURES = {"lid.png": "new", "[[lid.png|300]]": "new"}
NOTE = "# Log\n\nIntro.\n\n## Kettle\n\nIt leaks.\n\n```sh\n# Oven\n```\n\n### Lid\n\n![lid][1]\n\nOven\n----\n\nNo kettle here.\n\n[1]: lid.png\n"  # noqa: E501


@pytest.mark.parametrize("written", LINKS)
def test_only_labels_pictures_and_web_links_stay(written):
    assert rewrite_local_links(f"See {written}, too.", PICTURES) == f"See {LINKS[written]}, too."


@given(st.lists(st.sampled_from(list(LINKS)), max_size=6), st.sampled_from([" ", "\n- ", "\n\n> ", " | "]))
def test_links_do_not_disturb_each_other(links, gap):
    assert rewrite_local_links(gap.join(["a", *links]), PICTURES) == gap.join(["a", *map(LINKS.get, links)])


def test_a_definition_stays_only_for_a_picture():
    text = '![lid][1] [list][2]\n\n[1]: lid.png\n[2]: Secret.md "Secret"'
    assert rewrite_local_links(text, PICTURES) == "![lid][1] [list][2]\n\n[1]: pkn:new\n"


@pytest.mark.parametrize(
    ("written", "sent"),
    [
        ("![my_lid.png](pkn:new)", "![](pkn:new)"),
        ("![My\\_lid|300](pkn:new 'my_lid.png')", "![|300](pkn:new '')"),
        ("![my lid][1]", "![][1]"),
        ('<img alt="my_lid" src="pkn:new">', '<img alt="" src="pkn:new">'),
        ("![my lid, open](pkn:new)", "![my lid, open](pkn:new)"),
        ("![my_lid][] `![my_lid](x)`", "![my_lid][] `![my_lid](x)`"),
    ],
)
def test_a_description_that_is_only_the_files_name_stays_behind(written, sent):
    assert without_file_names(written, ["my_lid.png"]) == sent


@pytest.mark.slow
@promised(10)
@pytest.mark.parametrize("link", ["](a.png) ", "[a]: a.png\n"])
def test_the_longest_text_of_a_peer_is_read_in_linear_time(link, seconds):
    """With a search for each link, it took over a minute."""
    many, began = 512 * 1024 // len(link), time.process_time()
    assert len(find_local_links(link * many)) == many
    assert time.process_time() - began < seconds


def test_fields_tags_and_hidden_comments_stay_behind():
    text = "---\r\nclient: Secret\r\n---\r\n#secret #secret/too\r\nIt leaks.%%Secret%%<!-- Secret -->\r\n"
    assert snapshot_markdown(text, "text/markdown", "Log", None) == "# Log\n\nIt leaks."


@pytest.mark.parametrize("link", ["[[Secret]]", "[](Secret.md)", "![](Secret.png)"])
def test_a_link_that_is_left_out_forms_no_new_one(link):
    assert rewrite_local_links(f"Lazy [1]{link}.", {}) == "Lazy [1] (link left out)."


def test_other_texts_stay_text():
    assert snapshot_markdown("a <b> ```", "text/plain", "Log", None) == "# Log\n\n````\na <b> ```\n````"


@pytest.mark.parametrize(
    ("text", "words", "part"),
    [
        (NOTE, "kettle", NOTE[NOTE.index("## K") : NOTE.index("Oven\n--")] + "[1]: lid.png"),
        (NOTE, "Oven", NOTE[NOTE.index("Oven\n--") : -1]),
        ("# Work\n\n## C# ##\n\nLazy.\n\n## Diary\n\nToo much C#.", "C#", "## C# ##\n\nLazy."),
        (NOTE, "intro", "# Log\n\nIntro."),
        ("# Diary\n\nA quarrel.\n\nThe kettle\nleaks.\n\nA walk.", "kettle leaks", "The kettle\nleaks."),
    ],
)
def test_a_section_is_found_by_its_heading_or_words(text, words, part):
    assert snapshot_markdown(text, "text/markdown", "Secret", words) == part


@pytest.mark.parametrize("words", ["toaster", "l"])
def test_words_must_choose_one_section(words):
    with pytest.raises(DomainError, match="section"):
        snapshot_markdown(NOTE, "text/markdown", "Log", words)


@pytest.mark.parametrize(
    "heading",
    [
        "**Wages**\n---",
        "`Wages`\n-",
        "Wages\nand tips\n===",
        "<h2>Wages</h2>",
        '<H1 class="big">Wages</H1>',
        "> ## Wages",
        "- ## Wages",
        "##",
        "## " + "Wages " * 80,
    ],
)
def test_a_section_ends_at_each_heading_that_the_page_shows(heading):
    note = f"# Workshop\n\n## Descaling\n\nUse acid.\n\n{heading}\n\nOtto earns much.\n"
    for words in ("Descaling", "use acid"):
        assert snapshot_markdown(note, "text/markdown", "", words) == "## Descaling\n\nUse acid."


@pytest.mark.parametrize(
    ("media_type", "note"),
    [
        (ORG, "* Descaling\nUse acid.\n* Wages\nOtto earns much.\n"),
        ("text/html", "<h2>Descaling</h2><p>Use acid.</p><h2>Wages</h2><p>Otto earns much.</p>"),
    ],
)
def test_a_section_of_another_syntax_ends_at_its_own_headings(media_type, note):
    section = snapshot_markdown(note, media_type, "", "Descaling")
    assert "acid" in section and "Wages" not in section


LINES = ["", "", "Words", "**Bold**", "`code`", "## Two", "---", "===", "- item", "> quote", "> ---", "  ---"]
LINES += ["```", "    indented", "<h3>Three</h3>", "***", "1. # One", "\\<h2>"]


@given(st.lists(st.sampled_from(LINES), max_size=8))
def test_no_heading_of_the_page_is_missed(lines):
    text = "\n".join(["Opening", "", *lines, ""])
    shown = Counter(map(int, re.findall(r"<h([1-6])", markdown_html(text))))
    assert not shown - Counter(heading.level for heading in read_headings(text, "text/markdown"))


def test_the_escaped_text_of_a_mail_has_no_links():
    text = escape_inert_text("![[terms.pdf]] ![x](y.png) [a](b.md) <img src='a.png'> {% link a.md %}")
    assert rewrite_local_links(text, {}) == text
    assert rewrite_local_links("<div>C:\\<a href='Secret.md'></div>", {}) == "<div>C:\\<a href=''></div>"
