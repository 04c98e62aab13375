"""A result shows the answer: after the matching sentence, before a link's address, and in a table's row."""

import datetime
import random

import pytest

from pknd.search.passages.item_passages import PassageSelector
from pknd.search.presenting.contents_pages import is_mostly_links
from tests.support.documents import workbook
from tests.support.folders import write
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.page import read_view
from tests.support.screens import terminal_rows

FILLER = "The shelves were painted green in the spring, and nobody has complained since. " * 4
KILN = (
    "# Kiln\n\nThe last repair of the kiln took most of a weekend, since the heating coils had burnt through"
    " in two places and the lid no longer closed tightly. Marta Olsen from the ceramics school did all of it,"
    f" and she is happy to come again if we give her notice.\n\n## Other\n\n{FILLER}\n\n"
    "## Costs\n\nThe last repair cost 300 euros."
)
COSTS = [
    ["Fleet costs"],
    ["Updated", "03/11/2026"],
    [],
    ["Item", "Spring", "Autumn"],
    ["North depot"],
    ["Diesel", 10, 20],
    *([f"Old part {number}n", 1, 2] for number in range(20)),
    ["South depot"],
    *([f"Old part {number}s", 1, 2] for number in range(20)),
    ["Diesel", 30, 40],
    ["Antifreeze", 3, 4],
    [],
    ["Driver", "Miles"],
    ["Wren", 900],
]


@pytest.fixture
def anna(tmp_path):
    with running(node := InsideNode("Anna", tmp_path)):
        yield node


def publish_table(node, folder, name, rows, **options):
    if name.endswith(".csv"):
        data = "".join(";".join(map(str, [*row, "", "", ""][:4])) + "\r\n" for row in rows).encode(
            "utf-8-sig"
        )
    else:
        data = workbook(rows, **options)
    node.pkn("publish", str(write(folder, {name: data}) / name), "--allow-secrets")
    settle()


def passage(node, words):
    return node.query(words)[0]["passage"]


def test_a_question_is_quoted_on_to_its_answer_in_every_front_end(anna):
    anna.publish(KILN)
    settle()
    question = "who did the last repair of the kiln"
    piped = anna.run("query", question).stdout
    assert "Marta" in piped and "300 euros" in piped
    assert "Marta" in " ".join(terminal_rows(anna, "query", question))
    view = read_view(anna, f"/search?q={question}")
    assert "Marta" in view.xpath("//article/a[@class='to-passage']")[0].text_content()
    assert "300 euros" in view.xpath("//article/details")[0].text_content()
    assert "Marta" not in passage(anna, "weekend coils")


def test_an_address_chooses_the_passage_only_if_nothing_visible_matches(anna):
    anna.publish(
        f"# Stuck servers\n\nTo kill the process on a port, run:\n\n```\nfuser -k 80/tcp\n```\n\n{FILLER}\n\n"
        "This lists each process first. [source](https://example.org/f28/kill-process-port-quickly-linux)\n"
    )
    settle()
    for words in ("kill process port quickly linux", "kill process port"):
        [hit] = anna.query(words)
        assert "fuser" in hit["passage"]
    assert passage(anna, "f28").endswith("source")


def test_a_contents_page_is_weak_beside_the_notes_that_it_lists(anna, tmp_path):
    notes = {"weigh.md": "# Weigh a hive\n\nLift it with a scale.", "mark.md": "# Mark a queen\n\nPaint her."}
    lists = {
        "README.md": "# Bee notes\n\n- [Weigh a hive](weigh.md)\n- [Mark a queen](mark.md)\n",
        "map.md": "# Map\n\n- [[Weigh a hive]]\n- [[Mark a queen]], best in May\n",
        "visit.md": "# Visit\n\nTopic: [[Weigh a hive]]\n\nMarta and I agreed on a new scale.\n",
        "web.md": "# Elsewhere\n\n- [Weigh a hive](https://example.org/weigh)\n",
    }
    anna.pkn("import", str(write(tmp_path / "bees", notes | lists)), "--to", "private", "--yes")
    settle()

    def weak_by_title(words):
        return {hit["title"]: hit["weak"] for hit in anna.query(words)}

    assert weak_by_title("weigh hive") == {
        "Weigh a hive": False,
        "Bee notes": True,
        "Map": True,
        "Visit": False,
        "Elsewhere": False,
    }
    assert not weak_by_title("bee notes")["Bee notes"]
    assert not weak_by_title("queen best")["Map"]


@pytest.mark.parametrize(
    ("text", "is_contents"),
    [
        ("---\ntags: [overview, beekeeping]\n---\n# All about the bees\n\n- [[Hives]]\n- [[Queens]]", True),
        ("## [Hives](hives.md)\n## [Queens](queens.md)\n\nSee above.", True),
        ("1. [蜂箱の重さ](a.md)\n2. [女王蜂](b.md) 五月", True),
        ("Client: [[Acme]]\nPresent: [[Dana]], [[Tom]]\n\n- [ ] I send Dana a brief.", False),
        ("[Acme](clients/retail/europe/acme-online-retail.md)\n\nThey stay on Postgres.", False),
    ],
)
def test_a_contents_page_consists_mostly_of_links(text, is_contents):
    assert is_mostly_links(text) == is_contents


