"""Work through the queue of files, one at a time, for as long as the settings stay the same."""

from __future__ import annotations

import asyncio
import sqlite3
from collections import Counter
from collections.abc import AsyncGenerator, Callable
from contextlib import aclosing, suppress
from functools import partial

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.recognition import Obstacle
from pkn_protocol.control.status import LogLevel
from pkn_protocol.file_formats import PDF
from pkn_protocol.pages.history import body_of
from pkn_protocol.pages.state import ItemState
from pkn_protocol.records.ids import Cid, cid_text
from pkn_protocol.records.payload import BadChunk, BadManifest
from pkn_protocol.records.recognised import SCAN, SPEECH, RecognisedText, recognition_kind_of
from pknd.base import log
from pknd.base.errors import DomainError
from pknd.base.worker import ProcessKilled
from pknd.formats.capture.files.media_types import HEAD_BYTES, PLAIN_BYTES, media_type
from pknd.formats.hub.download import ModelError
from pknd.formats.missing_text import GAPS
from pknd.formats.recognition.programs import UNKNOWN_FORMAT, FileFailed, Missing, NoSound
from pknd.formats.recognition.steps import Step
from pknd.library.contents.parts import part_reader
from pknd.library.contents.reader import ContentReader
from pknd.library.publishing.preconditions import WriteConflict, same_heads
from pknd.library.publishing.publisher import Publisher
from pknd.library.recognition.again import (
    ERASED,
    NEEDS_YES,
    TeamErasures,
    has_erasure,
    has_lost_words,
    has_transcript,
    refusal_of,
)
from pknd.library.recognition.engines import Engines
from pknd.library.recognition.writing import replace_words, write_steps
from pknd.storage.config.settings import Config
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.contents import recognition as queue
from pknd.storage.store.contents.blocks import is_complete
from pknd.storage.store.contents.originals import OriginalChanged
from pknd.storage.store.index.document_texts import document_text
from pknd.storage.store.records.lookup import StoredRecord, get_row
from pknd.storage.store.records.recognised import stored_words
from pknd.storage.store.records.states import state_of

_FETCH_SECONDS = 60.0
_GATHER_SECONDS = 1.0
_LOOK_AGAIN_SECONDS = 60.0
"""Pause before a further look for a missing program or content."""
_FILE_PAUSE_SECONDS, _MODEL_PAUSE_SECONDS = 3600.0, 24 * 3600.0
"""Longest pauses. Each try of a model may download it whole."""
_MAX_KILLS = 4
"""So many kills, over 21 minutes, mean that a file needs more memory than there is."""
_KILLED = "its reader was killed again and again, perhaps for lack of memory"
_CAUSES = (Topic.STATES, Topic.REMOVALS, Topic.PEOPLE, Topic.CONNECTIONS)
_WITHOUT_DECODER = {
    **dict.fromkeys(("image/heic", "image/heif"), "pkn cannot decode HEIC; upload it as JPEG"),
    "image/jxl": "pkn cannot decode JPEG XL; upload it as JPEG",
}


class _NeedsYes(FileFailed):
    """The file is read once the user agrees."""


