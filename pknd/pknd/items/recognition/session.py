"""Background worker that recognises the words of queued files."""

import asyncio
import math
import sqlite3
from collections import Counter
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing, suppress
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.recognition import OFF, Obstacle
from pkn_protocol.control.status import LogLevel
from pkn_protocol.file_formats import PDF
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.payload import BadChunk, BadManifest
from pkn_protocol.records.recognised import SCAN, SPEECH, RecognisedText, recognition_kind_of
from pknd.base import log
from pknd.base.descriptors import OutOfDescriptors
from pknd.base.errors import DomainError
from pknd.base.libraries.registry import LibraryError
from pknd.base.worker import ProcessKilled
from pknd.formats.capture.files.media_types import HEAD_BYTES, OCTET_STREAM, detect_media_type
from pknd.formats.hub.download import ModelError
from pknd.formats.missing_text import ILLEGIBLE_PART
from pknd.formats.recognition.programs import UNKNOWN_FORMAT, MissingDependency, NoSound, RecognitionFailed
from pknd.formats.recognition.steps import RecognitionStep
from pknd.items.contents.parts import make_range_reader
from pknd.items.contents.reader import ContentReader
from pknd.items.publishing.preconditions import WriteConflict, same_heads
from pknd.items.publishing.publisher import Publisher
from pknd.items.recognition.engines import RecognitionEngines
from pknd.items.recognition.repeat_rules import (
    ERASED_MESSAGE,
    NEEDS_CONSENT_MESSAGE,
    TeamErasures,
    has_erasure,
    has_transcript,
    may_have_erased_words,
    repeat_refusal_reason,
)
from pknd.items.recognition.writing import replace_words, write_words
from pknd.storage.config.settings import Config
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents import recognition as queue
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.index.document_texts import document_text
from pknd.storage.store.records.discussion.recognised import stored_words
from pknd.storage.store.records.items.states import state_of
from pknd.storage.store.records.lookup import StoredRecord, get_by_rowid

_FETCH_TIMEOUT_SECONDS = 60.0
_DEBOUNCE_SECONDS = 1.0
_OBSTACLE_RECHECK_SECONDS = 60.0
"""Delay before checking again for a missing program or a file's missing content."""
_MAX_FILE_BACKOFF_SECONDS, _MAX_MODEL_BACKOFF_SECONDS = 3600.0, 24 * 3600.0
"""Longest delays before retrying a file, and before retrying the speech model.

The model's delay is longer, because each retry may download the whole model.
"""
_MAX_PROCESS_KILLS_PER_FILE = 4
"""Number of times that the process which reads a file may be killed before the file is given up.

The attempts span 21 minutes. That many kills mean that the machine has too little memory for the file.
"""
_PROCESS_KILLED_MESSAGE = "its reader was killed again and again, perhaps for lack of memory"
_WAKEUP_TOPICS = (Topic.STATES, Topic.REMOVALS, Topic.PEOPLE, Topic.CONNECTIONS)
_UNSUPPORTED_TYPE_MESSAGES = {
    **dict.fromkeys(("image/heic", "image/heif"), "pkn cannot decode HEIC; upload it as JPEG"),
    "image/jxl": "pkn cannot decode JPEG XL; upload it as JPEG",
}


class _ConsentNeededError(RecognitionFailed):
    """Error that OCR or transcription may run on a file only after the user has agreed."""


