"""Service that starts and stops recognition as its settings change, and reports its state."""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from itertools import compress
from operator import attrgetter
from typing import TYPE_CHECKING

from pkn_protocol.amounts import count, summarise_names
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.recognition import (
    OFF,
    TEAM,
    AgainQueued,
    AgainRequest,
    Obstacle,
    RecognitionState,
    UnrecognisedFile,
)
from pkn_protocol.control.status import Alert
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.recognised import SCAN, recognition_kind_of
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks, kept_up
from pknd.library.contents.reader import ContentReader
from pknd.library.publishing.publisher import Publisher
from pknd.library.recognition.again import TeamErasures, refusal_of
from pknd.library.references import find_item
from pknd.social.circles.read_only import only_reads
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents import recognition as queue
from pknd.storage.store.records.lookup import get, get_row
from pknd.storage.store.records.recognised import stored_words

if TYPE_CHECKING:
    from pknd.library.recognition.session import Session

_SETTINGS = attrgetter("recognise", "speech_model", "scan_languages", "lang", "proxy")
_MAX_LISTED_FILES = 10
_CORRECTED = "the pages or minutes around corrections stay as they are in {titles}"
_UNSURE = (
    "an admin has erased words or comments in a team, and {files} may be older than that: {titles}."
    " A new reading can find erased words there, and then all readers find them by search"
)
_MAY_BE_WORSE = "{lack}, so a new reading may replace right words by wrong ones in {titles}"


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

        def read(db: sqlite3.Connection) -> tuple[list[int], int, tuple[UnrecognisedFile, ...]]:
            problems = queue.problems(db, scope)
            named = (
                (held.record, problem)
                for row, problem in problems[:_MAX_LISTED_FILES]
                if (held := get_row(db, row))
            )
            failed = tuple(
                UnrecognisedFile(cid_text(one.item_id), body_of(one).title, why) for one, why in named
            )
            return queue.progress(db, scope), len(problems), failed

        (done, total, absent, empty, offered), failures, failed = await self._env.store.read(read)
        title, share = (session and session.current) or (None, None)
        download = session and session.engines.download
        return RecognitionState(
            setting,
            done,
            total,
            absent,
            title,
            None if share is None else int(100 * share),
            (download.received or None) if download and title else None,
            self._obstacles(),
            failures,
            failed,
            empty,
            offered,
        )

    def _obstacles(self) -> tuple[Obstacle, ...]:
        session = self._session
        return tuple(filter(None, (*session.obstacles.values(), session.missing_pack))) if session else ()

    async def again(self, request: AgainRequest) -> AgainQueued:
        """Queue files for a further reading. The session checks each again when it writes."""
        if self._config.config.recognise == OFF:
            raise DomainError(
                ErrorCode.CONFLICT, "this computer recognises no files", "change the setting recognise"
            )
        store, scope, view = self._env.store, self._scope(), self._publisher.people
        agreed, answered, titles = dict[Cid, bytes](), list[Cid](), defaultdict[str, list[str]](list)
        pack = self._session and self._session.missing_pack

        def plan(db: sqlite3.Connection) -> str:
            rows = queue.queued_rows(db, scope, offered=not (request.item or request.all))
            erasures = TeamErasures(db, view)
            is_confirmed = request.confirmed and request.warning_id in (None, erasures.digest)
            if request.item and not (rows := [*{find_item(db, request.item).rowid}.intersection(rows)]):
                hint = "name a current scan, picture or recording that the setting recognise covers"
                raise DomainError(ErrorCode.CONFLICT, "this computer does not recognise that file", hint)
            for held in filter(None, (get_row(db, row) for row in rows)):
                version, title = held.record, repr(body_of(held.record).title)
                words, later = stored_words(db, version), erasures.after(version)
                may_be_worse = pack and words.paragraphs and recognition_kind_of(version) == SCAN
                if request.decline:
                    answered.append(version.id)
                elif refusal := refusal_of(db, held, words):
                    if request.item:
                        raise DomainError(ErrorCode.CONFLICT, refusal)
                    answered.append(version.id)
                    titles[f"left out {{titles}}: {refusal}"].append(title)
                elif (later or may_be_worse) and not is_confirmed:
                    for warning in compress((_UNSURE, _MAY_BE_WORSE), (later, may_be_worse)):
                        titles[warning].append(title)
                else:
                    agreed[version.id] = later
                    if any(part.edits for part in words.parts):
                        titles[_CORRECTED].append(title)
            return erasures.digest

        warning_id = await store.read(plan)
        await store.write(lambda db: queue.ask_again(db, agreed, answered))
        store.changes.tell(Topic.FILE_USES)
        notes = {
            text: text.format(
                files=count(len(named), "file"),
                titles=summarise_names(named, _MAX_LISTED_FILES),
                lack=pack and pack.problem,
            )
            for text, named in titles.items()
        }
        warning = ". Besides, ".join(notes.pop(text) for text in (_UNSURE, _MAY_BE_WORSE) if text in notes)
        return AgainQueued(
            len(agreed), tuple(notes.values()), warning or None, warning_id if warning else None
        )

    async def may_repeat(self, version: str) -> bool:
        """Tell whether `again` would take a file."""
        scope = self._scope()

        def read(db: sqlite3.Connection) -> bool:
            held = get(db, parse_cid(version))
            if held is None or not queue.is_queued(db, held, scope):
                return False
            return refusal_of(db, held, stored_words(db, held.record)) is None

        return self._config.config.recognise != OFF and await self._env.store.read(read)

    async def alerts(self) -> list[Alert]:
        again = "pkn tries again later, and at once when you change recognise, speech_model or proxy"
        pack, alerts = self._session and self._session.missing_pack, []
        for obstacle in self._obstacles():
            advice = f"run `{obstacle.command}`" if obstacle.command else again
            # The work goes on without a pack, so that is no fault.
            alerts.append(
                Alert("recognition", obstacle.problem, hint=advice)
                if obstacle is pack
                else Alert("recognition", obstacle.problem, advice)
            )
        return alerts
