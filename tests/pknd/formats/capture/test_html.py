"""Saved web pages: a reader's text."""

from __future__ import annotations

import pytest

from pknd.formats.capture.syntax.html import title_and_text, visible_text


@pytest.mark.parametrize(
    ("source", "text"),
    [
        (
            "<html><head><title>Swifts</title><meta name=a></head><body><p>They sleep</p></body>",
            "Swifts\nThey sleep",
        ),
        ("<title>Swifts &amp;\n Martins</title>They", "Swifts & Martins\nThey"),
        ("<p>On the <b>w</b>ing<br>or not<td>a</td><td>b</td>", "On the wing\nor not\na\nb"),
        ("<p>one\ntwo&nbsp;&eacute;</p>", "one two é"),
        ("a<script>if (a < b) { x = '</p>' }</script>b<STYLE>p { color: red }</STYLE >c", "abc"),
        ("a<template><p>later</p></template><noscript>Turn it on</noscript><!-- no > no -->b", "ab"),
        ("<a title=\"a > b\" href='x>y'>seen</a>", "seen"),
        ("<svg><title>icon</title><text>label</text></svg>", "label"),
        ("2 < 3 &lt;b&gt;", "2 < 3 <b>"),
        ("<!doctype html><?xml version='1'?><p>text", "text"),
        ("text<script>never closed", "text"),
        ("text <p class='never closed>", "text"),
        ("", ""),
    ],
)
def test_a_page_has_the_text_that_its_reader_sees(source: str, text: str) -> None:
    assert visible_text(source) == text


def test_the_title_is_told_apart_from_the_text() -> None:
    assert title_and_text("<title>A</title><p>B</p>") == ("A", "B")
    assert title_and_text("<p>B</p>") == (None, "B")
