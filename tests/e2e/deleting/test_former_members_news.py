"""An erasure reaches a former member under her old key, without the page "Erased" that it leaves."""

import pytest

from tests.support.harness import running, trust_each_other
from tests.support.inside_node import InsideNode, settle

pytestmark = pytest.mark.slow


def test_a_former_member_reads_her_news_after_her_page_was_erased(tmp_path):
    dora = InsideNode("Dora", tmp_path)
    anna = InsideNode("Anna", tmp_path)
    with running(dora, anna):
        trust_each_other(dora, anna)
        dora.connect(anna)
        dora.pkn("team", "new", "lab", "Anna")
        settle()
        page = anna.publish("# Pump\n\nIt leaks.\n", "--to", "lab", "--kind", "page")
        settle()
        dora.pkn("team", "remove", "lab", "Anna", "--yes")
        settle()
        dora.pkn("erase", page, "--others", "--yes")
        # The rescue first waits for the page that remains, which a former member never gets.
        settle(130)
        assert [line["item"]["title"] for line in anna.pkn("news")["lines"]] == ["Pump (kept)"]
