"""A filter finds a folder by the title that its tree shows."""

import pytest

from tests.support.assistant import assistant
from tests.support.folders import write
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.page import read_view

pytestmark = pytest.mark.slow
ALL = {"Leave", "Nursing", "Own leave", "Shared leave", "Ovens", "Build rules", "Norms"}


@pytest.fixture(scope="module")
def anna(tmp_path_factory):
    folder = tmp_path_factory.mktemp("titles")
    node = InsideNode("Anna", folder)
    with running(node):
        node.pkn("team", "new", "works")
        for title, audience, path in (
            ("Leave", "works", "hr"),
            ("Nursing", "works", "hr/sick"),
            ("Norms", "works", "team-norms"),
            ("Build rules", "works", "builds"),
            ("Own leave", "private", "hr"),
            ("Shared leave", "public", "diary"),
        ):
            node.publish(f"# {title}\n\nThirty days.", "--to", audience, "--folder", path)
        files = {"README.md": "# Bakery plans\n\nSee below.", "ovens.md": "# Ovens\n\nThirty trays."}
        node.pkn("import", str(write(folder / "b", files)), "--to", "private", "--folder", "b", "--yes")
        for path, title in (
            ("hr/", "Staff"),
            ("hr/", "People team"),
            ("hr/sick/", "Ärzte"),
            ("builds/", "CI/CD?"),
        ):
            node.pkn("move", path, "--title", title, "--team", "works")
        node.pkn("move", "diary/", "--title", "Divorce")
        settle()
        yield node


@pytest.mark.parametrize(
    ("words", "titles"),
    [
        ('folder:"people TEAM"', {"Leave", "Nursing"}),
        ('-folder:"People team"', ALL - {"Leave", "Nursing"}),
        ('folder:"/People team/ärzte"', {"Nursing"}),
        ('folder:"People team/sick" OR folder:divorce', {"Nursing", "Shared leave"}),
        ("folder:hr/Ärzte", {"Nursing"}),
        ("folder:hr", {"Leave", "Nursing", "Own leave"}),
        ('folder:"Team norms"', {"Norms"}),
        ('folder:"Bakery plans"', {"Ovens"}),
        ("folder:ci/cd?", {"Build rules"}),
        ("folder:/Ärzte", set()),
        ("folder:People", set()),
        ("folder:Staff", set()),
    ],
)
def test_a_title_names_its_folder_in_its_own_tree(anna, words, titles):
    assert set(anna.titles(f"thirty {words}", "--local")) == titles
    assert {item["title"] for item in anna.pkn("list", "--filter", words)["items"]} & ALL == titles


def test_the_option_and_the_browser_take_a_title(anna):
    assert set(anna.titles("thirty", "--folder", "People team", "--local")) == {"Leave", "Nursing"}
    assert "Nursing" in read_view(anna, "/search?q=thirty folder:Ärzte").text_content()


@pytest.mark.parametrize("act", [("retract",), ("move", "--to", "public"), ("tag", "old")])
def test_a_title_adds_nothing_to_an_act_and_can_spare_a_folder(anna, act):
    def plan(folder, sign=""):
        return anna.run(*act, "--filter", f'{sign}folder:"{folder}"', "--dry-run", "--json").stdout

    assert "Norms" in plan("Team-Norms") and "Nursing" in plan("hr")
    assert "Norms" not in plan("Team norms") and "Nursing" not in plan("People team")
    spared = plan("People team", "-")
    assert "Norms" in spared and "Nursing" not in spared


def test_a_front_page_is_not_taken_for_its_folder(anna):
    assert len(anna.pkn("move", "Ovens", "Bakery plans", "--to", "works", "--dry-run")["changed"]) == 2


def test_an_assistant_cannot_guess_a_private_title(anna):
    for flags, titles in (((), []), (("--private",), ["Shared leave"])):
        with assistant(anna, *flags) as client:
            for question in ("thirty folder:Divorce", "folder:Divorce"):
                assert [note["title"] for note in client.call("search", question=question)["notes"]] == titles
            assert len(client.call("search", question='thirty folder:"People team"')["notes"]) == 2


def test_a_saved_search_goes_by_the_present_title(tmp_path):
    anna, ben = InsideNode("Anna", tmp_path), InsideNode("Ben", tmp_path)
    with running(anna, ben):
        anna.pkn("team", "new", "works")
        ben.pkn("join", anna.pkn("invite", "--team", "works")["invitation"])
        ben.pkn("watch", 'folder:"People team"', "--save", "people")
        anna.publish("# Leave\n\nThirty days.", "--to", "works", "--folder", "hr")
        anna.pkn("move", "hr/", "--title", "People team", "--team", "works")
        settle()
        anna.publish("# Pay\n\nMonthly.", "--to", "works", "--folder", "hr")
        anna.publish("# Doors\n\nLock them.", "--to", "works", "--folder", "house")
        settle()
        found = {line["item"]["title"] for line in ben.pkn("news")["lines"] if "people" in line["watches"]}
        assert found - {"Leave"} == {"Pay"}
