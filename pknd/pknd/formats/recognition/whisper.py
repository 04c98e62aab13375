"""The confined process that runs Whisper. Its argument is a folder with a model as Hugging Face has it.

A request is up to 30 seconds of samples. The reply is the count of those that are done with, and their words.
"""

from __future__ import annotations

import json
import os
import sys
import tempfile
import zlib
from itertools import groupby
from pathlib import Path
from typing import Any, NamedTuple

import ctranslate2
import numpy as np

from pkn_system import system
from pknd.base.worker import Pipes
from pknd.formats.hub.download import CONFIG, FAILED, TOKENIZER, WEIGHTS
from pknd.formats.hub.tensors import Floats
from pknd.formats.recognition.conversion import convert, vocabulary_of
from pknd.formats.recognition.programs import NICENESS
from pknd.formats.recognition.sound import COUNT_BYTES, RATE
from pknd.formats.recognition.steps import WINDOW_SECONDS
from pknd.formats.recognition.timestamps import finished

_MEMORY_BYTES = 6 * 1024**3
"""Address space, which also suffices for a large model."""
_FRAME, _HOP = 400, 160
_SILENT = 1e-3
"""Sound that never exceeds this share of the full scale is not given to the model."""
_MAX_NO_SPEECH, _MIN_LIKELIHOOD, _MAX_COMPRESSION = 0.6, -1.0, 2.4
"""In silence and hum Whisper invents words, or repeats them. These limits are those of its makers."""
_MAX_INVENTED_BYTES = 60
"""Whisper can be sure of a short invention, such as "Thanks for watching!"."""
_AGAINST_LOOPS = {"no_repeat_ngram_size": 4, "repetition_penalty": 1.2}
"""For a second try. In the first they would change what a speaker really says twice."""
_MIN_ADVANCE_SAMPLES = 3 * RATE
"""Bounds how often a moment without speech is heard."""
_PRINTABLE = [*range(33, 127), *range(161, 173), *range(174, 256)]
_BYTE_OF = {chr(byte): byte for byte in _PRINTABLE} | {
    chr(256 + number): byte for number, byte in enumerate(sorted({*range(256)} - {*_PRINTABLE}))
}
"""The tokenizer writes each byte as a printable character."""


class Heard(NamedTuple):
    """The sentences of a window's first `done` samples, and the model's opinion of them."""

    sentences: list[bytes]
    done: int
    no_speech: float
    likelihood: float


