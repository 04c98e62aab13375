"""Recognition of speech: the daemon's side of the process that runs Whisper. All methods block."""

from collections.abc import Iterator
from pathlib import Path

from pkn_protocol.amounts import format_duration
from pkn_protocol.records.recognised import Paragraph
from pknd.base.libraries.catalogue import explain_absent_ctranslate2
from pknd.base.libraries.probe import DiagnosingWorker
from pknd.base.programs import find_program
from pknd.base.worker import ONE_THREAD_ENVIRONMENT, ProcessKilled, WorkerFailed
from pknd.formats.hub.download import (
    CONFIG_FILE,
    TOKENIZER_FILE,
    WEIGHTS_FILE,
    ModelError,
    PublishedModel,
    raise_failure,
)
from pknd.formats.media.reader import RangeReader
from pknd.formats.recognition.programs import (
    MissingDependency,
    ProgramRunner,
    RecognitionFailed,
    install_command,
)
from pknd.formats.recognition.sound import transcribe_windows
from pknd.formats.recognition.steps import WINDOW_SECONDS, RecognitionStep

_TOKENIZER_DIGEST = "27fc476bfe7f17299480be2273fc0608e4d5a99aba2ab5dec5374b4482d1a566"
WHISPER_MODELS = {
    name: PublishedModel(
        f"openai/whisper-{name}",
        revision,
        {CONFIG_FILE: config, TOKENIZER_FILE: _TOKENIZER_DIGEST, WEIGHTS_FILE: weights},
    )
    for name, revision, config, weights in (
        (
            "tiny",
            "169d4a4341b33bc18d8881c4b69c2e104e1cc0af",
            "ffdccec4f3211f4c63310f2b7098f309fe70f3952cedc5e4d11e43f5b2379b98",
            "7ebd0e69e78190ffe1438491fa05cc1f5c1aa3a4c4db3bc1723adbb551ea2395",
        ),
        (
            "base",
            "e37978b90ca9030d5170a5c07aadb050351a65bb",
            "a153c53883a6799b6f056b4a8d1a515c9926d03994682ba88a7616618d7da0c1",
            "07cadb9f25677c8d50df603e66a98fbd842cce45047139baeb16e6219a1e807b",
        ),
        (
            "small",
            "973afd24965f72e36ca33b3055d56a652f456b4d",
            "e6a2b489da1b5aed65a8eb8d1e7466fa867ad5643a8bc138ba708bd56b2875c4",
            "1d7734884874f1a1513ed9aa760a4f8e97aaa02fd6d93a3a85d27b2ae9ca596b",
        ),
    )
}
_MAX_RECORDING_SECONDS = 12 * 3600
_WINDOW_TIMEOUT_SECONDS = 900.0
"""Time limit for transcribing one window (up to half a minute) of sound.

The work takes only a few seconds of CPU time, but runs at low priority.
"""
_WORKER_IDLE_TIMEOUT_SECONDS = 60.0


def find_ffmpeg() -> str:
    """Return the path of ffmpeg. Raise `MissingDependency` if ffmpeg or CTranslate2 is not installed."""
    if reason := explain_absent_ctranslate2():
        raise MissingDependency(f"speech is not recognised, because {reason}")
    if (program := find_program("ffmpeg")) is None:
        raise MissingDependency("recordings need the program ffmpeg", install_command("ffmpeg"))
    return program


class Whisper:
    """Client of the process that runs a Whisper model. The process ends when it is idle."""

    def __init__(self, runner: ProgramRunner, ffmpeg: str, folder: Path, converted_models: Path) -> None:
        self._runner = runner
        self._ffmpeg = ffmpeg
        self._has_ever_transcribed = False
        self.worker = DiagnosingWorker(
            "pknd.formats.recognition.whisper",
            str(folder),
            str(converted_models),
            seconds=_WINDOW_TIMEOUT_SECONDS,
            idle_seconds=_WORKER_IDLE_TIMEOUT_SECONDS,
            environment=ONE_THREAD_ENVIRONMENT,
        )

    def recognise(
        self, read: RangeReader, size: int, start: int, stop: int | None, duration_ms: int | None
    ) -> Iterator[RecognitionStep]:
        """Transcribe a file from second `start` to second `stop`, yielding the result of each window.

        Raise `RecognitionFailed`, `NoSound` or `ModelError` on failure.
        """
        end = start
        problems = list[str]()
        results = transcribe_windows(
            self._runner, self._ffmpeg, read, size, start, stop, self._transcribe, problems.append
        )
        for window_start, end, encoded_text in results:
            if window_start >= _MAX_RECORDING_SECONDS:
                raise RecognitionFailed(
                    f"pkn recognises only its first {_MAX_RECORDING_SECONDS // 3600} hours"
                )
            text = encoded_text.decode(errors="replace")
            yield RecognitionStep(
                [Paragraph(window_start, text)],
                end,
                min(1000 * end / duration_ms, 1) if duration_ms else None,
            )
        if not stop and 2 * end + WINDOW_SECONDS < (seconds := (duration_ms or 0) // 1000):
            problems.append(f"its sound ends at {format_duration(end)} of {format_duration(seconds)}")
        if problems and not stop:
            yield RecognitionStep([], end + 1, 1, "; ".join(problems))

    def _transcribe(self, samples: bytes) -> bytes:
        try:
            reply = self.worker.ask(samples, raise_failure)
        except WorkerFailed as error:
            if self._has_ever_transcribed and isinstance(error, ProcessKilled):
                raise
            # A model that has worked before must not hold up the other files.
            failure = RecognitionFailed if self._has_ever_transcribed else ModelError
            raise failure(f"the model's process failed ({error})") from error
        self._has_ever_transcribed = True
        return reply
