"""A typing error in a template fails: when it is rendered, and also in a branch that no test renders."""

from __future__ import annotations

import ast
import inspect
from pathlib import Path

import pytest
from jinja2 import Environment, PackageLoader, nodes
from jinja2.runtime import LoopContext

import pknd
from pkn_protocol import control
from pkn_protocol.text.conflicts import ConflictBlock
from pknd.faces.notifications.service import Notifications
from pknd.formats.html.outline import Heading
from pknd.library.reading.collections import Branch
from pknd.library.reading.folders import TrashPlan
from pknd.library.reading.recent_changes import Change
from pknd.storage.backup.envelope import Header
from pknd.storage.store.private_drafts import DraftFile
from pknd.storage.store.records.folders.trees import FolderEntry
from tests.support.page import Browser, anna, browser, published

__all__ = ["anna", "browser"]

PKND = Path(pknd.__file__).parent
FOLDERS = (PKND / "faces/web", PKND / "transfer/exporting/site")
OF_JINJA = {
    *dir(str),
    *dir(dict),
    *dir(LoopContext),
    *Environment().globals,
    "loop",
    "caller",
    "super",
    "list",
}


def names_in_python(file: Path) -> set[object]:
    """Collect identifiers and strings, among them the keywords and keys that reach a template."""
    parts = ("id", "attr", "arg", "name", "value")
    found = (getattr(node, part, None) for node in ast.walk(ast.parse(file.read_bytes())) for part in parts)
    return {one for one in found if isinstance(one, str)}


def unknown_names(folder: Path, planted: str = "") -> set[str]:
    """Find the variables and attributes in templates that neither the source nor a template defines."""
    sources = [*folder.rglob("*.py"), *Path(control.__file__).parent.glob("*.py")]
    shown = (Heading, FolderEntry, Branch, TrashPlan, Change, Header, Notifications, ConflictBlock, DraftFile)
    sources += [Path(inspect.getfile(one)) for one in shown]
    known, used = OF_JINJA.union(*map(names_in_python, sources)), set[str]()
    for text in (planted, *(file.read_text("utf-8") for file in folder.rglob("*.html"))):
        tree = Environment().parse(text)
        for name in tree.find_all(nodes.Name):
            (used if name.ctx == "load" else known).add(name.name)
        used |= {one.attr for one in tree.find_all(nodes.Getattr)}
        known |= {one.name for one in tree.find_all(nodes.Macro)}
        known |= {one.name for one in tree.find_all(nodes.Block)}
        known |= {one.target for one in tree.find_all(nodes.Import)}
    return used - known


@pytest.mark.slow
@pytest.mark.parametrize("folder", FOLDERS, ids=lambda folder: folder.name)
def test_templates_use_only_names_that_exist(folder: Path) -> None:
    planted = "{% if false %}{{ itme }}{{ item.titel }}{% endif %}"
    assert unknown_names(folder, planted) == {"itme", "titel"}


@pytest.mark.slow
@pytest.mark.parametrize("error", ["{{ itme }}", "{{ item.titel }}", "{% if item.titel %}{% endif %}"])
async def test_a_typing_error_fails_its_view(anna, browser: Browser, monkeypatch, error: str) -> None:
    def with_error(loader, environment, name, read=PackageLoader.get_source):
        text, *rest = read(loader, environment, name)
        return text + error * (name == "item/byline.html"), *rest

    monkeypatch.setattr(PackageLoader, "get_source", with_error)
    status, _ = await browser.get(f"/items/{await published(anna, '# Kites')}")
    assert status == 500


async def test_a_live_search_without_words_lists_items(anna, browser: Browser) -> None:
    await published(anna, "# Kites")
    status, text = await browser.get("/search?part=list&q=")
    assert status == 200 and "Kites" in text
