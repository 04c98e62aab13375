"""Readers get the words in angle brackets, whole addresses, and bold beside East Asian punctuation."""

from urllib.parse import unquote

import pytest
from lxml import html

from pknd.formats.html.rendering import markdown_html
from pknd.formats.html.sanitizer import sanitize_html


def page(text: str) -> html.HtmlElement:
    return html.fromstring(f"<div>{sanitize_html(markdown_html(text), lambda _: None)}</div>")


@pytest.mark.parametrize(
    "text",
    [
        "ssh <user>@<host>",
        "cp <source> <path to file>",
        "Run <script> and wait",
        "Promise<Object> and Vec<T>",
        '<?xml version="1.0"?>\n<server port="1">\n<name><![CDATA[a]]></name>\n</server>',
        "<title>",
        "Option<U>, State<S> and diff <a> <b>",
    ],
)
def test_words_in_angle_brackets_are_text(text: str) -> None:
    assert page(text).text_content().strip() == text
    assert page(f"<div>{text}</div>").text_content().strip() == text


def test_html_stays_markup() -> None:
    shown = page("<table>\n\n<tr><td>a<o:p></o:p></td></tr></table>\n\n<code>b</code><BR><script>c</script>")
    assert shown.text_content().split() == ["a", "b"]


@pytest.mark.parametrize(
    ("text", "links"),
    [
        (r"Mail:ida_berg@example.org,jo\_x@a.cloud.", "mailto:ida_berg@example.org mailto:jo_x@a.cloud"),
        ("'o'brien@example.org' (jörg@example.org)", "mailto:o'brien@example.org mailto:jörg@example.org"),
        ("请写给ida@example.org谢谢", "mailto:ida@example.org"),
        (r"Get https://example.org/setup\_18.sh.", "https://example.org/setup_18.sh"),
        ('Link:https://a.org/b: "http://wiki:80/c"', "https://a.org/b http://wiki:80/c"),
        ("见https://a.org/北京。然后 „www.b.org/c“", "https://a.org/北京 http://www.b.org/c"),
        ("_https://a.org/__init__.py_ **https://b.org**", "https://a.org/__init__.py https://b.org"),
        (
            "(https://a.org/b_(c)) https://a.org/?$top=a&$skip=b",
            "https://a.org/b_(c) https://a.org/?$top=a&$skip=b",
        ),
        ('[www.a.org](https://b.org) <a href="https://c.org">d@e.org</a>', "https://b.org https://c.org"),
        ("http://my_host/ _http://a_b.c_d:80/e_f_", "http://my_host/ http://a_b.c_d:80/e_f"),
        ("logo@2x.png, git@example.org:team/wiki.git, ida@example.org: hello", "mailto:ida@example.org"),
        ("setup.py, README.md, react@18.2.0, root@host, `https://a.org` and https://", ""),
    ],
)
def test_a_bare_address_is_linked_whole(text: str, links: str) -> None:
    assert [unquote(link.attrib["href"]) for link in page(text).iter("a")] == links.split()


@pytest.mark.parametrize(
    "text", ["**注意：**不要", "これは**「重要」**です", "**스크립트(js)**는", "~~旧。~~新"]
)
def test_emphasis_ends_beside_east_asian_text(text: str) -> None:
    assert not {"*", "~"} & set(page(text).text_content())
