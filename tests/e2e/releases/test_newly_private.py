"""After an upgrade, pkn names what 0.8.0 shared although another program had hidden it."""

import json
import re

import pytest

from tests.support.folders import KALE, write
from tests.support.harness import Node, running, wait_for
from tests.support.inside_node import InsideNode
from tests.support.named_readers import befriend
from tests.support.released import ReleasedNode

pytestmark = [pytest.mark.slow, pytest.mark.needs("release"), pytest.mark.usefixtures("imports_for_friends")]
ADDRESS = "https://example.org/map?z=1&center=5"


def test_a_followed_folder_names_what_is_covered_now(tmp_path):
    old, new = ReleasedNode("Ann", tmp_path, "0.8.0"), Node("Ann", tmp_path)
    files = {
        "logseq/config.edn": '{:hidden ["/personal"]}',
        "personal/monday.md": "# Monday\n\nInsufferable. ![[plan.excalidraw]]",
        "plan.excalidraw.md": "Reasons to resign",
        "links.json": json.dumps([{"url": ADDRESS, "tag_names": []}]),
        "kale.md": KALE,
    }
    with running(old):
        old.pkn("follow", str(write(tmp_path / "notes", files)), "--rest", "0", "--yes")
    with running(new):
        wait_for("the private drawing", lambda: "private" in str(new.pkn("list", "--mine")["items"]))
        wait_for("the question", lambda: "ignored in" in str(new.pkn("status")))
        report = " ".join(new.run("follow").stderr.split())
        assert re.search(r"links.json: it is still for .+? `pkn move \w+ --to private`", report)
        assert "monday.md was ignored, but its readers still have its earlier item" in report
        new.pkn("follow", str(tmp_path / "notes"), "--prune")
        assert not new.query("insufferable")
        assert {hit["audience"] for hit in new.query("resign")} == {"private"}
        assert len(new.pkn("history", "Kale")["versions"]) == 1


def test_items_that_the_last_release_left_shared_wait_for_an_answer(tmp_path):
    old, new = ReleasedNode("Ann", tmp_path, "0.15.0"), Node("Ann", tmp_path)
    files = {f"{name}.md": f"# {name}\n\nAll about {name}.\n" for name in ("Mark", "Rule", "Empty", "Kale")}
    notes = write(tmp_path / "notes", files)
    with running(old):
        old.pkn("follow", str(notes), "--to", "trusted", "--rest", "0", "--yes")
        write(notes, {"Empty.md": "", ".pknignore": "Rule.md"})
        write(notes, {"Mark.md": f"---\nprivate: true\n---\n{files['Mark.md']}"})
        wait_for("the private note", lambda: old.pkn("list", "--to", "private")["items"])

    def list_shared():
        return {item["title"] for item in new.pkn("list", "--to", "trusted")["items"]}

    with running(new):
        wait_for("the question", lambda: len(new.pkn("follow")["folders"][0]["gone"]) == 3)
        assert len(list_shared()) == 4
        new.pkn("follow", str(notes), "--prune")
        assert list_shared() == {"Kale"}


def test_notes_that_a_guess_kept_private_stay_private(tmp_path):
    old, new = ReleasedNode("Ann", tmp_path, "0.11.0"), InsideNode("Ann", tmp_path)
    ben = InsideNode("Ben", tmp_path)
    lines = ("Status: pending", "Access: through the cellar", "Network: Home\nPassword: Quince4Jelly")
    files = {f"{number}.md": f"# Note {number}\n\n{line}\n\nHushed.\n" for number, line in enumerate(lines)}
    notes = write(tmp_path / "notes", files | {"kale.md": KALE})
    with running(old):
        old.pkn("follow", str(notes), "--to", "trusted", "--rest", "0", "--yes")
    write(notes, {name: text + "Rhubarb.\n" for name, text in files.items()})
    with running(new, ben):
        wait_for("the scan", lambda: len(new.query("rhubarb", "--local")) == len(files))
        new.pkn("import", str(notes), "--to", "trusted", "--all", "--yes")
        befriend(new, ben)
        assert [item["title"] for item in ben.pkn("list")["items"]] == ["Kale"]


def test_an_import_corrects_or_names_earlier_bookmarks(tmp_path):
    old, new = ReleasedNode("Ann", tmp_path, "0.8.0"), InsideNode("Ann", tmp_path)
    pin = {
        "href": "https://example.org/law",
        "description": "Solicitors",
        "extended": "",
        "tags": "law .divorce",
    }
    files = {
        "pins.json": json.dumps([pin]),
        "map.html": f'<!DOCTYPE NETSCAPE-Bookmark-file-1>\n<DT><A HREF="{ADDRESS}">Route</A>',
        "drops.csv": "sep=,\ntitle,url,excerpt,cover,created,folder\nClinic,https://example.org/c,,,,Private\n",
    }
    paths = [str(write(tmp_path / "lists", files) / name) for name in files]
    with running(old):
        old.pkn("import", *paths)
    with running(new):
        report = " ".join(new.run("import", *paths).stderr.split())
        assert re.search(r"private tags \(.divorce\).+? --drop-old", report)
        assert re.search(r"drops.csv is left out now[^:]+: pkn move \w+ --to private", report)
        assert [hit["tags"] for hit in new.query("solicitors")] == [["law"]]
        listing = str(new.pkn("bookmarks"))
        assert ADDRESS in listing and "¢" not in listing
        assert "pkn move" not in new.run("import", *paths).stderr


def test_an_import_asks_about_drawings_and_names_lists_once(tmp_path):
    old, new = ReleasedNode("Ann", tmp_path, "0.8.0"), InsideNode("Ann", tmp_path)
    files = {
        ".pknignore": "journal/",
        "journal/monday.md": "![[plan.excalidraw]]",
        "journal/board.canvas": json.dumps({"nodes": [{"type": "file", "file": "knee.svg"}]}),
        "plan.excalidraw.md": "Reasons to resign",
        "knee.svg": "<svg><title>Knee</title></svg>",
        "links.json": json.dumps([{"url": ADDRESS, "tag_names": []}]),
        "kale.md": KALE,
    }
    notes = write(tmp_path / "notes", files)
    with running(old):
        old.pkn("import", str(notes))
    with running(new):

        def named(*options):
            report = " ".join(new.run("import", str(notes), *options).stderr.split())
            return set(re.findall(r"([\w.]+)(?: was marked private|: it is still for)", report))

        assert named("--dry-run") == named() == {"plan.excalidraw.md", "knee.svg", "links.json"}
        assert named("--prune", "--yes") == {"plan.excalidraw.md", "knee.svg"}
        write(notes, {"kale.md": f"{KALE}\n#private"})
        assert named() == {"kale.md"}


def test_a_deleted_bookmark_with_a_garbled_address_stays_deleted(tmp_path):
    old, new = ReleasedNode("Ann", tmp_path, "0.8.0"), InsideNode("Ann", tmp_path)
    export = tmp_path / "map.html"
    export.write_text(f'<!DOCTYPE NETSCAPE-Bookmark-file-1>\n<DT><A HREF="{ADDRESS}">Route</A>')
    with running(old):
        old.pkn("import", str(export))
        [item] = old.pkn("list", "--mine")["items"]
        old.pkn("retract", item["id"], "--yes")
    with running(new):
        assert new.pkn("import", str(export))["imported"] == 0
        assert new.pkn("import", str(export), "--again")["imported"] == 1
        assert new.pkn("import", str(export))["imported"] == 0
        assert ADDRESS in str(new.pkn("bookmarks"))
