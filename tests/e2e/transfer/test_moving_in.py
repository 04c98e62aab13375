"""A team's old wiki in one command: what a colleague gets, and what stays with the importer."""

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import pytest

from tests.support import confluence_exports as made
from tests.support import foreign_exports as others
from tests.support.harness import running, trust_each_other
from tests.support.inside_node import InsideNode, settle

pytestmark = pytest.mark.usefixtures("imports_for_friends")

Team = tuple[InsideNode, InsideNode]


@pytest.fixture(scope="module")
def team(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Team]:
    ann, ben = (InsideNode(name, tmp_path_factory.mktemp(name) / "home") for name in ("Ann", "Ben"))
    with running(ann, ben):
        ben.connect(ann)
        trust_each_other(ann, ben)
        yield ann, ben


@pytest.fixture
def circle(team: Team, request: pytest.FixtureRequest) -> str:
    name: str = request.node.name[5:25].replace("_", "")
    team[0].pkn("circle", "new", name, "Ben")
    settle()
    return name


def _bring(node: InsideNode, path: Path, circle: str, *words: str) -> dict[str, Any]:
    done: dict[str, Any] = node.pkn("import", str(path), "--to", circle, "--kind", "page", "--yes", *words)
    settle()
    return done


def _items(node: InsideNode, circle: str) -> dict[str, dict[str, Any]]:
    listed = node.pkn("list", "--circle", circle, "--limit", "100")["items"]
    return {one["title"]: node.pkn("show", one["id"]) for one in listed}


def _omitted(done: dict[str, Any]) -> dict[str, list[str]]:
    return {one["what"]: one["names"] for one in done["account"]["omissions"]}


def _zip(path: Path, files: Mapping[str, str | bytes]) -> Path:
    path.parent.mkdir(exist_ok=True)
    others.write_zip(path, files)
    return path


