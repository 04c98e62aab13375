"""Changes made apart: a table's conflict is published with its marks, and later readers get the same item."""

from pathlib import Path

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.pages import MergeRequest
from tests.support.authoring import TEXT, seen
from tests.support.inside import Inside
from tests.support.machines import befriend
from tests.support.page import browser_of, part_of
from tests.support.settling import settle
from tests.support.wiki import CIRCLE, wiki

pytestmark = pytest.mark.slow

ROTA = "# Rota\n\n| Date | On call | Room |\n|---|---|---|\n| 01-11 | Ann | 1 |\n| 01-12 | Kim | 2 |\n"


async def edit(person: Inside, item: str, **fields) -> None:
    await person.daemon.items.service.edit(item, EditRequest(base=item, **fields))


@pytest.mark.parametrize("is_for_team", [True, False], ids=["team", "friends"])
async def test_a_tables_conflict_is_published_and_names_its_writers(tmp_path: Path, is_for_team) -> None:
    async with wiki(tmp_path, "Ann", "Ben") as (ann, ben):
        await befriend(ann, ben)
        request = PublishRequest(text=ROTA, kind=Kind.PAGE, audience=CIRCLE if is_for_team else "public")
        item = (await ann.daemon.items.service.publish(request)).id
        await settle()
        await edit(ann, item, text=ROTA.replace("Kim | 2", "Dan | 3"))
        await settle(seconds=1)
        await edit(ben, item, text=ROTA.replace("Kim", "Eva"))
        await settle(seconds=120)
        shown = await seen(ben.daemon, item)
        assert (len(shown.heads), shown.conflicts) == (1, 1)
        async with browser_of(ann.daemon) as browser:
            assert "Resolve its conflict" in (await browser.get("/inbox"))[1]
            view = part_of((await browser.get(f"/items/{item}"))[1], "main")
            hers, his = (" ".join(each.text_content().split()) for each in view.find_class("callout-wording"))
            assert "Dan" in hers and hers.endswith("Keep yours")
            assert "Eva" in his and his.endswith("Keep Ben’s")
            assert "Eva" in (await browser.get(f"/items/{item}/merge"))[1]
        attempt = await ann.daemon.items.editing.merge(item, MergeRequest(), timeout_s=5)
        assert attempt.conflicts == 1 and "by you\n| 01-12 | Dan" in (attempt.text or "")
        choice = MergeRequest(attempt.merged, ROTA.replace("Kim", "Eva"))
        await ann.daemon.items.editing.merge(item, choice, timeout_s=5)
        await settle(seconds=120)
        assert (await seen(ben.daemon, item)).text == ROTA.replace("Kim", "Eva")


@pytest.mark.parametrize("is_for_team", [True, False], ids=["team", "friends"])
@pytest.mark.parametrize(
    ("hers", "his"),
    [
        ({"tags": ("staff",)}, {"tags": ("layoffs", "spring")}),
        ({"title": "Spelt"}, {"tags": ()}),
        ({"title": "Spelt", "text": TEXT.replace("230", "240")}, {"text": TEXT.replace("230", "250")}),
        ({"kind": Kind.NOTE}, {"tags": ("spring",)}),
    ],
    ids=["tags", "title", "conflict", "kind"],
)
async def test_a_later_reader_gets_the_same_fields(tmp_path: Path, is_for_team, hers, his) -> None:
    async with wiki(tmp_path, "Ann") as (ann,), (cy := Inside("Cy", tmp_path)).running():
        audience = CIRCLE if is_for_team else "trusted"
        request = PublishRequest(text=TEXT, kind=Kind.PAGE, audience=audience, tags=("layoffs",))
        item = (await ann.daemon.items.service.publish(request)).id
        if is_for_team:
            await befriend(ann, cy)
            await ann.daemon.social.circles.add(CIRCLE, CircleRequest((cy.name,)))
        await edit(ann, item, **hers)
        await edit(ann, item, **his)
        await settle(seconds=120)
        await befriend(ann, cy)
        await settle(seconds=120)
        own, later = [await seen(one.daemon, item) for one in (ann, cy)]
        assert (later.title, later.tags, later.kind, later.text) == (own.title, own.tags, own.kind, own.text)
