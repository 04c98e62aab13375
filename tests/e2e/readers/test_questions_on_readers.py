"""Whoever cannot be asked gets what Enter gives, and a folder remembers its readers."""

import ast
from pathlib import Path
from typing import Any

import pytest

import pkn_cli
import pkn_client
from pkn_system import system
from tests.support.folders import write
from tests.support.harness import Node, running, wait_for
from tests.support.inside_node import InsideNode
from tests.support.released import ReleasedNode
from tests.support.secrets import TOKEN, WIFI, workbook

pytestmark = pytest.mark.slow

NOTE = {"note.md": "# Note\n"}
FOR_FRIENDS = ("--to", "trusted")
RISKY: dict[str, Any] = {
    "password": {"guests.md": f"# Guests\n\nWelcome to the house.\n\n{WIFI}\n"},
    "token": {"server.md": f"# Server\n\nLog in to the server with {TOKEN} today.\n"},
    "hidden rows": {"rent.xlsx": workbook("Rent", hidden_row=True)},
    "raw data": {"cards.bin": bytes(range(256))},
}

# The function that asks, and a command that meets its question: the files, and the command's words.
TRIED: dict[str, Any] = {
    "import_questions.ask_for_readers": [
        (NOTE, ("import", "{folder}")),
        (NOTE, ("import", "{file}")),
        (NOTE, ("follow", "{folder}")),
        ({"note.md": "---\naudience: public\n---\n# Note\n"}, ("import", "{folder}")),
    ],
    "import_questions.choose_files": [
        (RISKY[kind], (command, "{folder}", *FOR_FRIENDS))
        for command in ("import", "follow")
        for kind in ("password", "hidden rows", "raw data")
    ],
    "confirmation.confirm_sharing": [
        (RISKY[kind], ("publish", "{file}", *FOR_FRIENDS)) for kind in ("password", "token", "hidden rows")
    ],
    "ignored_files._ask_yes_no": [
        ({".env": "DB_PASSWORD=Tr0ub4dor-x91\n"}, ("import", "{folder}", "--all", *FOR_FRIENDS))
    ],
}
PRIVATELY = ("--to", "private")
# The same for questions on what the home has already: the commands before, and the one that asks.
TRIED_LATER: dict[str, Any] = {
    "selections.ask_to_go_on": ([("publish", "{file}", *PRIVATELY)], ("move", "Note", *FOR_FRIENDS)),
    "folder_readers.change_folder_readers": (
        [("import", "{folder}", *PRIVATELY, "--folder", "notes")],
        ("move", "notes/", *FOR_FRIENDS),
    ),
    "confirmation._send_confirming_if_refused": (
        [("publish", "{file}", *PRIVATELY)],
        ("publish", "{file}", "--to", "public"),
    ),
    "team_offer.ask_for_team": ([("team", "new", "aero")], ("publish", "{file}")),
    "trust_preview.offer_to_make_private": ([("publish", "{file}", *FOR_FRIENDS)], ("invite",)),
}
# Enter agrees to these, since they complete what she has just asked for. A script shares less.
ENTER_AGREES = {"commands.ask.ask", "commenting._confirm", "note_pictures.ask_to_attach"}
ENTER_AGREES.add("trust_preview.offer_to_make_private")  # A script goes on too.
# The other questions on readers, and what becomes of each where nobody can be asked.
OTHERS_ON_READERS = {
    "commands.ask.ask": "the question is not passed on",
    "commands.import_.ask_to_share": "the files stay out",
    "commands.import_.confirm_import": "the plan holds, but no item gets more readers",
    "commands.import_._offer_retraction": "nothing is retracted",
    "commands.join._print_team_welcome": "the default audience stays",
    "commands.merge._choose_suggestion": "refused",
    "commands.query._ask_to_search_teams": "the team gets no search",
    "commands.team._ask_about_past": "the newcomer gets no earlier page",
    "commands.up._ask_about_network": "strangers do not see her there",
    "commands.trash._restore_named": "refused",
    "commands.team.admit": "refused",
    "commenting._confirm": "the remark is not passed on",
    "commenting.ask_consent_to_tell": "nobody is told",
    "commenting.send_remark": "refused",
    "consents.ask_consents": "the setting stays off",
    "continued_items.ask_to_continue": "no colleague's item is continued",
    "enclosing._choose_readers": "only the asker gets it",
    "enclosing.answer_with_note": "refused",
    "folder_names.ask_to_show_folder_names": "the names stay hidden",
    "note_pictures.ask_to_attach": "no picture is attached",
    "note_pictures.attach_pictures": "no picture gets more readers",
    "selections.restore_selection": "refused",
    "sharing_review._run_review_round": "sharing stays paused",
    "sharing_review.confirm_old_trust": "refused",
}
NOT_ON_READERS = [
    "commands.tags.rename",
    "confirmation.confirm_removing_tags",
    "commands.backup._read_passphrase",
    "commands.block.block",
    "commands.config.recognise_again",
    "commands.device._ask_for_words_on_paper",
    "commands.device._confirm_removal",
    "commands.device._expand_all",
    "commands.get._confirm_overwrite",
    "commands.history._drop_old_versions",
    "commands.identity.check_words",
    "commands.identity.recovery_words",
    "commands.repair._confirm_repair",
    "commands.restore._ask_whether_another_computer",
    "commands.restore._restore",
    "commands.team.admin",
    "commands.team.delete",
    "commands.team.leave",
    "commands.trust._check_name",
    "commands.trust._confirm_fingerprint",
    "commands.trust._offer_replacement",
    "commands.up._ask_for_name",
    "confirmation.confirm",
    "mailboxes._prompt",
    "mailboxes.confirm_admin_removal",
    "mailboxes.parse_mailbox_place",
    "mailboxes.stop_mailbox",
    "recovery_words._prompt_passphrase_or_words",
    "recovery_words.prompt_recovery_words",
    "retracting._confirm_request",
    "retracting._read_words_to_erase",
    "service.offer.offer_start_at_login",
]


