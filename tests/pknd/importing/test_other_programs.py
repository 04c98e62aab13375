"""Imports respect what other programs hide, and say what they drop."""

import json
from pathlib import Path

import pytest

from pknd.followed_folders.attachments import find_waiting_attachments
from tests.support.folders import KALE, imported, items, write
from tests.support.following import following
from tests.support.page import anna

pytestmark = pytest.mark.usefixtures("imports_for_friends")

__all__ = ["anna"]
DRAWING = "---\nexcalidraw-plugin: parsed\n---\n## Text Elements\n"
ADDRESS = "https://example.org/k"


def canvas(*files, text=""):
    nodes = [{"type": "file", "file": file} for file in files]
    return json.dumps({"nodes": [*nodes, {"type": "text", "text": text}]})


def pictures(*names):
    return {name: f"<svg><title>{name}</title></svg>" for name in names}


def browser_export(folder, name, date, tags="", note="", address=ADDRESS):
    entry = f'<DT><A HREF="{address}" ADD_DATE="{date}" TAGS="{tags}">Bowline</A><DD>{note}'
    return write(folder, {name: f"<!DOCTYPE NETSCAPE-Bookmark-file-1>\n{entry}"}) / name


async def bookmarks(person):
    """Map the audience of each bookmark to its tags and the words of its note."""
    found = {}
    for summary in (await items(person))["Bowline"]:
        item = await person.daemon.items.service.show(summary.id, fetch=False, timeout_s=0)
        assert item.audience not in found
        found[item.audience] = sorted((*item.tags, *(item.text or "").split()))
    return found


def names(files):
    return {Path(file["path"]).name for file in files}


@pytest.mark.slow
async def test_what_only_private_notes_and_canvases_show_stays_back(anna, tmp_path):
    private = pictures("knée.svg", "card.svg", "inner.svg", "plan.excalidraw.svg", "board.svg") | {
        "plan.excalidraw.md": DRAWING + "a1: [[inner.svg]] [[kale]]",
        "Plain name.md": DRAWING + "Plain",
        "board.canvas": canvas("board.svg"),
        "draft.md": "#private ![[Plain name]] ![[board.canvas]] ![[both.excalidraw]]",
    }
    shared = pictures("both.svg", "own.excalidraw.svg") | {
        "kale.md": KALE + "![[both.excalidraw]]",
        "both.excalidraw.md": DRAWING + "Both",
        "own.excalidraw.md": DRAWING + "[[other.excalidraw]]",
        "other.excalidraw.md": DRAWING + "[[own.excalidraw]]",
        "open.canvas": canvas("both.svg", "open.canvas"),
        "bread.md": "Only the journal shows this note.",
    }
    ignored = {
        ".pknignore": "Journal/",
        "Journal/a.canvas": canvas("knée.svg", "both.svg", "bread.md", text="![[card.svg]]"),
        "Journal/monday.md": "![[plan.excalidraw]] ![[bread]]",
    }
    plan = await imported(
        anna, write(tmp_path / "vault", private | shared | ignored), dry_run=True, allows_secrets=True
    )
    assert names(file for file in plan["files"] if file["audience"] == "private") == set(private)
    assert names(file for file in plan["files"] if file["audience"] == "trusted") == set(shared)


@pytest.mark.slow
async def test_a_canvas_that_waits_or_was_imported_earlier_keeps_its_pictures(anna, tmp_path):
    files = {".pknignore": "a.canvas", "a.canvas": canvas("a.svg"), "_private/b.canvas": canvas("b.svg")}
    vault = write(tmp_path / "vault", files | {"kale.md": KALE})
    await imported(anna, vault)
    write(vault, pictures("b.svg"))
    assert (await imported(anna, vault / "b.svg"))["by_audience"] == {"private": 1}
    write(vault, pictures("a.svg") | {".pknignore": ""})
    summary = await imported(anna, vault, share_kept=False, allows_secrets=True)
    assert names(summary["kept_back"]) == {"a.canvas"} and summary["by_audience"] == {"private": 1}


def test_a_drawing_waits_for_the_note_or_canvas_that_is_being_written(tmp_path):
    files = {"a.md": "![[sketch]] ![[bread]]", "b.canvas": canvas("knee.png"), "sketch.md": DRAWING}
    write(tmp_path, files | {"bread.md": KALE, "knee.png": "-"})
    settled = [str(tmp_path / name) for name in ("sketch.md", "bread.md", "knee.png")]
    waiting = find_waiting_attachments(settled, [str(tmp_path / "a.md"), str(tmp_path / "b.canvas")])
    assert {Path(path).name for path in waiting} == {"sketch.md", "knee.png"}


