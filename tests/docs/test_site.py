"""The manual's site: its check of links, its navigation, and what a reader gets in the browser."""

import os
import shutil
from pathlib import Path
from urllib.parse import unquote, urlsplit

import lxml.html
import pytest
from markdown_it import MarkdownIt
from playwright.sync_api import expect

from tests.support.chromium import chromium  # noqa: F401
from tests.support.needs import require
from tools.docs.website.building import build
from tools.docs.website.navigation import Entry, navigation, unreached_pages
from tools.docs.website.pages import broken_links, read_pages

ROOT = Path(__file__).resolve().parents[2]
README = """# pkn

## Manual

| For | Read |
|---|---|
| Start | [The `pkn` guide](docs/guide.md), [Specification](SPEC.md) |
"""
SPEC = """# Specification

| Wire | |
|---|---|
| [Sync](docs/spec/sync.md) | comes after [the guide](docs/guide.md) |
| [Channel](docs/spec/channel.md) | |
"""
GUIDE = """# Guide

## Firewalls, routers and `NAT`

## Fixed

## Fixed

[a](#firewalls-routers-and-nat) [b](#fixed-1) [c](../README.md#manual) [d](https://example.org/#x)
`[e](code.md)`

    [f](code.md)

"""


def small_manual(root, more=""):
    (root / "docs/spec").mkdir(parents=True)
    (root / "README.md").write_text(README)
    (root / "SPEC.md").write_text(SPEC)
    (root / "docs/guide.md").write_text(GUIDE + more)
    (root / "docs/spec/sync.md").write_text("# Sync")
    (root / "docs/spec/channel.md").write_text("# Channel")
    return read_pages(root)


@pytest.mark.parametrize(
    ("link", "fault"),
    [
        ("[x](gone.md)", '"gone.md" leads to no file of the repository'),
        ("![x](gone.png)", '"gone.png" leads to no file of the repository'),
        ("[x][1]\n\n[1]: gone.md", '"gone.md" leads to no file of the repository'),
        ("[x](../SPEC.md#fixed)", '"../SPEC.md#fixed" leads to no heading of SPEC.md'),
        ("[x](#fixed-2)", '"#fixed-2" leads to no heading of docs/guide.md'),
    ],
)
def test_a_broken_link_is_named_with_its_file_and_line(tmp_path, link, fault):
    pages = small_manual(tmp_path, link)
    assert list(broken_links(tmp_path, pages)) == [f"docs/guide.md:14: {fault}"]


def test_the_navigation_follows_the_tables_of_readme_and_specification(tmp_path):
    chapters = [Entry("Sync", "docs/spec/sync.md"), Entry("Channel", "docs/spec/channel.md")]
    specification = [Entry("Contents and conventions", "SPEC.md"), Entry("Wire", children=chapters)]
    start = [Entry("The pkn guide", "docs/guide.md"), Entry("Specification", children=specification)]
    assert navigation(small_manual(tmp_path)) == [
        Entry("Overview", "README.md"),
        Entry("Start", children=start),
    ]


def test_a_page_that_the_navigation_lacks_is_named(tmp_path):
    small_manual(tmp_path, "[Only linked](new.md)")
    (tmp_path / "docs/new.md").write_text("# New")
    (fault,) = unreached_pages(read_pages(tmp_path))
    assert fault.startswith("docs/new.md: the navigation lacks this page")


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    require("zensical")
    require("editor")
    folder = tmp_path_factory.mktemp("site")
    build(ROOT, read_pages(ROOT), folder)
    yield folder
    shutil.rmtree(folder)


def outline(article):
    """List the elements with their depth and text, without those that only the theme adds."""
    for addition in article.xpath(".//a[@class='headerlink' or @id='__skip'] | .//nav"):
        addition.drop_tree()
    for wrapper in article.xpath(".//div[@class='highlight'] | .//pre//span"):
        wrapper.drop_tag()
    elements = []
    for element in article.xpath(".//*"):
        text = element.text_content()
        if element.tag != "pre":
            text = " ".join(text.split())
        depth = list(element.iterancestors()).index(article)
        elements.append((depth, element.tag, text))
    return elements


@pytest.mark.slow
def test_each_page_has_the_structure_and_text_that_github_shows(site):
    github = MarkdownIt("gfm-like")
    github.linkify.set({"fuzzy_link": False})  # type: ignore[union-attr]
    for path in read_pages(ROOT):
        html = github.render((ROOT / path).read_text("utf-8"))
        expected = lxml.html.fromstring(f"<article>{html}</article>")
        built = (site / path.replace("README", "index")).with_suffix(".html")
        assert outline(lxml.html.parse(built).find(".//article")) == outline(expected), path


@pytest.mark.slow
def test_all_that_the_pages_link_or_load_is_in_the_folder(site):
    pages = {file: lxml.html.parse(file).getroot() for file in site.rglob("*.html")}
    anchors = {file: {"", *page.xpath("//@id")} for file, page in pages.items()}
    for file, page in pages.items():
        for element, _attribute, address, _position in page.iterlinks():
            parts = urlsplit(address)
            if parts.scheme and element.tag == "a":
                continue
            target = file
            if parts.path:
                target = Path(os.path.normpath(file.parent / unquote(parts.path)))
            assert not parts.netloc, (file, address)
            assert target.is_file(), (file, address)
            assert unquote(parts.fragment) in anchors.get(target, {""}), (file, address)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("question", "guide", "anchor"),
    [
        ("How do I import from Confluence?", "migrating.html", "confluence"),
        ("starts automatically at login", "terminal.html", "starting-at-login"),
    ],
)
def test_a_question_leads_to_its_section_without_a_network(site, chromium, question, guide, anchor):  # noqa: F811
    remote = []

    def refuse(route):
        remote.append(route.request.url)
        route.abort()

    context = chromium.new_context()
    context.route(lambda address: not address.startswith("file:"), refuse)
    page = context.new_page()
    page.goto((site / "docs/spec/sync.html").as_uri())
    page.get_by_role("searchbox").press_sequentially(question)
    page.get_by_role("navigation", name="Results").get_by_role("link").first.click()
    expect(page).to_have_url(f"{(site / 'docs' / guide).as_uri()}#{anchor}")
    expect(page.locator(f"#{anchor}")).to_be_in_viewport()
    assert remote == []
