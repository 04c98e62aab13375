"""Recognition beside its bare engines. The large size adds the memory that an hour's recording needs.

`PKN_BENCH_RECOGNITION` names a folder with `speech/` (recordings) and `scans/` (PDFs of pictures).
One member recognises, and a colleague without engines searches. Bare tesseract gets the pages from
pdftoppm. Bare Whisper is pkn's converted model in this process, without a filter for silence or repetition.

The colleague searches each word of four letters or more that the bare engine gave, in quotes. pkn's CPU time
is that of the daemon with its children, from the setting until they rest. The usual inputs are test files of
OCRmyPDF (`c02-22`, `ccitt`, `linn`, `skew`) and of faster-whisper (`hotwords`, `jfk` and
`stereo_diarization`, joined and repeated).
"""

import os
import re
import resource
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory

import psutil

from bench.cpu import seconds_of, wait_for_rest
from bench.daemons import ask, pid_of
from bench.report import Figure, Skipped
from bench.sizes import SIZE
from pkn_protocol.control.status import STATUS
from pknd.base.worker import ONE_THREAD_ENVIRONMENT
from pknd.formats.hub.download import ModelDownload
from pknd.formats.recognition.speech import WHISPER_MODELS
from tests.support.harness import Node, running

_WORD = re.compile(r"[^\W\d_]{4,}")
_MAX_POLLS = 20_000


def run() -> Iterator[Figure]:
    inputs = Path(os.environ.get("PKN_BENCH_RECOGNITION") or "absent").resolve()
    if not inputs.is_dir():
        raise Skipped("PKN_BENCH_RECOGNITION names no folder")
    os.environ.update(ONE_THREAD_ENVIRONMENT)
    with TemporaryDirectory() as name:
        folder, scans = Path(name), sorted(inputs.glob("scans/*.pdf"))
        recordings = sorted(inputs.glob("speech/*"))
        minutes = _joined(recordings, folder, 6)
        yield from _beside("scans", scans, lambda: _bare_tesseract(scans, folder), folder)
        yield from _beside("six minutes, base model", [minutes], lambda: _bare_whisper(minutes), folder)
        if SIZE != "large":
            return
        peaks = []
        for file in (_joined(recordings, folder, 60), minutes):
            with running(node := Node(file.stem, folder)):
                node.pkn("publish", str(file))
                node.pkn("config", "set", "speech_model", "tiny")
                peaks.append(_recognise(node, "mine"))
        yield Figure("an hour, tiny model: most memory", peaks[0], "MiB", beside=("six minutes", peaks[1]))


def _joined(recordings: Sequence[Path], folder: Path, minutes: int) -> Path:
    """Join recordings, and repeat them up to a length."""
    once, file = folder / "once.wav", folder / f"talk{minutes}.m4a"
    if not once.exists():
        sources = [word for one in recordings for word in ("-i", str(one))]
        _output(
            "ffmpeg",
            *sources,
            "-filter_complex",
            f"concat={len(recordings)}:v=0:a=1",
            "-ac",
            "1",
            "-ar",
            "16000",
            once,
        )
    _output("ffmpeg", "-stream_loop", "-1", "-i", once, "-t", str(60 * minutes), "-aac_coder", "fast", file)
    return file


def _beside(name: str, files: Sequence[Path], bare: Callable[[], str], folder: Path) -> Iterator[Figure]:
    began = _own_seconds()
    words = {word.lower() for word in _WORD.findall(bare().replace("-\n", ""))}
    bare_seconds = _own_seconds() - began
    with _team(folder / name[:3]) as (anna, bruno):
        for file in files:
            anna.pkn("publish", str(file), "--to", "aero", "--title", "File")
        wait_for_rest(pid := pid_of(anna), pid_of(bruno), pause=2)
        began = seconds_of(pid)
        _recognise(anna, "mine")
        wait_for_rest(pid, pid_of(bruno), pause=2)
        yield Figure(
            f"{name}: CPU time", seconds_of(pid) - began, "s", beside=("the bare engine", bare_seconds)
        )
        # Quotes allow no correction of the spelling.
        found = sum(bool(ask(bruno.control, f'"{word}"')["hits"]) for word in words)
        yield Figure(
            f"{name}: words that a colleague finds", found, "", beside=("the bare engine's", len(words))
        )


@contextmanager
def _team(folder: Path) -> Iterator[tuple[Node, Node]]:
    anna, bruno = Node("Anna", folder), Node("Bruno", folder)
    with running(anna), running(bruno):
        anna.pkn("team", "new", "aero")
        bruno.pkn("join", anna.pkn("invite", "--team", "aero")["invitation"])
        yield anna, bruno


def _recognise(node: Node, files: str) -> float:
    """Recognise all files. Return the most memory of the daemon with its children, in MiB."""
    node.pkn("config", "set", "recognise", files)
    daemon, most = psutil.Process(pid_of(node)), 0
    for poll in range(_MAX_POLLS):
        with suppress(psutil.NoSuchProcess):
            most = max(most, sum(one.memory_info().rss for one in (daemon, *daemon.children())))
        if poll % 10 == 9 and (state := node.control.call(STATUS).recognition):
            if state.obstacles or state.failed:
                raise RuntimeError(str(state.obstacles or state.failed))
            if state.done == state.total:
                return most / 2**20
        time.sleep(0.2)
    raise RuntimeError("the recognition does not end")


def _bare_tesseract(scans: Sequence[Path], folder: Path) -> str:
    for file in scans:
        _output("pdftoppm", "-gray", "-r", "300", file, folder / file.stem)
    return "".join(_output("tesseract", page, "stdout").decode() for page in sorted(folder.glob("*.pgm")))


def _bare_whisper(file: Path) -> str:
    from pknd.formats.recognition.steps import WINDOW_SECONDS
    from pknd.formats.recognition.whisper import WhisperModel, decode_samples
    from pknd.formats.recognition.windows import SAMPLE_RATE

    model = WhisperModel(
        ModelDownload("system").fetch_model(WHISPER_MODELS["base"]), Path("build/bench-whisper")
    )
    # The same 16 bits as in pkn, which reads two channels. On noisy speech any difference moves the windows.
    as_in_pkn = "aformat=fltp:channel_layouts=stereo,pan=mono|c0=c0"
    samples = decode_samples(_output("ffmpeg", "-i", file, "-af", as_in_pkn, "-f", "s16le", "-"))
    sentences = list[bytes]()
    while len(samples):
        heard = model.transcribe(samples[: SAMPLE_RATE * WINDOW_SECONDS])
        sentences += heard.sentences
        samples = samples[max(heard.samples_done, SAMPLE_RATE) :]
    return b" ".join(sentences).decode(errors="replace")


def _output(*command: str | Path) -> bytes:
    return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, check=True).stdout


def _own_seconds() -> float:
    return sum(sum(resource.getrusage(who)[:2]) for who in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
