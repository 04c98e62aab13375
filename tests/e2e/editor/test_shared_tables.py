"""Two real editors change one table: each value keeps its head and row, or the writers see a conflict."""

import re
from collections.abc import Callable, Iterator
from contextlib import AsyncExitStack, contextmanager
from itertools import product
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page, expect

from tests.support.chromium import chromium as chromium
from tests.support.chromium import go
from tests.support.harness import running, wait_for
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.live import apart
from tests.support.writing import caret_behind, done, tab, team_page, visual

HEADS = ["Name", "Room", "Phone", "Desk"]
ROWS = ["Ida 101 555-1 window", "Tom 102 555-2 door", "Eva 103 555-3 hall"]
TABLE = "".join(f"| {' | '.join(cells)} |\n" for cells in [HEADS, ["---"] * 4, *map(str.split, ROWS)])
TEXT = f"# Desks\n\n{TABLE}\nThe end.\n"
# While `held` is a list, the editor neither sends nor gets steps. That plays a slow line.
SLOW_LINE = """WebSocket = class extends WebSocket {
    send(data) { pass(this, () => super.send(data)); }
    set onmessage(take) { super.onmessage = (event) => pass(this, () => take(event)); }
};
pass = (socket, act) => window.held && socket.url.endsWith("/live") ? held.push(act) : act();"""
RELEASE = "() => { const acts = held; held = null; for (const act of acts) act(); }"
KEEP_TYPING = """text => void (async () => {
    for (const key of text) {
        document.execCommand("insertText", false, key);
        await new Promise(done => setTimeout(done, 120));
    }
})()"""
READ_TABLE = """place => [...place.querySelectorAll(".grid tr")].map(
    row => [...row.cells].map(cell => cell.textContent.trim()))"""

type Grid = list[list[str]]


def command(page: Page, words: str, name: str) -> None:
    caret_behind(page, words)
    page.locator(f".handle.of-{'row' if 'row' in name else 'column'}").click()
    page.get_by_role("option", name=name).click()


def fill(page: Page, *values: str) -> None:
    for number, value in enumerate(values):
        if number:
            page.keyboard.press("Tab")
        page.keyboard.insert_text(value)


def add_row(page: Page, name: str) -> None:
    command(page, "Tom", "Add a row below")
    fill(page, *(f"{name}{head}" for head in read(page)[0]))


def add_column(page: Page, name: str) -> None:
    command(page, "Name", "Add a column to the right")
    fill(page, f"{name}Team")
    page.keyboard.press("Enter")
    fill(page, f"{name}Blue")


def type_in_cell(page: Page, name: str) -> None:
    caret_behind(page, "102")
    page.keyboard.type(name[0])


ACTS: dict[str, Callable[[Page, str], None]] = {
    "type": type_in_cell,
    "add row": add_row,
    "delete row": lambda page, _: command(page, "Tom", "Delete the row"),
    "move row": lambda page, _: command(page, "Tom", "Move the row down"),
    "add column": add_column,
    "delete column": lambda page, _: command(page, "Room", "Delete the column"),
    "move column": lambda page, _: command(page, "Phone", "Move the column left"),
}
CONFLICTS = [{"type", "delete row"}, {"type", "delete column"}, {"add row", "delete column"}]


def read(page: Page) -> Grid:
    return list(visual(page).evaluate(READ_TABLE))


def values_of(grid: Grid) -> set[tuple[str, str, str]]:
    """List each value with its row's name and its head."""
    heads, *rows = grid
    return {
        (row[heads.index("Name")], head, value)
        for row in rows
        for head, value in zip(heads, row, strict=True)
        if value
    }


class Writers:
    """Anna and Ben, who open one new page after the other."""

    def __init__(self, anna: InsideNode, ben: InsideNode, hers: Page, his: Page) -> None:
        self.anna, self.ben, self.hers, self.his = anna, ben, hers, his
        self._homes = [(page, page.url) for page in (hers, his)]
        self._count = 0

    def open(self, text: str = TEXT) -> str:
        self._count += 1
        item = self.anna.publish(
            text.replace("Desks", f"Desks {self._count}"), "--to", "aero", "--kind", "page"
        )
        settle()
        for page, home in self._homes:
            go(page, f"{home}items/{item}/edit")
        for page in (self.hers, self.his):
            expect(page.get_by_text("is editing too.")).to_be_visible()
        return item

    @contextmanager
    def disconnected(self) -> Iterator[None]:
        run, split = Background.current().run, AsyncExitStack()
        run(split.enter_async_context(apart([self.anna.inside], [self.ben.inside])))
        yield
        run(split.aclose())

    @contextmanager
    def online(self) -> Iterator[None]:
        self.his.evaluate("held = []")
        yield
        wait_for("her steps", lambda: self.his.evaluate("held.length") > 1)
        settle()
        self.his.evaluate(RELEASE)

    def agree(self) -> None:
        """Wait until each has all steps of the other."""
        for writing, reading, word in [(self.his, self.hers, " wren"), (self.hers, self.his, " lark")]:
            visual(writing).press("Control+End")
            writing.keyboard.insert_text(word)
            expect(visual(reading)).to_contain_text(word, timeout=20_000)


@pytest.fixture
def writers(chromium: Browser, tmp_path: Path) -> Iterator[Writers]:
    anna, ben = InsideNode("Anna", tmp_path), InsideNode("Ben", tmp_path)
    with running(anna, ben):
        team_page("# Home\n", anna, ben)
        with tab(chromium, anna, "") as hers, tab(chromium, ben, "") as his:
            his.add_init_script(SLOW_LINE)
            yield Writers(anna, ben, hers, his)


