"""Life cycle of a model: its download, its use by queries, and retries after a failure."""

import asyncio
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from pathlib import Path

from pkn_protocol.control.status import LogLevel
from pknd.base import log
from pknd.base.libraries.catalogue import explain_absent_ctranslate2
from pknd.base.wakeup import Wakeup
from pknd.formats.embedding.models import fingerprint
from pknd.formats.hub.download import ModelDownload, ModelError, PublishedModel
from pknd.search.meaning.model_thread import LOAD_TIMEOUT_SECONDS
from pknd.storage.store.index import embeddings
from pknd.storage.store.store import Store

_MIN_BACKOFF_SECONDS, _MAX_BACKOFF_SECONDS = 10.0, 24 * 3600.0
"""Shortest and longest delay before a failed model is tried again.

The delay grows fourfold with each failure, since each try may download the whole model.
"""


class ModelSession[Model](ABC):
    """Runner of one model. `model` is set while queries can use it.

    `problem` says why the model is unavailable, or why its work is paused.
    """

    def __init__(
        self, source: PublishedModel | Path, converted_models: Path, store: Store, proxy: Callable[[], str]
    ) -> None:
        self._source = source
        self._converted_models = converted_models
        self._store = store
        self._proxy = proxy
        self._work_wakeup = Wakeup()
        self._retry_wakeup = Wakeup()
        self._backoff_seconds = _MIN_BACKOFF_SECONDS
        self._failure: ModelError | None = None
        self.load_finished = asyncio.Event()
        """Set once the first attempt has ended, in whatever way."""
        self.model: Model | None = None
        self._download: ModelDownload | None = None
        self.problem: str | None = None

    @property
    def downloaded_bytes(self) -> int:
        """The bytes that the last attempt has downloaded."""
        return 0 if self._download is None else self._download.received_bytes

    def try_again(self) -> None:
        if self.problem is not None:
            self.problem = None
            if self.model is None:
                self.load_finished.clear()
                self._retry_wakeup.set()
            else:
                self._work_wakeup.set()

    async def run(self) -> None:
        await self._wait_for_turn()
        while True:
            try:
                folder = await self._fetch_model_folder()
                await self._run_model(folder, self._converted_models / await _read_fingerprint(folder))
            except ModelError as error:
                self.problem = str(error)
                log.event("meaning.failed", LogLevel.WARNING, error=self.problem)
            self.load_finished.set()
            await self._retry_wakeup.wait(self._backoff_seconds)
            self._backoff_seconds = min(4 * self._backoff_seconds, _MAX_BACKOFF_SECONDS)

    @abstractmethod
    async def _wait_for_turn(self) -> None:
        """Wait until the model may be fetched."""

    @abstractmethod
    async def _run_model(self, folder: Path, converted: Path) -> None:
        """Check the model, pass it to `_offer_to_queries`, and keep it until it raises `ModelError`."""

    def _offer_to_queries(self, model: Model) -> None:
        self.model = model
        self.problem = None
        self._failure = None
        self.load_finished.set()

    def _forget_failures(self) -> None:
        self._backoff_seconds = _MIN_BACKOFF_SECONDS

    async def with_model[T](self, work: Callable[[Model], Awaitable[T]]) -> T | str:
        """Call `work` with the model and return its result, or a message that says why that failed."""
        try:
            if await self._is_reloading():
                async with asyncio.timeout(LOAD_TIMEOUT_SECONDS):
                    await self.load_finished.wait()
            if self.model is None:
                return self.problem or "the model is not ready yet"
            return await work(self.model)
        except TimeoutError:
            self.load_finished.set()
            return "the model did not answer in time"
        except ModelError as error:
            self._failure = error
            self._work_wakeup.set()
            return str(error)

    async def _is_reloading(self) -> bool:
        """Tell whether a model that was in use before is being loaded again, as after a restart.

        Such a model will be ready soon.
        """
        if self.load_finished.is_set() or self.downloaded_bytes:
            return False
        return await self._store.read(embeddings.model_fingerprint) is not None

    async def _fetch_model_folder(self) -> Path:
        if reason := await asyncio.to_thread(explain_absent_ctranslate2):
            raise ModelError(reason)
        if isinstance(self._source, Path):
            return self._source
        self._download = download = ModelDownload(self._proxy())
        try:
            return await asyncio.to_thread(download.fetch_model, self._source)
        finally:
            await asyncio.to_thread(download.worker.close)


async def _read_fingerprint(folder: Path) -> str:
    try:
        return await asyncio.to_thread(fingerprint, folder)
    except OSError as error:
        raise ModelError(f"the model in {folder} cannot be read: {error.strerror}") from error