LOGSEQ = {"logseq/config.edn": "{}"}
QUARTZ = {"quartz.config.ts": "c = {filters: [Plugin.ExplicitPublish()]}"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "note", "audience"),
    [
        (LOGSEQ, KALE, "private"),
        (LOGSEQ, f"- {KALE}- A block\n  public:: true\n", "private"),
        (LOGSEQ, f"public:: true\n\n{KALE}", "trusted"),
        ({"logseq/config.edn": "{:publishing/all-pages-public? true}"}, KALE, "trusted"),
        (LOGSEQ, f"# public:: true\n\n{KALE}", "private"),
        (LOGSEQ, f"#+public: true\n\n{KALE}", "trusted"),
        (QUARTZ, KALE, "private"),
        (QUARTZ, f"---\n# publish: true\nold:\n  publish: true\npublish: #true\n---\n{KALE}", "private"),
        (QUARTZ, f"---\ntitle: Kale\n\npublish: true\n---\n{KALE}", "trusted"),
        (QUARTZ, f"---\naudience: trusted\n---\n{KALE}", "trusted"),
        ({"quartz.config.yaml": "plugins:\n- source: a/explicit-publish\n  enabled: false"}, KALE, "trusted"),
    ],
)
async def test_a_note_needs_the_mark_that_its_program_asks_for(anna, tmp_path, settings, note, audience):
    files = {"content/kale.md": f"{note}\n![](leaf.svg)", **pictures("content/leaf.svg")}
    plan = await imported(anna, write(tmp_path / "a", settings | files), audience="trusted", dry_run=True)
    audiences = {Path(file["path"]).name: file["audience"] for file in plan["files"]}
    assert (audiences["kale.md"], audiences["leaf.svg"]) == (audience, audience)


@pytest.mark.slow
async def test_an_unmarked_note_is_shared_by_name_and_stays_shared(anna, tmp_path):
    graph = write(tmp_path / "a", LOGSEQ | {"pages/kale.md": KALE, "journals/monday.md": "# Monday"})
    await imported(anna, graph / "pages/kale.md", audience="trusted")
    await imported(anna, write(graph, {"pages/kale.md": f"{KALE}Pick it late."}), audience="trusted")
    found = await items(anna)
    assert [item.audience for item in (*found["Kale"], *found["Monday"])] == ["trusted", "private"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "mark"),
    [(LOGSEQ, "public:: true\n\n"), (LOGSEQ, "#+public: true\n\n"), (QUARTZ, "---\npublish: true\n---\n")],
)
async def test_a_note_that_loses_its_mark_becomes_private(anna, tmp_path, settings, mark):
    graph = write(tmp_path / "a", settings | {"content/kale.md": mark + KALE})
    await imported(anna, graph, audience="trusted")
    summary = await imported(anna, write(graph, {"content/kale.md": f"{KALE}Doubts."}), audience="trusted")
    assert summary["by_audience"] == {"private": 1}
    assert len(summary["trashed"]) == 1 and [item.audience for item in (await items(anna))["Kale"]] == [
        "private"
    ]


@pytest.mark.slow
async def test_a_followed_note_that_loses_only_its_mark_becomes_private(tmp_path):
    files = QUARTZ | {"content/kale.md": f"---\npublish: true\n---\n{KALE}"}
    async with following(tmp_path, files) as garden:
        write(garden.folder, {"content/kale.md": KALE})
        await garden.rests()
        assert [item.audience for item in (await items(garden.one))["Kale"]] == ["private"]


@pytest.mark.slow
@pytest.mark.parametrize("is_one_import", [False, True])
async def test_two_browsers_are_merged(anna, tmp_path, is_one_import):
    firefox = browser_export(tmp_path, "firefox.html", 1500000000, "knots", "mooring")
    chrome = browser_export(tmp_path, "chrome.html", 1700000000, "boat", "sailing")
    for paths in [(firefox, chrome)] if is_one_import else [(firefox,), (chrome,)]:
        await imported(anna, *paths)
    for path in (firefox, chrome, browser_export(tmp_path, "safari.html", 1800000000)):
        assert (await imported(anna, path))["imported"] == 0
    assert await bookmarks(anna) == {"trusted": ["boat", "knots", "mooring", "sailing"]}


@pytest.mark.slow
async def test_no_browsers_note_gains_readers(anna, tmp_path):
    firefox = browser_export(tmp_path, "firefox.html", 1500000000, "knots", "mooring")
    await imported(anna, firefox, audience="private")
    chrome = browser_export(tmp_path, "chrome.html", 1700000000, "boat")
    await imported(anna, chrome, audience="public", widen=True)
    summary = await imported(anna, firefox)
    assert summary["account"]["omissions"][0]["names"] == ["Bowline"]
    assert await bookmarks(anna) == {"private": ["knots", "mooring"], "public": ["boat"]}


@pytest.mark.slow
async def test_a_narrower_import_keeps_both_notes(anna, tmp_path):
    await imported(anna, browser_export(tmp_path, "a.html", 1500000000, "knots", "mooring"))
    await imported(anna, browser_export(tmp_path, "b.html", 1700000000, "boat", "sail"), audience="private")
    assert await bookmarks(anna) == {
        "trusted": ["knots", "mooring"],
        "private": ["boat", "knots", "mooring", "sail"],
    }
