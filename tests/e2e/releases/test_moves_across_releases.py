"""Release 0.9.0 shows a moved page again after an edit that missed the move. An upgrade ends that page."""

from __future__ import annotations

import pytest

from pkn_protocol.records.ids import parse_cid
from tests.support.harness import AnyNode, running, wait_for
from tests.support.inside_node import InsideNode
from tests.support.released import ReleasedNode

pytestmark = [pytest.mark.slow, pytest.mark.needs("release")]
TEXT = "# Router\n\nAsk at the desk.\n\nIt is blue.\n\nThe end.\n"
MISSED_TEXT = TEXT.replace("desk", "counter")


def audiences(node: AnyNode) -> list[str]:
    return sorted(item["audience"] for item in node.pkn("list")["items"])


def has_text(node: AnyNode, item: str, text: str) -> bool:
    return bool(node.titles("Router", "--local")) and node.pkn("show", item)["text"] == text


def draft_text(node: AnyNode, item: str) -> str:
    drafts = node.pkn("list", "--drafts")["drafts"]
    return "".join(draft["text"] for draft in drafts if draft["item"] == item)


@pytest.mark.parametrize("is_trashed", [False, True])
def test_an_edit_of_a_revived_page_becomes_a_draft_with_the_upgrade(tmp_path, is_trashed):
    ann, ben = InsideNode("Ann", tmp_path), InsideNode("Ben", tmp_path)
    cy = ReleasedNode("Cy", tmp_path, "0.9.0")
    with running(cy):
        with running(ann, ben):
            ann.pkn("team", "new", "works")
            invitation = ann.pkn("invite", "--team", "works")["invitation"]
            for member in (ben, cy):
                member.pkn("join", invitation)
            item = ann.publish(TEXT, "--to", "works", "--kind", "page")
            wait_for("the page", lambda: has_text(ben, item, TEXT) and len(ben.pkn("peers")["peers"]) == 2)
        with running(ben):
            ben.connect(cy)
            ben.pkn("edit", item, "-", text=MISSED_TEXT)
            wait_for("Ben's edit", lambda: has_text(cy, item, MISSED_TEXT))
    with running(ann):
        ann.pkn("move", item, "--to", "public", "--yes")
        [moved] = ann.pkn("list")["items"]
        with running(cy):
            cy.connect(ann)
            wait_for("the move", lambda: bool(cy.asked_of_disk("SELECT 1 FROM record WHERE is_notice")))
            wait_for("both pages", lambda: audiences(cy) == ["public", "works"])
            wait_for("the new text", lambda: has_text(cy, moved["item"], TEXT))
            edit = parse_cid(cy.pkn("edit", item, "-", text=MISSED_TEXT.replace("blue", "green"))["id"])
            wait_for("Cy's edit", lambda: bool(ann.asked_of_disk("SELECT 1 FROM record WHERE id = ?", edit)))
            if is_trashed:
                cy.pkn("retract", item, "--trash", "--yes")
        assert audiences(ann) == ["public"]

    upgraded = InsideNode("Cy", tmp_path)
    with running(upgraded):
        assert audiences(upgraded) == ["public"] and not upgraded.pkn("trash", "list")["items"]
        wait_for("the draft of the new page", lambda: "green" in draft_text(upgraded, moved["item"]))
