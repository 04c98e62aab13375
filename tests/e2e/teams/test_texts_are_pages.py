"""What would be a team's note is a page at every entrance, with its text unchanged."""

import pytest

import pkn_client
from pkn_protocol.control.circles import CircleRequest
from tests.support.documents import docx
from tests.support.folders import items, write
from tests.support.harness import running
from tests.support.inside_node import InsideNode
from tests.support.page import anna, browser
from tests.support.uploads import Files, confirm, drop

__all__ = ["anna", "browser"]
pytestmark = pytest.mark.slow

INCLUDE = '--8<-- "oil.md"'
FILES: Files = {
    "gas.md": f"# Gas\n\n{INCLUDE}\n\n[Phones](phones.txt)\n",
    "oil.md": "# Oil\n",
    "pay.md": "---\nkind: note\n---\n# Pay\n",
    "phones.txt": "Phones\n\nBen has 12.\n",
    "Travel.docx": docx("Take the train."),
}
KINDS = {"Gas": "page", "Oil": "page", "Pay": "note", "Phones": "page", "Garden": "file"}


def test_each_command_makes_pages_unless_it_is_told_otherwise(tmp_path):
    with running(ben := InsideNode("Ben", tmp_path)):
        ben.pkn("team", "new", "works")
        ben.pkn("team", "new", "shop")
        ben.pkn("import", str(write(tmp_path / "book", FILES)), "--to", "works")
        assert INCLUDE in ben.pkn("show", "Gas")["text"]
        expected = dict(KINDS)
        for kind, options in (("page", ()), ("note", ("--kind", "note"))):
            for_team = ("--to", "works", *options)
            for command in ("import", "follow", "publish"):
                folder = write(tmp_path / command / kind, {f"{command}-{kind}.md": f"# {command} {kind}\n"})
                ben.pkn(command, str(next(folder.iterdir()) if command == "publish" else folder), *for_team)
            ben.pkn("publish", "-m", f"# typed {kind}", *for_team)
            ben.pkn("publish", "-", *for_team, text=f"# piped {kind}")
            ben.pkn("publish", "-m", f"# move {kind}", "--to", "private")
            ben.pkn("move", f"move {kind}", *for_team, "--yes")
            entrances = ("import", "follow", "publish", "typed", "piped", "move")
            expected |= {f"{entrance} {kind}": kind for entrance in entrances}
        pkn_client.connect(ben.home).publish("# library", to="works")
        ben.pkn("cut", "Pay", "-", "--to", "works", text="# cutting")
        ben.pkn("publish", "-m", "# friends", "--to", "trusted")
        expected |= {"library": "page", "cutting": "page", "friends": "note"}

        write(tmp_path / "import" / "note", {"import-note.md": "# import note\n\nChanged.\n"})
        assert ben.pkn("import", str(tmp_path / "import" / "note"), "--to", "works")["imported"] == 1
        ben.pkn("move", "typed note", "--to", "shop", "--yes")
        assert {item["title"]: item["kind"] for item in ben.pkn("list")["items"]} == expected
        ben.stop()
        ben.start()
        assert sorted(folder["pages"] for folder in ben.pkn("follow")["folders"]) == [False, True]


async def test_the_browser_converts_html_only_if_it_is_asked_to(anna, browser):
    async def kinds():
        return {title: found[0].kind for title, found in (await items(anna)).items()}

    await anna.daemon.social.circles.create("works", CircleRequest())
    await confirm(browser, (await drop(browser, "circle=works", FILES))[0])
    assert await kinds() == KINDS | {"Garden": "page"}
    address, _ = await drop(browser, "circle=works", {"rules.html": "<h1>Rules</h1><p>Wear gloves."})
    assert "Nothing is imported yet" in await confirm(browser, address, convert="yes")
    await confirm(browser, address, convert="yes")
    assert (await kinds())["Rules"] == "page"
