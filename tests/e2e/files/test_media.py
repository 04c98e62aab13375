"""Pictures, recordings, films and PDFs between two people, as they find and see them."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.harness import running, trust_each_other
from tests.support.inside_node import InsideNode, settle
from tests.support.media_files import film, pdf
from tests.support.photos import photo

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("imports_for_friends")]


@pytest.fixture(scope="module")
def friends(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[InsideNode, InsideNode]]:
    folder = tmp_path_factory.mktemp("media")
    anna, bruno = InsideNode("Anna", folder), InsideNode("Bruno", folder)
    with running(anna, bruno):
        anna.connect(bruno)
        trust_each_other(anna, bruno)
        yield anna, bruno


def test_a_pdf_is_found_by_its_text(friends: tuple[InsideNode, InsideNode], tmp_path: Path) -> None:
    anna, bruno = friends
    path = tmp_path / "scan0017.pdf"
    path.write_bytes(
        pdf("Dimples delay the separation\nof the boundary layer.", "Golfers know it.", title="Drag")
    )
    published = anna.pkn("publish", str(path))
    assert published["title"] == "Drag"
    assert anna.titles("golfers dimples") == ["Drag"]
    settle()
    assert bruno.titles("golfers dimples") == ["Drag"]
    bruno.pkn("get", published["id"], "-o", str(tmp_path / "got.pdf"))
    shown = bruno.pkn("show", published["id"])
    assert shown["excerpt"].startswith("Dimples delay the separation of the boundary layer.")
    assert (shown["name"], shown["pages"]) == ("scan0017.pdf", 2)
    assert bruno.titles("golfers", "--local") == ["Drag"]
    renamed = anna.pkn("edit", published["id"], "--title", "Why golf balls fly")
    assert renamed["title"] == "Why golf balls fly"
    assert anna.titles("separation of boundary layers") == ["Why golf balls fly"]


@pytest.mark.parametrize("entrance", ["publish", "import", "move"])
def test_a_picture_that_cannot_be_cleaned_needs_a_yes(
    friends: tuple[InsideNode, InsideNode], tmp_path: Path, entrance: str
) -> None:
    anna, ben = friends
    path = tmp_path / f"{entrance}.raf"
    path.write_bytes(b"FUJIFILMCCD-RAW 0201" + entrance.encode() + bytes(range(256)))
    (tmp_path / "walk.md").write_text(f"# Walk\n\n![]({path.name})\n")
    what = [str(path)]
    if entrance == "import":
        what.append(str(tmp_path / "walk.md"))
    elif entrance == "move":
        what = [anna.pkn("publish", str(path), "--to", "private")["item"]]
    command = (entrance, *what, "--to", "trusted", "--yes")
    assert "may include a location" in " ".join(anna.run(*command).stderr.split())
    settle()
    assert not any(item["title"].startswith(entrance) for item in ben.pkn("list")["items"])
    anna.pkn(*command, "--allow-secrets" if entrance == "move" else "--keep-metadata")
    settle()
    assert any(item["title"].startswith(entrance) for item in ben.pkn("list")["items"])


def test_a_drawing_that_gets_readers_keeps_its_path_only_for_its_author(
    friends: tuple[InsideNode, InsideNode], tmp_path: Path
) -> None:
    anna, ben = friends
    drawing = '<svg sodipodi:docname="/home/zoe/a.svg"><text>Pond</text></svg>'
    (tmp_path / "pond.svg").write_text(drawing)
    private = anna.pkn("publish", str(tmp_path / "pond.svg"), "--to", "private")["item"]
    shared = anna.pkn("move", private, "--to", "trusted", "--yes")["item"]
    settle()
    for reader, name in ((anna, "own.svg"), (ben, "got.svg")):
        reader.pkn("get", shared, "-o", str(tmp_path / name))
    assert (tmp_path / "own.svg").read_text() == drawing
    assert (tmp_path / "got.svg").read_text().split() == ["<svg", "><text>Pond</text></svg>"]


def test_a_pdf_that_nobody_can_read_is_published_as_it_is(
    friends: tuple[InsideNode, InsideNode], tmp_path: Path
) -> None:
    anna, _ = friends
    path = tmp_path / "broken.pdf"
    path.write_bytes(b"%PDF-1.7\n" + bytes(range(256)) * 20)
    published = anna.pkn("publish", str(path))
    anna.pkn("get", published["id"], "-o", str(tmp_path / "got.pdf"))
    assert published["title"] == "broken.pdf"
    assert (tmp_path / "got.pdf").read_bytes() == path.read_bytes()


@pytest.mark.needs("ffmpeg")
def test_size_and_duration_are_shown(friends: tuple[InsideNode, InsideNode], tmp_path: Path) -> None:
    anna, _ = friends
    (tmp_path / "pond.jpg").write_bytes(photo("JPEG"))
    picture = anna.pkn("publish", str(tmp_path / "pond.jpg"))
    assert "64 × 40 pixels" in anna.run("show", picture["id"]).stdout
    path = film(tmp_path / "film.mp4", "-ar", "8000", "-preset", "ultrafast", seconds=65)
    shown = anna.run("show", anna.pkn("publish", str(path))["id"]).stdout
    assert shown.startswith("Harbour") and "160 × 120 pixels · 1:05 min" in shown
