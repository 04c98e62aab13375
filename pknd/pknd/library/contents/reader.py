"""Reader of items' contents. The first chunks can be read while the rest is being fetched."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable, Collection

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import FetchSummary
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.control.work import Progress
from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Item, Payload
from pkn_protocol.records.payload import BLOCK_BYTES, SEALED_CHUNK_BYTES, BadManifest
from pkn_protocol.records.walk import PayloadWalk, check_length
from pkn_protocol.search.believed import is_text
from pknd.base.errors import DomainError
from pknd.base.services import PayloadContent
from pknd.library.contents.saved_files import allowed_by, note_saved, note_taken
from pknd.library.references import find_item
from pknd.network.contents.fetcher import Fetcher, SharedDownload
from pknd.network.contents.originals import readopt_own_files
from pknd.network.contents.read_ahead import ReadAhead
from pknd.storage.environment import Environment
from pknd.storage.store.contents.originals import OriginalChanged, lost_original
from pknd.storage.store.contents.reading import opened
from pknd.storage.store.contents.spoiled_blocks import let_go_of_spoiled
from pknd.storage.store.records.lookup import StoredRecord, get

_PUT_BACK = "put the file back, or import it as it is now"
_TELL_EVERY_S = 0.1
"""Seconds between two progress reports."""
_GLANCE_SECONDS = 0.01
"""A shorter wait only starts the download, and does not count as the one wait for a text."""
_ABSENT_SECONDS = 0.5
"""Seconds to wait for a text whose author is not connected. Another member may have a copy."""
_MAX_TIMED_OUT_IDS = 1000
"""Number of timed-out text downloads to remember. A forgotten text is waited for once more."""


class ContentReader:
    """Reads the contents of items, and downloads the missing parts from peers."""

    def __init__(
        self, env: Environment, fetcher: Fetcher, *, online: Callable[[], Collection[AuthorId]]
    ) -> None:
        self._env = env
        self._fetcher = fetcher
        self._online = online  # Lists the connected people.
        self._waited: deque[Cid] = deque(maxlen=_MAX_TIMED_OUT_IDS)

    async def bring(self, held: StoredRecord, timeout_s: float) -> bool:
        """Download an item's content. Tell whether the download finished within `timeout_s`.

        Raises:
            DomainError: the item's source file has changed, and no peer is connected.
        """
        # Do not read a changed source file again: a large file would delay showing the item.
        await self._look_at_original(held, reads_again=False)
        await self._let_go_of_spoiled(held)
        # After a timeout, the download continues in the background.
        return await self._fetcher.fetch(held, timeout_s)

    async def bring_once(self, held: StoredRecord, timeout_s: float) -> bool:
        """Download content that the caller can do without, and tell whether it has arrived.

        Only the first call for a version waits, for up to `timeout_s`. Later calls return at once.
        """
        if held.record.id in self._waited:
            timeout_s = 0
        elif held.record.author not in self._online():
            timeout_s = min(timeout_s, _ABSENT_SECONDS)
        is_there = await self.bring(held, timeout_s)
        if not is_there and timeout_s > _GLANCE_SECONDS and held.record.id not in self._waited:
            self._waited.append(held.record.id)
        return is_there

    def problem(self, held: StoredRecord) -> str:
        """Say why a go-between did not bring an item's content, if one was asked."""
        return self._fetcher.friend_problems.get(held.record.id, "")

    async def need(self, held: StoredRecord, timeout_s: float) -> None:
        """Download an item's content. Raise DomainError if that takes longer than `timeout_s`."""
        if not await self.bring(held, timeout_s):
            raise _unreachable(None, self.problem(held))

    async def payload(
        self, ref: str, *, timeout_s: float, first: int = 0, last: int | None = None, saves: bool = False
    ) -> PayloadContent:
        """Open a byte range of an item's content for streaming."""
        held, item, payload = await self._item(ref)
        first = min(first, payload.size)
        last = payload.size if last is None else min(last, payload.size)
        lost = await self._look_at_original(held)
        chunks = self._chunks(held, payload, first, max(first, last), lost)
        try:
            async with asyncio.timeout(timeout_s):
                begin = await anext(chunks, b"")
        except TimeoutError:
            await chunks.aclose()
            raise _unreachable(lost) from None
        # The caller may save the bytes as a file. Importing that file must not widen the audience.
        if saves and not first and last == payload.size:
            audience = allowed_by(held.record, self._env.keys.author)
            await note_saved(
                self._env.store, begin, last, audience, item=held.record.item_id, is_text=is_text(payload)
            )
            await note_taken(self._env.store, [held.record])
        return PayloadContent(
            payload.type, payload.size, item.name, _with(begin, chunks), first, max(first, last)
        )

    async def fetch(self, ref: str, *, timeout_s: float) -> AsyncGenerator[Progress | FetchSummary, None]:
        """Download an item's content, and yield progress."""
        held, item, payload = await self._item(ref)
        await self._look_at_original(held)
        await self._let_go_of_spoiled(held)
        deadline = self._env.monotonic() + timeout_s
        async with self._fetcher.follow_download(held) as fetching:
            if fetching is None:
                yield FetchSummary(True, payload.size, payload.size)
                return
            download = fetching.download
            while not fetching.is_done and (left := deadline - self._env.monotonic()) > 0:
                count = download.changes.count
                yield Progress(download.done_bytes, download.total_bytes, item.title)
                await asyncio.wait((fetching.task,), timeout=min(_TELL_EVERY_S, left))
                if not fetching.is_done:
                    await _at_most(fetching.wait_for_progress(count), deadline - self._env.monotonic())
            if fetching.is_done:
                complete = fetching.result()
            else:
                fetching.keeps_running, complete = True, False  # It continues in the background.
            yield FetchSummary(complete, payload.size, payload.size if complete else download.done_bytes)

    async def _look_at_original(
        self, held: StoredRecord, *, reads_again: bool = True
    ) -> OriginalChanged | None:
        """Check that the file from which the user published an item is still there and unchanged."""
        lost = await self._env.store.read(lambda db: lost_original(db, held.rowid))
        if lost is not None and reads_again:
            await readopt_own_files(self._env.store, (held.rowid,))
            lost = await self._env.store.read(lambda db: lost_original(db, held.rowid))
        # A connected peer may have a copy, so the error is then only returned.
        if lost is not None and not self._online():
            raise _unreachable(lost)
        return lost

    async def _let_go_of_spoiled(self, held: StoredRecord) -> bool:
        """Delete an item's damaged blocks so that they are downloaded again. Return True if it had any."""
        files = self._env.store.files
        if not files.spoiled:
            return False
        return bool(await self._env.store.write(lambda db: let_go_of_spoiled(db, files, record=held.rowid)))

    async def _item(self, ref: str) -> tuple[StoredRecord, Item, Payload]:
        held = await self._env.store.read(lambda db: find_item(db, ref))
        item = held.record.body
        if not isinstance(item, Item) or item.payload is None:
            raise DomainError(ErrorCode.NO_PAYLOAD, "it has no content beyond its summary")
        return held, item, item.payload

    async def _chunks(
        self, held: StoredRecord, payload: Payload, first: int, last: int, lost: OriginalChanged | None
    ) -> AsyncGenerator[bytes, None]:
        """Yield the decrypted bytes of one range of an item's content as they arrive."""
        files = self._env.store.files
        step = BLOCK_BYTES if payload.key is None else SEALED_CHUNK_BYTES
        begin, end = first // step, max(first // step + 1, -(-last // step))
        ahead = ReadAhead(self._env.store)
        author_lacks = False
        let_go = set[Cid]()
        try:
            walk = PayloadWalk(payload, first=begin * BLOCK_BYTES, last=end * BLOCK_BYTES)
            while walk.wanted is not None:
                async with self._fetcher.follow_download(held) as fetching:
                    async for number, block in self._blocks(walk, ahead, fetching):
                        text = block
                        if payload.key is not None:
                            text = await asyncio.to_thread(opened, payload, number, block)
                        yield text[max(0, first - number * step) : last - number * step]
                    if walk.wanted is not None and fetching is not None and fetching.is_done:
                        fetching.result()
                        author_lacks = (
                            fetching.download.is_missing_at_author and held.record.author in self._online()
                        )
                if walk.wanted is not None:
                    # Once each: a disk may spoil whatever is written to it.
                    if walk.wanted.cid in let_go or not await self._let_go_of_spoiled(held):
                        spoiled = walk.wanted.cid in files.spoiled
                        if author_lacks and lost is None and not spoiled:
                            raise await self._changed_by_author(held)
                        raise _unreachable(lost, self.problem(held), spoiled=spoiled)
                    let_go.add(walk.wanted.cid)
        except OriginalChanged as error:
            raise DomainError("original-changed", str(error), _PUT_BACK) from error
        except BadManifest as error:
            raise DomainError(
                ErrorCode.UNREACHABLE, "the content does not match its author's description"
            ) from error
        finally:
            ahead.close()

    async def _changed_by_author(self, held: StoredRecord) -> DomainError:
        """Build the error that says that an item's author has changed or removed its file."""
        now = await self._env.store.read(lambda db: get(db, held.record.id))
        return DomainError(
            ErrorCode.UNREACHABLE,
            "its author has changed or removed the file, and no connected computer has the original",
            "ask the author to publish it again"
            if now is None or now.head
            else Notice(
                "there is a newer version",
                NextStep(Step.GET_CONTENT, {"item": cid_text(held.record.item_id)}),
            ),
        )

    async def _blocks(
        self, walk: PayloadWalk, ahead: ReadAhead, fetching: SharedDownload | None
    ) -> AsyncGenerator[tuple[int, bytes], None]:
        """Yield the numbered data blocks of an item's content as they become available."""
        while (wanted := walk.wanted) is not None:
            over = fetching is None or fetching.is_done
            count = 0 if fetching is None else fetching.download.changes.count
            try:
                block = await ahead.read_block(wanted.cid)
            except OriginalChanged:
                if fetching is None:
                    raise
                block = None
            if block is None:
                if fetching is None or over:
                    return
                fetching.download.prioritise_from(wanted.offset)
                await fetching.wait_for_progress(count)
                continue
            check_length(wanted, len(block))
            if wanted.level:
                walk.chunks_below(block)
                continue
            walk.pass_over()
            if (following := walk.wanted) is not None and following.level == 0:
                ahead.prefetch(following.cid)
            yield wanted.offset // BLOCK_BYTES, block


def _unreachable(lost: OriginalChanged | None, reason: str = "", *, spoiled: bool = False) -> DomainError:
    if spoiled:
        problem = "this disk has damaged a part of the content, and no connected computer has it"
        return DomainError(
            ErrorCode.UNREACHABLE, problem, "try again when a computer that has it is connected"
        )
    if lost is not None:
        problem = f"{lost}, and no connected computer has the original"
        return DomainError("original-changed", problem, _PUT_BACK)
    return DomainError(
        ErrorCode.UNREACHABLE,
        reason or "no connected computer has the content",
        Notice("try again when its author is connected", NextStep(Step.LIST_PEERS)),
    )


async def _with(begin: bytes, chunks: AsyncGenerator[bytes, None]) -> AsyncGenerator[bytes, None]:
    try:
        yield begin
        async for chunk in chunks:
            yield chunk
    finally:
        await chunks.aclose()


async def _at_most(change: Awaitable[None], seconds: float) -> None:
    try:
        async with asyncio.timeout(max(0.0, seconds)):
            await change
    except TimeoutError:
        return
