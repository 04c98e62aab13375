"""The released wordings of pipes: one frozen table."""

import re
from pathlib import Path

import pkn_cli
from pkn_cli.output.piped import RELEASED_WORDINGS

_PAIRS_IN_RELEASE_0_9 = 33


def test_no_pair_of_wordings_is_added():
    assert len(RELEASED_WORDINGS) <= _PAIRS_IN_RELEASE_0_9, "give new output one wording for pipes too"


def test_each_wording_that_a_command_asks_for_is_in_the_table():
    sources = "".join(path.read_text("utf-8") for path in Path(pkn_cli.__file__).parent.rglob("*.py"))
    asked = {match[2] for match in re.finditer(r"""\bwording\(\s*(["'])(.+?)\1[,)]""", sources)}
    assert "relation" in asked
    assert asked <= RELEASED_WORDINGS.keys()
