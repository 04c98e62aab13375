"""A guessed command works or is answered, and never changes a command line that pkn takes."""

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import click
import pytest

from pkn_cli.catalogue import ALIASES, COMMANDS, HABITUAL_NAMES
from pkn_cli.command import PknCommand
from pkn_cli.guesses import ANY_WORD, GUESSES
from pkn_cli.root import pkn
from tests.cli.conftest import Run

Called = list[tuple[str, dict[str, object]]]
ROWS = [
    (command, word, meaning.replace("{command}", command))
    for commands, words, meaning in GUESSES
    for command in commands.split()
    for word in words.split()
    if command != "--" and word != ANY_WORD
]
WORDS = sorted({word for _, word, _ in ROWS})
READING = re.compile(r"(\w+ )?(list|show)|bookmarks|doctor|id|log|peers|people|tags")


def command_at(*path: str) -> click.Command | None:
    command = pkn.get_command(click.Context(pkn), path[0])
    if isinstance(command, click.Group) and path[1:] and re.fullmatch("[a-z-]+", path[1]):
        return command if path[1].startswith("-") else command.commands.get(path[1])
    return command


def all_commands() -> Iterator[tuple[list[str], click.Command]]:
    for name in (*COMMANDS, *ALIASES, *HABITUAL_NAMES):
        command = command_at(name)
        for subcommand, leaf in getattr(command, "commands", {"": command}).items():
            yield [name, *subcommand.split()], leaf


@pytest.fixture
def called(monkeypatch: pytest.MonkeyPatch) -> Called:
    """The commands that were started, with their parameters. None of them runs."""
    calls: Called = []

    def record(_: PknCommand, context: click.Context) -> None:
        calls.append((context.command_path.partition(" ")[2], context.params))

    monkeypatch.setattr(PknCommand, "invoke", record)
    return calls


def test_no_guess_shadows_a_line_that_a_command_takes(called: Called, home: Path) -> None:
    """Each command gets the words of the table, and must receive what its own parser makes of them."""
    checked = 0
    for path, command in all_commands():
        own_words = {
            word for before, word, _ in ROWS if before == (ALIASES | HABITUAL_NAMES).get(path[0], path[0])
        }
        for arguments in ([], *([word, *rest] for word in own_words for rest in ([], ["x"]))):
            try:
                expected = command.make_context("", list(arguments)).params
            except click.UsageError:
                continue
            called.clear()
            with pkn.make_context("pkn", ["--home", str(home), *path, *arguments]) as context:
                pkn.invoke(context)
            [(name, parameters)] = called
            assert (name.split()[-1], parameters) == (command.name, expected), (path, arguments)
            checked += 1
    assert checked > 1000


def test_watch_takes_every_word_as_before(called: Called, run: Run) -> None:
    for word in sorted(set(WORDS) - {"list", "remove", "--team", "--circle", "--folder"}):
        run("watch", word)
        assert called.pop()[1]["words"] == (word,)


def test_the_table_names_only_commands_that_exist() -> None:
    for _, _, meaning in GUESSES:
        if meaning.startswith("--"):
            continue
        for line in re.findall(r"pkn (\w+(?: \S+)?)", meaning):
            assert command_at(*line.split()), line
    for command, word, meaning in ROWS:
        assert "pkn " in meaning or command_at(*meaning.split()), meaning
        assert command != "pkn" or command_at(word) is None, word


@pytest.mark.slow
def test_a_guess_only_reads_or_is_answered(called: Called, run: Run) -> None:
    for command, word, meaning in ROWS:
        if command != "pkn" and (command == "watch" or command_at(command, word)):
            continue
        called.clear()
        result = run(*([] if command == "pkn" else [command]), word)
        assert all(READING.fullmatch(name) for name, _ in called), (command, word)
        assert called or result.exit_code == 0 or meaning in result.stderr, (command, word)


@pytest.mark.parametrize(
    ("line", "meant"),
    [
        ("teams", "team list"),
        ("team members eng", "team show"),
        ("feed ls", "feed list"),
        ("invites", "invite list"),
        ("friends", "people"),
        ("peer", "peers"),
    ],
)
def test_a_guess_that_only_reads_is_run(line: str, meant: str, called: Called, run: Run) -> None:
    assert run(*line.split()).exit_code == 0
    assert [name for name, _ in called] == [meant]


@pytest.mark.parametrize(
    ("line", "answer"),
    [
        ("team create 'our ops'", "did you mean pkn team new 'our ops'?"),
        ("teams delete eng", "did you mean pkn team delete eng?"),
        ("teams create ops", "did you mean pkn team new ops?"),
        ("team accept eng", "pkn team join TEAM"),
        ("team lst", "did you mean pkn team list?"),
        ("trash Yard", "pkn trash add Yard"),
        ("history Yard --diff", "pkn diff ITEM"),
        ("people show Ben", "did you mean pkn people Ben?"),
        ("status Kiln", "pkn show Kiln"),
        ("list --max 3", "did you mean --limit?"),
        ("list --limt 3", "did you mean --limit?"),
        ("list --all", "no such option '--all'; see pkn list --help"),
        ("list --name x", "no such option '--name'; see pkn list --help"),
        ("list --unread", "pkn news"),
        ("show Kiln --web", "pkn web ITEM"),
        ("chat", "pkn publish -m TEXT --to PERSON"),
        ("coat", "pkn help --all lists all commands"),
        ("comment Kiln -m Thanks a lot", "put all of it in quotes"),
        ("comment Kiln -x", "goes after --"),
        ("comment Kiln '-maybe later'", "goes after --"),
        ("invite withdraw", "did you mean pkn invite remove?"),
        ("invite crate", "did you mean pkn invite new?"),
        ("invite pkn20sns7582z2", "pkn join pkn20sns7582z2"),
        ("config show name", "pkn config get KEY"),
        ("publish -m Oven --public", "did you mean --to?"),
        ("log Kiln", "pkn history Kiln"),
    ],
)
def test_another_guess_is_answered(line: str, answer: str, called: Called, run: Run) -> None:
    result = run(*shlex.split(line))
    assert (result.exit_code, called) == (2, [])
    assert answer in result.stderr


@pytest.mark.parametrize(
    "line",
    ["comment Kiln", "ask", "answer Ladder", "signoff request Kiln", "publish", "share Kiln", "edit Kiln"],
)
def test_m_takes_a_text(line: str, called: Called, run: Run) -> None:
    assert run(*line.split(), "-m", "-5 degrees").exit_code == 0
    assert {"-5 degrees", ("-5 degrees",)} & set(called[0][1].values())


@pytest.mark.parametrize("line", ["list", "news", "tags", "who kilns", "trash list", "questions"])
def test_n_is_the_limit(line: str, called: Called, run: Run) -> None:
    assert run(*line.split(), "-n", "3").exit_code == 0
    assert called[0][1]["limit"] == 3


def test_a_number_after_n_is_searched_for_with_a_hint(run: Run) -> None:
    assert "did you mean --limit 3?" in run("query", "undo", "-n", "3").stderr