class Session:
    def __init__(
        self,
        env: Environment,
        config: Callable[[], Config],
        publisher: Publisher,
        contents: ContentReader,
        scope: Callable[[], queue.Scope],
    ) -> None:
        self._env, self._store, self._publisher = env, env.store, publisher
        self._contents, self._scope = contents, scope
        self.engines = Engines(env.store, config)
        self.obstacles = dict[str, Obstacle]()
        """The reason why the files of a kind wait."""
        self.current: tuple[str, float | None] | None = None
        """The title of the file in progress, and its share that is done."""
        self._paused_until = dict[str | int, float]()
        """The kinds with an obstacle, and the rows of files with a missing content or a killed reader."""
        self._kills = Counter[int]()
        self._failures = Counter[str | int]()
        self._enqueued_at = -1
        self._model = config().speech_model
        self.missing_pack: Obstacle | None = None
        self._packs_due = 0.0

    async def run(self) -> None:
        changed = self._store.changes.wakeup(*_CAUSES, Topic.FILE_USES)
        try:
            while True:
                while (held := await self._next()) is not None:
                    await self._store.pause.wait()
                    await self._take(held)
                await changed.wait(
                    _LOOK_AGAIN_SECONDS if self._paused_until or self.missing_pack else None,
                    gather=_GATHER_SECONDS,
                )
        finally:
            await self.engines.close()

    async def _next(self) -> StoredRecord | None:
        store, scope, now = self._store, self._scope(), self._env.monotonic()
        if self._enqueued_at != (changes := store.changes.count(*_CAUSES)):
            self._enqueued_at = changes
            while new := await store.read(partial(queue.new_files, scope=scope)):
                await store.write(partial(queue.enqueue, files=new))
        self._paused_until = paused = {one: end for one, end in self._paused_until.items() if end > now}
        kinds, absent = {SCAN, SPEECH} - paused.keys(), [one for one in paused if isinstance(one, int)]
        killed = [row for row in absent if row in self._kills]
        held = await store.read(lambda db: queue.next_file(db, scope, kinds, absent, killed))
        # The languages follow the user's texts, and a pack may be installed at any time.
        if now >= self._packs_due and (held or self.missing_pack or not self._packs_due):
            await self._check_packs()
        if held is None:
            self.obstacles = {kind: one for kind, one in self.obstacles.items() if kind in paused}
        return held

    async def _check_packs(self) -> None:
        self._packs_due = self._env.monotonic() + _LOOK_AGAIN_SECONDS / 2
        names, lacking = {SPEECH: self._model}, list[str]()
        with suppress(Missing, ProcessKilled):  # The first scan reports it.
            found = await self.engines.find_tesseract()
            names[SCAN], missing, lacking = "+".join(sorted(found.packs)), found.missing, found.lacking
            self.missing_pack = Obstacle(str(missing), missing.command) if missing else None
        try:
            # An upgrade and another engine offer all files, since SQL cannot tell which a request refuses.
            if await self._store.write(partial(queue.note_engines, names=names, lacking=lacking)):
                refused = await self._store.read(self._refused_offers)
                await self._store.write(partial(queue.withdraw_offers, versions=refused))
        except DomainError as error:
            if error.code != ErrorCode.NO_ROOM:  # The next file reports that.
                raise

    def _refused_offers(self, db: sqlite3.Connection) -> dict[Cid, bool]:
        """List the offered versions that a request would refuse, and whether each has a transcript."""
        files = (get_row(db, row) for row in queue.queued_rows(db, self._scope(), offered=True))
        return {
            held.record.id: has_transcript(db, held)
            for held in files
            if held and refusal_of(db, held, stored_words(db, held.record))
        }

    def _postpone(self, what: str | int, longest: float) -> None:
        """Pause a kind or a file, four times as long after each failure."""
        seconds = min(_LOOK_AGAIN_SECONDS * 4 ** self._failures[what], longest)
        self._failures[what] += seconds < longest
        self._paused_until[what] = self._env.monotonic() + seconds

    async def _take(self, held: StoredRecord) -> None:
        kind = recognition_kind_of(held.record) or SCAN
        job, no_words = await self._store.read(partial(queue.job_of, held=held)), None
        needs_yes = False
        try:
            problem, no_words = await self._recognise(held, job)
        except NoSound:
            problem, no_words = None, "it has no sound"
        except WriteConflict:
            return
        except Missing as error:
            self.obstacles[kind] = Obstacle(str(error), error.command)
            self._postpone(kind, _LOOK_AGAIN_SECONDS)
            return
        except ModelError as error:
            self.obstacles[kind] = Obstacle(str(error))
            log.event("recognition.model_failed", LogLevel.WARNING, error=str(error))
            self._postpone(kind, _MODEL_PAUSE_SECONDS)
            return
        except ProcessKilled:
            log.event("recognition.killed", LogLevel.WARNING, item=cid_text(held.record.item_id))
            self._kills[held.rowid] += 1
            if self._kills[held.rowid] < _MAX_KILLS:
                self._postpone(held.rowid, _FILE_PAUSE_SECONDS)
                return
            problem = _KILLED
        except FileFailed as error:
            problem, needs_yes = str(error), isinstance(error, _NeedsYes)
        except (LookupError, OriginalChanged, BadManifest, BadChunk):
            problem = "its content has changed or is damaged on this computer"
        except DomainError as error:
            if not await self._store.read(lambda db: is_complete(db, held.rowid)):
                self._postpone(held.rowid, _FILE_PAUSE_SECONDS)
                return
            if error.code == ErrorCode.NO_ROOM:
                self.obstacles[kind] = Obstacle(error.message)
                self._postpone(kind, _FILE_PAUSE_SECONDS)
                return
            # A role can change back, and a removal be finished. Until then the queue passes over the file.
            if not await self._store.read(partial(queue.is_in_scope, held=held, scope=self._scope())):
                return
            problem = error.message
        except Exception as error:  # A bug must not stop the queue at this file.
            log.failure("recognition.failed", error)
            problem = "pkn failed on it; its log says how"
        finally:
            self.current = None
        if problem is not None:
            log.event("recognition.failed", LogLevel.INFO, item=cid_text(held.record.item_id), why=problem)
        job = job._replace(problem=problem, no_words=no_words)
        await self._store.write(partial(queue.note_outcome, held=held, job=job, offer=needs_yes))

    async def _recognise(
        self, held: StoredRecord, job: queue.RecognitionJob
    ) -> tuple[str | None, str | None]:
        """Recognise what is due of a file. Return why words are missing, or else why it has none."""
        version, item = held.record, body_of(held.record)

        def read(db: sqlite3.Connection) -> tuple[ItemState, RecognisedText, bool]:
            return state_of(db, version.item_id), stored_words(db, version), has_transcript(db, held)

        def is_allowed(db: sqlite3.Connection) -> None:
            if has_lost_words(db, version) or (
                job.asked and has_erasure(db, version, stored_words(db, version))
            ):
                raise FileFailed(ERASED)
            # A reading that found nothing leaves no record. So the first one here may be a further one.
            erasures = TeamErasures(db, self._publisher.people)
            if erasures.after(version) not in (b"", job.agreed) and not (
                job.agreed is None and erasures.is_new_upload(version)
            ):
                refusal = refusal_of(db, held, stored_words(db, version))
                raise FileFailed(refusal) if refusal else _NeedsYes(NEEDS_YES)

        state, words, is_transcribed = await self._store.read(read)
        if version.id not in state.heads:
            raise WriteConflict
        if is_transcribed or (payload := item.payload) is None:
            return None, None
        if words.is_complete and not job.asked:
            return (job.problem or GAPS) if words.has_gaps else None, None
        if payload.type in _WITHOUT_DECODER:
            return _WITHOUT_DECODER[payload.type], None
        await self._store.read(is_allowed)
        await self._contents.need(held, _FETCH_SECONDS)
        if payload.type == PLAIN_BYTES:
            head = await asyncio.to_thread(lambda: part_reader(self._store, payload)(0, HEAD_BYTES))
            if await asyncio.to_thread(media_type, head, item.name or "", whole=False) == PLAIN_BYTES:
                return UNKNOWN_FORMAT, None
            return "its format was unknown when it was added; upload it again", None
        kind, secrets, problems = recognition_kind_of(version), list[str](), list[str]()
        self.current = item.title, None

        async def steps_of(start: int, stop: int | None) -> AsyncGenerator[Step, None]:
            async with aclosing(self.engines.steps(kind, payload, start, stop)) as steps:
                async for step in steps:
                    self.obstacles.pop(kind or SCAN, None)
                    self.current = item.title, step.share
                    problems.extend([step.problem] if step.problem else [])
                    yield step

        if job.asked and words.parts:
            reading, preconditions = max(words.reading + 1, self._env.now()), (same_heads(state), is_allowed)
            await replace_words(
                self._publisher, version, words, reading, steps_of, secrets.append, *preconditions
            )
        else:
            async with aclosing(steps_of(words.end, None)) as steps:
                await write_steps(
                    self._publisher, state, version, words.end, steps, secrets.append, is_allowed
                )
        if secrets:
            return f"a passage looks like {secrets[0]}, and was left out", None
        if problems:
            return problems[0] + (f" ({len(problems):,} such pages)" if problems[1:] else ""), None
        words, typed = await self._store.read(
            lambda db: (stored_words(db, version), document_text(db, held.rowid, most=1))
        )
        if words.has_gaps or words.paragraphs or (payload.type == PDF and (typed is None or typed.text)):
            return GAPS if words.has_gaps else None, None
        return None, f"no {'speech' if kind == SPEECH else 'writing'} was found in it"
