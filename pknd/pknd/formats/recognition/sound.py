"""The sound of a recording or film, in windows for Whisper. An installed ffmpeg decodes it from a pipe."""

from __future__ import annotations

import re
from collections.abc import Callable, Generator, Iterator
from contextlib import closing
from functools import partial
from itertools import chain, islice

import numpy as np

from pknd.formats.capture.files.media_types import BOXES
from pknd.formats.capture.traces.boxes import Box, boxes
from pknd.formats.capture.traces.changes import BadFormat, Read
from pknd.formats.recognition.programs import FileFailed, NoSound, Runner, UnknownFormat
from pknd.formats.recognition.steps import WINDOW_SECONDS

RATE = 16_000
"""Samples a second, of 16 bits each."""
COUNT_BYTES = 4
"""Whisper's reply begins with the count of the samples that it is done with."""
_CHUNK_BYTES = 256 * 1024
_MAX_INDEX_BYTES = 64 * 1024 * 1024
_FORMATS = "aac,aiff,amr,asf,avi,caf,flac,flv,matroska,mov,mp3,mpeg,mpegts,ogg,wav"
"""No playlists, which name other files and addresses."""
_INPUT = f"-nostdin -v quiet -protocol_whitelist pipe -format_whitelist {_FORMATS} -threads 1 -i pipe:0"
_MAX_TRACKS = 8
_SILENT = 32
"""Of 32,768."""
_CONTAINERS = (b"trak", b"mdia", b"minf", b"stbl")
_OFFSET_TYPES = {b"stco": ">u4", b"co64": ">u8"}


def windows(
    runner: Runner,
    ffmpeg: str,
    read: Read,
    size: int,
    start: int,
    stop: int | None,
    hear: Callable[[bytes], bytes],
    left_out: Callable[[str], None],
) -> Iterator[tuple[int, int, bytes]]:
    """Yield the first second, the end and the words of each window. Raises FileFailed or NoSound.

    `left_out` is told if some tracks are not heard.
    """
    tracks = _tracks(runner, ffmpeg, read, size)
    mixed = partial(_mixed_windows, runner, ffmpeg, read, size, start, stop, hear)
    with closing(mixed(tracks)) as found:
        try:
            first = list(islice(found, 1))
        except UnknownFormat:
            if len(tracks) == 1:
                raise
            # An iPhone adds a spatial track, for which ffmpeg has no decoder.
            left_out(
                f"pkn heard only the first of its {len(tracks)} sound tracks, since one has an unknown format"
            )
            yield from mixed(tracks[:1])
        else:
            yield from chain(first, found)


def _mixed_windows(
    runner: Runner,
    ffmpeg: str,
    read: Read,
    size: int,
    start: int,
    stop: int | None,
    hear: Callable[[bytes], bytes],
    tracks: list[int],
) -> Generator[tuple[int, int, bytes], None, None]:
    # The first filter fills gaps in a film's sound, so that samples count its time.
    filters = f"aresample={RATE}:async=1:first_pts=0,aformat=channel_layouts=stereo"
    graph = "".join(f"[0:a:{track}]{filters}[t{track}];" for track in tracks)
    graph += "".join(f"[t{track}]" for track in tracks) + f"amix={len(tracks)}"
    stretch = f"-ss {start}" + (f" -to {stop}" if stop else "")
    command = f"{_INPUT} -filter_complex_threads 1 -filter_complex {graph} -vn {stretch} -f s16le pipe:1"
    whole, samples, at, is_silent = 2 * RATE * WINDOW_SECONDS, b"", start * RATE, True
    with runner.running([ffmpeg, *command.split()], _in_order(read, size)) as output:
        while samples := samples + _mono(output.read(2 * (whole - len(samples)))):
            is_silent = is_silent and np.frombuffer(samples, "<i2").max() <= _SILENT
            reply = hear(samples)
            count = max(min(int.from_bytes(reply[:COUNT_BYTES], "big"), len(samples) // 2), RATE)
            yield at // RATE, (at + count) // RATE, reply[COUNT_BYTES:]
            samples, at = samples[2 * count :], at + count
    if is_silent and not (start or stop):
        raise FileFailed("its sound is silent")


def _tracks(runner: Runner, ffmpeg: str, read: Read, size: int) -> list[int]:
    """List the sound tracks to mix, such as a call and the microphone, without translations."""
    # A spare track comes first. Without any, ffmpeg would take the picture.
    listing = "-f lavfi -i anullsrc -map 1 -map 0:a? -c copy -t 0 -map_metadata:g -1 -f ffmetadata pipe:1"
    with runner.running([ffmpeg, *_INPUT.split(), *listing.split()], _in_order(read, size)) as output:
        streams = output.read(_CHUNK_BYTES).split(b"\n[STREAM]")[2:][:_MAX_TRACKS]
    if not (languages := [re.findall(rb"\nlanguage=(?!und)(\w+)", stream) for stream in streams]):
        raise NoSound
    return [track for track, language in enumerate(languages) if language in ([], max(languages, key=bool))]


def _mono(stereo: bytes) -> bytes:
    """Mix two channels. A wrongly wired microphone gives them opposite signs, and their sum is silent."""
    left, right = np.frombuffer(stereo[: len(stereo) // 4 * 4], "<i2").reshape(-1, 2).T.astype(np.int64)
    return bytes(((left + right if left @ right >= 0 else left - right) // 2).astype("<i2").tobytes())


def _in_order(read: Read, size: int) -> Iterator[bytes]:
    """Yield a file so that ffmpeg need not seek. Seeking would need a decrypted copy on the disk."""
    if re.match(BOXES, read(0, 16), re.DOTALL):
        try:
            yield _index_for_front(read, size)
        except (BadFormat, ValueError) as error:
            raise FileFailed("it is damaged") from error
    for at in range(0, size, _CHUNK_BYTES):
        yield read(at, _CHUNK_BYTES)


def _index_for_front(read: Read, size: int) -> bytes:
    """Copy an MP4 file's index for a place before the file, if it is at the end, as cameras write it."""
    is_behind = False
    for box in boxes(read, 0, size):
        is_behind |= box.kind == b"mdat"
        if box.kind == b"moov":
            if not is_behind:
                break
            if box.end - box.at > _MAX_INDEX_BYTES:
                raise BadFormat
            index = bytearray(read(box.at, box.end - box.at))
            index[:4] = (len(index) if box.begin - box.at == 8 else 1).to_bytes(4, "big")
            _shift(index, Box(box.kind, 0, box.begin - box.at, len(index)), _CONTAINERS)
            return bytes(index)
    return b""


def _shift(index: bytearray, parent: Box, path: tuple[bytes, ...]) -> None:
    for box in boxes(lambda at, count: bytes(index[at : at + count]), parent.begin, parent.end):
        if path and box.kind == path[0]:
            _shift(index, box, path[1:])
        elif not path and (kind := _OFFSET_TYPES.get(box.kind)):
            offsets = np.frombuffer(memoryview(index)[box.begin + 8 : box.end], kind)
            offsets += len(index)
