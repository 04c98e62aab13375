"""Choosing and changing the readers of a folder in the browser, and the yes for what pkn cannot show."""

from pathlib import Path

import pytest

from pkn_protocol.control.summaries import ListFilter
from tests.support.folders import write
from tests.support.inside import Inside
from tests.support.page import Browser, anna, browser, part_of
from tests.support.settling import settle
from tests.support.uploads import confirm, drop

__all__ = ["anna", "browser"]
pytestmark = pytest.mark.slow

PICTURE = b"\x89PNG\r\n\x1a\n" + bytes(range(200))
FILES: dict[str, str | bytes] = {
    "beds/leek.md": "# Leek\n\n![](leek.png)\n",
    "beds/kale.md": "# Kale\n",
    "beds/leek.png": PICTURE,
    "beds/idea.md": "---\ndraft: true\n---\n# Idea\n\n![](idea.png)\n",
    "beds/idea.png": PICTURE + b"idea",
    "beds/yields.json": '{"leek": 3}',
}


async def trusted_titles(person: Inside) -> list[str]:
    listing = await person.daemon.items.service.list_items(ListFilter(audience="trusted"))
    return sorted(item.title for item in listing.items)


def value_of(view: str, name: str) -> str:
    return str(part_of(view, "main").xpath(f".//*[@name='{name}']/@value")[0])


async def test_dropped_files_go_to_the_chosen_readers_after_their_own_plan(
    anna: Inside, browser: Browser
) -> None:
    address, plan = await drop(browser, "", FILES)
    assert plan.index("Only me") < plan.index("People I trust") and "when a friend asks" in plan
    plan = await confirm(browser, address, to="trusted", unshown="yes")
    assert "Nothing is imported yet" in plan and "pkn cannot show you, in 1 file" in plan
    await confirm(browser, address, to="trusted")
    assert await trusted_titles(anna) == ["Kale", "Leek", "leek.png"]

    address, plan = await drop(browser, "", FILES)
    assert "Import for people I trust" in plan
    await confirm(browser, address, to="trusted", unshown="yes")
    assert await trusted_titles(anna) == ["Kale", "Leek", "leek.png", "yields.json"]


async def test_a_private_upload_is_shared_later_without_its_drafts(anna: Inside, browser: Browser) -> None:
    unmarked = {"beds/graph/logseq/config.edn": "{}", "beds/graph/journals/monday.md": "- Doubts\n"}
    address, _ = await drop(browser, "", FILES | unmarked)
    await confirm(browser, address)
    assert "/folder/share?path=" in (await browser.get("/folder?path=/"))[1]
    _, plan = await browser.send("/folder/share", path="/", to="trusted")
    assert "Keep their readers: 5" in plan and await trusted_titles(anna) == []
    await browser.send("/folder/share", path="/", to="trusted", shown=value_of(plan, "shown"))
    await settle()
    assert await trusted_titles(anna) == ["Kale", "Leek", "leek.png"]


async def test_following_asks_for_readers_and_for_the_extra_yes(
    anna: Inside, browser: Browser, tmp_path: Path
) -> None:
    notes = str(write(tmp_path / "notes", FILES))
    form = part_of((await browser.get("/folders"))[1], "main")
    assert form.xpath(".//input[@name='to'][@checked]/@value") == ["private"]
    _, plan = await browser.send("/folders", do="plan", path=notes, to="trusted")
    fields = {"do": "follow", "path": notes, "to": "trusted", "planned": "yes"}
    await browser.send("/folders", **fields)
    assert await trusted_titles(anna) == ["Kale", "Leek", "leek.png"]
    await browser.send("/folders", **fields, widen="yes", unshown=value_of(plan, "unshown"))
    assert await trusted_titles(anna) == ["Kale", "Leek", "leek.png", "yields.json"]

    _, plan = await browser.send("/folder/share", disk=notes, to="private")
    await browser.send("/folder/share", disk=notes, to="private", shown=value_of(plan, "shown"))
    await settle()
    assert await trusted_titles(anna) == []


async def test_the_plan_says_how_to_share_a_note_with_an_example_token(browser: Browser) -> None:
    token = "gh" + "p_" + "R7kq2ZmV9xLw4TnB8cYd3HsJ6uPe1GaF5oKi"
    address, _ = await drop(browser, "", {"beds/deploy.md": f"# Deploy\n{token}\n"})
    plan = await confirm(browser, address, to="trusted")
    assert "With a password or access code" in plan and "replace most of it with xxxx" in plan
