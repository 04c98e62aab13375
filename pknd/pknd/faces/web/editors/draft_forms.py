"""The editor's form as a draft, and a stored draft as a form."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from aiohttp import web

from pkn_protocol.control.drafts import Draft
from pkn_protocol.control.items import ItemDetail
from pkn_protocol.live.drafts import DraftContent
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pknd.faces.web.face import FACE, Face
from pknd.faces.web.pages.differences import Place, places
from pknd.library.drafts.service import DraftForm, RebasedDraft
from pknd.storage.store.private_drafts import DraftBase, DraftCause, PrivateDraft, decode_base, encode_base

NEW = "new"
"""In an editor's address, the draft that leaves the stored ones alone."""
STORED = "draft"
"""In the field `kept`, the key of a file that lies in the form's draft."""
_FIELDS = ("to", "folder", "kind", "message", "live", "origin", "onward")
_NAME = re.compile(r"\w{1,64}", re.ASCII)
_STAMP = re.compile(r"\w{1,64}\.\d{1,16}", re.ASCII)
_HAPPENED = {
    DraftCause.LATE: "Words of this page were erased before your edit arrived, so it was not published.",
    DraftCause.DROPPED: "Old versions were deleted while you wrote. Your changes are now on the current text.",
    DraftCause.ERASED: "Words of this page were erased while you wrote. Your changes are on the remaining text.",
    DraftCause.MOVED: "This page was moved while you wrote, and has other readers now.",
    DraftCause.ORIGIN: "The page that you copied was moved or erased, or had words erased, while you wrote.",
    DraftCause.CLEANED: "You have erased words in this draft.",
    DraftCause.FILES: "You had added these files to a page that was then moved or erased.",
    DraftCause.MIXED: "The page of this draft was moved or erased, and pkn cannot tell your words from the page's."
    " Delete all but your own, or discard the draft.",
}


def happened(cause: str) -> str:
    return _HAPPENED.get(DraftCause(cause), "")


def typed_tags(typed: str) -> tuple[str, ...]:
    return tuple(tag for part in typed.split(",") if (tag := part.strip().lstrip("#")))


def form_of(face: Face, values: Mapping[str, str]) -> DraftForm:
    """Read the draft in a form. A tab of an earlier release sends neither stamp nor start."""
    fresh, base, versions = face.random_bytes(8).hex(), None, tuple[Cid, ...]()
    with suppress(ValueError, RecursionError):
        versions = tuple(map(parse_cid, values["base"].split()))
        if values["start"]:
            base = decode_base(values["start"])
        elif versions:
            base = DraftBase(parse_cid(values["item"]), versions, 0, None)
    present = DraftContent(" ".join(values["title"].split()), typed_tags(values["tags"]), values["text"])
    if values["merged"] and base is not None and base.content is not None:
        present = DraftContent(base.content.title, base.content.tags, present.text)
    draft = PrivateDraft(
        values["draft"] if _NAME.fullmatch(values["draft"]) else fresh,
        base,
        present,
        face.now(),
        place=values["place"] or ("edit" if base else "/write"),
        fields={name: values[name] for name in _FIELDS if values[name]},
        stamp=values["stamp"] if _STAMP.fullmatch(values["stamp"]) else f"{fresh}.0",
    )
    return DraftForm(draft, versions, values["seen"])


def values_in(draft: PrivateDraft) -> dict[str, str]:
    present, base = draft.content, draft.base
    values = {"title": present.title, "tags": ", ".join(present.tags), "text": present.text}
    if base is not None:
        values |= {"base": " ".join(map(cid_text, base.versions)), "start": encode_base(base)}
    values |= dict.fromkeys(("live", "origin", "onward"), "")
    return values | {**draft.fields, "draft": draft.id, "cause": draft.cause}


async def start_of(face: Face, item: ItemDetail) -> str:
    """Describe the shown text of an item for a hidden field."""
    content = DraftContent(item.title, item.tags, (item.text or "").replace("\r\n", "\n"))
    versions = tuple(map(parse_cid, item.shown or (item.id,)))
    return encode_base(await face.library.drafts.build_base(parse_cid(item.item), versions, content))


async def opened(
    request: web.Request, values: Mapping[str, str], item: ItemDetail | None = None, place: str = ""
) -> dict[str, Any]:
    """Gather the context of an editor that opens with `values`, or with its draft.

    `item` has the text that it changes, and `place` is then the last part of its address.
    """
    face, asked = request.app[FACE], request.query.get("draft")
    drafts, fresh = face.library.drafts, face.random_bytes(8).hex()
    place = place or str(request.rel_url.without_query_params("draft"))
    values = {**values, "draft": fresh, "stamp": f"{fresh}.0", "place": place}
    found = await drafts.list_for_editor(parse_cid(item.item) if item else None)
    if item is not None:
        values |= {"start": await start_of(face, item), "in_team": "yes" if item.in_circle else ""}

    def is_meant(draft: PrivateDraft) -> bool:
        # A writer who has become a reader goes on with her edit as a suggestion.
        return draft.id == asked or (
            (asked is None or (asked != NEW and item is not None))
            and (draft.place == place or {draft.place, place} == {"edit", "suggest"})
        )

    meant = sorted((one for one in found if is_meant(one[0])), key=lambda one: one[0].id != asked)
    others = [shape for _, shape in found if not meant or shape is not meant[0][1]]
    context = {"values": values, "other_drafts": others, "opening": "apart" if asked == NEW else "page"}
    if not meant:
        return context
    draft, shape = meant[0]
    is_behind = item is not None and set(values_in(draft)["base"].split()) != set(item.shown)
    return context | {
        "values": values | values_in(draft) | {"seen": draft.stamp, "place": draft.place},
        "opening": "draft",
        "resumed": shape,
        "is_behind": is_behind,
        "happened": happened(draft.cause),
        "changes": await changes_in(shape) if item else (),
        "stored_files": await drafts.list_files(draft.id),
    }


async def changes_in(draft: Draft) -> list[Place]:
    return await asyncio.to_thread(lambda: list(places(draft.diff)))


async def after_its_page(face: Face, outcome: RebasedDraft) -> tuple[str, list[str]]:
    """End a draft whose page is gone. Return where its writer goes, and what she is told there."""
    if outcome.page is None:
        raise TypeError("only the draft of an item can lose its page")
    async with face.library.drafts.lock:
        note = await face.library.drafts.keep_own_words(outcome, outcome.page.state.item)
    fates = {"moved": "was moved to a place that you cannot read", "erased": "was erased"}
    said = f"The page {fates.get(outcome.page.state.ended or '', 'was moved or deleted')} while you wrote."
    kept = " Your own words are in this private note." if note else ""
    if rest := await face.library.drafts.find_leftover(outcome.draft):
        kept += f" Your {'files are' if rest.cause is DraftCause.FILES else 'text is'} under Drafts."
    return f"/items/{cid_text(note)}" if note else "/drafts", [f"{said} Nothing was published.{kept}"]