@pytest.fixture
def anna(tmp_path):
    with running(anna := InsideNode("Anna", tmp_path)):
        yield anna


def audiences(person):
    return {item["title"]: item["audience"] for item in person.pkn("list")["items"]}


def shared(person):
    return {title for title, audience in audiences(person).items() if audience != "private"}


def press_enter(person, *words):
    """Press Enter at each question, but agree to an import's plan. Return the other questions."""

    def show(text, *rest, **more):
        shown.append(text)
        return text

    def answer(prompt):
        return "y" if shown[-1] in plan_questions else ""

    plan_questions = ("Import?", "Import, and publish later changes?")
    shown: list[str] = []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(system, "is_terminal", lambda stream: True)
        patch.setitem(person.environment, "TERM", "dumb")
        patch.setattr("click.termui._build_prompt", show)
        patch.setattr("click.termui.visible_prompt_func", answer)
        person.run(*words)
    return [text for text in shown if text not in plan_questions]


def list_questions():
    """Yield the function of each question, and whether Enter says yes to it."""
    package = Path(pkn_cli.__file__).parent
    for path in package.rglob("*.py"):
        module = ".".join(path.relative_to(package).with_suffix("").parts)
        for function in ast.walk(ast.parse(path.read_text("utf-8"))):
            calls = (
                [node for node in ast.walk(function) if isinstance(node, ast.Call)]
                if isinstance(function, ast.FunctionDef)
                else []
            )
            for call in calls:
                if ast.unparse(call.func) in ("click.confirm", "click.prompt", "confirm"):
                    yield f"{module}.{function.name}", "default=True" in ast.unparse(call)  # type: ignore[attr-defined]


def test_every_question_is_known():
    """Put a new question on readers into `TRIED`, or say here what a script gets."""
    questions = list(list_questions())
    assert {name for name, _ in questions} == {*TRIED, *TRIED_LATER, *OTHERS_ON_READERS, *NOT_ON_READERS}
    assert {name for name, agrees in questions if agrees and name not in NOT_ON_READERS} == ENTER_AGREES