def check_acts(writers: Writers, line: str, her_act: str, his_act: str) -> None:
    item = writers.open()
    hers, his = writers.hers, writers.his
    before = read(hers)
    with getattr(writers, line)():
        ACTS[her_act](hers, "Anna")
        ACTS[his_act](his, "Ben")
        sides = [read(hers), read(his)]
    writers.agree()
    merged = read(hers)
    assert merged == read(his)
    conflicts = [set(visual(page).locator(".wordings small").all_inner_texts()) for page in (hers, his)]
    if {her_act, his_act} in CONFLICTS:
        assert conflicts == [{"Yours", "Ben’s"}, {"Anna’s", "Yours"}]
    else:
        assert conflicts == [set(), set()]
    done(hers)
    text = writers.anna.pkn("show", item)["text"]
    expected_line = r"$|# Desks|\||[<=>]{7}$|The end\. wren lark$"
    assert all(re.match(expected_line, each) for each in text.splitlines()), text
    old, first, second = map(values_of, (before, *sides))
    if conflicts[0]:
        assert all(value in text for *_, value in (first | second) - old)
    elif her_act == his_act == "type":
        assert {value for *_, value in values_of(merged) - old} in ({"102AB"}, {"102BA"})
    else:
        assert values_of(merged) == (first & second) | ((first | second) - old)
        for side in sides:
            for order in (lambda grid: grid[0], lambda grid: [row[0] for row in grid]):
                if sorted(order(side)) == sorted(order(before)) and order(side) != order(before):
                    shared = [name for name in order(merged) if name in order(side)]
                    assert shared == [name for name in order(side) if name in shared]
        assert len({row[0] for row in merged}) == len(merged)


@pytest.mark.slow
def test_a_new_row_follows_a_column_that_moved_meanwhile(writers: Writers) -> None:
    check_acts(writers, "disconnected", "move column", "add row")


@pytest.mark.long
@pytest.mark.parametrize(("line", "her_act"), list(product(["online", "disconnected"], ACTS)))
def test_every_pair_of_acts_keeps_each_value_in_its_place(writers: Writers, line: str, her_act: str) -> None:
    for his_act in ACTS:
        print("Ben:", his_act)
        check_acts(writers, line, her_act, his_act)


@pytest.mark.slow
def test_a_cursor_stays_in_its_cell_and_a_conflict_names_its_writers(writers: Writers) -> None:
    item = writers.open()
    hers, his = writers.hers, writers.his
    caret_behind(his, "555-2")
    for words, name, typed in [("Phone", "Move the column left", " a"), ("Tom", "Move the row down", " b")]:
        command(hers, words, name)
        wait_for("the move", lambda: read(his) == read(hers))
        expect(visual(hers).locator("td:has(.cursor)")).to_contain_text("555-2")
        his.keyboard.type(typed)
        expect(visual(hers)).to_contain_text(f"{typed}102")
    with writers.online():
        command(hers, "Phone", "Move the column right")
        his.keyboard.type(" c ")
    wait_for("the merge", lambda: read(his) == read(hers))
    his.keyboard.type("d")
    wait_for("his words", lambda: read(hers)[3] == ["Tom", "102", "555-2 a b c d", "door"])

    with writers.online():
        command(hers, "Phone", "Delete the column")
        his.keyboard.type("e")
    for page, names in [(hers, ["Yours", "Ben’s"]), (his, ["Anna’s", "Yours"])]:
        expect(visual(page).locator(".wordings small")).to_have_text(names)
    done(hers)
    settle()
    go(his, his.url.replace(f"items/{item}/edit", "inbox"))
    expect(his.get_by_role("link", name="Resolve its conflict")).to_be_visible()


@pytest.mark.long
def test_tables_that_both_published_while_apart_are_named_on_the_page(writers: Writers) -> None:
    item = writers.open()
    hers, his = writers.hers, writers.his
    with writers.disconnected():
        for page, name, act in [(hers, "Anna", "delete column"), (his, "Ben", "add row")]:
            ACTS[act](page, name)
            done(page)
    settle(seconds=120)
    his.reload()
    wordings = his.locator(".callout-wording")
    expect(wordings.filter(has_text="BenRoom")).to_contain_text("Keep yours")
    expect(wordings.filter(has_not_text="BenRoom")).to_contain_text("Keep Anna’s")
    go(his, his.url.partition("items/")[0] + "inbox")
    expect(his.get_by_role("link", name="Resolve its conflict")).to_have_attribute(
        "href", f"/items/{item}/merge"
    )


@pytest.mark.long
def test_cells_beyond_the_head_are_shown_and_outlast_changes_of_columns(writers: Writers) -> None:
    item = writers.open(TEXT.replace("door |", "door | spare |"))
    hers, his = writers.hers, writers.his
    with writers.online():
        ACTS["delete column"](hers, "Anna")
        ACTS["add column"](his, "Ben")
    writers.agree()
    assert read(hers)[2] == ["Tom", "", "555-2", "door", "spare"]
    done(hers)
    assert "| door | spare |" in writers.anna.pkn("show", item)["text"]


@pytest.mark.long
@pytest.mark.parametrize("her_act", ["move column", "add column", "move row", "delete row"])
def test_a_writer_types_on_while_the_computers_meet_again(writers: Writers, her_act: str) -> None:
    writers.open()
    hers, his = writers.hers, writers.his
    typed = " in the morning and at noon"
    with writers.disconnected():
        ACTS[her_act](hers, "Anna")
        caret_behind(his, "555-3")
        his.evaluate(KEEP_TYPING, typed)
        expect(visual(his)).to_contain_text("555-3 in")
    expect(visual(hers)).to_contain_text("noon", timeout=20_000)
    writers.agree()
    assert read(hers) == read(his)
    assert ("Eva", "Phone", f"555-3{typed}") in values_of(read(hers))