def test_an_xml_export_shares_what_its_readers_saw(
    team: Team, circle: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # As with a large export, the parser outlasts many steps.
    monkeypatch.setattr("pknd.importing.other_programs.exports._STEP_SECONDS", 0)
    ann, ben = team
    folder = made.write_folder(tmp_path / "unpacked", {**made.WORKSHOP, "tasks.md": "qqsecret"})
    done = _bring(ann, folder, circle)

    got = _items(ben, circle)
    assert set(got) == {"Shop", "Saw", "Lathe", "oil.png"}
    assert "qqsecret" not in str(got)
    assert got["Shop"]["text"].strip() == "[Lathe](Lathe.md#oil-care)\n\n- [Saw](Saw.md)\n- [Lathe](Lathe.md)"
    assert got["Lathe"]["kind"] == "page"
    assert got["Lathe"]["text"].strip().split("\n\n") == [
        "- [Oil & care](#oil-care)",
        "## Oil & care",
        r"<strong>Note:</strong>it costs \$5, see \#private more",
        "![oil.png|300](oil.png)",
        "- [x] Sweep",
        "> [!warning] Hands\n>\n> No gloves",
        "```python\nif a < b:\n    stop()\n```",
        "Plan of May",
        "| Day | Early | Late |\n| --- | --- | --- |\n| Mon |  | • Ida |",
    ]
    assert _omitted(done) == {
        "restricted pages": ["Bonus", "Pay qqsecret"],
        "draft": ["Idea"],
        "file of no page": ["tasks.md"],
        "page or file in the trash": ["Complaint"],
        "passage for some readers only": ["Lathe"],
        "restricted attachments and comments": ["Saw", "keys.txt"],
        "macro without a counterpart": ["gantt"],
        "link to a private page or its file": ["Lathe"],
    }
    assert done["by_audience"] == {circle: 4, "private": 4}
    assert (done["account"]["pictures"], done["account"]["dead_links"]) == (1, 0)

    said = ann.run(
        "import", str(_zip(tmp_path / "packed.bin", made.WORKSHOP)), "--to", circle, "--kind", "page"
    )
    assert said.stdout.startswith("0 imported, 8 unchanged")
    assert '2 restricted pages ("Bonus", "Pay qqsecret"): kept private' in said.stderr

    # A page that was restricted since goes to no reader in its new version.
    xml = str(made.WORKSHOP["entities.xml"]).replace("[Edit]", "[View]").replace("reads it", "qqsecret")
    done = _bring(ann, _zip(tmp_path / "new.zip", {**made.WORKSHOP, "entities.xml": xml}), circle)
    assert [Path(one["path"]).name for one in (*done["trashed"], *done["gone"])] == ["Saw.md"]
    assert "qqsecret" not in str(_items(ben, circle))


def test_a_newer_export_continues_its_pages(team: Team, circle: str, tmp_path: Path) -> None:
    ann, ben = team
    link = '<a href="https://old.example/wiki/pages/viewpage.action?pageId=3#Oil-it">x</a>'
    steps = '<h2 id="Lathe-Oilit">Oil it</h2><p>Weekly.</p><p>Then sweep.</p><p>Lock up.</p>'
    pages = [(1, 0, "Shop", link), (2, 1, "Machines", ""), (3, 2, "Lathe", steps), (4, 1, "Tools", "")]
    done = _bring(ann, _zip(tmp_path / "a.zip", made.html_export(pages, "H")), circle, "--allow-secrets")
    assert _omitted(done) == {"link to the old wiki": ["old.example"]}
    lathe = _items(ben, circle)["Lathe"]
    assert lathe["folder"] == "/Machines"
    ben.pkn("edit", lathe["item"], "-", text=lathe["text"].replace("Weekly", "Daily"))
    settle()

    pages[2] = (3, 4, "Big lathe", steps.replace("Lock up", "Lights off"))
    newer = made.write_folder(tmp_path / "newer", made.html_export(pages, "H"))
    _bring(ann, newer, circle, "--allow-secrets", "--former-address", "https://old.example/wiki")
    got = _items(ben, circle)
    assert set(got) == {"Shop", "Machines", "Tools", "Big lathe"}
    assert (got["Big lathe"]["item"], got["Big lathe"]["folder"]) == (lathe["item"], "/Tools")
    assert got["Big lathe"]["text"].split() == "## Oil it Daily. Then sweep. Lights off.".split()  # noqa: SIM905
    assert got["Shop"]["text"].strip() == "[x](Tools/Big%20lathe.md#oil-it)"
    assert _bring(ann, _zip(tmp_path / "b.zip", made.html_export(pages, "H")), circle)["imported"] == 0

    # Another site has the same key and ids.
    foreign = made.html_export([(1, 0, "Kitchen", "Soup"), (2, 1, "Pots", "Iron")], "H")
    _bring(ann, _zip(tmp_path / "a.zip", foreign), circle, "--allow-secrets")
    assert set(_items(ben, circle)) == {*got, "Kitchen", "Pots"}


def test_the_pages_of_an_html_export_need_a_yes(team: Team, circle: str, tmp_path: Path) -> None:
    ann, ben = team
    export = _zip(tmp_path / "a.zip", made.html_export([(1, 0, "Hall", "Open"), (2, 1, "Pay", "qqpay")], "Y"))
    done = _bring(ann, export, circle)
    assert {file["holds"] for file in done["unshown"]} == {"text that Confluence may have restricted"}
    assert not _items(ben, circle) and not ben.files_with(b"qqpay")
    _bring(ann, export, circle, "--allow-secrets")
    assert set(_items(ben, circle)) == {"Hall", "Pay"}


@pytest.mark.slow
def test_exports_within_a_folder_stay_private(team: Team, circle: str, tmp_path: Path) -> None:
    ann, ben = team
    made.write_folder(tmp_path / "old" / "wiki", made.WORKSHOP)
    made.write_folder(tmp_path / "old" / "html", made.html_export([(1, 0, "Shop", "qqsecret")]))
    made.write_folder(tmp_path / "chat", {**made.SLACK, "unknown/notes.md": "qqsecret"})
    files = {
        "dump.md": made.WORKSHOP["entities.xml"],
        "links.html": others.LINKDING.partition("\n")[2],
        "blog.bak": '<!-- a --><!-- b --><rss xmlns:wp="http://wordpress.org/export/1.2/"></rss>',
        "Plan.md": "# Plan\n\n`<hibernate-generic>` begins an export.",
        "data/prices.json": '{"text": 1}',
        "shop/users.json": "[]",
        "shop/sales/2026-05-04.json": "[1]",
        "team.txt": '{"type":"direct_post","direct_post":{"message":"Hi"}}',
        "ida.txt": "12/03/2024, 10:11 - Messages and calls are end-to-end encrypted.",
        "ida.json": '{\n "name": "Ida",\n "type": "personal_chat",\n "messages": []}',
        "renamed/dump": made.WORKSHOP["entities.xml"],
        "renamed/attachments/5/31/1": "Bands",
    }
    done = _bring(ann, made.write_folder(tmp_path, files), circle, "--allow-secrets")
    assert set(_items(ben, circle)) == {"Plan", "prices.json", "users.json", "2026-05-04.json"}
    assert set(_omitted(done)) == {f"files of an export of {name}" for name in ("Slack", "Confluence")}
    assert _bring(ann, tmp_path / "chat" / "board", circle)["imported"] == 0
    notes = _bring(ann, _zip(tmp_path / "s.zip", {**made.SLACK, "board/minutes.md": ""}), circle)
    assert circle not in notes["by_audience"]
    assert "unpack" not in str(notes["notes"])


@pytest.mark.slow
def test_csv_tables_reach_no_colleague_in_any_form(team: Team, circle: str, tmp_path: Path) -> None:
    ann, ben = team
    files = {**made.csv_export(), "Unknown.md": "qqsecret", "new/Notes.txt": "qqsecret"}
    made.write_folder(tmp_path / "followed" / "wiki", files)
    (tmp_path / "followed" / "Agenda.md").write_text("Of my own")
    ann.pkn("follow", str(tmp_path / "followed"), "--to", circle, "--yes")
    settle()
    assert set(_items(ben, circle)) == {"Agenda"}

    # A shell's `*` and a drop in the browser name each entry.
    first, *rest = made.write_folder(tmp_path / "loose", files).iterdir()
    done = _bring(ann, first, circle, *map(str, rest))
    assert _omitted(done)["files of no page"] == ["Unknown.md", "new/Notes.txt"]
    got = _items(ben, circle)
    assert set(got) == {"Agenda", "Yard", "Crane", "hook.png"}
    assert "qqsecret" not in str(got)
    assert _bring(ann, _zip(tmp_path / "packed.zip", files), circle)["imported"] == 0


@pytest.mark.parametrize("form", ["zip", "folder", "within"])
def test_files_that_no_page_links_stay_private(team: Team, tmp_path: Path, form: str) -> None:
    files: made.Files = {
        f"Boats {'a' * 32}.md": "# Boats\n\n![](Boats/hull.png)",
        "Boats/hull.png": others.PICTURE + b"hull",
        "Boats/crew.txt": "Ida and Ben",
        "Boats/wages.md": "Ida gets more",
        "members.tsv": "Ida\tadmin",
    }
    path = _zip(tmp_path / "a.zip", files) if form == "zip" else made.write_folder(tmp_path / "a", files)
    (tmp_path / "own.txt").write_text("Of my own")
    planned = team[0].pkn("import", str(tmp_path if form == "within" else path), "--dry-run")
    private = {Path(one["path"]).name for one in planned["files"] if one["audience"] == "private"}
    # Within their own folder, people go on writing notes between the pages.
    assert private == {"crew.txt", "members.tsv", *(() if form == "within" else ("wages.md",))}
    assert set(_omitted(planned)["files of an export that no page links"]) == private


def test_ignored_pages_are_named_and_can_be_taken(team: Team, tmp_path: Path) -> None:
    made.write_folder(tmp_path, {f"A {'1' * 32}.md": "# A", f"B {'2' * 32}.md": "# B", ".pknignore": "B*"})
    planned = team[0].pkn("import", str(tmp_path), "--dry-run")
    assert (len(planned["files"]), len(planned["ignored"])) == (1, 1)
    assert len(team[0].pkn("import", str(tmp_path), "--dry-run", "--all", "--yes")["files"]) == 2


def test_following_an_export_is_planned_as_it_happens(team: Team, circle: str, tmp_path: Path) -> None:
    files: made.Files = {f"Keel {sign * 32}.md": f"# Keel {sign}" for sign in "ef"}
    made.write_folder(tmp_path, files | {"Mine.md": "Written since"})
    planned = team[0].pkn("follow", str(tmp_path), "--to", circle, "--dry-run")
    assert {Path(one["path"]).name for one in planned["files"]} == {*files, "Mine.md"}
    assert planned["by_audience"] == {circle: 3}


def test_files_that_were_imported_one_by_one_are_remembered(team: Team, circle: str, tmp_path: Path) -> None:
    _bring(
        team[0], made.write_folder(tmp_path, {"wiki/tasks.csv": "Hire,Ida", "notion/Oars.md": "Ash"}), circle
    )
    made.write_folder(tmp_path / "wiki", made.xml_export())
    assert _omitted(_bring(team[0], tmp_path / "wiki", circle))["file in the export's folder"] == [
        "tasks.csv"
    ]
    made.write_folder(tmp_path / "notion", {f"Mast {sign * 32}.md": sign for sign in "cd"})
    assert _bring(team[0], tmp_path / "notion", circle)["unchanged"] == 1


@pytest.mark.slow
def test_two_archives_of_one_name_stay_apart(team: Team, circle: str, tmp_path: Path) -> None:
    ann, ben = team
    rules = "# Rules\n\nBe kind to each other, and close the door behind you in winter."
    garden = {"README.md": "# Garden\n\nAbout our project.", "rules.md": rules, "beds.md": "# Beds\n\nDig."}
    choir = {"README.md": "# Choir\n\nAbout our project.", "rules.md": rules, "songs.md": "# Songs\n\nSing."}
    assert _bring(ann, _zip(tmp_path / "a" / "export.zip", garden), circle)["imported"] == 3
    assert _bring(ann, _zip(tmp_path / "a" / "export (2).zip", choir), circle)["imported"] == 3
    garden["beds.md"] = "# Beds\n\nRake."
    done = _bring(ann, _zip(tmp_path / "a" / "export (1).zip", garden), circle)
    assert (done["imported"], done["unchanged"]) == (1, 2)
    listed = ben.pkn("list", "--circle", circle)["items"]
    assert sorted(one["title"] for one in listed) == ["Beds", "Choir", "Garden", "Rules", "Rules", "Songs"]
    assert {one["kind"] for one in listed} == {"page"}


@pytest.mark.slow
def test_other_exports_give_pages(team: Team, circle: str, tmp_path: Path) -> None:
    others.write_notion(tmp_path / "notion.zip", html=True)
    done = _bring(team[0], tmp_path / "notion.zip", circle)
    assert (
        [one["kind"] for one in _items(team[1], circle).values()].count("page")
        == done["account"]["pages"]
        == 2
    )


@pytest.mark.slow
def test_a_damaged_export_changes_nothing(team: Team, tmp_path: Path) -> None:
    ann, xml = team[0], str(made.WORKSHOP["entities.xml"])
    before = ann.pkn("list", "--limit", "200")["items"]
    whole = _zip(tmp_path / "cut.zip", made.WORKSHOP).read_bytes()
    (tmp_path / "cut.zip").write_bytes(whole[: len(whole) // 2])
    others.write_notion(notion := tmp_path / "notion.zip")
    notion.write_bytes(notion.read_bytes()[:200])
    made.write_folder(tmp_path / "tables", {**made.csv_export(), "bodycontent.csv": 'contentid,body\n1,"<p>'})
    made.write_folder(tmp_path / "half", {**made.WORKSHOP, "entities.xml": xml[: xml.index("ContentPerm")]})
    made.write_folder(tmp_path / "none", {"exportDescriptor.properties": "exportType=space\nspaceKey=A"})
    _zip(tmp_path / "large.zip", made.html_export([(1, 0, "Lines", "<br>" * 500_000)]))
    for path in tmp_path.iterdir():
        said = ann.run("import", str(path), "--yes")
        assert said.returncode == 1
        assert ("is too large" if path.stem == "large" else "is damaged") in said.stderr.splitlines()[0]
    assert ann.pkn("list", "--limit", "200")["items"] == before


def test_a_mediawiki_dump_has_the_newest_texts(team: Team, circle: str, tmp_path: Path) -> None:
    def page(number: int, title: str, *texts: str) -> str:
        revisions = (
            f"<revision><timestamp>{at}</timestamp><text>{one}</text></revision>"
            for at, one in enumerate(texts)
        )
        return f"<page><title>{title}</title><ns>0</ns><id>{number}</id>{''.join(revisions)}</page>"

    pages = page(1, "Bees", "qqsecret", "They hum.") + page(2, "Draft:Wasps", "qqsecret")
    (tmp_path / "dump").write_text(f"<mediawiki>{pages}</mediawiki>")
    assert _omitted(_bring(team[0], tmp_path / "dump", circle))["draft"] == ["Draft:Wasps"]
    assert [one["text"].strip() for one in _items(team[1], circle).values()] == ["They hum."]
