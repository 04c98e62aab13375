"""Front matter is kept whole for its writer, and no reader gets more of it than its known fields."""

import json
import shutil
from pathlib import Path

import pytest
import yaml

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.properties import encode_properties
from pknd.formats.capture.notes.markdown import capture_markdown
from pknd.items.publishing import storing
from tests.support.harness import running, trust_each_other
from tests.support.inside_node import InsideNode, settle

CONTACT = """\
---
title: Dora Klein
# from the fair
Phone: 5550123
company: Nordglas
aliases: [Glass lady]
kind: person
address:
  town: Zwiesel
---
She knows about kilns.
"""


def properties(node: InsideNode, ref: str) -> dict[str, str]:
    return {field["name"]: field["value"] for field in node.pkn("show", ref)["properties"]}


def exported_fields(node: InsideNode, folder: Path, title: str) -> dict[str, object]:
    node.pkn("export", "markdown", str(folder))
    return dict(yaml.safe_load(next(folder.rglob(f"{title}.md")).read_text("utf-8").split("---\n")[1]))


@pytest.mark.parametrize(
    ("front_matter", "kept"),
    [
        ("---\ntitle: T\nRating: 5 # of ten\ntags: [a]\n---", "Rating: 5 # of ten\n"),
        ("---\r\ntitle: T\r\nbook:\r\n  - one\r\n...", "book:\n  - one\n"),
        ('+++\ntitle = "T"\nweight = 3\n+++', "weight: '3'\n"),
        ('{"title": "T", "town": "Köln"}', "town: Köln\n"),
        ("---\ntitle: &name T\nshort: *name\n---", "short: T\n"),
        ("---\nmotto: this: or that\n---", "motto: 'this: or that'\n"),
        (
            "---\ndate: someday\nurl: /posts/x\npassword: hunter2\n---",
            "date: someday\nurl: /posts/x\npassword: hunter2\n",
        ),
        ("---\ntitle: T\ndate: 2024-03-05\nlang: de\n---", ""),
        ("status:: open", ""),
    ],
)
def test_what_the_item_has_no_field_for_is_kept_as_yaml(front_matter: str, kept: str) -> None:
    assert capture_markdown(f"{front_matter}\nText", fallback_title="").properties == kept


def test_long_properties_fit_their_records() -> None:
    text = "".join(f"field{number}: {'äö ' * 40}\n" for number in range(300)) + "ü" * 9000
    parts = [str(fields["properties"]) for fields in encode_properties(Cid(bytes(36)), text)]
    assert "".join(parts) == text and max(len(part.encode()) for part in parts) <= 14 * 1024


@pytest.mark.slow
def test_properties_are_shown_found_and_exported_for_their_writer_alone(tmp_path: Path) -> None:
    (vault := tmp_path / "vault").mkdir()
    (file := vault / "Dora Klein.md").write_text(CONTACT, "utf-8")
    with running(anna := InsideNode("Anna", tmp_path), bea := InsideNode("Bea", tmp_path)):
        trust_each_other(anna, bea)
        anna.connect(bea)
        anna.pkn("import", str(vault), "--to", "trusted", "--yes")
        file.write_text(CONTACT.replace("Nordglas", "Waldglas"), "utf-8")
        anna.pkn("import", str(vault), "--to", "trusted", "--yes")
        shutil.rmtree(vault)
        settle()
        assert anna.pkn("show", "Dora Klein")["versions"] == 1
        assert "company: Waldglas" in anna.run("show", "Dora Klein").stdout
        for words in ("waldglas", "5550123", "glass lady", "zwiesel kilns"):
            assert anna.titles(words, "--local") == ["Dora Klein"]
        assert "Waldglas" in anna.run("query", "waldglas", "--local").stdout
        assert not anna.titles("nordglas", "--local")
        assert bea.titles("kilns") == ["Dora Klein"] and not bea.titles("waldglas")
        assert not properties(bea, "Dora Klein") and not bea.files_with(b"Zwiesel")

        anna.pkn("edit", "Dora Klein", "-", text="---\nphone:\nmet: 2026\n---\nShe knows about ovens.")
        anna.pkn("edit", "Dora Klein", "-", text="She knows about furnaces.")
        anna.pkn("history", "Dora Klein", "--drop-old", "--yes")
        anna.pkn("move", "Dora Klein", "--to", "private", "--yes")
        anna.pkn("retract", "Dora Klein", "--yes")
        anna.pkn("trash", "restore", "Dora Klein")
        settle()
        assert anna.titles("waldglas", "--local") == ["Dora Klein"]
        fields = exported_fields(anna, tmp_path / "export", "Dora Klein")
        assert "phone" not in properties(anna, "Dora Klein") and "Phone" not in fields
        assert (fields["kind"], fields["original_kind"], fields["met"]) == ("note", "person", 2026)
        assert fields["address"] == {"town": "Zwiesel"} and fields["aliases"] == ["Glass lady"]

        anna.pkn("erase", "Dora Klein", "--yes")
        settle()
        assert not anna.titles("waldglas", "--local") and not anna.files_with(b"Zwiesel")


