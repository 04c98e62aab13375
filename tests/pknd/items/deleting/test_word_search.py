"""Erasing words shows its hits, keeps to the places that were named, and reports what stays."""

import sqlite3
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.losses import WordHit
from pkn_protocol.control.readers import ReadersRequest
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.control.roles import RoleRequest
from pkn_protocol.control.sign_offs import SignRequest
from pkn_protocol.control.work import RetractRequest, RetractSummary
from pkn_protocol.live.drafts import DraftContent
from pkn_protocol.records.ids import parse_cid
from pknd.items.recognition.repeat_rules import may_have_erased_words
from pknd.items.versions.writers import find_other_writers
from pknd.storage.store.engine.migration import MIGRATIONS
from pknd.storage.store.private_drafts import PrivateDraft, private_drafts, put_private_draft
from pknd.storage.store.records.lookup import stored_versions
from pknd.storage.store.records.recomputation import recompute
from tests.support.authoring import seen, text_of
from tests.support.links import on_disk
from tests.support.machines import another_machine, join, key, meet, readable
from tests.support.settling import settle
from tests.support.sharing import rows
from tests.support.wiki import CIRCLE, change, erase, page, unaware_of, wiki


@pytest.mark.slow
async def test_a_name_goes_from_a_team_its_drafts_and_on_request_its_sections(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann") as (ann,):
        library, store = ann.daemon.items, ann.env.store

        async def erase(**how) -> RetractSummary:
            steps = library.service.retract_all(RetractRequest(words="Mark", circle=CIRCLE, **how))
            return [one async for one in steps if isinstance(one, RetractSummary)][-1]

        staff, plan, pay = [
            await page(ann, text)
            for text in (
                "# Staff\n\n**M**ark left.\n",
                "# Plan\n\nThe market grows.\n",
                "# Pay\n\nFor Mark.\n",
            )
        ]
        await library.service.edit(staff, EditRequest(tags=("mark", "markets")))
        await library.remarks.comment(plan, CommentRequest("Ask Mark"))
        await library.remarks.comment(plan, CommentRequest("Really?", quote="The market"))
        await library.sign_offs.sign(pay, SignRequest())
        await ann.daemon.social.circles.new_section("board", CIRCLE, CircleRequest())
        await library.audience_changer.change(pay, ReadersRequest("board", confirmed=True))
        draft = PrivateDraft("new", None, DraftContent("Party", (), "Invite Mark."), 1, fields={"to": CIRCLE})
        await store.write(lambda db: put_private_draft(db, draft))

        assert {hit for one in (await erase(dry_run=True)).items for hit in one.hits} == {
            WordHit("text", "", "Mark", " left."),
            WordHit("tag", "", "mark", ""),
            WordHit("comment", "Ask ", "Mark", ""),
            WordHit("draft", "Invite ", "Mark", "."),
        }
        done = await erase()
        assert "Mark" not in repr(done)
        assert {("Plan", "inside-words"), ("Pay", "elsewhere")} <= {
            (one.title, one.reason) for one in done.left
        }
        assert (await store.read(private_drafts))[0].content.text == "Invite [erased]."
        assert (await seen(ann.daemon, staff)).tags == ("markets",)

        assert {one.reason for one in (await erase(sections=True)).left} == {"inside-words"}
        assert [one.title for one in (await seen(ann.daemon, pay)).annexes] == ["Signers of Pay"]
        assert "The market grows" in str(await text_of(ann.daemon, plan))
        assert (await erase(inside_words=True)).left == ()


@pytest.mark.slow
async def test_words_go_from_the_admins_private_parts_and_members_lose_nothing(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        library = ann.daemon.items.service
        texts = (
            "---\nlogin: quokka at the desk\nFloor: 3  # not quokka\nwired: true\n---\n# Router\n\nHall.\n",
            "---\nquokka: [a, b]\n---\n# Switch\n\nAsk quokka.\n",
            "# Printer\n\nUpstairs. <!-- try quokka -->\n",
        )
        router, switch, printer = [await page(ann, text) for text in texts]
        await library.edit(switch, EditRequest(text="# Switch\n\nAsk Bea.\n"))
        await change(ann, router, "Hall", "Cellar")
        await ann.daemon.items.remarks.comment(printer, CommentRequest("Jammed. %% quokka did it %%"))
        await settle()
        await change(ben, printer, "Upstairs", "Downstairs")
        laptop = another_machine(ann)
        await join(laptop, ann)
        async with laptop.running():
            await meet(laptop, ann)
            await settle()
            before = [await seen(ben.daemon, item) for item in (router, printer)]
            request = RetractRequest(words="quokka", circle=CIRCLE)
            *_, plan = [step async for step in library.retract_all(replace(request, dry_run=True))]
            assert isinstance(plan, RetractSummary)
            places = {hit.place for one in plan.items for hit in one.hits}
            assert places == {"old version", "your private property", "your private hidden comment"}
            *_, done = [step async for step in library.retract_all(replace(request, shown=plan.shown))]
            assert isinstance(done, RetractSummary) and len(done.items) == 4 and not done.left
            await settle()

            assert [await seen(ben.daemon, item) for item in (router, printer)] == before
            for own in (ann, laptop):
                assert not rows(own, "SELECT kind FROM record WHERE instr(block, CAST('quokka' AS BLOB))")
                shown = repr((await seen(own.daemon, router)).properties)
                assert "[erased] at the desk" in shown and "floor" in shown
                for kept in ("Floor: 3  # not [erased]", "wired: true", "[erased] did it"):
                    assert rows(own, "SELECT 1 FROM record WHERE instr(block, CAST(? AS BLOB))", kept)
                whole = await own.daemon.items.service.show(printer, fetch=False, timeout_s=1, hidden=True)
                assert "<!-- try [erased] -->" in str(whole.text)
            assert not on_disk(ann, b"quokka")


@pytest.mark.slow
async def test_an_erasure_in_private_parts_counts_as_none_of_the_page(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann") as (ann,):
        printer = parse_cid(await page(ann, "# Printer\n\nUpstairs. <!-- try quokka -->\n"))
        await erase(ann, "quokka")

        def check(db: sqlite3.Connection) -> None:
            [version] = stored_versions(db, printer)
            assert not may_have_erased_words(db, version.record)
            assert not find_other_writers(db, [printer], version.record.author).has_unknown

        assert rows(ann, "SELECT 1 FROM record WHERE kind = 'drop'")
        await ann.env.store.read(check)


@pytest.mark.slow
async def test_an_upgrade_deletes_a_hidden_comment_that_came_after_its_drop(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann") as (ann,):
        await page(ann, "# Printer\n\nUpstairs. <!-- try quokka -->\n")
        query = "SELECT * FROM record WHERE instr(block, CAST('quokka' AS BLOB))"
        [hidden] = rows(ann, query)
        await erase(ann, "quokka")
    with closing(sqlite3.connect(ann.folder / "pkn.db", isolation_level=None)) as db:
        db.execute(f"INSERT INTO record VALUES ({','.join('?' * len(hidden))})", hidden)
        db.executescript(MIGRATIONS[107].read_text(encoding="utf-8"))
        recompute(db)
        assert not db.execute(query).fetchall()


@pytest.mark.slow
@pytest.mark.parametrize("is_trashed", [False, True])
async def test_words_go_from_the_history_that_a_move_into_the_team_saved(
    tmp_path: Path, is_trashed: bool
) -> None:
    async with wiki(tmp_path, "Ann") as (ann,):
        library = ann.daemon.items.service
        for title, audience in (("Router", CIRCLE), ("Diary", "private")):
            note = await library.publish(
                PublishRequest(text=f"# {title}\n\nAsk quokka.\n", audience="public")
            )
            await change(ann, note.item, "quokka", "Bea")
            await ann.daemon.items.audience_changer.change(
                note.item, ReadersRequest(audience, confirmed=True)
            )
        history = (await seen(ann.daemon, "History of Router")).id
        essay = f"# History of networks\n\nAsk quokka about [it](pkn:{await page(ann, '# Switch')}).\n"
        await library.publish(PublishRequest(text=essay, audience="private"))
        if is_trashed:
            await library.retract(history, trash=True)
        *_, done = [step async for step in library.retract_all(RetractRequest(words="quokka", circle=CIRCLE))]
        assert "Ask quokka." in str(await text_of(ann.daemon, "History of Diary"))
        assert await text_of(ann.daemon, "History of networks") == essay
        if is_trashed:
            assert "it is in your trash" in str(done)
            return
        assert "Ask [erased]." in str(await text_of(ann.daemon, history))
        async for _ in library.retract_all(RetractRequest(("History of Diary", "History of networks"))):
            pass
        await settle()
        assert not on_disk(ann, b"quokka")


@pytest.mark.slow
async def test_a_block_hides_a_history_that_has_lost_words(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        note = await ann.daemon.items.service.publish(PublishRequest(text="# Rota\n", audience="public"))
        await settle()
        await ben.daemon.items.remarks.comment(note.item, CommentRequest("Ask quokka."))
        await settle()
        await ann.daemon.items.audience_changer.change(note.item, ReadersRequest(CIRCLE, confirmed=True))
        await erase(ann, "quokka")
        title = "History of Rota (comments by Ben)"
        assert "Ask [erased]." in str(await text_of(ann.daemon, title))
        await ann.daemon.social.people.block(key(ben))
        await settle()
        assert title not in readable(ann)


@pytest.mark.slow
async def test_words_go_from_withheld_changes(tmp_path: Path) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as people:
        ann, ben = people
        rota = await page(ann, "# Rota\n\nMonday.\n")
        async with unaware_of(
            ann.daemon.social.roles.set_role(CIRCLE, RoleRequest("Ben", "reader")), people, ben
        ):
            await change(ben, rota, "Monday", "Ask quokka")
            await page(ben, "# Wifi\n\nTry quokka.\n")
            await page(ben, f"# Manual\n\n{'Read on. ' * 200}Try quokka.\n")
        assert on_disk(ann, b"quokka")
        *_, done = [
            step
            async for step in ann.daemon.items.service.retract_all(
                RetractRequest(words="quokka", circle=CIRCLE)
            )
        ]
        await settle()
        # Members fetch no withheld text, so they have only its beginning.
        assert "have not arrived" in str(done)
        assert not on_disk(ann, b"quokka")
        assert await text_of(ann.daemon, rota) == "# Rota\n\nMonday.\n"
