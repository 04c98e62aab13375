"""Tags, teams, members and folders get other names."""

import pytest
from nacl.signing import SigningKey

from pkn_protocol.records.ids import AuthorId, did_key
from tests.support.folders import write
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle

pytestmark = pytest.mark.slow


@pytest.fixture
def anna(tmp_path):
    with running(node := InsideNode("Anna", tmp_path)):
        yield node


@pytest.fixture
def ben(anna, tmp_path):
    with running(node := InsideNode("Ben", tmp_path)):
        anna.pkn("team", "new", "aero")
        node.pkn("join", anna.pkn("invite", "--team", "aero")["invitation"])
        settle()
        yield node


def listed(node, field, *words):
    return {item["title"]: item[field] for item in node.pkn("list", *words)["items"]}


def test_a_tag_is_merged_also_in_later_imports_and_no_readers_change(anna, tmp_path):
    def save(**tags):
        files = {f"{title}.md": f"---\ntags: [{tag}]\n---\n# {title}\n" for title, tag in tags.items()}
        anna.pkn("import", str(write(tmp_path / "notes", files)), "--to", "trusted", "--yes")

    save(Wax="Todo, to-do", Clay="todo/home, todos", Idea="draft")
    assert "merged" in anna.run("tags", "rename", "todo", "to-do", "--dry-run").stdout
    assert anna.run("tags", "rename", "todo", "to-do").stdout.startswith("2 items")
    anna.pkn("tags", "rename", "draft", "open")
    anna.pkn("tags", "rename", "todos", "private")
    save(Wax="Todo, soft", Resin="todo", Plan="draft", Glue="todos")
    assert listed(anna, "tags") == {
        "Wax": ["to-do", "soft"],
        "Clay": ["to-do/home", "private"],
        "Resin": ["to-do"],
        "Idea": ["open"],
        "Plan": ["open"],
        "Glue": ["private"],
    }
    assert set(listed(anna, "tags", "--to", "private")) == {"Idea", "Plan"}
    anna.pkn("tags", "rename", "todo", "todo")
    save(Sand="todo")
    assert listed(anna, "tags")["Sand"] == ["todo"]


def test_a_tag_is_renamed_in_pages_and_remarks_but_not_in_what_others_alone_may_edit(anna, ben):
    anna.publish("# Rota\n", "--to", "aero", "--tag", "todo")
    anna.publish("# Memo\n", "--to", "aero", "--tag", "todo", "--kind", "note")
    anna.publish("# Plan\n", "--to", "aero", "--kind", "note")
    settle()
    ben.pkn("tag", "Plan", "todo", "big")
    done = ben.pkn("tags", "rename", "todo", "later")
    assert len(done["changed"]) == 2 and [item["title"] for item in done["staying"]] == ["Memo"]
    settle()
    assert set(listed(anna, "tags", "--tag", "later")) == {"Rota", "Plan"}
    assert set(listed(anna, "tags", "--tag", "big")) == {"Plan"}


def test_a_team_keeps_its_audience_and_its_old_name(anna, ben):
    anna.publish("# Rota\n", "--to", "aero")
    ben.pkn("config", "set", "default_audience", "aero")
    anna.pkn("team", "new", "board")
    assert ben.run("team", "rename", "aero", "mine").returncode == 1
    for taken in ("board", "Ben", "public"):
        assert anna.run("team", "rename", "aero", taken).returncode
    assert anna.pkn("team", "rename", "aero", "flight")["name"] == "flight"
    assert (
        anna.run("team", "new", "flight").returncode
        == anna.run("team", "rename", "board", "aero").returncode
        == 1
    )
    settle()
    ben.publish("# Usual\n")
    ben.publish("# New\n", "--to", "flight")
    ben.publish("---\naudience: aero\n---\n# Old\n")
    settle()
    assert listed(anna, "audience", "--team", "aero") == dict.fromkeys(
        ("Rota", "Usual", "New", "Old"), "flight"
    )


def test_another_admin_s_name_attracts_nothing(anna, ben, tmp_path):
    anna.pkn("team", "role", "aero", "Ben", "admin", "--yes")
    anna.pkn("team", "new", "pay")
    settle()
    ben.pkn("team", "rename", "aero", "pay")
    settle()
    assert anna.pkn("publish", "-m", "Salaries", "--to", "pay")["readers"] == 0
    ben.pkn("team", "rename", "aero", "family")
    settle()
    anna.run(
        "import",
        str(write(tmp_path / "n", {"a.md": "---\naudience: family\n---\n# Will\n"})),
        "--to",
        "trusted",
    )
    assert listed(anna, "audience") == {"Will": "private", "Salaries": "pay"}


def test_a_mention_shows_the_present_name(anna, ben):
    anna.pkn("team", "add", "aero", "Ben", "--name", "Benno B")
    anna.publish("# Keys\n\nAsk @Benno B, not @nobody or @noone.\n", "--to", "aero")
    assert "is now" not in anna.run("show", "Keys").stdout
    anna.pkn("team", "add", "aero", "Benno B", "--name", "Dora")
    assert "@Benno B is now Dora" in anna.run("show", "Keys").stdout


@pytest.mark.parametrize(("source", "target"), [("staff/", "people"), ("old/", "/")])
def test_merging_two_folders_needs_a_yes(anna, source, target):
    for title, folder in (("Leave", "staff"), ("Birthdays", "people"), ("Pay", "old/people")):
        anna.publish(f"# {title}\n", "--folder", folder)
    refusal = anna.run("move", source, target)
    assert refusal.returncode == 1 and "--yes" in refusal.stderr
    assert "exists already" in anna.run("move", source, target, "--dry-run").stderr
    assert len(listed(anna, "title", "--filter", "folder:/people")) == 1
    anna.pkn("move", source, target, "--yes")
    assert len(listed(anna, "title", "--filter", "folder:/people")) == 2


def test_a_teams_names_capture_nothing_that_a_member_meant_for_others(anna, ben):
    anna.pkn("team", "rename", "aero", "flight")
    settle()
    assert "earlier name of flight" in ben.run("team", "new", "aero").stderr
    for name in ("Mum", "Dad"):
        ben.pkn("trust", did_key(AuthorId(bytes(SigningKey(name.encode().ljust(32)).verify_key))), name)
    anna.pkn("team", "rename", "flight", "Mum, Dad")
    settle()
    ben.run("publish", "-m", "For you two", "--to", "Mum, Dad")
    settle()
    assert listed(anna, "audience") == {}


def test_a_tag_that_moves_below_itself_does_so_once(anna):
    anna.publish("# Rota\n", "--tag", "work/plans")
    for _ in range(2):
        anna.pkn("tags", "rename", "work", "work/old")
    assert listed(anna, "tags") == {"Rota": ["work/old/plans"]}
