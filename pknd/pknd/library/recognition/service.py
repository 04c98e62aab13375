"""Service that starts and stops recognition as its settings change, and reports its state."""

from __future__ import annotations

import sqlite3
from operator import attrgetter
from typing import TYPE_CHECKING

from pkn_protocol.control.recognition import OFF, TEAM, RecognitionState, UnrecognisedFile
from pkn_protocol.control.status import Alert
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import cid_text
from pknd.base.tasks import Tasks, kept_up
from pknd.library.contents.reader import ContentReader
from pknd.library.publishing.publisher import Publisher
from pknd.social.circles.read_only import only_reads
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents import recognition as queue
from pknd.storage.store.records.lookup import get_row

if TYPE_CHECKING:
    from pknd.library.recognition.session import Session

_SETTINGS = attrgetter("recognise", "speech_model", "scan_languages", "lang", "proxy")
_MOST_NAMED = 10


class Recognition:
    def __init__(
        self, env: Environment, config: ConfigFile, publisher: Publisher, contents: ContentReader
    ) -> None:
        self._env, self._config, self._publisher, self._contents = env, config, publisher, contents
        self._session: Session | None = None

    async def run(self) -> None:
        store, tasks = self._env.store, Tasks()
        changed = store.changes.wakeup(Topic.SETTINGS)
        while True:
            settings = _SETTINGS(self._config.config)
            try:
                if self._config.config.recognise != OFF:
                    tasks.begin(kept_up("recognition", self._run_session))
                while settings == _SETTINGS(self._config.config):
                    await changed.wait()
            finally:
                await tasks.stop()
                self._session = None
            await store.write(queue.retry_failed)

    async def _run_session(self) -> None:
        from pknd.library.recognition.session import Session

        self._session = Session(
            self._env, lambda: self._config.config, self._publisher, self._contents, self._scope
        )
        await self._session.run()

    def _scope(self) -> queue.Scope:
        view = self._publisher.people
        teams = [one for one in view.circles if not (only_reads(view, one) or view.due.get(one))]
        return queue.Scope(self._env.keys.device, teams, self._config.config.recognise == TEAM)

    async def state(self) -> RecognitionState:
        setting, session, scope = self._config.config.recognise, self._session, self._scope()
        if setting == OFF:
            return RecognitionState(OFF)

        def read(db: sqlite3.Connection) -> tuple[tuple[int, int, int], int, tuple[UnrecognisedFile, ...]]:
            problems = queue.problems(db, scope)
            named = (
                (held.record, problem)
                for row, problem in problems[:_MOST_NAMED]
                if (held := get_row(db, row))
            )
            failed = tuple(
                UnrecognisedFile(cid_text(one.item_id), body_of(one).title, why) for one, why in named
            )
            return queue.progress(db, scope), len(problems), failed

        counts, failures, failed = await self._env.store.read(read)
        title, share = (session and session.current) or (None, None)
        download = session and session.engines.download
        return RecognitionState(
            setting,
            *counts,
            title,
            None if share is None else int(100 * share),
            (download.received or None) if download and title else None,
            tuple(session.obstacles.values()) if session else (),
            failures,
            failed,
        )

    async def alerts(self) -> list[Alert]:
        obstacles = self._session.obstacles.values() if self._session else ()
        again = "pkn tries again later, and at once when you change recognise, speech_model or proxy"
        return [
            Alert("recognition", one.problem, f"run `{one.command}`" if one.command else again)
            for one in obstacles
        ]
