"""Reader of weights in the safetensors format."""

from __future__ import annotations

import json
import math
import os
from collections.abc import Sequence
from pathlib import Path
from typing import TypeAlias

import numpy as np
from numpy.typing import NDArray

from pknd.formats.hub.download import ModelError

Floats: TypeAlias = NDArray[np.float32]
_TYPES = {"F32": "<f4", "F16": "<f2"}
_MAX_HEADER_BYTES = 1024 * 1024


class Tensors:
    """An open file of weights. Rows are read on demand, which keeps a vocabulary out of memory."""

    def __init__(self, path: Path, prefix: str) -> None:
        self._file = path.open("rb", buffering=0)
        self._stamp = self._stamp_now()
        length = min(int.from_bytes(self._file.read(8), "little"), _MAX_HEADER_BYTES)
        header = json.loads(self._file.read(length))
        self._header = {name.removeprefix(prefix): entry for name, entry in header.items()}
        self._start = 8 + length

    def shaped(self, name: str) -> Floats:
        shape = self._header[name]["shape"]
        return self._read(name, 0, math.prod(shape)).reshape(shape)

    def whole(self, name: str) -> Floats:
        """Read a tensor as a matrix. A vector becomes a column."""
        tensor = self.shaped(name)
        return tensor.reshape(len(tensor), -1)

    def rows(self, name: str, numbers: Sequence[int]) -> Floats:
        if self._stamp_now() != self._stamp:
            raise ModelError("the model's files have changed")
        width = self._header[name]["shape"][1]
        read = {number: self._read(name, number * width, width) for number in set(numbers)}
        return np.array([read[number] for number in numbers])

    def _read(self, name: str, first: int, count: int) -> Floats:
        entry = self._header[name]
        kind = np.dtype(_TYPES[entry["dtype"]])
        self._file.seek(self._start + entry["data_offsets"][0] + first * kind.itemsize)
        return np.frombuffer(self._file.read(count * kind.itemsize), kind, count).astype(np.float32)

    def _stamp_now(self) -> tuple[int, int]:
        found = os.fstat(self._file.fileno())
        return found.st_size, found.st_mtime_ns
