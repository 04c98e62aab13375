"""The sound of a recording or film, in windows for Whisper. An installed ffmpeg decodes it from a pipe."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import numpy as np

from pknd.formats.capture.traces.boxes import Box, boxes, is_boxes
from pknd.formats.capture.traces.changes import BadFormat, Read
from pknd.formats.recognition.programs import FileFailed, Runner

RATE = 16_000
"""Samples a second, of 16 bits each."""
WINDOW_SECONDS = 30
COUNT_BYTES = 4
"""Whisper's reply begins with the count of the samples that it is done with."""
_CHUNK_BYTES = 256 * 1024
_MOST_INDEX_BYTES = 64 * 1024 * 1024
_FORMATS = "aac,aiff,amr,asf,avi,caf,flac,flv,matroska,mov,mp3,mpeg,mpegts,ogg,wav"
"""No playlists, which name other files and addresses."""
_CONTAINERS = (b"trak", b"mdia", b"minf", b"stbl")
_OFFSET_TYPES = {b"stco": ">u4", b"co64": ">u8"}


def windows(
    runner: Runner, ffmpeg: str, read: Read, size: int, start: int, hear: Callable[[bytes], bytes]
) -> Iterator[tuple[int, int, bytes]]:
    """Yield the first second, the end and the words of each window from the second `start` on."""
    source = ("-protocol_whitelist", "pipe", "-format_whitelist", _FORMATS, "-threads", "1", "-i", "pipe:0")
    # ffmpeg takes this moment of silence if a film has no sound, and would fail otherwise.
    spare = ("-f", "lavfi", "-t", "0.1", "-i", f"anullsrc=r={RATE}:cl=mono")
    # The filter fills gaps in a film's sound, so that samples count its time.
    sound = ("-filter_threads", "1", "-af", "aresample=async=1:first_pts=0", "-ac", "1", "-ar", str(RATE))
    target = ("-vn", "-ss", str(start), *sound, "-f", "s16le", "pipe:1")
    whole, samples, at = 2 * RATE * WINDOW_SECONDS, b"", start * RATE
    with runner.running(
        [ffmpeg, "-nostdin", "-v", "quiet", *source, *spare, *target], _in_order(read, size)
    ) as output:
        while len(samples := samples + output.read(whole - len(samples))) >= 2:
            reply = hear(samples[: len(samples) // 2 * 2])
            count = max(min(int.from_bytes(reply[:COUNT_BYTES], "big"), len(samples) // 2), RATE)
            yield at // RATE, (at + count) // RATE, reply[COUNT_BYTES:]
            samples, at = samples[2 * count :], at + count


def _in_order(read: Read, size: int) -> Iterator[bytes]:
    """Yield a file so that ffmpeg need not seek. Seeking would need a decrypted copy on the disk."""
    if is_boxes(read(0, 16)):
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
            if box.end - box.at > _MOST_INDEX_BYTES:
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
