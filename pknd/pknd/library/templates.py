"""A team's new pages that begin with another page: from a template, or as a copy."""

from __future__ import annotations

import asyncio
import re
from dataclasses import replace
from datetime import UTC, datetime

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail, Published, PublishRequest, TextState
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.shelf import FromTemplateRequest
from pknd.base.errors import DomainError
from pknd.formats.capture.syntax.links import LinkForm, found_links
from pknd.library.items import Items
from pknd.library.links.titles import names_file
from pknd.library.publishing.uploads import file_name, with_ids
from pknd.library.reading.shelf import Shelf
from pknd.storage.environment import Environment

_FETCH_SECONDS = 10.0


class Templates:
    def __init__(self, env: Environment, items: Items, shelf: Shelf) -> None:
        self._env = env
        self._items = items
        self._shelf = shelf

    async def origin(self, ref: str) -> ItemDetail:
        """Fetch the text to begin with, or raise DomainError."""
        origin = await self._items.show(ref, fetch=True, timeout_s=_FETCH_SECONDS)
        if origin.text is None or origin.text_state is not TextState.WHOLE:
            raise DomainError(ErrorCode.CONFLICT, "a copy needs a text that is here and not too long")
        return origin

    async def draft(self, origin: ItemDetail, wanted: FromTemplateRequest) -> PublishRequest | None:
        """Draft the new page. Return None if some of its readers cannot read `origin`."""
        circle = wanted.circle or origin.audience
        if not origin.in_circle or origin.audience not in self._shelf.template_sources(circle):
            return None
        return PublishRequest(
            text=await asyncio.to_thread(_portable, origin),
            title=wanted.title or _dated(origin.title, self._env.now()),
            tags=origin.tags,
            kind=Kind.PAGE,
            audience=circle,
            folder=wanted.folder,
        )

    async def publish(self, ref: str, wanted: FromTemplateRequest) -> Published:
        """Publish a page with the text and tags of a team's page."""
        if (draft := await self.draft(await self.origin(ref), wanted)) is None:
            raise DomainError(
                ErrorCode.BAD_REQUEST,
                "a template serves only its own team and that team's sections",
                "share a copy with the other team first",
            )
        # A template may have nothing but its heading.
        is_empty = not (draft.text or "").strip()
        return await self._items.publish(replace(draft, text=f"# {draft.title}\n") if is_empty else draft)


def _dated(title: str, now: int) -> str:
    """Suggest a title for a page from a template. Two pages with one title would confuse links."""
    name = re.sub(r"(?i)\(?\btemplate\b\)?:?", "", title).strip(" -:")
    return f"{' '.join(name.split())} {datetime.fromtimestamp(now / 1000, UTC).astimezone():%Y-%m-%d}".strip()


def _portable(origin: ItemDetail) -> str:
    """Return a text without its title, and with ids for the paths that only its own record explains."""
    text = re.sub(rf"\A\s*#[ \t]+{re.escape(origin.title)}[ \t\r]*(?:\n\s*\n|\n|\Z)", "", origin.text or "")
    items = {}
    for link in found_links(text):
        is_path = (
            names_file(link.target) if link.form is LinkForm.WIKI else not link.target.startswith("pkn:")
        )
        if is_path and (item := origin.targets.get(link.target)):
            items[file_name(link)] = item + "".join(file_name(link).partition("#")[1:])
    return with_ids(text, items)