@pytest.mark.parametrize("question", TRIED_LATER)
def test_a_script_gets_what_enter_gives(tmp_path, question):
    earlier, asking = TRIED_LATER[question]
    outcomes = []
    for way in ("enter", "script"):
        folder = write(tmp_path / way, NOTE)
        with running(person := InsideNode(f"Bea-{way}", tmp_path)):
            *before, last = (
                [word.format(folder=folder, file=folder / "note.md") for word in words]
                for words in (*earlier, asking)
            )
            for words in before:
                person.pkn(*words)
            first = audiences(person)
            if way == "enter":
                assert press_enter(person, *last)
            else:
                person.run(*last)
            outcomes.append(audiences(person))
    assert outcomes[0] == outcomes[1] == (first or {"Note": "trusted"})


@pytest.mark.parametrize(("files", "words"), [case for cases in TRIED.values() for case in cases])
def test_enter_a_script_and_yes_share_nothing(tmp_path, files, words):
    for way in ("enter", "script", "yes"):
        folder = write(tmp_path / way, files)
        file = folder / next(iter(files))
        with running(person := InsideNode(f"Bea-{way}", tmp_path)):
            typed = [word.format(folder=folder, file=file) for word in words]
            if way == "enter":
                assert press_enter(person, *typed)
            else:
                person.run(*typed, *(["--yes"] if way == "yes" else []))
            assert shared(person) == set(), way


@pytest.mark.parametrize("command", ["import", "follow"])
def test_a_script_is_told_what_stays_private_and_can_allow_it(anna, tmp_path, command):
    assert "stays private" in anna.run(command, str(write(tmp_path / "diary", NOTE))).stderr
    files = {name: content for kind in RISKY.values() for name, content in kind.items()}
    folder = str(write(tmp_path / "notes", files))
    told = anna.run(command, folder, *FOR_FRIENDS, "--yes").stderr
    assert all(name in told for name in files) and "--allow-secrets" in told
    anna.pkn(command, folder, *FOR_FRIENDS, "--allow-secrets")
    assert shared(anna) == set()
    anna.pkn(command, folder, *FOR_FRIENDS, "--allow-secrets", "--yes")
    assert len(shared(anna)) == len(files)


def test_allowing_secrets_does_not_cover_a_followed_folders_later_files(anna, tmp_path):
    folder = write(tmp_path / "notes", NOTE)
    anna.pkn("follow", str(folder), *FOR_FRIENDS, "--allow-secrets", "--rest", "0.1")
    write(folder, RISKY["password"])
    wait_for("the file to wait", lambda: bool(anna.pkn("follow")["folders"][0]["kept_back"]))
    assert shared(anna) == {"Note"}


def test_a_piped_password_is_refused(anna):
    refused = anna.run(
        "publish", "-", "--yes", text="# Database\n\nHow to connect\n\nDB_PASSWORD=Tr0ub4dor-x91\n"
    )
    assert refused.returncode == 1 and "--allow-secrets" in refused.stderr
    assert audiences(anna) == {}


def test_a_program_gets_the_same(anna, tmp_path):
    client = pkn_client.connect(anna.home)
    folder = write(
        tmp_path / "notes", {**RISKY["hidden rows"], "diary.md": "# Diary\n", ".pknignore": "diary.md\n"}
    )
    body = {"paths": [str(folder)], "audience": "trusted", "share_kept": None, "unshown": None}
    list(client.stream("POST", "/v1/import", body={"paths": [str(write(tmp_path / "own", NOTE))]}))
    list(client.stream("POST", "/v1/import", body=body))
    (folder / "diary.md").rename(folder / "days.md")
    *_, last = client.stream("POST", "/v1/import", body=body)
    assert [Path(file["path"]).name for file in last["summary"]["kept_back"]] == ["days.md"]
    assert shared(anna) == set()


