"""Reading of a typed query: its filters, its operators, and the code that only looks like them."""

import random

import pytest

from pkn_cli.query_words import join_query_words
from pkn_protocol.search.filter_types import FILTER_TYPES
from pkn_protocol.search.filters import split_filters
from pkn_protocol.search.typed_query import as_text, read_conditions, read_query, with_first_filters_only


@pytest.mark.parametrize(
    ("text", "words", "conditions"),
    [
        ("kiln -tag:sold Tag:gas", "kiln", "-tag:sold tag:gas"),
        ("kiln AND NOT author:Ben", "kiln", "-author:Ben"),
        ("kiln (tag:a OR tag:b or tag:c)", "kiln", "tag:a OR tag:b OR tag:c"),
        ("kiln NOT (ext:pdf OR ext:odt)", "kiln", "-ext:pdf -ext:odt"),
        ("kiln folder:“Tax papers” -team:'Old guard'", "kiln", 'folder:"Tax papers" -team:"Old guard"'),
        ('5" pipe (team:aero), 3" nut', '5" pipe 3" nut', "team:aero"),
        ("kiln before:2022/1/31 after:7d", "kiln", "before:2022/1/31 after:7d"),
        ("kiln -folder:(Tax OR Bills)", "kiln", "-folder:Tax -folder:Bills"),
        ("title:kiln", "kiln", "title:kiln"),
        ('title:"gas kiln" -sold', "gas kiln -sold", 'title:"gas kiln"'),
        ("glaze title:kiln", "glaze", "title:kiln"),
        ("kiln OR oven sort:newest", "kiln oven", ""),
        ("-bash: kubectl: not found", "bash: kubectl: not found", ""),
        (r"title\:kiln \OR oven", "title:kiln OR oven", ""),
    ],
)
def test_filters_and_operators_are_obeyed(text, words, conditions):
    typed = read_query(text)
    assert (typed.words, " ".join(map(str, typed.conditions)), typed.advice) == (words, conditions, ())


@pytest.mark.parametrize(
    "code",
    [
        "id integer NOT NULL",
        "CREATE OR REPLACE VIEW",
        "WHERE a = 1 AND NOT b OR c",
        "404 NOT FOUND",
        "title: Home",
        "before:deploy after:markup",
        "ext::fs::read file:///tmp/x from:ada@example.org",
        "title:${name} display:none",
        '"see team:aero OR NOT"',
        "to be or not to be",
    ],
)
def test_pasted_code_is_text(code):
    typed = read_query(code)
    assert (typed.words, typed.shared_words, typed.conditions, typed.advice) == (code, code, (), ())


@pytest.mark.parametrize(
    ("text", "advised"),
    [
        ("kiln NOT gas", "kiln -gas"),
        ("kiln NOT (gas OR 80)", 'kiln -gas -"80"'),
        ("kiln NOT valid", "kiln -valid"),
        ("kiln -author: Ben", "kiln -author:Ben"),
        ("kiln NOT (tag:a AND tag:b)", ""),
        ("kiln not tag:sold", "kiln -tag:sold"),
        ("kiln AND gas", '"kiln" "gas"'),
        ('"annual leave" OR "time off"', '"annual leave"'),
        ("kiln -label:sold", "kiln -tag:sold"),
        ('kiln path:"Tax papers"', 'kiln folder:"Tax papers"'),
        ("kiln from:@Ben", "kiln author:Ben"),
        ("kiln from:2023", "kiln -before:2023"),
        ("kiln type:pdf", "kiln ext:pdf"),
        ("kiln sort:oldest", "kiln sort:newest"),
        ("kiln tag:a OR author:Ben", ""),
        ("kiln before:14.3.2024", ""),
        ("kiln has:attachment", ""),
    ],
)
def test_another_operator_gets_advice_that_needs_no_further_advice(text, advised):
    [advice] = read_query(text).advice
    assert advice.query == advised
    assert not read_query(advised).advice


@pytest.mark.parametrize("name", ["author", "Team", "folder", "from", "by", "path", "in", "circle", "to"])
def test_no_name_in_a_filter_is_shared(name):
    for form in (
        "{}:Secret",
        "-{}:Secret",
        'NOT {}:"Top Secret"',
        "({}:Secret)",
        "-{}:(a OR Secret)",
        "OR {}:Secret,",
        "!{}:Secret",
    ):
        assert "Secret" not in read_query(f"kiln {form.format(name)}").shared_words, form


def test_the_example_of_each_filter_is_read():
    for row in FILTER_TYPES.values():
        text = f"-{row.name}:{row.example}"
        assert [str(condition) for condition in read_conditions([text])] == [text]


def test_quotes_that_the_shell_took_come_back():
    assert (
        read_query(join_query_words(["kiln", "folder:Ben's papers", "path:$HOME/Tax"])).shared_words == "kiln"
    )
    assert read_query(join_query_words(["folder:Tax papers"])).shared_words == "papers"
    assert not read_query(join_query_words(['folder:"Tax papers"'])).shared_words
    assert join_query_words(["kiln", "-folder:Tax papers"]) == 'kiln -folder:"Tax papers"'
    for words in ["folder:tax kiln"], ["author:me gas", "kiln"], ["tag:a gas", "kiln"], ["title: Home", "x"]:
        assert join_query_words(words) == " ".join(words)


def test_stored_words_keep_their_meaning():
    parts = [
        "kiln",
        "-gas",
        '"a b"',
        "NOT",
        "OR",
        "AND",
        "or",
        "tag:a",
        "-tag:b",
        "title:c",
        "(team:d)",
        "in:e",
    ]
    parts += ["sort:newest", 'folder:"f g"', "before:2020", "Author:h", "-", ":", "("]
    assert len(read_query(with_first_filters_only("x tag:a or tag:b")).conditions) == 2
    chance = random.Random(1)
    for _ in range(500):
        text = " ".join(chance.choices(parts, k=chance.randrange(1, 7)))
        typed = read_query(as_text(text))
        assert (typed.words, typed.conditions, typed.newest_first) == (text, (), False)
        assert read_query(with_first_filters_only(text)).words == split_filters(text)[0]


def test_any_text_can_be_read():
    parts = [
        *"\"'()-:\\ ,“”\n\0",
        " OR ",
        " NOT ",
        " AND ",
        "tag:",
        "title:",
        "path:",
        "before:",
        "x",
        "2020",
    ]
    chance = random.Random(2)
    for _ in range(3000):
        typed = read_query("".join(chance.choices(parts, k=chance.randrange(12))))
        assert set(typed.shared_words.split()) <= set(typed.words.split())
