"""The sandboxed process that runs Whisper. Its argument is a folder with a model in Hugging Face's format.

A request is up to 30 seconds of samples. The reply is the number of samples that were transcribed, followed
by their text.
"""

import json
import os
import sys
import zlib
from functools import partial
from itertools import groupby
from pathlib import Path
from typing import Any, NamedTuple

import ctranslate2
import numpy as np

from pkn_system import system
from pknd.base.worker import Pipes
from pknd.formats.hub.converted import load_converted
from pknd.formats.hub.download import CONFIG_FILE, FAILED, TOKENIZER_FILE, WEIGHTS_FILE
from pknd.formats.hub.tensors import Floats
from pknd.formats.recognition.model_conversion import convert_model, load_vocabulary
from pknd.formats.recognition.programs import NICENESS
from pknd.formats.recognition.steps import WINDOW_SECONDS
from pknd.formats.recognition.timestamps import measure_finished_part
from pknd.formats.recognition.windows import SAMPLE_COUNT_BYTES, SAMPLE_RATE

_MAX_MEMORY_BYTES = 6 * 1024**3
"""Limit on the process's address space. It is enough even for a large model."""
_FRAME_SAMPLES = 400
_HOP_SAMPLES = 160
_MAX_SILENT_AMPLITUDE = 1e-3
"""The highest amplitude that counts as silence, where 1 is full volume. Silence is not transcribed."""
_MAX_NO_SPEECH_PROBABILITY, _MIN_TRANSCRIPT_LOG_LIKELIHOOD, _MAX_TEXT_COMPRESSION_RATIO = 0.6, -1.0, 2.4
"""Thresholds for detecting the words that Whisper invents or repeats in silence and background noise.

The values are those that Whisper's authors use.
"""
_MAX_HALLUCINATED_TEXT_BYTES = 60
"""Length up to which a transcript is doubted even if Whisper is confident of it.

Whisper can be confident of a short invented phrase, such as "Thanks for watching!".
"""
_NO_REPEAT_OPTIONS = {"no_repeat_ngram_size": 4, "repetition_penalty": 1.2}
"""Options that suppress repetition, for a second try after a repetitive result.

The first try does without them, since they would alter words that the speaker really repeats.
"""
_MIN_WINDOW_ADVANCE_SAMPLES = 3 * SAMPLE_RATE
"""Least distance from the start of a window without speech to the start of the next window.

This limits how often the same sound is transcribed.
"""
_PRINTABLE_BYTES = [*range(33, 127), *range(161, 173), *range(174, 256)]
_BYTE_BY_CHAR = {chr(byte): byte for byte in _PRINTABLE_BYTES} | {
    chr(256 + number): byte for number, byte in enumerate(sorted({*range(256)} - {*_PRINTABLE_BYTES}))
}
"""Table for decoding tokens, in which the tokenizer writes each byte as a printable character."""


class WindowTranscript(NamedTuple):
    """The transcript of one window of sound, with the model's confidence in it."""

    sentences: list[bytes]
    samples_done: int
    """How many samples, from the window's start, the sentences cover."""
    no_speech_probability: float
    likelihood: float


