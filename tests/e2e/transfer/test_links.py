"""Links and pictures of an imported folder lead to the right items, for a friend and in the site."""

import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import unquote

import pytest

from bench.links import crawl, marked_copy
from pkn_cli.output.markdown import render_markdown
from pkn_cli.output.references import item_ref
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.control.work import ImportRequest
from pkn_protocol.records.limits import INNER_BYTES
from pknd.storage.backup.create import make_backup
from pknd.storage.backup.restore import restore
from pknd.storage.home import Home
from pknd.storage.repair import repair
from tests.support.harness import AnyNode, Node, running, trust_each_other, wait_for
from tests.support.inside import Inside
from tests.support.inside_node import InsideNode
from tests.support.machines import another_machine, befriend, join, meet, readable
from tests.support.settling import settle
from tests.support.sizes import sizes

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("imports_for_friends")]

MANY = 70
SVG = '<svg xmlns="http://www.w3.org/2000/svg"><script>alert(1)</script><circle r="{}"/></svg>'
FILES = {
    "index.md": """---
kind: page
---
# Harbour
[gone](lost/rules.md) [nets](nets/rules.md) [boats](boats/rules.md) [folder](boats/) [bare](nets) [far][far]
[GitHub](nets/rules.md#café--tea) [MkDocs](nets/rules.md#cafe-tea_1) [[nets/rules#Café & tea|`Obsidian`]]
[[nets/rules#^knot]] [stated](nets/rules#own) [named](nets/rules.md#Old) [top](index.md#harbour)
![](nets/map.svg) <img src="boats/map.svg"> <a href="boats/tide%20table.md">tides</a> ![[boats/map.svg|20]]

| [[tide table\\|tides]] |
|---|

!!! note
    [all](all.md)

[far]: /boats/rules.md
""",
    "nets/rules.md": "# Net rules\n[up](../index.md) [other](../boats/rules.md) [here](./)\n## Café & tea\n"
    '## Café & tea\nA bowline. ^knot\n## Mending {#own}\n<a name="Old"></a>',
    "nets/index.md": "# Nets\n[[rules]] [top](/)",
    "boats/rules.md": "# Boat rules\n[up](..) [other](../nets/rules.md)",
    "boats/README.md": "# Boats\n[[rules]] ![](map.svg)",
    "boats/tide table.md": "# Tides",
    "nets/map.svg": SVG.format(1),
    "boats/map.svg": SVG.format(2),
    "all.md": "# All\n" + " ".join(f"[{n}](berths/{n}/index.md)" for n in range(MANY)),
    **{f"berths/{n}/index.md": f"# Berth {n}" for n in range(MANY)},
}


@dataclass
class Harbour:
    anna: Node
    bruno: Node
    top: Path
    notes: list[Path]
    summary: Any


def write(folder: Path, files: dict[str, str]) -> Path:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    return folder


def ids(node: AnyNode) -> dict[str, str]:
    return {one["title"]: one["item"] for one in node.pkn("list", "--limit", "200")["items"]}


@pytest.fixture(scope="module")
def harbour(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Harbour]:
    folder = tmp_path_factory.mktemp("links")
    notes = marked_copy(write(folder / "written", FILES), top := folder / "notes")
    anna, bruno = Node("Anna", folder), Node("Bruno", folder)
    with running(anna, bruno):
        trust_each_other(anna, bruno)
        bruno.connect(anna)
        summary = anna.pkn("import", str(top), "--to", "public", "--yes")
        wait_for("all items", lambda: bruno.pkn("status")["items"] == len(FILES))
        yield Harbour(anna, bruno, top, notes, summary)


def test_a_crawl_finds_all_links_and_anchors(harbour: Harbour) -> None:
    for in_site in (False, True):
        count = crawl(harbour.anna, harbour.bruno, harbour.top, harbour.notes, in_site=in_site)
        assert (count.dead, count.dead_anchors) == ([], [])
        assert (count.links, count.anchors) == (MANY + 27, 7)


def test_the_import_names_a_dead_link_and_writes_each_note_once(harbour: Harbour) -> None:
    assert [one["note"] for one in harbour.summary["notes"]] == [
        '1 link leads to no imported file: "lost/rules.md"'
    ]
    again = harbour.anna.pkn("import", str(harbour.top), "--yes")
    assert (again["imported"], again["linked"], again["notes"]) == (0, 0, [])
    assert harbour.anna.pkn("import", str(harbour.top), "--dry-run")["notes"] == harbour.summary["notes"]
    named = ids(harbour.bruno)
    for title, other in (
        ("Net rules", "Boat rules"),
        ("Boat rules", "Net rules"),
        (f"Berth {MANY - 1}", "All"),
    ):
        item = harbour.bruno.pkn("show", named[title])
        assert item["versions"] == 1 and other in [one["title"] for one in item["backlinks"]]


def test_links_survive_the_edit_of_a_colleague(harbour: Harbour) -> None:
    page = ids(harbour.bruno)["Harbour"]
    before = harbour.bruno.pkn("show", page)
    harbour.bruno.pkn("edit", page, "-", text=before["text"].replace("[gone]", "[lost]"))
    wait_for("the edit", lambda: harbour.anna.pkn("show", page)["versions"] == 2)
    assert harbour.anna.pkn("show", page)["targets"] == before["targets"]
    assert "lost/rules.md" not in before["targets"]


