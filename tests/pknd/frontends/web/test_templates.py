"""A typing error in a template fails: when it is rendered, and also in a branch that no test renders."""

import ast
import inspect
from collections.abc import Iterator
from pathlib import Path

import pytest
from jinja2 import Environment, PackageLoader, nodes
from jinja2.runtime import LoopContext

import pknd
from pkn_protocol import control
from pkn_protocol.control.meaning import MODEL_BYTES
from pkn_protocol.invitations.message import InvitationMessage
from pkn_protocol.news_words import Headline
from pkn_protocol.readership_words import ReaderWords
from pkn_protocol.search.filter_types import FilterType
from pkn_protocol.search.passage_lines import ShownLine
from pkn_protocol.search.typed_query import Advice, TypedQuery
from pkn_protocol.text.conflicts import ConflictBlock
from pknd.formats.html.outline import Heading
from pknd.frontends.notifications.service import Notifications
from pknd.items.reading.collections import Branch, FolderListing, TeamTree
from pknd.items.reading.folders import TrashedFolder, TrashPlan
from pknd.items.reading.recent_changes import Change
from pknd.storage.backup.envelope import Header
from pknd.storage.backup.trial import TrialReport
from pknd.storage.config.settings import SETTINGS, BadValue
from pknd.storage.store.private_drafts import DraftFile
from pknd.storage.store.records.folders.trees import Folder, FolderEntry, ListsInUse
from tests.support.page import Browser, anna, browser, published

__all__ = ["anna", "browser"]

PKND = Path(pknd.__file__).parent
FOLDERS = (PKND / "frontends/web", PKND / "exporting/site")
JINJA_VARIABLES = {*Environment().globals, "loop", "caller", "super", "self"}
BUILTIN_MEMBERS = {*dir(str), *dir(dict), *dir(list), *dir(LoopContext)}
SHOWN_CLASSES = (
    *(Branch, Change, Folder, FolderEntry, FolderListing, ListsInUse, TeamTree, TrashPlan, TrashedFolder),
    *(ConflictBlock, DraftFile, Header, Heading, Headline, InvitationMessage, Notifications),
    *(BadValue, ReaderWords, TrialReport),
    *(Advice, FilterType, ShownLine, TypedQuery),
)
"""The classes that templates get from outside their own folder and the control API."""


def python_nodes(folder: Path) -> list[ast.AST]:
    return [node for file in folder.rglob("*.py") for node in ast.walk(ast.parse(file.read_bytes()))]


def members_of(definition: ast.ClassDef) -> Iterator[str]:
    for statement in definition.body:
        match statement:
            case ast.FunctionDef(name) | ast.AnnAssign(ast.Name(name)) | ast.Assign([ast.Name(name)]):
                yield name
    for node in ast.walk(definition):
        match node:
            case ast.Attribute(ast.Name("self"), name, ast.Store()):
                yield name


def dictionary_keys(source: list[ast.AST]) -> Iterator[object]:
    for node in source:
        match node:
            case ast.Dict(keys):
                yield from (key.value for key in keys if isinstance(key, ast.Constant))
            case ast.Subscript(_, ast.Constant(key), ast.Store()):
                yield key


def context_keywords(source: list[ast.AST]) -> Iterator[object]:
    """Yield the keywords in calls of `render`, `globals.update`, `partial` and functions with `**context`."""
    functions = (node for node in source if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef))
    renderers = {"render", "update", "partial"}
    renderers |= {function.name for function in functions if function.args.kwarg}
    for node in source:
        match node:
            case ast.Call(ast.Name(name) | ast.Attribute(_, name), _, keywords) if name in renderers:
                yield from (keyword.arg for keyword in keywords)


def unknown_names(folder: Path, planted: str) -> set[str]:
    """Find the variables that no template gets, and the attributes that are no member, key or macro."""
    source = python_nodes(folder)
    definitions = [*source, *python_nodes(Path(control.__file__).parent)]
    definitions += [ast.parse(inspect.getsource(shown)).body[0] for shown in SHOWN_CLASSES]
    keys = set(dictionary_keys(source))
    members = keys.union(
        BUILTIN_MEMBERS,
        SETTINGS,
        MODEL_BYTES,
        *(members_of(node) for node in definitions if isinstance(node, ast.ClassDef)),
    )

    texts = (planted, *(file.read_text("utf-8") for file in folder.rglob("*.html")))
    tree = nodes.Template([Environment().parse(text) for text in texts])
    macros = {macro.name for macro in tree.find_all(nodes.Macro)}
    macros |= {block.name for block in tree.find_all(nodes.Block)}
    modules = {"self", *(module.target for module in tree.find_all(nodes.Import))}
    assigned = {name.name for name in tree.find_all(nodes.Name) if name.ctx != "load"}
    variables = keys.union(JINJA_VARIABLES, context_keywords(source), macros, modules, assigned)

    unknown = {name.name for name in tree.find_all(nodes.Name) if name.name not in variables}
    for access in tree.find_all(nodes.Getattr):
        is_macro = getattr(access.node, "name", None) in modules and access.attr in macros
        if not (is_macro or access.attr in members):
            unknown.add(access.attr)
    return unknown


@pytest.mark.slow
@pytest.mark.parametrize("folder", FOLDERS, ids=lambda folder: folder.name)
def test_templates_use_only_names_that_exist(folder: Path) -> None:
    typing_errors = "{{ itme }}{{ item.titel }}"
    # The source has these words, as a function, a parameter and a member that is no variable.
    misplaced_words = "{{ item.isinstance }}{{ item.self }}{{ author_claimed }}"
    unknown = unknown_names(folder, typing_errors + misplaced_words)
    assert unknown == {"itme", "titel", "isinstance", "self", "author_claimed"}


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
