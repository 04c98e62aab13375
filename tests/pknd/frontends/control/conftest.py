"""A real server on a real Unix socket; services that do only what a test asks of them."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, cast

import aiohttp
import pytest

from pkn_protocol.control.items import FetchSummary, Published, PublishRequest
from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.control.news import News, Seen, Watch, WatchMatch, WatchRequest
from pkn_protocol.control.people import ConnectRequest, Peer, Person, Trust
from pkn_protocol.control.query import QueryRequest, QueryResult
from pkn_protocol.control.status import LogLevel, Status
from pkn_protocol.control.summaries import ItemList, ListFilter
from pkn_protocol.control.work import ImportRequest, ImportSummary, Progress
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.services import PayloadContent, QueryUpdate
from pknd.frontends.control.server import serve_control_api
from pknd.frontends.services import Services
from pknd.storage.config.file import ConfigFile
from pknd.storage.home import Home, open_home


@dataclass
class Script:
    """What the services answer, and what they were asked."""

    asked: list[Any] = field(default_factory=list)
    raises: Exception | None = None
    raises_after: int = 0
    steps: int = 3
    held: asyncio.Event | None = None
    begun: asyncio.Event = field(default_factory=asyncio.Event)
    ended: asyncio.Event = field(default_factory=asyncio.Event)
    finished: asyncio.Event = field(default_factory=asyncio.Event)
    stopped: asyncio.Event = field(default_factory=asyncio.Event)
    content: tuple[bytes, ...] = (b"abc", b"de")
    content_size: int = 5
    media_type: str = "text/plain"

    async def pause(self) -> None:
        """Where a test holds the work up, until it lets go or the work is cancelled."""
        self.begun.set()
        try:
            if self.held is not None:
                await self.held.wait()
            self.finished.set()
        finally:
            self.ended.set()

    def fail_at(self, step: int) -> None:
        if self.raises is not None and step >= self.raises_after:
            raise self.raises


class NoCopies:
    async def open_item(self, typed: str, **how: bool) -> None:
        pass

    store_author_name = open_item

    async def resolve_title(self, typed: str, private_items: object, *, is_allowed: bool) -> str:
        return typed


class AllDelivered:
    async def status_of_record(self, record: str) -> None:
        return None

    async def undelivered(self) -> tuple[()]:
        return ()

    async def flush_and_count(self) -> None: ...

    async def drain_before_shutdown(self) -> tuple[()]:
        return ()


class ScriptedServices:
    """Those methods of the services that the tests call, in one object."""

    def __init__(self, script: Script) -> None:
        self._script = script
        self.old_versions = self

    def __getattr__(self, name: str) -> None:
        """Let the server bind the routes that no test here calls."""

    def list_problems(self) -> list[str]:
        return []

    async def status(self) -> Status:
        return Status(
            id="did:key:z6Mk",
            name="Ada",
            device="00" * 32,
            home="/home",
            version="1",
            uptime_s=1.5,
            records=1,
            items=2,
            authors=3,
            peers_online=0,
            listen=("127.0.0.1:1",),
            author_secret_on_disk=True,
            own_bytes=1,
            held_bytes=2,
            max_disk_bytes=3,
            pid=4,
        )

    def stale_readers_warning(self) -> None:
        return None

    async def publish(self, request: PublishRequest) -> Published:
        self._script.asked.append(request)
        self._script.fail_at(0)
        await self._script.pause()
        return Published("bafy", "note", request.title or "", 1, 2, "trusted", "bafy")

    async def list_items(self, wanted: ListFilter) -> ItemList:
        self._script.asked.append(wanted)
        return ItemList(())

    async def payload(
        self, ref: str, *, timeout_s: float, first: int = 0, last: int | None = None, **_: bool
    ) -> PayloadContent:
        self._script.asked.append((ref, timeout_s))
        size = self._script.content_size
        return PayloadContent(
            self._script.media_type, size, "naïve\r\n.txt", self._chunks(), first, last or size
        )

    async def fetch(self, ref: str, *, timeout_s: float) -> AsyncGenerator[Progress | FetchSummary]:
        self._script.asked.append((ref, timeout_s))
        yield Progress(1, 5, "notes")
        yield FetchSummary(True, 5, 5)

    async def _chunks(self) -> AsyncGenerator[bytes]:
        for step, chunk in enumerate(self._script.content):
            self._script.fail_at(step)
            yield chunk

    async def import_paths(self, request: ImportRequest) -> AsyncGenerator[Progress | ImportSummary]:
        self._script.asked.append(request)
        for step in range(self._script.steps):
            self._script.fail_at(step)
            yield Progress(step, self._script.steps, "a\udcff.md")
            # As services do: a task group across the yields.
            async with asyncio.TaskGroup() as group:
                group.create_task(self._script.pause())
        yield ImportSummary(self._script.steps, 0, (), {"trusted": self._script.steps})

    async def query(self, request: QueryRequest) -> AsyncGenerator[QueryUpdate]:
        self._script.asked.append(request)
        self._script.fail_at(0)
        yield QueryUpdate(QueryResult(request.query, False, 1, 1, 0, 0.5, ()), final=False)
        await self._script.pause()
        yield QueryUpdate(QueryResult(request.query, True, 1, 1, 1, 2.5, ()), final=True)

    async def news(
        self,
        *,
        limit: int,
        bundled: bool,
        circle: str | None = None,
        seen: bool = False,
        private_items: PrivateItems,
    ) -> News:
        self._script.asked.append(("news", limit, bundled))
        return News((), 0, 0, 0)

    async def follow(
        self, *, limit: int, bundled: bool, circle: str | None = None, private_items: PrivateItems
    ) -> AsyncGenerator[News]:
        self._script.asked.append(("follow", limit, bundled))
        try:
            yield News((), 0, 0, 0)
            await self._script.pause()
            yield News((), 0, 0, 9)
        finally:
            self._script.ended.set()

    async def mark_seen(self, upto: int, circle: str | None, entries: object, searches_upto: int) -> Seen:
        self._script.asked.append(upto)
        return Seen(0, 1)

    async def stream_matches(self, request: WatchRequest) -> AsyncGenerator[WatchMatch | int | None]:
        self._script.asked.append(request)
        self._script.fail_at(0)
        yield None
        yield 3

    async def save_search(self, name: str, request: WatchRequest) -> Watch:
        self._script.asked.append((name, request))
        return Watch(name, request.query, (), None, None, None, None, 1, 0)

    async def remove_search(self, name: str) -> Watch:
        self._script.asked.append(name)
        raise DomainError("no-such-watch", f"there is no saved search {name}", "pkn watch list")

    async def connect(self, request: ConnectRequest) -> Peer:
        await self._script.pause()
        raise DomainError("unreachable", "nobody there", "try later")

    def check_not_removed(self) -> None:
        """This computer is never removed."""

    async def trust(self, ref: str, *, petname: str | None, replaces: str | None) -> Person:
        self._script.asked.append((ref, petname))
        return Person("did:key:z6Mk", "Bea", petname, Trust.TRUSTED, 1, "a b c", 0, 1, False, None, False)


@dataclass(frozen=True)
class Server:
    home: Home
    script: Script
    client: aiohttp.ClientSession

    async def call(self, method: str, path: str, **more: Any) -> tuple[int, Any]:
        async with self.client.request(method, f"http://pkn{path}", **more) as answer:
            return answer.status, await answer.json(content_type="application/json")


@pytest.fixture
def home(tmp_path: Path) -> Home:
    return open_home(tmp_path / "home")


@pytest.fixture
def script() -> Script:
    return Script()


@pytest.fixture
def services(script: Script, home: Home) -> Services:
    every = cast(Any, ScriptedServices(script))

    class Subsystem:
        deliveries, settings, copies = AllDelivered(), ConfigFile(home.config, {}), NoCopies()
        revocations = deliveries

        def __getattr__(self, name: str) -> object:
            return every

    given: dict[str, Any] = dict.fromkeys(
        ("social", "network", "items", "search", "import_export"), Subsystem()
    )
    given |= dict.fromkeys(("status", "review", "notifications", "mailboxes", "newer_releases"), every)
    given |= dict.fromkeys(("browser", "phones", "safety", "store"), every)
    return Services(**given, now=int, stop=script.stopped.set, problems=tuple)


@pytest.fixture
async def server(home: Home, script: Script, services: Services) -> AsyncIterator[Server]:
    log.configure(LogLevel.INFO)
    async with (
        serve_control_api(home, services) as path,
        aiohttp.ClientSession(connector=aiohttp.UnixConnector(str(path))) as client,
    ):
        yield Server(home, script, client)