class WhisperModel:
    """A Whisper model, converted for CTranslate2 and loaded into memory."""

    def __init__(self, folder: Path, converted_models: Path) -> None:
        config = json.loads((folder / CONFIG_FILE).read_bytes())
        tokens = load_vocabulary(folder / TOKENIZER_FILE)
        self._first_timestamp_id = 1 + next(
            number for number, spelling in tokens.items() if spelling == "<|notimestamps|>"
        )
        weights = folder / WEIGHTS_FILE
        self._whisper = load_converted(
            converted_models / _stamp_of(weights),
            partial(convert_model, config, tokens, weights),
            lambda converted: ctranslate2.models.Whisper(
                str(converted), compute_type="auto", intra_threads=1
            ),
        )
        self._mel_filter_bank = _mel_filters(config["num_mel_bins"])

    def handle_request(self, request: bytes) -> bytes:
        samples = decode_samples(request)
        if np.abs(samples).max() <= _MAX_SILENT_AMPLITUDE:
            return len(samples).to_bytes(SAMPLE_COUNT_BYTES, "big")
        transcript = self.transcribe(samples)
        sentences = (
            sentence for sentence, _ in groupby(transcript.sentences) if not _is_repetition(sentence)
        )
        text = b" ".join(sentences)
        is_doubtful = (
            transcript.likelihood < _MIN_TRANSCRIPT_LOG_LIKELIHOOD
            or len(text) <= _MAX_HALLUCINATED_TEXT_BYTES
        )
        if (transcript.no_speech_probability > _MAX_NO_SPEECH_PROBABILITY and is_doubtful) or _is_repetition(
            text
        ):
            return max(transcript.samples_done, _MIN_WINDOW_ADVANCE_SAMPLES).to_bytes(
                SAMPLE_COUNT_BYTES, "big"
            )
        return transcript.samples_done.to_bytes(SAMPLE_COUNT_BYTES, "big") + text

    def transcribe(self, samples: Floats) -> WindowTranscript:
        """Transcribe a window of sound.

        The model is asked for timestamps, since it often stops after one sentence if it writes none.
        """
        whisper = self._whisper
        encoded = whisper.encode(ctranslate2.StorageView.from_array(self._mel_spectrogram(samples)))
        task = (
            [whisper.detect_language(encoded)[0][0][0], "<|transcribe|>"] if whisper.is_multilingual else []
        )
        for options in ({}, _NO_REPEAT_OPTIONS):
            [result] = whisper.generate(
                encoded,
                [["<|startoftranscript|>", *task]],
                beam_size=1,
                return_scores=True,
                return_no_speech_prob=True,
                **options,
            )
            transcript = self._parse_result(result, len(samples))
            if transcript.no_speech_probability > _MAX_NO_SPEECH_PROBABILITY or not _is_repetition(
                b" ".join(transcript.sentences)
            ):
                break
        return transcript

    def _parse_result(self, result: Any, sample_count: int) -> WindowTranscript:
        ticks = [number - self._first_timestamp_id for number in result.sequences_ids[0]]
        token_count, samples_done = measure_finished_part(ticks, sample_count)
        sentences = [
            bytes(_BYTE_BY_CHAR[char] for token in group for char in token).strip()
            for is_special, group in groupby(
                result.sequences[0][:token_count], lambda token: token.startswith("<|")
            )
            if not is_special
        ]
        return WindowTranscript(sentences, samples_done, result.no_speech_prob, result.scores[0])

    def _mel_spectrogram(self, samples: Floats) -> Floats:
        """Compute the logarithmic mel spectrogram that the model was trained on."""
        padded = np.pad(
            np.pad(samples, (0, SAMPLE_RATE * WINDOW_SECONDS - len(samples))), _FRAME_SAMPLES // 2, "reflect"
        )
        frames = np.lib.stride_tricks.sliding_window_view(padded, _FRAME_SAMPLES)[::_HOP_SAMPLES][:-1]
        power = np.abs(np.fft.rfft(frames * np.hanning(_FRAME_SAMPLES + 1)[:-1].astype(np.float32))) ** 2
        levels = np.log10(np.maximum(self._mel_filter_bank @ power.T, 1e-10))
        return np.ascontiguousarray([(np.maximum(levels, levels.max() - 8) + 4) / 4], np.float32)


def decode_samples(sound: bytes) -> Floats:
    """Scale samples of 16 bits to the model's range, from -1 to 1."""
    return np.frombuffer(sound, "<i2").astype(np.float32) / np.float32(32768)


def _is_repetition(text: bytes) -> bool:
    return len(text) > _MAX_TEXT_COMPRESSION_RATIO * len(zlib.compress(text))


def _mel_filters(count: int) -> Floats:
    """Build the mel filter bank: `count` triangular filters of equal area.

    The filters are spaced on Slaney's mel scale, which is linear up to 1 kHz and logarithmic above.
    """
    step = np.log(6.4) / 27
    mels = np.linspace(0, 15 + np.log(SAMPLE_RATE / 2000) / step, count + 2)
    corner_frequencies = np.where(mels < 15, mels * 200 / 3, 1000 * np.exp((mels - 15) * step))
    frequencies = np.fft.rfftfreq(_FRAME_SAMPLES, 1 / SAMPLE_RATE)
    triangles = (corner_frequencies[index : index + 3] for index in range(count))
    return np.array(
        [np.interp(frequencies, triangle, [0, 2 / (triangle[2] - triangle[0]), 0]) for triangle in triangles],
        np.float32,
    )


def _stamp_of(weights: Path) -> str:
    """Name a model by its file's size and time, since hashing it would take as long as converting it."""
    stat = weights.stat()
    return f"{stat.st_size}-{stat.st_mtime_ns}"


def serve(pipes: Pipes, folder: str, converted_models: str) -> None:
    system.limit_resources(os.getpid(), NICENESS, _MAX_MEMORY_BYTES)
    try:
        model = WhisperModel(Path(folder), Path(converted_models))
        # Libraries load some parts at their first use, which confinement would forbid.
        np.fft.rfft(np.zeros(_FRAME_SAMPLES, np.float32))
    # The libraries raise plain exceptions.
    except Exception as error:
        cause = error.strerror if isinstance(error, OSError) else "it is damaged, or no Whisper model"
        pipes.send(FAILED, f"the model in {folder} cannot be loaded: {cause}".encode(errors="replace"))
        # The daemon reads only after it has written.
        pipes.serve(lambda _: b"")
        return
    system.trim_heap()
    system.confine(_MAX_MEMORY_BYTES)
    pipes.serve(model.handle_request)


if __name__ == "__main__":
    serve(Pipes.to_daemon(), *sys.argv[1:])
