"""What went into the trash together comes out together, and the user knows what cannot be undone."""

import re

import pytest

from tests.support.chain import link, on_terminal
from tests.support.folders import write
from tests.support.harness import running
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.page import browser_of, read_view

pytestmark = pytest.mark.slow

DISHES = {f"dish-{number}.md": f"---\ntags: [warm]\n---\n# Dish {number}\n" for number in range(7)}


@pytest.fixture
def anna(tmp_path):
    with running(anna := InsideNode("Anna", tmp_path)):
        yield anna


def trash(person):
    return sorted(item["title"] for item in person.pkn("trash", "list")["items"])


def listed(person):
    return sorted(item["title"] for item in person.pkn("list")["items"])


def send(person, path, fields):
    """Send a form, whose fields are pairs, and return the page that follows."""

    async def post():
        async with browser_of(person.inside.daemon) as browser:
            token = re.findall(r'name="token" value="([^"]+)"', (await browser.get("/write"))[1])[0]
            async with browser.session.post(
                browser.address + path, data=[("token", token), *fields]
            ) as answer:
                return await answer.text()

    return Background.current().run(post())


def shown_token(page):
    return re.findall(r'name="shown" value="([^"]+)"', page)[0]


def test_the_same_arguments_restore_each_kind_of_selection(anna, tmp_path):
    anna.pkn("trash", "add", anna.publish("# Scrap\n", "--to", "trusted"))
    folder = write(tmp_path / "recipes", DISHES)
    anna.pkn("import", str(folder), "--to", "trusted", "--folder", "kitchen", "--yes")
    items = sorted(item["item"] for item in anna.pkn("list")["items"])
    for selection in [str(folder)], ["--import"], ["--filter", "tag:warm"], ["kitchen/"], ["-"]:
        piped = "\n".join(items) if selection == ["-"] else None
        told = anna.run("trash", "add", *selection, "--yes", text=piped).stderr
        assert listed(anna) == [], told
        advice = ["trash", "restore", *selection]
        assert "7 items will be for" in anna.run(*advice, "--dry-run", text=piped).stdout
        assert "--yes" in anna.run(*advice, text=piped).stderr and listed(anna) == []
        assert "7 items restored" in anna.run(*advice, "--yes", text=piped).stdout
        assert sorted(item["item"] for item in anna.pkn("list")["items"]) == items and trash(anna) == [
            "Scrap"
        ]


def test_a_selection_brings_back_no_note_that_its_file_has_taken_back(anna, tmp_path):
    folder = write(tmp_path / "notes", {name: f"# {name}\n" for name in ("pay.md", "gone.md", "rota.md")})
    anna.pkn("import", str(folder), "--to", "trusted", "--folder", "office", "--yes")
    write(folder, {"pay.md": "---\nprivate: true\n---\n# pay.md\n"})
    (folder / "gone.md").unlink()
    anna.pkn("import", str(folder), "--prune", "--yes")
    anna.pkn("trash", "add", "office/", "--yes")
    assert Background.current().run(anna.inside.daemon.items.collections.folders.list_trashed(None))
    anna.pkn("trash", "restore", "office/", "--yes")
    shared = [item["title"] for item in anna.pkn("list")["items"] if item["audience"] == "trusted"]
    assert shared == ["rota.md"]


def test_a_teams_folder_goes_and_returns_apart_from_her_own(anna):
    anna.pkn("team", "new", "lab")
    for title, audience in ("Mine", "private"), ("Ours", "lab"):
        anna.publish(f"# {title}\n", "--to", audience, "--folder", "minutes")
    anna.pkn("trash", "add", "minutes/", "--team", "lab", "--yes")
    assert trash(anna) == ["Ours"]
    anna.pkn("trash", "add", "minutes/", "--yes")
    anna.pkn("trash", "restore", "minutes/", "--team", "lab")
    assert trash(anna) == ["Mine"]