@pytest.mark.parametrize("name", ["costs.xlsx", "costs.csv"])
def test_a_row_stands_below_its_own_heads(anna, tmp_path, name):
    publish_table(anna, tmp_path, name, COSTS)
    assert passage(anna, "antifreeze") == "Item · Spring · Autumn South depot Antifreeze · 3 · 4"
    assert passage(anna, "wren") == "Driver · Miles Wren · 900"
    assert passage(anna, "south diesel").endswith("South depot Diesel · 30 · 40")
    rows = terminal_rows(anna, "show", anna.query("wren")[0]["item"], rows=200)
    assert {"Item           Spring   Autumn", "Diesel         10       20", "Driver   Miles"} <= set(rows)


@pytest.mark.parametrize(("count", "name"), [(30, "Part"), (8, "Part" * 25)])
def test_a_label_finds_the_row_of_its_own_section(anna, tmp_path, count, name):
    parts = [[f"{name}{number}", 1, 2] for number in range(count)]
    rows = [["Item", "Spring", "Autumn"], ["North depot"], *parts, ["Diesel", 10, 20]]
    publish_table(anna, tmp_path, "costs.csv", [*rows, ["South depot"], *parts, ["Diesel", 30, 40]])
    assert passage(anna, "south diesel").endswith("South depot Diesel · 30 · 40")
    assert passage(anna, "north diesel").endswith("North depot Diesel · 10 · 20")


def test_a_markdown_table_keeps_its_header_above_its_sections(anna):
    rows = [
        "Size | 10 | 20",
        "-|-|-",
        "**North** | |",
        "Diesel | 1 | 2",
        "**South** | |",
        "Antifreeze | 3 | 4",
    ]
    anna.publish("# Costs\n\n" + "".join(f"| {row} |\n" for row in rows))
    settle()
    assert passage(anna, "antifreeze") == "Size · 10 · 20 South Antifreeze · 3 · 4"


def test_readers_are_told_of_hidden_rows(anna, tmp_path):
    rows = [["Supplier", "Status"], ["Birchwood", "paid"], ["Acorn", "open"]]
    publish_table(anna, tmp_path, "suppliers.xlsx", rows, hidden=[1])
    [hit] = anna.query("acorn")
    shown = anna.run("show", hit["item"])
    assert "hidden or filtered rows are left out" in shown.stderr and "Birchwood" not in shown.stdout


@pytest.mark.slow
@pytest.mark.parametrize("name", ["prices.xlsx", "prices.csv"])
def test_dates_and_numbers_are_found_as_people_type_them(anna, tmp_path, name):
    chance = random.Random(9)
    days = (datetime.date(2026, 1, 1) + datetime.timedelta(chance.randrange(700)) for _ in range(3000))
    rows = [
        [f"KX{number}", f"{417 + 7 * number:06}", f"{chance.uniform(1, 2400):,.2f}", f"{day:%d/%m/%Y}"]
        for number, day in enumerate(days)
    ]
    for row, date in zip(rows[900:], ("04/03/2028", "03/04/2028", "15-Jun-28", "16/06/28"), strict=False):
        row[3] = date
    rows[2000][2] = "12,345.60"
    publish_table(anna, tmp_path, name, [["Part", "Stock", "Price", "Until"], *rows])
    for title, number in (
        ("Glazier", "+44 20 7946 0958"),
        ("Roofer", "0161 496 0123"),
        ("Smith", "+441134960777"),
    ):
        anna.publish(f"# {title}\n\nCall {number} before noon.")
    settle()
    rows_by_words = {
        **dict.fromkeys(("3 April 2028", "April 3rd, 2028", "2028-04-03", "3/4/2028", "03.04.28"), "KX901"),
        **dict.fromkeys(("04/03/2028", "price 4 March 2028"), "KX900"),
        **dict.fromkeys(("15 June 2028", "15/06/2028"), "KX902"),
        "2028-06-16": "KX903",
        **dict.fromkeys(("12345.6", "12.345,60"), "KX2000"),
        **dict.fromkeys(("697", "0697"), "KX40"),
    }
    assert {
        words: passage(anna, words).partition("Until ")[2].split()[0] for words in rows_by_words
    } == rows_by_words
    titles_by_words = {
        **dict.fromkeys(("+442079460958", "02079460958", "0044 20 7946 0958", "020 7946 0958"), "Glazier"),
        **dict.fromkeys(("+44 161 496 0123", "+441614960123", "+44 (0)161 4960123"), "Roofer"),
        "441614960123": "Roofer",
        **dict.fromkeys(("0113 496 0777", "01134960777"), "Smith"),
    }
    assert {words: anna.query(words)[0]["title"] for words in titles_by_words} == titles_by_words


def test_newest_first_quotes_only_what_it_shows(anna, monkeypatch):
    for day in range(1, 13):
        anna.publish(f"---\ndate: 2020-01-{day:02}\n---\n# Day {day}\n\nWe oiled hinge{day} of the gate.")
    settle()
    quoted = set[int]()
    select = PassageSelector.select

    def counting_select(selector, db, items):
        quoted.update(version.rowid for version, _ in items)
        return select(selector, db, items)

    monkeypatch.setattr(PassageSelector, "select", counting_select)
    hits = anna.pkn("query", "gate sort:newest", "--limit", "2")["hits"]
    assert [hit["passage"] for hit in hits] == [f"We oiled hinge{day} of the gate." for day in (12, 11)]
    assert len(quoted) == 2
