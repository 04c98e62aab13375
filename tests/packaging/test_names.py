"""The tools that guard the source's names notice what they promise to."""

from __future__ import annotations

import pytest

from tools.names.check import find_problems
from tools.names.prove import compare
from tools.names.sources import Source

LIBRARY = "def total(pages): ...\ndef count(pages): ..."


def problems_of(old, new, path="pknd/pknd/a.py"):
    return compare([(Source(path, old), Source(path, new))]).problems


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("def f(xs):\n for one in xs: print(one)", "def f(xs):\n for page in xs: print(page)"),
        ("x = [one for one in a], [one for one in b]", "x = [page for page in a], [link for link in b]"),
        ("def f(held):\n return lambda: f'{held}'", "def f(stored):\n return lambda: f'{stored}'"),
        ("def f():\n 'Old words.'\n return 1", "def f():\n 'New words.'\n return 1  # why"),
        (
            "try: pass\nexcept OSError as told: print(told)",
            "try: pass\nexcept OSError as error: print(error)",
        ),
    ],
)
def test_a_rename_is_proven(old, new):
    assert problems_of(old, new) == []


@pytest.mark.parametrize(
    ("old", "new"),
    [
        pytest.param("def f(a, one): return a, one", "def f(a, page): return page, a", id="swapped"),
        pytest.param(
            "def f(page):\n one = 1\n return page", "def f(page):\n page = 1\n return page", id="merged"
        ),
        pytest.param("def f(one): return one", "def f(page): return one", id="use-forgotten"),
        pytest.param("def f(one): return id(one)", "def f(id): return id(id)", id="built-in-hidden"),
        pytest.param(
            "def f(a): return [a for one in a]", "def f(a): return [a for a in a]", id="outer-hidden"
        ),
        pytest.param("x = min(1, 2)", "x = max(1, 2)", id="other-built-in"),
        pytest.param("x = {'held': 1}", "x = {'stored': 1}", id="key"),
        pytest.param("x = 1", "x = True", id="equal-constant"),
        pytest.param("import a", "import a\nimport b", id="added-import"),
        pytest.param("from .b import c\nc()", "from ..b import c\nc()", id="other-package"),
        pytest.param("class A:\n __slots__ = ('a',)\n b = 1", "class A:\n b = 1", id="slots"),
        pytest.param("class A:\n def __eq__(s, o): ...", "class A:\n def __ne__(s, o): ...", id="special"),
        pytest.param("x = 1 < 2", "x = 1 <= 2", id="operator"),
        pytest.param("x = 1", "x = 1\ny = 2", id="statement"),
        pytest.param("from b import total\ntotal()", "from b import count\ncount()", id="other-import"),
    ],
)
def test_any_other_change_is_named(old, new):
    assert problems_of(old, new)


def test_an_import_follows_its_renamed_definition():
    library = (Source("pknd/b.py", LIBRARY), Source("pknd/c.py", LIBRARY.replace("total", "add_up")))
    caller = Source("pknd/a.py", "from b import total\ntotal()")
    assert not compare([library, (caller, Source(caller.path, "from c import add_up\nadd_up()"))]).problems
    assert compare([library, (caller, Source(caller.path, "from c import count\ncount()"))]).problems


@pytest.mark.parametrize(
    ("code", "name"),
    [
        ("x = [one for one in y]", "one"),
        ("key = lambda one: 1", "one"),
        ("self._one = 1", "_one"),
        ("def f():\n if held := 1: pass", "held"),
        ("MOST_PAGES = 1", "MOST_PAGES"),
        ("class A:\n _LEAST_BYTES = 1", "_LEAST_BYTES"),
    ],
)
def test_a_name_that_says_nothing_is_refused(code, name):
    source = Source("pknd/pknd/a.py", code)
    [problem] = find_problems(source, set())
    assert f'"{name}"' in problem


def test_a_released_name_is_exempt_but_no_local_variable_beside_it():
    source = Source("protocol/pkn_protocol/a.py", "def merge(one):\n return [one for one in one]")
    [problem] = find_problems(source, {"one"})
    assert problem.startswith("protocol/pkn_protocol/a.py:2:")


def test_prose_and_longer_names_pass():
    code = "'Take one.'\nMAX_PAGES = ALMOST_FULL = 1\nfor phone in 'one': pass"
    assert not list(find_problems(Source("pknd/pknd/a.py", code), set()))
