"""The id of a moved page leads to its new copy. The trash still gives back the old page that it lists."""

import pytest

from pkn_protocol.control.items import EDIT, EditRequest
from tests.support.harness import running
from tests.support.inside_node import InsideNode

pytestmark = pytest.mark.slow


def test_a_moved_page_that_was_revived_and_trashed_can_be_restored(tmp_path):
    anna = InsideNode("Anna", tmp_path)
    with running(anna):
        anna.pkn("team", "new", "lab")
        old = anna.publish("# Router\n\nIt is blue.\n", "--to", "lab", "--kind", "page")
        anna.pkn("move", old, "--to", "public", "--yes")
        anna.control.call(EDIT.of(f"{old}@1"), EditRequest(restore=True))
        for typed in (old, "Router"):
            anna.pkn("trash", "add", old)
            assert [item["item"] for item in anna.pkn("trash", "list")["items"]] == [old]
            assert anna.pkn("show", old)["audience"] == "public"
            anna.pkn("trash", "restore", typed)
            assert sorted(item["audience"] for item in anna.pkn("list")["items"]) == ["lab", "public"]