class Model:
    def __init__(self, folder: Path) -> None:
        config = json.loads((folder / CONFIG).read_bytes())
        tokens = vocabulary_of(folder / TOKENIZER)
        self._first_time = 1 + next(number for number, one in tokens.items() if one == "<|notimestamps|>")
        # This takes two seconds, and leaves no second copy of the model to keep up to date.
        with tempfile.TemporaryDirectory(prefix="pkn-whisper-") as converted:
            convert(config, tokens, folder / WEIGHTS, converted)
            self._whisper = ctranslate2.models.Whisper(converted, compute_type="auto", intra_threads=1)
        self._filters = _mel_filters(config["num_mel_bins"])

    def answer(self, request: bytes) -> bytes:
        samples = samples_of(request)
        if np.abs(samples).max() <= _SILENT:
            return len(samples).to_bytes(COUNT_BYTES, "big")
        heard = self.heard(samples)
        sentences = (one for one, _ in groupby(heard.sentences) if not _is_repetition(one))
        text = b" ".join(sentences)
        is_doubtful = heard.likelihood < _MIN_LIKELIHOOD or len(text) <= _MAX_INVENTED_BYTES
        if (heard.no_speech > _MAX_NO_SPEECH and is_doubtful) or _is_repetition(text):
            return max(heard.done, _MIN_ADVANCE_SAMPLES).to_bytes(COUNT_BYTES, "big")
        return heard.done.to_bytes(COUNT_BYTES, "big") + text

    def heard(self, samples: Floats) -> Heard:
        """Let the model time its sentences. Without times, it often stops after the first of them."""
        whisper = self._whisper
        encoded = whisper.encode(ctranslate2.StorageView.from_array(self._features(samples)))
        task = (
            [whisper.detect_language(encoded)[0][0][0], "<|transcribe|>"] if whisper.is_multilingual else []
        )
        for options in ({}, _AGAINST_LOOPS):
            [result] = whisper.generate(
                encoded,
                [["<|startoftranscript|>", *task]],
                beam_size=1,
                return_scores=True,
                return_no_speech_prob=True,
                **options,
            )
            heard = self._read(result, len(samples))
            if heard.no_speech > _MAX_NO_SPEECH or not _is_repetition(b" ".join(heard.sentences)):
                break
        return heard

    def _read(self, result: Any, count: int) -> Heard:
        ticks = [number - self._first_time for number in result.sequences_ids[0]]
        kept, done = finished(ticks, count)
        sentences = [
            bytes(_BYTE_OF[char] for token in group for char in token).strip()
            for is_special, group in groupby(result.sequences[0][:kept], lambda token: token.startswith("<|"))
            if not is_special
        ]
        return Heard(sentences, done, result.no_speech_prob, result.scores[0])

    def _features(self, samples: Floats) -> Floats:
        """Compute the logarithmic mel spectrogram that the model was trained on."""
        padded = np.pad(np.pad(samples, (0, RATE * WINDOW_SECONDS - len(samples))), _FRAME // 2, "reflect")
        frames = np.lib.stride_tricks.sliding_window_view(padded, _FRAME)[::_HOP][:-1]
        power = np.abs(np.fft.rfft(frames * np.hanning(_FRAME + 1)[:-1].astype(np.float32))) ** 2
        levels = np.log10(np.maximum(self._filters @ power.T, 1e-10))
        return np.ascontiguousarray([(np.maximum(levels, levels.max() - 8) + 4) / 4], np.float32)


def samples_of(sound: bytes) -> Floats:
    """Scale samples of 16 bits to the model's range, from -1 to 1."""
    return np.frombuffer(sound, "<i2").astype(np.float32) / np.float32(32768)


def _is_repetition(text: bytes) -> bool:
    return len(text) > _MAX_COMPRESSION * len(zlib.compress(text))


def _mel_filters(count: int) -> Floats:
    """Make triangles of equal area on Slaney's scale, which is linear up to 1 kHz and then logarithmic."""
    step = np.log(6.4) / 27
    mels = np.linspace(0, 15 + np.log(RATE / 2000) / step, count + 2)
    corners = np.where(mels < 15, mels * 200 / 3, 1000 * np.exp((mels - 15) * step))
    frequencies = np.fft.rfftfreq(_FRAME, 1 / RATE)
    triangles = (corners[at : at + 3] for at in range(count))
    return np.array(
        [np.interp(frequencies, one, [0, 2 / (one[2] - one[0]), 0]) for one in triangles], np.float32
    )


def serve(pipes: Pipes, folder: str) -> None:
    system.restrain(os.getpid(), NICENESS, _MEMORY_BYTES)
    try:
        model = Model(Path(folder))
        # Libraries load some parts at their first use, which confinement would forbid.
        np.fft.rfft(np.zeros(_FRAME, np.float32))
    # The libraries raise plain exceptions.
    except Exception as error:
        cause = error.strerror if isinstance(error, OSError) else "it is damaged, or no Whisper model"
        pipes.send(FAILED, f"the model in {folder} cannot be loaded: {cause}".encode(errors="replace"))
        # The daemon reads only after it has written.
        pipes.serve(lambda _: b"")
        return
    system.trim_heap()
    system.confine(_MEMORY_BYTES)
    pipes.serve(model.answer)


if __name__ == "__main__":
    serve(Pipes.to_daemon(), *sys.argv[1:])