class RecognitionSession:
    """Worker that recognises the queued files one at a time, for as long as the settings stay the same."""

    def __init__(
        self,
        env: Environment,
        config: Callable[[], Config],
        publisher: Publisher,
        contents: ContentReader,
        scope: Callable[[], queue.RecognitionScope],
    ) -> None:
        self._env = env
        self._store = env.store
        self._publisher = publisher
        self._contents = contents
        self._get_recognition_scope = scope
        self.engines = RecognitionEngines(env, config)
        self.obstacles = dict[str, Obstacle]()
        """For each kind of file (scan or speech), the problem that currently blocks its recognition."""
        self.current_file: tuple[str, float | None] | None = None
        """The title of the file in progress, and the fraction of it that is done."""
        self._backoff_end_times = dict[str | int, float]()
        """The time at which each backoff ends. A key is a kind of file, or one file's row id.

        A whole kind (scan or speech) backs off after a general problem, such as a missing program. A single
        file backs off if its content is missing, or if the process that read it was killed.
        """
        self._process_kills_by_file = Counter[int]()
        self._failure_counts = Counter[str | int]()
        self._seen_change_count = -1
        self._speech_model = config().speech_model
        self.missing_pack: Obstacle | None = None
        self._next_language_check_time = 0.0
        self._wakeup = env.store.changes.wakeup(*_WAKEUP_TOPICS, Topic.FILE_USES)

    async def run(self) -> None:
        try:
            while True:
                while (file := await self._next_file()) is not None:
                    await self._store.pause.wait()
                    await self._process_file(file)
                await self._wakeup.wait(
                    _OBSTACLE_RECHECK_SECONDS if self._backoff_end_times or self.missing_pack else None,
                    debounce=_DEBOUNCE_SECONDS,
                )
        finally:
            await self.engines.close()

    async def _next_file(self) -> StoredRecord | None:
        store = self._store
        scope = self._get_recognition_scope()
        now = self._env.monotonic()
        if self._seen_change_count != (change_count := store.changes.count(*_WAKEUP_TOPICS)):
            self._seen_change_count = change_count
            while new_files := await store.read(partial(queue.list_unqueued_files, scope=scope)):
                await store.write(partial(queue.enqueue, files=new_files))
        self._backoff_end_times = paused = {
            key: end for key, end in self._backoff_end_times.items() if end > now
        }
        kinds = {SCAN, SPEECH} - paused.keys()
        paused_rows = [key for key in paused if isinstance(key, int)]
        killed_rows = [row for row in paused_rows if row in self._process_kills_by_file]
        file = await store.read(lambda db: queue.next_file(db, scope, kinds, paused_rows, killed_rows))
        # The languages follow the user's texts, and a pack may be installed at any time.
        if now >= self._next_language_check_time and (
            file or self.missing_pack or not self._next_language_check_time
        ):
            await self._check_language_packs()
        if file is None:
            self.obstacles = {kind: obstacle for kind, obstacle in self.obstacles.items() if kind in paused}
        return file

    async def _check_language_packs(self) -> None:
        """Check which of tesseract's language packs are installed.

        If the packs or the speech model have changed, suggest to the user that the finished files be
        recognised again.
        """
        self._next_language_check_time = self._env.monotonic() + _OBSTACLE_RECHECK_SECONDS / 2
        engine_names = {} if self._speech_model == OFF else {SPEECH: self._speech_model}
        missing_packs = list[str]()
        with suppress(MissingDependency, ProcessKilled):  # The first scan reports it.
            tesseract = await self.engines.find_tesseract()
            engine_names[SCAN], pack_error, missing_packs = (
                "+".join(sorted(tesseract.language_packs)),
                tesseract.missing_pack_error,
                tesseract.missing_packs,
            )
            self.missing_pack = Obstacle(str(pack_error), pack_error.command) if pack_error else None
        try:
            # After an upgrade or a change of engine, all files are offered for recognising again. SQL cannot
            # tell which of them a request would refuse, so those offers are withdrawn afterwards.
            if await self._store.write(
                partial(queue.record_engines, names=engine_names, missing_packs=missing_packs)
            ):
                forbidden_reruns = await self._store.read(self._find_forbidden_rerun_offers)
                await self._store.write(partial(queue.withdraw_offers, versions=forbidden_reruns))
        except DomainError as error:
            if error.code != ErrorCode.NO_ROOM:  # The next file reports that.
                raise

    def _find_forbidden_rerun_offers(self, db: sqlite3.Connection) -> dict[Cid, bool]:
        """Find the files that pkn offers to recognise again, although the rules forbid a new run.

        Return a map from the id of each such file version to whether the file has a transcript.
        """
        files = (
            get_by_rowid(db, row)
            for row in queue.queued_rows(db, self._get_recognition_scope(), offered=True)
        )
        return {
            file.record.id: has_transcript(db, file)
            for file in files
            if file and repeat_refusal_reason(db, file, stored_words(db, file.record))
        }

    def _resume_kind(self, kind: str) -> None:
        self._backoff_end_times.pop(kind, None)
        self._wakeup.set()

    def _back_off(self, kind_or_row: str | int, max_seconds: float) -> None:
        """Postpone one file, or all files of one kind. The delay grows fourfold with each failure."""
        seconds = min(_OBSTACLE_RECHECK_SECONDS * 4 ** self._failure_counts[kind_or_row], max_seconds)
        self._failure_counts[kind_or_row] += seconds < max_seconds
        self._backoff_end_times[kind_or_row] = self._env.monotonic() + seconds

    async def _process_file(self, file: StoredRecord) -> None:
        """Recognise one file and store the outcome, or back off if the failure may be temporary."""
        kind = recognition_kind_of(file.record) or SCAN
        job = await self._store.read(partial(queue.read_job, version=file))
        no_words_reason = None
        needs_consent = False
        try:
            problem, no_words_reason = await self._recognise(file, job)
        except NoSound:
            problem = None
            no_words_reason = "it has no sound"
        except WriteConflict:
            return
        except MissingDependency as error:
            self.obstacles[kind] = Obstacle(str(error), error.command)
            self._back_off(kind, _OBSTACLE_RECHECK_SECONDS)
            return
        except (LibraryError, OutOfDescriptors) as error:
            self.obstacles[kind] = Obstacle(error.line())
            self._back_off(kind, _MAX_MODEL_BACKOFF_SECONDS)
            return
        except ModelError as error:
            self.obstacles[kind] = Obstacle(str(error))
            log.event("recognition.model_failed", LogLevel.WARNING, error=str(error))
            self._back_off(kind, _MAX_MODEL_BACKOFF_SECONDS)
            return
        except ProcessKilled:
            log.event("recognition.killed", LogLevel.WARNING, item=cid_text(file.record.item_id))
            self._process_kills_by_file[file.rowid] += 1
            if self._process_kills_by_file[file.rowid] < _MAX_PROCESS_KILLS_PER_FILE:
                self._back_off(file.rowid, _MAX_FILE_BACKOFF_SECONDS)
                return
            problem = _PROCESS_KILLED_MESSAGE
        except RecognitionFailed as error:
            problem, needs_consent = str(error), isinstance(error, _ConsentNeededError)
        except LookupError, OriginalChanged, BadManifest, BadChunk:
            problem = "its content has changed or is damaged on this computer"
        except DomainError as error:
            if not await self._store.read(lambda db: is_complete(db, file.rowid)):
                self._back_off(file.rowid, _MAX_FILE_BACKOFF_SECONDS)
                return
            if error.code == ErrorCode.NO_ROOM:
                self.obstacles[kind] = Obstacle(error.message)
                self._backoff_end_times[kind] = math.inf
                self._store.room.call_when_freed(partial(self._resume_kind, kind))
                return
            # The user's role may change back, or a member's removal may finish. Until then the queue skips
            # the file.
            if not await self._store.read(
                partial(queue.is_in_scope, version=file, scope=self._get_recognition_scope())
            ):
                return
            problem = error.message
        except Exception as error:  # A bug must not stop the queue at this file.
            log.failure("recognition.failed", error)
            problem = "pkn failed on it; its log says how"
        finally:
            self.current_file = None
        if problem is not None:
            log.event("recognition.failed", LogLevel.INFO, item=cid_text(file.record.item_id), why=problem)
        job = job._replace(problem=problem, no_words=no_words_reason)
        await self._store.write(partial(queue.finish_job, version=file, job=job, offer=needs_consent))

    async def _recognise(
        self, file: StoredRecord, job: queue.RecognitionJob
    ) -> tuple[str | None, str | None]:
        """Run OCR or transcription on the parts of a file that still need it, and store the words.

        Return two messages, of which at most one is not None. The first says why some words could not be
        recognised. The second says why the file has no words at all.
        """
        version = file.record
        item = body_of(file.record)

        def read(db: sqlite3.Connection) -> tuple[ItemState, RecognisedText, bool]:
            return state_of(db, version.item_id), stored_words(db, version), has_transcript(db, file)

        def check_allowed(db: sqlite3.Connection) -> None:
            if may_have_erased_words(db, version) or (
                job.asked and has_erasure(db, version, stored_words(db, version))
            ):
                raise RecognitionFailed(ERASED_MESSAGE)
            # A run that found no words leaves no record. So even this machine's first run may be a repeat.
            erasures = TeamErasures(db, self._publisher.people)
            if erasures.digest_after(version) not in (b"", job.agreed) and not (
                job.agreed is None and erasures.is_new_upload(version)
            ):
                refusal = repeat_refusal_reason(db, file, stored_words(db, version))
                raise RecognitionFailed(refusal) if refusal else _ConsentNeededError(NEEDS_CONSENT_MESSAGE)

        state, words, is_transcribed = await self._store.read(read)
        if version.id not in state.heads:
            raise WriteConflict
        if is_transcribed or (payload := item.payload) is None:
            return None, None
        if words.is_complete and not job.asked:
            return (job.problem or ILLEGIBLE_PART) if words.has_gaps else None, None
        if payload.type in _UNSUPPORTED_TYPE_MESSAGES:
            return _UNSUPPORTED_TYPE_MESSAGES[payload.type], None
        await self._store.read(check_allowed)
        await self._contents.require(file, _FETCH_TIMEOUT_SECONDS)
        if payload.type == OCTET_STREAM:
            first_bytes = await asyncio.to_thread(
                lambda: make_range_reader(self._store, payload)(0, HEAD_BYTES)
            )
            if (
                await asyncio.to_thread(detect_media_type, first_bytes, item.name or "", is_complete=False)
                == OCTET_STREAM
            ):
                return UNKNOWN_FORMAT, None
            return "its format was unknown when it was added; upload it again", None
        kind = recognition_kind_of(version)
        secrets = list[str]()
        problems = list[str]()
        self.current_file = item.title, None

        async def recognise_range(start: int, stop: int | None) -> AsyncGenerator[RecognitionStep]:
            async with aclosing(self.engines.recognise(kind, payload, start, stop)) as steps:
                async for step in steps:
                    self.obstacles.pop(kind or SCAN, None)
                    self.current_file = item.title, step.progress
                    problems.extend([step.problem] if step.problem else [])
                    yield step

        if job.asked and words.parts:
            run_number = max(words.reading + 1, self._env.now())
            preconditions = (same_heads(state), check_allowed)
            await replace_words(
                self._publisher,
                version,
                words,
                run_number,
                recognise_range,
                secrets.append,
                *preconditions,
            )
        else:
            async with aclosing(recognise_range(words.end, None)) as steps:
                await write_words(
                    self._publisher, state, version, words.end, steps, secrets.append, check_allowed
                )
        if secrets:
            return f"a passage looks like {secrets[0]}, and was left out", None
        if problems:
            return problems[0] + (f" ({len(problems):,} such pages)" if problems[1:] else ""), None
        words, embedded_text = await self._store.read(
            lambda db: (stored_words(db, version), document_text(db, file.rowid, max_bytes=1))
        )
        if (
            words.has_gaps
            or words.paragraphs
            or (payload.type == PDF and (embedded_text is None or embedded_text.text))
        ):
            return ILLEGIBLE_PART if words.has_gaps else None, None
        return None, f"no {'speech' if kind == SPEECH else 'writing'} was found in it"