@pytest.mark.slow
def test_the_next_import_fills_in_what_was_dropped(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (vault := tmp_path / "vault").mkdir()
    (vault / "Dora Klein.md").write_text(CONTACT, "utf-8")
    (single := tmp_path / "Emil.md").write_text("---\ncompany: Bergholz\n---\n", "utf-8")
    with running(anna := InsideNode("Anna", tmp_path)):
        for has_them in (False, True):
            with monkeypatch.context() as earlier_release:
                if not has_them:
                    earlier_release.setattr(storing, "_store_properties", lambda *_: None)
                    earlier_release.setattr("pknd.importing.unread_files.VERSION", "0.14.0")
                anna.pkn("import", str(vault), "--to", "private", "--yes")
                anna.pkn("publish", str(single), "--to", "private")
            assert bool(properties(anna, "Dora Klein")) == bool(properties(anna, "Emil")) == has_them
        assert anna.pkn("show", "Dora Klein")["versions"] == anna.pkn("show", "Emil")["versions"] == 1


@pytest.mark.slow
def test_another_programs_fields_are_kept_and_set_nothing(tmp_path: Path) -> None:
    post = {"href": "https://example.org/kilns", "description": "Kilns", "extended": ""}
    further = {"via": "[Dora](https://dora.example/)", "category": "secret", "private": "yes"}
    (export := tmp_path / "pinboard.json").write_text(
        json.dumps([{**post, "tags": "glass", **further}]), "utf-8"
    )
    with running(anna := InsideNode("Anna", tmp_path)):
        anna.pkn("import", str(export), "--to", "trusted", "--yes")
        item = anna.pkn("show", "Kilns")
        assert properties(anna, "Kilns") == further
        assert item["tags"] == ["glass"] and not item["links"]


@pytest.mark.slow
def test_two_places_of_one_web_page_are_two_bookmarks_with_one_popularity(tmp_path: Path) -> None:
    sheet = "https://sheets.example.org/d/abc/edit"
    with running(anna := InsideNode("Anna", tmp_path), bea := InsideNode("Bea", tmp_path)):
        trust_each_other(anna, bea)
        anna.connect(bea)

        def save(node: InsideNode, url: str, title: str, note: str) -> str:
            return node.run(
                "publish", url, "--offline", "--title", title, "--note", note, "--to", "trusted"
            ).stderr

        save(anna, f"{sheet}#gid=1", "Budget sheet", "Ask Emil first.")
        save(anna, f"{sheet}#gid=2", "Rota sheet", "Mondays.")
        save(bea, sheet, "Whole sheet", "All tabs.")
        save(anna, "https://example.org/newer", "Newer", "Alone.")
        settle()
        listed = anna.pkn("bookmarks", "--popular")["bookmarks"]
        assert {(entry["url"], entry["title"], len(entry["kept_by"])) for entry in listed[:3]} == {
            (f"{sheet}#gid=1", "Budget sheet", 2),
            (f"{sheet}#gid=2", "Rota sheet", 2),
            (sheet, "Whole sheet", 2),
        }
        assert len(anna.titles("sheet", "--local")) == 3
        assert "earlier note on it: Ask Emil first." in save(anna, f"{sheet}#gid=1", "Budget sheet", "Done.")


@pytest.mark.slow
def test_an_erasure_takes_the_original_of_a_converted_text(tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    (file := tmp_path / "old.txt").write_text("Café crème für Müller.\nThe code is qqsesame.\n", "cp1252")

    def exported_with_words(name: str) -> list[str]:
        anna.pkn("export", "markdown", str(tmp_path / name))
        return [path.name for path in (tmp_path / name).rglob("*.txt") if b"qqsesame" in path.read_bytes()]

    with running(anna):
        anna.pkn("team", "new", "aero")
        anna.pkn("publish", str(file), "--to", "aero")
        assert any(".original." in name for name in exported_with_words("before"))
        anna.pkn("erase", "--words", "qqsesame", "--team", "aero", "--yes")
        assert not exported_with_words("after")
