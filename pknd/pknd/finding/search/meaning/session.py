"""Life cycle of the model that the setting `meaning` names: download, check, embedding, and retries."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import TypeVar

from pkn_protocol.control.status import LogLevel
from pknd.base import log
from pknd.base.wakeup import Wakeup
from pknd.finding.search.meaning.indexer import embed_some
from pknd.finding.search.meaning.model import LOAD_SECONDS, Model
from pknd.finding.search.meaning.ranking import Question
from pknd.formats.embedding.models import PUBLISHED, fingerprint
from pknd.formats.hub.download import Download, ModelError
from pknd.storage.store.changes import Topic
from pknd.storage.store.index import embeddings
from pknd.storage.store.store import Store

T = TypeVar("T")
_FIRST_PAUSE_SECONDS, _LAST_PAUSE_SECONDS = 10.0, 24 * 3600.0
"""Pauses after failures grow fourfold, since each try may download the whole model."""
_ROOM_SECONDS = 60.0
NO_ROOM = "max_disk or the disk is full, so new texts are found by their words only"


class Session:
    """Runner of one embedding model. `model` is set while queries can use it.

    `problem` says why the model is unavailable, or why embedding is paused.
    """

    def __init__(
        self, setting: str, store: Store, proxy: Callable[[], str], has_room: Callable[[], Awaitable[bool]]
    ) -> None:
        self.setting = setting
        self._store = store
        self._proxy = proxy
        self._has_room = has_room
        self._work, self._retry = store.changes.wakeup(Topic.UNEMBEDDED), Wakeup()
        self._pause = _FIRST_PAUSE_SECONDS
        self._failure: ModelError | None = None
        self._settled = asyncio.Event()
        self.model: Model | None = None
        self.download: Download | None = None
        self.problem: str | None = None

    def try_again(self) -> None:
        if self.problem is not None:
            self.problem = None
            (self._retry if self.model is None else self._work).set()

    async def run(self) -> None:
        while True:
            try:
                await self._use(await self._folder())
            except ModelError as error:
                self.problem = str(error)
                self._settled.set()
                log.event("meaning.failed", LogLevel.WARNING, error=self.problem)
            await self._retry.wait(self._pause)
            self._pause = min(4 * self._pause, _LAST_PAUSE_SECONDS)

    async def question(self, text: str) -> Question | str:
        """Embed a query, or return a message that says why that is not possible."""
        return await self.with_model(lambda model: model.question(text))

    async def with_model(self, work: Callable[[Model], Awaitable[T]]) -> T | str:
        """Let the model do a query's work, or return a message that says why that is not possible."""
        try:
            if await self._is_back_soon():
                async with asyncio.timeout(LOAD_SECONDS):
                    await self._settled.wait()
            if self.model is None:
                return self.problem or "the model is not ready yet"
            return await work(self.model)
        except TimeoutError:
            self._settled.set()
            return "the model did not answer in time"
        except ModelError as error:
            self._failure = error
            self._work.set()
            return str(error)

    async def _is_back_soon(self) -> bool:
        """Tell whether the model will be ready soon, since it is only being reloaded, as after a restart."""
        if self._settled.is_set() or (self.download is not None and self.download.received):
            return False
        return await self._store.read(embeddings.model_of) is not None

    async def _folder(self) -> Path:
        if self.setting not in PUBLISHED:
            return Path(self.setting)
        self.download = download = Download(self._proxy())
        try:
            return await asyncio.to_thread(download.folder_of, PUBLISHED[self.setting])
        finally:
            self.download = None
            await asyncio.to_thread(download.worker.close)

    async def _use(self, folder: Path) -> None:
        try:
            model = Model(folder, await asyncio.to_thread(fingerprint, folder))
        except OSError as error:
            raise ModelError(f"the model in {folder} cannot be read: {error.strerror}") from error
        try:
            await model.calibrate()
            # Only a model that works replaces the vectors of another.
            choose = partial(embeddings.choose_model, fingerprint=model.index.fingerprint)
            await self._store.write(choose, large=True)
            self.model, self.problem, self._failure = model, None, None
            self._settled.set()
            await self._embed(model)
        finally:
            self.model = None
            await model.close()

    async def _embed(self, model: Model) -> None:
        while self._failure is None:
            await asyncio.to_thread(self._store.read_now, model.index.refresh)
            if not await self._store.read(embeddings.has_waiting):
                self.problem, self._pause = None, _FIRST_PAUSE_SECONDS
                self._store.changes.tell(Topic.EMBEDDED)
                await self._work.wait()
            elif await self._has_room():
                self.problem = None
                await embed_some(self._store, model)
            else:
                self.problem = NO_ROOM
                await self._work.wait(_ROOM_SECONDS, gather=1)
        raise self._failure