@pytest.mark.parametrize("audience", ["private", "trusted", "aero", "public"])
def test_a_folder_remembers_its_readers_but_public_must_be_said_again(anna, tmp_path, audience):
    anna.pkn("team", "new", "aero")
    folder = write(tmp_path / "notes", NOTE)
    anna.pkn("import", str(folder), "--to", audience)
    anna.pkn("config", "set", "default_audience", "trusted")
    told = anna.run("import", str(write(folder, {"later.md": "# Later\n"}))).stderr
    assert audiences(anna) == {"Note": audience, "Later": audience.replace("public", "private")}
    assert ("say public again" in told) == (audience == "public")
    anna.pkn("follow", str(folder))
    assert anna.pkn("follow")["folders"][0]["audience"] == audience.replace("public", "private")
    assert audiences(anna)["Note"] == audience


def test_a_default_that_was_set_counts_and_is_remembered(anna, tmp_path):
    anna.pkn("config", "set", "default_audience", "trusted")
    folder = write(tmp_path / "notes", NOTE)
    anna.pkn("import", str(folder))
    anna.pkn("config", "set", "default_audience", "public")
    anna.pkn("import", str(write(folder, {"later.md": "# Later\n"})))
    assert audiences(anna) == {"Note": "trusted", "Later": "trusted"}


def test_an_upgrade_gives_each_folder_the_readers_of_its_items(tmp_path):
    def add_note(folder, title, opening=""):
        return str(write(tmp_path / folder, {f"{title}.md": f"{opening}# {folder} {title}\n"}))

    expected = {
        "friends": "trusted",
        "diary": "private",
        "mixed": "private",
        "blog": "private",
        "team": "aero",
        "followed": "trusted",
    }
    with running(old := ReleasedNode("Anna", tmp_path, "0.14.0")):
        old.pkn("team", "new", "aero")
        add_note("friends", "draft", "---\ndraft: true\n---\n")
        old.pkn("import", add_note("friends", "first"))
        for folder, audience in (
            ("diary", "private"),
            ("mixed", "private"),
            ("blog", "public"),
            ("team", "aero"),
        ):
            old.pkn("import", add_note(folder, "first"), "--to", audience)
        old.pkn("import", add_note("mixed", "leaked"))
        old.pkn("follow", add_note("followed", "first"))
    with running(anna := InsideNode("Anna", tmp_path)):
        before = audiences(anna)
        for folder in expected:
            opening = "---\naudience: public\n---\n" if folder == "diary" else ""
            anna.pkn("import", add_note(folder, "later", opening))
        assert audiences(anna) == before | {f"{folder} later": to for folder, to in expected.items()}


def test_a_first_import_of_its_parent_leaves_a_folder_its_readers(tmp_path):
    notes = tmp_path / "notes"
    with running(anna := InsideNode("Anna", tmp_path)):
        anna.pkn("import", str(write(notes / "shared", {"a.md": "# First\n"})), *FOR_FRIENDS)
        anna.pkn("import", str(write(notes, {"diary.md": "# Diary\n"})))
        anna.pkn("import", str(write(notes, {"shared/b.md": "# Later\n"})))
        assert audiences(anna) == {"First": "trusted", "Diary": "private", "Later": "trusted"}


@pytest.mark.parametrize("kind", ["password", "hidden rows", "raw data"])
def test_a_scripts_yes_to_waiting_files_shares_no_secret(tmp_path, kind):
    (folder := tmp_path / "notes").mkdir()
    notes = str(folder)
    with running(anna := Node("Anna", tmp_path)):
        anna.pkn("follow", notes, *FOR_FRIENDS, "--yes", "--rest", "0")
        write(folder, RISKY[kind])
        wait_for("the file", lambda: bool(anna.pkn("follow")["folders"][0]["kept_back"]))
        refusal = anna.run("follow", notes, "--share-kept", "--yes")
        assert refusal.returncode == 1 and "--allow-secrets" in refusal.stderr
        assert "trusted" not in audiences(anna).values()
        anna.pkn("follow", notes, "--share-kept", "--allow-secrets")
        assert list(audiences(anna).values()) == ["trusted"]
