"""Service that starts and stops recognition as its settings change, and reports its state."""

import sqlite3
from collections import defaultdict
from itertools import compress
from operator import attrgetter
from typing import TYPE_CHECKING

from pkn_protocol.alerts import AlertKind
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
from pkn_protocol.control.steps import Notice, NoticeCode
from pkn_protocol.pages.history import body_of
from pkn_protocol.records.ids import Cid, cid_text, parse_cid
from pkn_protocol.records.recognised import SCAN, recognition_kind_of
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks, run_with_restarts
from pknd.items.contents.reader import ContentReader
from pknd.items.publishing.publisher import Publisher
from pknd.items.recognition.repeat_rules import TeamErasures, repeat_refusal_reason
from pknd.items.references import find_item
from pknd.social.circles.members.read_only import has_reader_role
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents import recognition as queue
from pknd.storage.store.records.discussion.recognised import stored_words
from pknd.storage.store.records.lookup import get_by_rowid, get_record

if TYPE_CHECKING:
    from pknd.items.recognition.session import RecognitionSession

_RECOGNITION_SETTINGS = attrgetter("recognise", "speech_model", "scan_languages", "lang", "proxy")
_MAX_LISTED_FILES = 10
_CORRECTIONS_NOTICE = "the pages or minutes around corrections stay as they are in {titles}"
_ERASURE_WARNING = (
    "an admin has erased words or comments in a team, and {files} may be older than that: {titles}."
    " A new reading can find erased words there, and then all readers find them by search"
)
_MISSING_LANGUAGE_PACK_WARNING = "{lack}, so a new reading may replace right words by wrong ones in {titles}"


