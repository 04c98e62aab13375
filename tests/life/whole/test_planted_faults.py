"""Each fault is planted in the daemon, and a meeting has to find it."""

from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from pknd.items.deleting.rescued_words import ErasedWorkSaver
from pknd.social.trust import audiences
from pknd.storage.store.engine.erasure import Eraser
from pknd.storage.store.records.deleting import removal
from tests.life.whole import crossings
from tests.life.whole.acts.deleting import erase_item
from tests.life.whole.acts.repeating import (
    publish_for_fewer_people,
    publish_twice_for_everybody,
    retract_twin,
)
from tests.life.whole.acts.writing import publish_for, publish_with_other_team_in_front_matter
from tests.life.whole.checks import meet
from tests.life.whole.computer import PATIENT_QUERY
from tests.life.whole.ledger import Role, team
from tests.life.whole.life import Life
from tests.life.whole.living import living
from tests.life.whole.world import FriendsWorld, SmallWorld
from tests.support.inside_node import settle

pytestmark = pytest.mark.slow


def write_page(life: Life) -> tuple[str, str]:
    """Let Carla write in Bea's team. Return the word of its line, and that of its hidden passage."""
    carla = life.world.computers["Carla"]
    line = life.word(carla, Role.LINE)
    secret = life.word(carla, Role.SECRET)
    text = f"# Pump\n\nIt has {line}.\n\n%% {secret} %%\n"
    life.made(
        carla, life.send(carla, "POST", "items", text=text, audience="works", kind="page"), team("works")
    )
    meet(life, patience=())
    return line, secret


def erase_page(life: Life) -> None:
    assert not life.story.findings
    erase_item.take(life, life.world.computers["Bea"])
    meet(life, patience=())


def test_a_published_hidden_passage_is_a_leak(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pknd.items.contents.hidden_comments.comment_spans", lambda *_: [])
    with living(tmp_path, seed=1, world=SmallWorld) as life:
        _, secret = write_page(life)
    assert list(life.story.findings) == [f"leak: Bea has {secret}"]


def test_an_erasure_without_a_rescue_is_a_loss(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    plan_saving = ErasedWorkSaver._plan_saving

    def save_nothing(saver, db, item):
        plan = plan_saving(saver, db, item)
        return plan and replace(plan, drafts=[])

    monkeypatch.setattr(ErasedWorkSaver, "_plan_saving", save_nothing)
    with living(tmp_path, seed=1, world=SmallWorld) as life:
        line, _ = write_page(life)
        erase_page(life)
    assert f"loss: Carla cannot reach {line}" in life.story.findings


def test_traces_of_an_erasure_are_found_on_disk(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    # The write-ahead log then keeps the earlier images of its pages.
    monkeypatch.setattr(Eraser, "_checkpoint", lambda *_: True)
    monkeypatch.setattr(
        "pknd.storage.store.engine.page_file.PageFile.erase_unused", lambda file, _: file.size
    )
    with living(tmp_path, seed=1, world=SmallWorld) as life:
        line, _ = write_page(life)
        erase_page(life)
    assert list(life.story.findings) == [f"remains: Bea has the erased {line}"]


def test_a_private_passage_in_an_answer_is_a_leak(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with living(tmp_path, seed=1, world=SmallWorld) as life:
        bea = life.world.computers["Bea"]
        careless_sync = SimpleNamespace(may_see=lambda *_: True, common_texts=lambda *_: None)
        monkeypatch.setattr(bea.inside.daemon.search._responder, "_sync", careless_sync)
        publish_for(life, bea, life.audience(bea, "private"))
        settle()
        life.send(life.world.computers["Carla"], "POST", "query", query="pump inside", **PATIENT_QUERY)
        meet(life, patience=())
    assert life.story.findings
    assert all("in a message from a peer" in finding for finding in life.story.findings.values())


def test_a_draft_that_goes_with_its_page_is_a_loss(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with living(tmp_path, seed=1, world=SmallWorld) as life:
        drafts = life.world.computers["Carla"].inside.daemon.items.drafts
        monkeypatch.setattr(drafts, "keep_own_words", lambda draft, _: drafts.delete_while_locked(draft))
        crossings.cross(life, crossings.erase, online=[crossings.draft])
    [finding] = life.story.findings
    assert finding.startswith("loss: Carla cannot reach")


def test_a_note_for_an_earlier_group_is_a_leak(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    find_people = audiences._find_people

    def reuse_larger_set(view, names, **options):
        audience = find_people(view, names, **options)
        readers = view.addressees(audience)
        return next((name for name, known in view.reader_sets.items() if readers < known.readers), audience)

    monkeypatch.setattr(audiences, "_find_people", reuse_larger_set)
    with living(tmp_path, seed=1, world=FriendsWorld) as life:
        publish_for_fewer_people.take(life, life.world.computers["Carla"])
    assert life.story.findings
    assert all(finding.startswith("leak") for finding in life.story.findings)


def test_a_request_that_outweighs_the_team_in_a_text_is_a_leak(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in ("sources.publish", "sources.planning", "publishing.input_rules"):
        monkeypatch.setattr(
            f"pknd.items.{module}.choose_audience",
            lambda requested, in_text, default: requested or in_text or default,
        )
    with living(tmp_path, seed=1) as life:
        publish_with_other_team_in_front_matter.take(life, life.world.computers["Carla"])
    assert life.story.findings
    assert all(finding.startswith("leak") for finding in life.story.findings)


def test_bytes_that_go_with_a_twin_are_a_loss(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    drop_unused_blocks = removal.drop_unused_blocks

    def drop_used_blocks_too(db, blocks):
        db.executemany("DELETE FROM block_use WHERE cid = ?", [(cid,) for cid in blocks])
        return drop_unused_blocks(db, blocks)

    monkeypatch.setattr(removal, "drop_unused_blocks", drop_used_blocks_too)
    with living(tmp_path, seed=1, world=SmallWorld) as life:
        bea = life.world.computers["Bea"]
        publish_twice_for_everybody.take(life, bea)
        retract_twin.take(life, bea)
    assert life.story.findings
    assert all(finding.startswith("loss: Bea cannot reach") for finding in life.story.findings)
