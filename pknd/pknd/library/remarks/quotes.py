"""The passages that comments quote: taking a quote from an item's text, and finding it again."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace

from pkn_protocol.control.comments import CHANGED, GONE, PRESENT, Quote
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ItemDetail, TextState
from pkn_protocol.control.remarks import CommentRequest
from pkn_protocol.records import model
from pkn_protocol.text.passages import QuotableText, remove_whitespace
from pknd.base.errors import DomainError
from pknd.base.memo import Memo, Slot
from pknd.formats.capture.syntax.comments import without_comments
from pknd.formats.capture.syntax.marks import plain_prose
from pknd.formats.html.passages import words_of
from pknd.formats.html.renderer import Renderer

_MEMO_CHARS = 4_000_000
_MAX_SELECTION_CHARS = 20_000
"""Length limit on the selected text and on its context in a request. The stored quote is much shorter."""
_NAMED_CHARS = 60
_IDLE_SECONDS = 60.0
"""Idle time before the renderer process stops. It renders each version once, and the browser has its own."""


class QuoteMissingError(DomainError):
    """The text lacks the quoted words, which the message repeats."""


class Quotes:
    """Service that finds the passages quoted by comments in an item's rendered text.

    `describe` is a callback that loads an item's text by version ids, without the user's `<!-- -->` comments.
    """

    def __init__(self, describe: Callable[[Sequence[str]], Awaitable[ItemDetail]]) -> None:
        self._describe = describe
        self._renderer = Renderer(idle_seconds=_IDLE_SECONDS)
        self.memo = Memo(_MEMO_CHARS)

    async def take(self, versions: Sequence[str], request: CommentRequest) -> model.Quote:
        """Locate the passage that a comment request quotes in the text of `versions`, and build its quote.

        Raises:
            DomainError: the passage is not in the text, or occurs several times and none is chosen.
        """
        typed = (request.quote or "")[:_MAX_SELECTION_CHARS]
        if not typed.strip():
            raise DomainError(ErrorCode.BAD_REQUEST, "the quote is empty", "give some words of the text")
        if (text := await self._passages(await self._describe(versions))) is None:
            raise DomainError(ErrorCode.CONFLICT, "it has no text on this computer", "leave the quote out")
        before, after = request.before[-_MAX_SELECTION_CHARS:], request.after[:_MAX_SELECTION_CHARS]

        def work() -> model.Quote:
            found = text.occurrences(typed, before, after) or text.occurrences(plain_prose(typed))
            called, number = repr(_shortened(typed)), request.occurrence
            if not found:
                raise QuoteMissingError(
                    ErrorCode.CONFLICT, f"the text does not have {called}", "quote its words"
                )
            if not (1 <= number <= len(found) if number is not None else len(found) == 1):
                times = "once" if len(found) == 1 else f"{len(found)} times"
                raise DomainError(
                    ErrorCode.CONFLICT,
                    f"the text has {called} {times}",
                    "quote more words, or say which occurrence you mean",
                )
            return text.quote(found[(number or 1) - 1])

        return await asyncio.to_thread(work)

    async def placed(self, item: ItemDetail) -> ItemDetail:
        """Return the item with each comment's quote marked as present, changed or gone in its text."""
        if not any(one.quote for one in item.comments) or (text := await self._passages(item)) is None:
            return item

        def place(quote: Quote) -> Quote:
            slot: Slot[str] = self.memo.slot(("found", quote), stamp=text.digest)
            if (words := slot.value) is None:
                span = text.find(in_record(quote))
                words = slot.keep(text.text[slice(*span)] if span else "", 3 * len(quote.exact))
            return with_words(quote, words, item)

        def work() -> ItemDetail:
            placed = (replace(one, quote=place(one.quote)) if one.quote else one for one in item.comments)
            return replace(item, comments=tuple(placed))

        return await asyncio.to_thread(work)

    async def _passages(self, item: ItemDetail) -> QuotableText | None:
        if item.spoken and item.media_type != "text/markdown":
            said = (*item.spoken, *item.heard)
            lines = (f"{one.speaker}: {one.text}" if one.speaker else one.text for one in said)
            return await asyncio.to_thread(QuotableText, "\n".join(lines))
        if item.text is None:
            plain = item.document_text or (item.excerpt if item.has_page else "")
            return await asyncio.to_thread(QuotableText, plain) if plain else None
        slot: Slot[str] = self.memo.slot(("markup", item.text, item.media_type, item.title))
        if (markup := slot.value) is None:
            # A client may have asked for the text with the user's hidden comments.
            shared = await asyncio.to_thread(without_comments, item.text, item.media_type)
            markup = await self._renderer.text(shared, item.media_type, item.title, slot=slot)
        kept: Slot[QuotableText] = self.memo.slot(("words", markup))

        def work() -> QuotableText:
            from pknd.formats.html.texts import cleaned  # A daemon starts without nh3.

            # Links keep the words that were written. The title of a target may be a secret of this reader.
            return kept.keep(QuotableText(words_of(cleaned(markup, lambda _: None))), 10 * len(markup))

        return kept.value or await asyncio.to_thread(work)

    async def close(self) -> None:
        await self._renderer.close()


def with_words(quote: Quote, words: str | None, item: ItemDetail) -> Quote:
    """Mark a comment's quote as present, changed or gone in the item's current text.

    `words` is the passage of that text that matches the quote, or empty if none was found.
    """
    if not words:
        return quote if item.text_state is TextState.CUT or item.document_cut else replace(quote, state=GONE)
    if remove_whitespace(words) == remove_whitespace(quote.exact):
        return replace(quote, state=PRESENT)
    return replace(quote, state=CHANGED, now=words)


def in_reply(quote: model.Quote) -> Quote:
    twins = quote.twins
    numbers = () if twins is None else (twins.index, twins.count, twins.likeness)
    return Quote(quote.exact, quote.before, quote.after, numbers)


def in_record(quote: Quote) -> model.Quote:
    return model.Quote(
        quote.exact, quote.before, quote.after, model.QuoteOccurrence(*quote.twins) if quote.twins else None
    )


def _shortened(text: str) -> str:
    text = " ".join(text.split())
    return text if len(text) <= _NAMED_CHARS else text[:_NAMED_CHARS] + "…"