def test_the_terminal_names_the_items(harbour: Harbour) -> None:
    named = ids(harbour.bruno)
    item = harbour.bruno.pkn("show", named["Nets"])
    lines = " ".join(render_markdown(item["text"], 80, targets=item["targets"]) or ())
    assert f"[[rules]] ({item_ref(named['Net rules'])}) top ({item_ref(named['Harbour'])})" in lines


def test_the_exports_of_a_friend_keep_links_and_run_no_script(harbour: Harbour, tmp_path: Path) -> None:
    harbour.bruno.pkn("export", "site", str(tmp_path / "site"), "--author", harbour.anna.id)
    assert 'src="data:image/svg+xml;base64,' in (tmp_path / "site/items/boats.html").read_text()
    assert not list(tmp_path.rglob("*.svg"))
    harbour.bruno.pkn("export", "markdown", str(tmp_path / "notes"), "--author", harbour.anna.id)
    [note] = [one for one in tmp_path.rglob("*.md") if "# Boat rules" in one.read_text()]
    other = unquote(note.read_text().partition("[other](")[2].partition(")\n")[0])
    assert "# Net rules" in (note.parent / other).read_text()


@sizes("links", 200, 1100)
def test_a_note_may_have_more_links_than_a_record_holds(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, links: int
) -> None:
    if links == 200:
        # Leave room for about half of them.
        monkeypatch.setattr("pknd.items.links.tables._ENVELOPE_BYTES", INNER_BYTES - 5000)
    files = {f"days/day{n}.md": f"Day {n}" for n in range(links)}
    folder = write(
        tmp_path / "notes", {**files, "all.md": "# All\n" + " ".join(f"[x]({one})" for one in files)}
    )
    with running(anna := InsideNode("Anna", tmp_path)):
        for _ in range(2):
            anna.pkn("import", str(folder), "--to", "trusted", "--yes")
        item = anna.pkn("show", ids(anna)["All"])
    names = {one["id"]: f"days/{one['name']}" for one in item["linked"]}
    assert [names[item["targets"][one]] for one in files] == list(files) and item["versions"] == 1


def test_publishing_a_text_alone_names_the_picture_that_it_lacks(tmp_path: Path) -> None:
    page, picture = tmp_path / "guide.md", tmp_path / "map.svg"
    page.write_text(
        "# Guide\n\n![](map.svg) [web](https://example.org/a.png) [site](/b.pdf) `![](code.png)`\n"
    )
    picture.write_text(SVG.format(1))
    with running(ann := InsideNode("Ann", tmp_path)):
        [warning] = ann.pkn("publish", str(page))["warnings"]
        assert 'without "map.svg"; import' in warning
        (org := tmp_path / "plan.org").write_text("* Plan\n[[file:img/a.png]] [[./img/a.png]]\n")
        assert 'without "a.png"; import' in ann.pkn("publish", str(org))["warnings"][0]
        ann.pkn("import", str(page), str(picture), "--yes")
        page.write_text(page.read_text() + "\nMore.\n")
        assert not ann.pkn("publish", str(page))["warnings"] and ann.pkn("show", "Guide")["targets"]


async def test_links_tell_nothing_private_and_outlast_the_machine(tmp_path: Path) -> None:
    files = {
        "a/rules.md": "# Nets\n[boats](../b/rules.md) [mine](../diary.md) %%[[tides]]%%",
        "b/rules.md": "# Boats\n[nets](../a/rules.md)",
        "tides.md": "# Tides",
        "diary.md": "---\nprivate: true\n---\n# Diary\n[nets](a/rules.md)",
    }
    top, anna, bruno = write(tmp_path / "notes", files), Inside("Anna", tmp_path), Inside("Bruno", tmp_path)
    laptop, home = another_machine(anna), Home(anna.folder)

    async def links(person: Inside) -> set[tuple[str, str]]:
        await settle()
        assert readable(person) == {"Nets", "Boats", "Tides", *(() if person is bruno else ("Diary",))}
        items, found = person.daemon.items.service, set()
        for one in (await items.list_items(ListFilter())).items:
            item = await items.show(one.id, fetch=True, timeout_s=9)
            found |= {(item.title, other.title) for other in item.linked}
        return found

    shared = {("Nets", "Boats"), ("Boats", "Nets")}
    own = shared | {("Nets", "Diary"), ("Diary", "Nets")}
    async with anna.running(), bruno.running():
        await befriend(anna, bruno)
        await meet(anna, bruno)
        async for _ in anna.daemon.import_export.work.import_paths(
            ImportRequest((str(top),), audience="trusted")
        ):
            pass
        assert await links(bruno) == shared
        await join(laptop, anna)
        async with laptop.running():
            await meet(laptop, anna)
            assert await links(laptop) == own
    backup, now = tmp_path / "backup", anna.now()
    make_backup(home, backup, with_files=True, now=now, random_bytes=os.urandom, progress=lambda *_: None)
    restore(home, backup, secret="", replace=True, now=now, progress=lambda *_: None)
    async with anna.running():
        assert await links(anna) == own
    with home.database.open("r+b") as file:
        file.write(bytes(100))
    assert repair(anna.folder, now=now).repaired
    async with anna.running():
        assert await links(anna) == own