def test_emptying_erases_her_own_trash_after_the_plan(anna):
    anna.pkn("team", "new", "lab")
    anna.publish("# Stays\n", "--to", "private")
    for audience in "private", "trusted", "lab":
        anna.pkn("trash", "add", anna.publish(f"# For {audience}\n\nMarzipan.\n", "--to", audience))
    assert "your trash has 2 matches" in anna.run("query", "marzipan").stderr
    rows = anna.run("trash", "list").stdout.splitlines()
    assert [row.split()[-1] == "never" for row in rows if "For " in row] == [True, False, False]
    assert "--yes" in anna.run("trash", "empty").stderr and len(trash(anna)) == 3
    assert "Erase for good?" in on_terminal(anna, "trash", "empty", typed="y")
    assert (trash(anna), listed(anna)) == (["For lab"], ["Stays"])


def test_the_browser_restores_ticked_items_and_empties_the_rest(anna):
    items = [anna.publish(f"# {title}\n", "--to", "trusted") for title in ("Oven", "Hob", "Scrap", "Junk")]
    anna.pkn("trash", "add", *items)
    view = read_view(anna, "/trash")
    assert sorted(view.xpath("//input[@class='tick']/@value")) == sorted(items)
    assert "After " in view.xpath("//td[@data-label='Erased']")[0].text
    ticked = [("act", "restore"), *(("item", item) for item in items[:2])]
    plan = send(anna, "/selection", ticked)
    assert "2 items will be for" in plan
    send(anna, "/selection", [*ticked, ("shown", shown_token(plan))])
    settle()
    assert trash(anna) == ["Junk", "Scrap"]

    [shown] = read_view(anna, "/trash/empty").xpath("//*[@name='shown']/@value")
    anna.pkn("trash", "restore", "Junk", "--yes")
    plan = send(anna, "/trash/empty", [("sure", "yes"), ("shown", shown)])
    assert trash(anna) == ["Scrap"]
    send(anna, "/trash/empty", [("sure", "yes"), ("shown", shown_token(plan))])
    assert (trash(anna), listed(anna)) == ([], ["Hob", "Junk", "Oven"])


def test_retracting_in_a_team_says_that_it_is_for_good(anna):
    anna.pkn("team", "new", "lab")
    page, note = (anna.publish(f"# {to}\n", "--to", to) for to in ("lab", "trusted"))
    for told in (
        anna.run("retract", page, "--dry-run").stdout,
        on_terminal(anna, "retract", page, typed="n", check=False),
    ):
        assert "for good" in told and "trash add" in told
    assert "for good" not in anna.run("retract", note, "--dry-run").stdout


def test_importing_again_restores_the_item_and_applies_its_file(anna, tmp_path):
    folder = write(tmp_path / "garden", {"beans.md": "# Beans\n\nSow them.\n\nWater them.\n\nWait.\n"})
    with running(bea := InsideNode("Bea", tmp_path), carl := InsideNode("Carl", tmp_path)):
        link(bea, anna, carl)
        anna.pkn("import", str(folder), "--to", "Bea", "--yes")
        item = anna.pkn("edit", "Beans", "-a", "Use copper tape.")["item"]
        anna.pkn("comment", item, "Slugs ate half.")
        anna.pkn("trash", "add", item)
        write(folder, {"beans.md": "# Beans\n\nSow them in May.\n\nWater them.\n\nWait.\n"})
        anna.pkn("import", str(folder), "--again", "--yes")
        settle()
        assert all(words in bea.run("show", item).stdout for words in ("in May", "copper", "Slugs"))

        anna.pkn("trash", "add", item)
        write(folder, {"beans.md": "# Beans\n\nSow them in May.\n\nWater them.\n"})
        anna.pkn("import", str(folder), "--again", "--to", "Carl", "--yes")
        settle()
        assert len(carl.pkn("history", "Beans")["versions"]) == 1 and not carl.files_with(b"Wait.")
        assert (listed(anna), trash(anna), listed(bea), listed(carl)) == (["Beans"], [], [], ["Beans"])


@pytest.mark.parametrize("options", [["--yes"], ["--private"]])
def test_a_restored_item_takes_the_renamings_that_it_missed(anna, options):
    first, second = (
        anna.publish(f"# {title}\n", "--to", "trusted", "--tag", "warm") for title in ("Oven", "Hob")
    )
    anna.pkn("trash", "add", first)
    anna.pkn("tags", "rename", "warm", "hot", "--yes")
    anna.pkn("trash", "restore", first, *options)
    assert anna.pkn("show", first)["tags"] == anna.pkn("show", second)["tags"] == ["hot"]
