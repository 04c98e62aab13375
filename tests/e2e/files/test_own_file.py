"""A hit leads back to the user's own file, and nobody else learns where that is."""

import os
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.assistant import assistant
from tests.support.chain import link, on_terminal
from tests.support.documents import docx
from tests.support.folders import write
from tests.support.harness import running, wait_for
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.mails import mail
from tests.support.page import browser_of
from tests.support.secrets import TOKEN

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="it imitates xdg-open")]

KILN = "# Kiln\n\nFire it slowly, and open the door only when it is cold.\n"


@pytest.fixture
def vault(tmp_path: Path) -> Path:
    files = {"kiln.md": KILN, "rota.docx": docx("Rota"), "valve.eml": bytes(mail("Valve", "Close it."))}
    return write(tmp_path / "my  vault", files | {"euro.md": "# Price\n\nIt costs 45 €.\n".encode("cp1252")})


@pytest.fixture
def friends(tmp_path: Path, vault: Path) -> Iterator[tuple[InsideNode, InsideNode]]:
    anna, ben = InsideNode("Anna", tmp_path), InsideNode("Ben", tmp_path)
    with running(anna, ben):
        link(anna, ben)
        anna.pkn("follow", str(vault), "--to", "trusted", "--rest", "3600", "--yes")
        settle()
        yield anna, ben


def install(person: InsideNode, name: str, script: str) -> Path:
    """Make a program that notes its argument in the returned file, and then runs a script."""
    program = person.home.parent / "bin" / name
    program.parent.mkdir(exist_ok=True)
    log = program.with_suffix(".log")
    log.write_text("")
    program.write_text(f'#!/bin/sh\necho "$1" >> {log}\n{script}\n')
    program.chmod(0o755)
    person.environment.update(PATH=f"{program.parent}:{os.environ['PATH']}", VISUAL="editor")
    person.environment.update(TMPDIR=str(program.parent))
    return log


def test_an_edit_goes_into_her_file_and_reaches_her_friend_at_once(friends, vault: Path) -> None:
    anna, ben = friends
    (vault / "unfinished.md").write_text("# Unfinished\n\nHalf a thou")
    install(anna, "editor", 'echo "Wear gloves." >> "$1"')
    on_terminal(anna, "edit", "Kiln", typed="")
    settle()
    assert (vault / "kiln.md").read_text() == ben.pkn("show", "Kiln")["text"] == f"{KILN}Wear gloves.\n"
    assert ben.run("show", "Unfinished").returncode == 1

    install(anna, "editor", f'echo "Log in with {TOKEN} today." >> "$1"')
    assert "GitHub" in on_terminal(anna, "edit", "Kiln", typed="", check=False)
    settle()
    assert not ben.files_with(TOKEN.encode())


def test_a_script_and_a_converted_or_outdated_file_get_a_copy(friends, vault: Path) -> None:
    anna, _ = friends
    log = install(anna, "editor", 'echo "Wear gloves." >> "$1"')
    before = {path: path.read_bytes() for path in vault.iterdir()}
    on_terminal(anna, "edit", "Price", typed="")
    on_terminal(anna, "edit", "Valve", typed="")
    on_terminal(anna, "edit", "Kiln", typed="", is_piped=True)
    assert "lacks changes" in " ".join(on_terminal(anna, "edit", "Kiln", typed="").split())
    assert [Path(line).name for line in log.read_text().splitlines()] == ["text.md"] * 4
    assert {path: path.read_bytes() for path in vault.iterdir()} == before


def test_her_file_opens_in_the_systems_program(friends, vault: Path) -> None:
    anna, _ = friends
    log = install(anna, "xdg-open", "")
    on_terminal(anna, "open", str(vault / "rota.docx"), typed="")
    wait_for("the program", lambda: bool(log.read_text()))
    on_terminal(anna, "open", "Kiln", "--json", typed="")
    wait_for("the program", lambda: log.read_text().count("\n") == 2)
    own, copy = map(Path, log.read_text().splitlines())
    assert own == vault / "rota.docx" and copy.parent != vault


def test_only_she_learns_the_files_path(friends, vault: Path) -> None:
    anna, ben = friends
    path, item = str(vault / "kiln.md"), anna.pkn("show", "Kiln")["item"]

    async def read_page(reader: InsideNode) -> str:
        async with browser_of(reader.inside.daemon) as browser:
            return (await browser.get(f"/items/{item}"))[1]

    for person in anna, ben:
        screens = [
            person.run(*words).stdout
            for words in (("show", item), ("list", "--fields", "path"), ("query", "door", "--fields", "path"))
        ]
        screens.append(Background.current().run(read_page(person)))
        assert [path in screen for screen in screens] == [person is anna] * 4
    assert not ben.files_with(b"my  vault/")
    with assistant(anna) as client:
        replies = [client.call("search", question="door"), client.call("read", note=item)]
    assert "Kiln" in str(replies) and str(vault) not in str(replies)
