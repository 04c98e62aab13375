"""The daemon names next steps; `pkn` commands stand in one place, and each of them works."""

import ast
import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from string import Formatter

import click
import pytest

import pknd
from pkn_cli.catalogue import COMMANDS
from pkn_cli.root import pkn
from pkn_protocol.control.codec import to_json
from pkn_protocol.control.errors import ErrorCode, ErrorReply
from pkn_protocol.control.steps import NextStep, Notice, Step, joined
from pknd.base.advice import STEP_TEXTS, with_advice, with_advice_in_json
from pknd.base.errors import DomainError

SOURCE = Path(pknd.__file__).parent
# `pknd --help` is read on the command line.
FRONTENDS = {SOURCE / "base/advice.py", SOURCE / "main.py"}
COMMAND = re.compile(rf"`pkn |\bpkn ({'|'.join(COMMANDS)})\b")
SAMPLE = {
    Step.FILTER_ITEMS: {"tag": "physics fluids", "author": "Ada L.", "kind": "note", "since": "2026-01-01"},
    Step.CHANGE_SETTING: {"setting": "max_disk", "value": "SIZE"},
    Step.CONNECT: {"port": "7867"},
    Step.REPAIR: {"home": "/home/ada/my notes"},
}


def modules_with(pattern: str) -> Iterator[tuple[Path, ast.Module]]:
    """The modules outside FACES whose source matches. Parsing all would take seconds."""
    for path in SOURCE.rglob("*.py"):
        if path not in FRONTENDS and re.search(pattern, source := path.read_text("utf-8")):
            yield path, ast.parse(source)


def strings(tree: ast.Module) -> Iterator[str]:
    """All strings of a module but its docstrings."""
    told = {id(node.value) for node in ast.walk(tree) if isinstance(node, ast.Expr)}
    for node in ast.walk(tree):
        if isinstance(node, ast.Constant) and isinstance(node.value, str) and id(node) not in told:
            yield node.value


def steps_in(tree: ast.Module) -> Iterator[tuple[Step, frozenset[str] | None]]:
    """Each step that a module names; with its facts where they are written out."""
    for node in ast.walk(tree):
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Name) and node.func.id == "NextStep":
            step, *facts = node.args
            if isinstance(step, ast.Attribute) and (not facts or isinstance(facts[0], ast.Dict)):
                keys = facts[0].keys if facts and isinstance(facts[0], ast.Dict) else []
                yield Step[step.attr], frozenset(ast.literal_eval(key) for key in keys if key is not None)
        elif isinstance(node, ast.Attribute) and isinstance(node.value, ast.Name) and node.value.id == "Step":
            yield Step[node.attr], None


def placeholders(step: Step) -> frozenset[str]:
    return frozenset(name for _, name, _, _ in Formatter().parse(STEP_TEXTS[step]) if name) - {
        "pkn",
        "installed",
    }


def parsed(command: str) -> click.Context:
    """The command as click understands it, without running it."""
    program, *words = shlex.split(command)
    assert Path(program).name == "pkn"
    context = pkn.make_context("pkn", words)
    group: click.Group = pkn
    while True:
        name, found, rest = group.resolve_command(context, [*context._protected_args, *context.args])
        assert found is not None
        context = found.make_context(name, rest, parent=context)
        if not isinstance(found, click.Group) or not (context._protected_args or context.args):
            return context
        group = found


@pytest.mark.slow
def test_no_other_file_of_the_daemon_names_a_command() -> None:
    named = [
        f"{path.relative_to(SOURCE)}: {text}"
        for path, tree in modules_with(r"pkn\b")
        for text in strings(tree)
        if COMMAND.search(text)
    ]
    assert named == []


@pytest.mark.slow
def test_every_step_is_used_with_the_facts_that_its_words_need() -> None:
    used = set()
    for path, tree in modules_with("Step"):
        for step, facts in steps_in(tree):
            used.add(step)
            assert facts is None or facts == placeholders(step), f"{path}: {step}"
    assert used == set(Step)


@pytest.mark.parametrize("step", Step)
def test_every_step_has_words_whose_commands_exist(step: Step) -> None:
    facts = SAMPLE.get(step) or dict.fromkeys(placeholders(step), "it's here")
    words = with_advice(Notice("", NextStep(step, facts)))
    for command in re.findall("`(.*?)`", words):
        parsed(command)


def test_a_reply_says_the_next_step_in_words_and_by_its_name() -> None:
    error = DomainError(ErrorCode.CONFLICT, "it is blocked", NextStep(Step.UNBLOCK_PERSON, {"person": "Ada"}))
    reply = with_advice_in_json(to_json(ErrorReply(error.body())))
    assert reply == {
        "error": {
            "code": "conflict",
            "message": "it is blocked",
            "hint": "`pkn unblock Ada` changes that",
            "candidates": [],
            "step": "unblock-person",
            "facts": {"person": "Ada"},
        }
    }


def test_a_sentence_is_complete_without_its_step() -> None:
    notice = joined("no name is set", Notice("choose one", NextStep(Step.START)))
    assert str(notice) == "no name is set; choose one"
    assert with_advice(notice) == "no name is set; choose one; start it with `pkn up`"
    assert with_advice("as it is") == "as it is"


def test_a_notice_does_not_lose_its_step_unnoticed() -> None:
    notice = Notice("it is damaged", NextStep(Step.VERIFY))
    with pytest.warns(UserWarning, match="drops a notice's step"):
        assert f"a.md: {notice}" == "a.md: it is damaged"
    assert with_advice(joined("a.md", notice, ": ")).startswith("a.md: it is damaged; `pkn verify`")
