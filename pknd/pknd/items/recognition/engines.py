"""The OCR and transcription engines (tesseract and Whisper) of one recognition session."""

import asyncio
import sqlite3
from collections.abc import AsyncGenerator, Callable, Generator
from pathlib import Path

from pkn_protocol.records.model import Payload
from pkn_protocol.records.recognised import SCAN, SPEECH
from pknd.base.threads import background_threads
from pknd.formats.hub.download import ModelDownload
from pknd.formats.media.reader import MediaReader
from pknd.formats.recognition.programs import ProgramRunner
from pknd.formats.recognition.scans import Tesseract
from pknd.formats.recognition.speech import WHISPER_MODELS, Whisper, find_ffmpeg
from pknd.formats.recognition.steps import RecognitionStep
from pknd.items.contents.parts import make_range_reader
from pknd.storage.config.settings import Config
from pknd.storage.environment import Environment
from pknd.storage.home import Home
from pknd.storage.store.index.index import language_totals

_MIN_TEXTS_PER_LANGUAGE, _MIN_LANGUAGE_LENGTH_FRACTION, _MAX_LANGUAGES = 3, 0.1, 3
"""Thresholds for choosing the OCR languages from the languages of the stored texts.

A language needs a minimum number of texts, and a minimum share of all stored text. The number of languages is
limited, because each language makes tesseract slower.
"""


class RecognitionEngines:
    """Runner of tesseract and Whisper in a background thread. Each engine is set up when first needed."""

    def __init__(self, env: Environment, config: Callable[[], Config]) -> None:
        self._store = env.store
        self._converted_models = Home(env.home).models / "speech"
        self._config = config
        self._thread = background_threads(1, "pkn-recognise")
        self._program_runner = ProgramRunner()
        self._reader = MediaReader(raises_kills=True)
        self._tesseract: Tesseract | None = None
        self._whisper: Whisper | None = None
        self.download: ModelDownload | None = None

    async def recognise(
        self, kind: str | None, payload: Payload, start: int, stop: int | None
    ) -> AsyncGenerator[RecognitionStep]:
        """Run OCR or transcription on a file's pages or seconds from `start` to `stop`.

        Yield the words of one page, or of one window of sound, at a time. Errors of the engines and of
        `make_range_reader` are not caught here.
        """
        if kind == SPEECH and self._whisper is None:
            self._whisper = Whisper(
                self._program_runner,
                await self._in_thread(find_ffmpeg),
                await self._fetch_speech_model(),
                self._converted_models,
            )
        steps = self._recognise_blocking(kind, payload, start, stop)
        try:
            while (step := await self._in_thread(lambda: next(steps, None))) is not None:
                yield step
        finally:
            # After a cancellation, this call stays queued until `close` has ended the step in progress.
            self._thread.submit(steps.close)

    async def close(self) -> None:
        self._program_runner.close()
        workers = [component.worker for component in (self._whisper, self.download) if component is not None]
        for close in (self._reader.close, *(worker.close for worker in workers), self._thread.shutdown):
            await asyncio.to_thread(close)

    def _recognise_blocking(
        self, kind: str | None, payload: Payload, start: int, stop: int | None
    ) -> Generator[RecognitionStep]:
        read = make_range_reader(self._store, payload)
        size = payload.size
        if kind == SCAN:
            yield from (self._tesseract or self._find_tesseract()).recognise(
                payload.type, read, size, start, stop
            )
        elif self._whisper is not None:
            facts = self._reader.read_facts(payload.type, read, size, text=False)
            yield from self._whisper.recognise(read, size, start, stop, facts.duration_ms if facts else None)

    async def find_tesseract(self) -> Tesseract:
        """Search again for tesseract and its language packs.

        Raises MissingDependency if tesseract is not usable.
        """
        return await self._in_thread(self._find_tesseract)

    def _find_tesseract(self) -> Tesseract:
        languages = self._config().scan_languages or self._store.read_blocking(self._choose_languages)
        self._tesseract = Tesseract(self._program_runner, self._reader, languages)
        return self._tesseract

    def _choose_languages(self, db: sqlite3.Connection) -> tuple[str, ...]:
        """List the languages for OCR: first the setting `lang`, then languages common in the stored texts."""
        totals_per_language = language_totals(db)
        min_length = _MIN_LANGUAGE_LENGTH_FRACTION * sum(length for _, _, length in totals_per_language)
        common_languages = [
            lang
            for lang, text_count, length in totals_per_language
            if lang and text_count >= _MIN_TEXTS_PER_LANGUAGE and length >= min_length
        ]
        return tuple(dict.fromkeys((self._config().lang, *common_languages)))[:_MAX_LANGUAGES]

    async def _fetch_speech_model(self) -> Path:
        """Return the folder of the configured speech model, downloading the model if needed."""
        config = self._config()
        if (model := WHISPER_MODELS.get(config.speech_model)) is None:
            return Path(config.speech_model)
        self.download = download = ModelDownload(config.proxy)
        folder = await self._in_thread(lambda: download.fetch_model(model))
        self.download = None
        return folder

    async def _in_thread[T](self, work: Callable[[], T]) -> T:
        return await asyncio.get_running_loop().run_in_executor(self._thread, work)
