"""Two changes of one row are merged by cells or are a conflict, whatever the table's first column holds.

The acts work on rows that the test can tell apart by a number, which the merge never sees.
"""

from collections import Counter
from copy import deepcopy
from random import Random

import pytest

from pkn_protocol.text.merge import merge_texts
from tests.support.sizes import sizes

FIRST_CELLS = {
    "dates": lambda number: f"2027-01-{10 + number}",
    "years": lambda number: str(2020 + number),
    "repeated names": lambda number: ("Ann", "Ben")[number % 2],
    "nothing": lambda number: "",
    "names": lambda number: f"person{number}",
    "counting": None,
}
ROTA = "| Date | On call | Confirmed |\n|---|---|---|\n| 01-11 | Ann | no |\n| 01-12 | Ben | no |\n| 01-13 | Cleo | no |\n"  # noqa: E501
BENS_ROW = "| 01-12 | Ben | no |\n"


def new_row(first_cell, number, width):
    values = {"A": f"a{number}", "B": "no", "C": f"c{number}"}
    return {"id": number, "First": first_cell(number) if first_cell else ""} | dict([*values.items()][:width])


def lines_of(table, is_counted):
    heads, rows = table
    grid = [
        [str(at) if is_counted and head == "First" else row.get(head, "") for head in heads]
        for at, row in enumerate(rows, 1)
    ]
    return [f"| {' | '.join(cells)} |" for cells in (heads, ["---"] * len(heads), *grid)]


def draw_act(random, table, first_cell, word, number):
    """Choose an act, mostly on the third row. It raises StopIteration on a table where it is impossible."""
    heads, rows = table
    target = random.choice([2, 2, 2, *(row["id"] for row in rows)])
    column = random.choice(heads[1:])
    kind = random.choice(["set", "set", "set", "set first", "delete", "add", "move", "add column"])
    offset, width = random.randrange(2), len(rows[0]) - 2
    if target not in (row["id"] for row in rows) or (kind == "set first" and not first_cell):
        return lambda table: None
    known = {row["id"] for row in rows}

    def act(table):
        heads, rows = table
        at = next(at for at, row in enumerate(rows) if row["id"] == target)
        match kind:
            case "set":
                rows[at][column] = word
            case "set first":
                rows[at]["First"] = first_cell(number)
            case "delete":
                del rows[at]
            case "add":
                rows.insert(at + offset, new_row(first_cell, number, min(width, 3)))
            case "move":
                rows.insert(offset * len(rows), rows.pop(at))
            case "add column":
                heads.append(word)
                for row in rows:
                    row[word] = f"{word}for{row['id']}" * (row["id"] in known)

    return act


def play(table, acts):
    table = deepcopy(table)
    for act in acts:
        act(table)
    return table


def values(lines, is_counted):
    """Count the rows, each as its values under their heads."""
    heads, _, *rows = ([cell.strip() for cell in line.split("|")[1:-1]] for line in lines)
    pairs = (zip(heads[is_counted:], row[is_counted:], strict=True) for row in rows)
    return Counter(frozenset(pair for pair in row if pair[1]) for row in pairs)


@pytest.mark.slow
@pytest.mark.parametrize("first_column", FIRST_CELLS)
@sizes("count", 150, 10_000)
def test_no_row_is_doubled_and_no_value_changes_its_row(first_column, count):
    first_cell = FIRST_CELLS[first_column]
    is_counted = first_cell is None
    verdicts = Counter[bool]()
    for seed in range(count):
        random = Random(seed)
        # Nobody can tell a row's replacement from an edit, unless two of its cells differ.
        width = 1 if first_column in ("dates", "years") and seed % 2 else 3
        rows = [new_row(first_cell, number, width) for number in range(5)]
        base = ([*rows[0]][1:], rows)
        hers, his = acts = list[object](), list[object]()
        for side, writer in enumerate("hx"):
            for step in range(random.randint(1, 2)):
                number = 10 + 4 * step + 2 * side
                acts[side].append(
                    draw_act(random, play(base, acts[side]), first_cell, f"{writer}{step}", number)
                )
        texts = ["\n".join([*lines_of(play(base, each), is_counted), ""]) for each in ((), hers, his)]
        merged = merge_texts(texts[0], texts[1], texts[2])
        verdicts[bool(merged.conflicts)] += 1
        if not merged.conflicts:
            assert values(merged.text.splitlines(), is_counted) in in_turn(base, hers, his, is_counted), seed
    assert verdicts[False] > verdicts[True]


def in_turn(base, hers, his, is_counted):
    """List what each order of the acts gives. An act on a deleted row is left out."""
    results = []
    for acts in (hers + his, his + hers):
        table = deepcopy(base)
        for act in acts:
            try:
                act(table)
            except StopIteration:
                continue
        results.append(values(lines_of(table, is_counted), is_counted))
    return results


def test_two_cells_of_a_dated_row_are_merged():
    merged = merge_texts(ROTA, ROTA.replace("Ben", "Dan"), ROTA.replace("Ben | no", "Ben | yes"))
    assert merged.text == ROTA.replace("Ben | no", "Dan | yes")


@pytest.mark.parametrize(
    "other",
    [
        ROTA.replace("Ben", "Eva"),
        ROTA.replace(BENS_ROW, ""),
        ROTA.replace(BENS_ROW, "") + "| 01-12 | Eva | no |\n",
        ROTA.replace(BENS_ROW, "| 01-19 | Eva | no |\n"),
    ],
    ids=["same cell", "deleted", "moved and edited", "replaced"],
)
@pytest.mark.parametrize("cell", ["Dan", ""])
def test_a_row_that_the_sides_disagree_on_is_a_conflict(other, cell):
    this = ROTA.replace("Ben", cell)
    assert merge_texts(ROTA, this, other).conflicts == merge_texts(ROTA, other, this).conflicts == 1


def test_two_people_may_fill_in_the_same_empty_row():
    sheet = "| Name | Brings |\n| --- | --- |\n|  |  |\n|  |  |\n"
    hers, his = (sheet.replace("|  |  |", row, 1) for row in ("| Ann | salt |", "| Ben | bread |"))
    assert merge_texts(sheet, hers, his).text.splitlines()[2:4] == ["| Ann | salt |", "| Ben | bread |"]


@pytest.mark.parametrize("days", [("1", "2", "3"), ("01-11", "01-12", "01-13")])
@pytest.mark.parametrize(
    ("base", "hers", "his"),
    [
        (("", "", ""), ("", "Ann", ""), ("", "Ben", "")),
        (("Ann", "Ben", "Cleo"), ("Ben", "Ann", "Cleo"), ("Dan", "Ben", "Cleo")),
    ],
    ids=["one free day", "a swap"],
)
def test_two_names_for_one_day_are_a_conflict(days, base, hers, his):
    def rota(names):
        return "| Day | Who |\n|---|---|\n" + "".join(
            f"| {day} | {name} |\n" for day, name in zip(days, names, strict=True)
        )

    assert merge_texts(rota(base), rota(hers), rota(his)).conflicts
