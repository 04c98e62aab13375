"""The thread in which the requests to one model take turns, and the time that a query waits for it."""

import asyncio
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import suppress

from pknd.formats.embedding.clients import ModelClient

LOAD_TIMEOUT_SECONDS = 10.0
"""Time that a query waits for a model to load: enough for a large model on a slow disk."""
_ANSWER_TIMEOUT_SECONDS = 3.0
"""Time that a query waits for a loaded model, which may first have to finish another request."""


class ModelThread:
    """Runner of a client's blocking calls. In the shared threads, a stalled one would hold up the daemon."""

    def __init__(self, client: ModelClient) -> None:
        self._client = client
        self._thread = ThreadPoolExecutor(1, "pkn-model")
        self._worker_caught_up_future: Future[None] | None = None
        """Future that completes once the worker process has caught up after a query timed out."""

    def start_early(self) -> None:
        """Let the process load its model while the query does other work."""
        if self._client.worker.pid is None:
            self._thread.submit(self._client.worker.start)

    async def run[T](self, call: Callable[[], T]) -> T:
        return await asyncio.wrap_future(self._thread.submit(call))

    async def run_for_query[T](self, call: Callable[[], T]) -> T:
        """Raises TimeoutError if the model is too slow, or is still busy with a call that timed out."""
        if self._worker_caught_up_future is not None and not self._worker_caught_up_future.done():
            raise TimeoutError
        answer = asyncio.wrap_future(self._thread.submit(call))
        try:
            timeout = _ANSWER_TIMEOUT_SECONDS
            if not self._client.is_loaded:
                timeout = max(timeout, LOAD_TIMEOUT_SECONDS)
            await asyncio.wait([answer], timeout=timeout)
            if not answer.done():
                with suppress(RuntimeError):  # the model was closed meanwhile
                    self._worker_caught_up_future = self._thread.submit(lambda: None)
                raise TimeoutError
        finally:
            answer.cancel()
        return answer.result()

    async def close(self) -> None:
        """End the worker process. Requests that are still waiting fail."""
        self._thread.shutdown(wait=False)
        await asyncio.to_thread(self._client.worker.close)
