"""What a newcomer types by guessing either works or names the right command."""

import click
import pytest

from pkn_cli.root import pkn
from tests.support.chain import link
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.page import read_view


def _commands(command):
    yield command
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from _commands(command.get_command(context, name))


@pytest.mark.slow
def test_every_yes_has_its_short_form():
    options = [option for command in _commands(pkn) for option in command.params if "--yes" in option.opts]
    assert len(options) > 10
    assert all("-y" in option.opts for option in options)


@pytest.mark.slow
def test_a_guess_works_or_names_the_right_command(tmp_path):
    (tmp_path / "til/git").mkdir(parents=True)
    (tmp_path / "til/git/reset.md").write_text("# Reset\n\nIt drops changes.\n")
    anna, ben = InsideNode("Anna", tmp_path), InsideNode("Ben", tmp_path)
    with running(anna, ben):
        link(anna, ben)
        anna.pkn("import", str(tmp_path / "til"), "--to", "trusted", "-y")
        ben.publish("# Rebase\n\nIt moves commits.\n")
        settle()
        assert [item["title"] for item in anna.pkn("ls", "Ben")["items"]] == ["Rebase"]
        assert [entry["title"] for entry in anna.pkn("ls", "git/")["entries"]] == ["Reset"]
        assert [entry["title"] for entry in ben.pkn("ls", "Anna", "git/")["entries"]] == ["Reset"]
        for guess, status, advice in (
            ("ls git", 1, "pkn list git/"),
            ("show Ben", 2, "pkn people Ben"),
            ("share Reset Ben", 2, "pkn move ITEM --to Ben"),
            ("share til/", 2, "pkn move til/ --to trusted"),
            ("searches", 0, "no search is saved"),
            ("peers list", 2, "did you mean pkn peers?"),
            ("status Reset", 2, "pkn show Reset"),
            ("who Reset", 0, "pkn show Reset"),
            ("query from:Ben commits", 0, "author:Ben"),
            ("query git reset --hard", 2, "pkn query 'git reset --hard'"),
            ("status --hard", 2, "no such option"),
        ):
            result = anna.run(*guess.split())
            assert (result.returncode, advice in result.stderr) == (status, True), (guess, result.stderr)
        [address] = read_view(anna, "/search?q=from:Ben+commits").xpath("//*[@data-advice]//a/@href")
        assert "author%3ABen+commits" in address
        assert "Rebase" in read_view(anna, address).get_element_by_id("outcome").text_content()


@pytest.mark.slow
def test_a_name_after_invite_invites_that_person(tmp_path):
    anna, ben = InsideNode("Anna", tmp_path), InsideNode("Benjamin", tmp_path)
    with running(anna, ben):
        anna.pkn("team", "new", "eng")
        for word, advice in (
            ("create", "pkn invite new"),
            ("Revoke", "pkn invite remove"),
            ("accept", "pkn join"),
            ("lst", "pkn invite list?"),
            ("nwe", "pkn invite new?"),
            ("liste", "pkn invite --name liste"),
            ("Eng", "pkn invite --team Eng"),
            ("1", "takes one of"),
        ):
            result = anna.run("invite", word)
            assert (result.returncode, advice in result.stderr) == (2, True), (word, result.stderr)
        assert "Usage" in anna.run("invite", "help").stdout
        assert anna.pkn("invite", "list")["invitations"] == []
        ben.pkn("join", anna.pkn("invite", "Ben", "--expires", "1d")["invitation"])
        settle()
        assert anna.pkn("people", "Ben")["petname"] == "Ben"


@pytest.mark.slow
def test_a_file_is_offered_for_its_name_without_the_ending(tmp_path):
    (tmp_path / "budget.bin").write_bytes(bytes(range(256)))
    with running(anna := InsideNode("Anna", tmp_path)):
        anna.pkn("publish", str(tmp_path / "budget.bin"))
        result = anna.run("show", "Budget")
        assert result.returncode == 1 and "budget.bin" in result.stderr