class RecognitionService:
    """Service that runs OCR and transcription in the background, and restarts when its settings change."""

    def __init__(
        self, env: Environment, config: ConfigFile, publisher: Publisher, contents: ContentReader
    ) -> None:
        self._env = env
        self._config = config
        self._publisher = publisher
        self._contents = contents
        self._session: RecognitionSession | None = None

    async def run(self) -> None:
        store = self._env.store
        tasks = Tasks()
        settings_wakeup = store.changes.wakeup(Topic.SETTINGS)
        while True:
            settings = _RECOGNITION_SETTINGS(self._config.config)
            try:
                if self._config.config.recognise != OFF:
                    tasks.begin(run_with_restarts("recognition", self._run_session))
                while settings == _RECOGNITION_SETTINGS(self._config.config):
                    await settings_wakeup.wait()
            finally:
                await tasks.stop()
                self._session = None

    async def _run_session(self) -> None:
        from pknd.items.recognition.session import RecognitionSession

        self._session = RecognitionSession(
            self._env,
            lambda: self._config.config,
            self._publisher,
            self._contents,
            self._build_recognition_scope,
        )
        await self._session.run()

    def _build_recognition_scope(self) -> queue.RecognitionScope:
        """Describe which files this machine runs OCR and transcription on.

        These are the files that this machine published. If the setting `recognise` says so, the other files
        of the user's teams are included too.
        """
        view = self._publisher.people
        teams = [
            team for team in view.circles if not (has_reader_role(view, team) or view.stale_members.get(team))
        ]
        config = self._config.config
        return queue.RecognitionScope(
            self._env.keys.device, teams, config.recognise == TEAM, config.speech_model != OFF
        )

    async def state(self) -> RecognitionState:
        setting = self._config.config.recognise
        session = self._session
        scope = self._build_recognition_scope()
        if setting == OFF:
            return RecognitionState(OFF)

        def read(db: sqlite3.Connection) -> tuple[list[int], int, tuple[UnrecognisedFile, ...]]:
            problems = queue.list_problems(db, scope)
            listed_files = (
                (stored.record, problem)
                for row, problem in problems[:_MAX_LISTED_FILES]
                if (stored := get_by_rowid(db, row))
            )
            failed = tuple(
                UnrecognisedFile(cid_text(version.item_id), body_of(version).title, reason)
                for version, reason in listed_files
            )
            return queue.count_progress(db, scope), len(problems), failed

        (
            (done_count, total_count, awaiting_content_count, wordless_file_count, rerun_offer_count),
            failure_count,
            failed_files,
        ) = await self._env.store.read(read)
        title, fraction_done = (session and session.current_file) or (None, None)
        download = session and session.engines.download
        return RecognitionState(
            setting,
            done_count,
            total_count,
            awaiting_content_count,
            title,
            None if fraction_done is None else int(100 * fraction_done),
            (download.received_bytes or None) if download and title else None,
            self._list_recognition_obstacles(),
            failure_count,
            failed_files,
            wordless_file_count,
            rerun_offer_count,
            speech_off=not scope.speech,
        )

    def _list_recognition_obstacles(self) -> tuple[Obstacle, ...]:
        """List the problems that hinder recognition, such as a missing program or language pack."""
        session = self._session
        return tuple(filter(None, (*session.obstacles.values(), session.missing_pack))) if session else ()

    async def recognise_again(self, request: AgainRequest) -> AgainQueued:
        """Queue files for another run of OCR or transcription.

        Before the new words are stored, `RecognitionSession` checks once more that the run is allowed.
        """
        if self._config.config.recognise == OFF:
            raise DomainError(
                ErrorCode.CONFLICT, "this computer recognises no files", "change the setting recognise"
            )
        store = self._env.store
        scope = self._build_recognition_scope()
        view = self._publisher.people
        versions_to_queue = dict[Cid, bytes]()
        rerun_offers_to_close = list[Cid]()
        titles_by_notice = defaultdict[str, list[str]](list)
        missing_pack = self._session and self._session.missing_pack

        def plan(db: sqlite3.Connection) -> str:
            rows = queue.queued_rows(db, scope, offered=not (request.item or request.all))
            erasures = TeamErasures(db, view)
            has_user_confirmed = request.confirmed and request.warning_id in (None, erasures.digest)
            if request.item and not (rows := [*{find_item(db, request.item).rowid}.intersection(rows)]):
                hint = "name a current scan or recording that the settings recognise and speech_model cover"
                raise DomainError(ErrorCode.CONFLICT, "this computer does not recognise that file", hint)
            for stored in filter(None, (get_by_rowid(db, row) for row in rows)):
                version = stored.record
                title = repr(body_of(stored.record).title)
                words, later_erasures = stored_words(db, version), erasures.digest_after(version)
                may_be_worse = missing_pack and words.paragraphs and recognition_kind_of(version) == SCAN
                if request.decline:
                    rerun_offers_to_close.append(version.id)
                elif refusal := repeat_refusal_reason(db, stored, words):
                    if request.item:
                        raise DomainError(ErrorCode.CONFLICT, refusal)
                    rerun_offers_to_close.append(version.id)
                    titles_by_notice[f"left out {{titles}}: {refusal}"].append(title)
                elif (later_erasures or may_be_worse) and not has_user_confirmed:
                    for warning in compress(
                        (_ERASURE_WARNING, _MISSING_LANGUAGE_PACK_WARNING), (later_erasures, may_be_worse)
                    ):
                        titles_by_notice[warning].append(title)
                else:
                    versions_to_queue[version.id] = later_erasures
                    if any(part.edits for part in words.parts):
                        titles_by_notice[_CORRECTIONS_NOTICE].append(title)
            return erasures.digest

        warning_id = await store.read(plan)
        await store.write(lambda db: queue.requeue_versions(db, versions_to_queue, rerun_offers_to_close))
        store.changes.notify(Topic.FILE_USES)
        notices = {
            template: template.format(
                files=count(len(file_titles), "file"),
                titles=summarise_names(file_titles, _MAX_LISTED_FILES),
                lack=missing_pack and missing_pack.problem,
            )
            for template, file_titles in titles_by_notice.items()
        }
        warning = ". Besides, ".join(
            notices.pop(template)
            for template in (_ERASURE_WARNING, _MISSING_LANGUAGE_PACK_WARNING)
            if template in notices
        )
        return AgainQueued(
            len(versions_to_queue), tuple(notices.values()), warning or None, warning_id if warning else None
        )

    async def can_recognise_again(self, version: str) -> bool:
        """Tell whether `recognise_again` would accept a file's version."""
        scope = self._build_recognition_scope()

        def read(db: sqlite3.Connection) -> bool:
            stored = get_record(db, parse_cid(version))
            if stored is None or not queue.is_queued(db, stored, scope):
                return False
            return repeat_refusal_reason(db, stored, stored_words(db, stored.record)) is None

        return self._config.config.recognise != OFF and await self._env.store.read(read)

    async def alerts(self) -> list[Alert]:
        missing_language_pack = self._session and self._session.missing_pack
        alerts = []
        for obstacle in self._list_recognition_obstacles():
            command = obstacle.command
            advice = Notice(f"run `{command}`", code=NoticeCode.NAMES_COMMAND) if command else None
            # Recognition continues without a language pack, so a missing one is no fault.
            alerts.append(
                AlertKind.RECOGNITION.note(obstacle.problem, advice)
                if obstacle is missing_language_pack
                else AlertKind.RECOGNITION.fault(obstacle.problem, advice)
            )
        return alerts
