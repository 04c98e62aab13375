"""Which arguments are the flags `-h` and `--json`, and how the demo's prompt splits a line."""

import pytest

from pkn_cli.demo.prompt import split_line
from pkn_cli.flags import find_flags
from pkn_cli.root import pkn


@pytest.mark.parametrize(
    ("line", "places"),
    [
        ("edit ITEM --correct age -h", []),
        ("edit ITEM --correct=age --json", []),
        ("edit ITEM --correct a b --json", [5]),
        ("edit ITEM --append=a -h", [3]),
        ("query drag -hot --json", [3]),
        ("query drag -h", []),
    ],
)
def test_a_value_of_an_option_is_no_flag(line, places):
    assert list(find_flags(pkn, line.split())) == places


def test_the_prompt_of_the_demo_keeps_the_backslashes_of_a_path_on_windows():
    assert split_line(r'C:\a.md "D:\b c\" #d', separator="\\") == [r"C:\a.md", "D:\\b c\\", "#d"]
    assert split_line(r"a\ b.md 'c d'", separator="/") == ["a b.md", "c d"]
