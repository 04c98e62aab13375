"""Reader of weights in the safetensors format, which copies them into CTranslate2's layers."""

import json
import math
from pathlib import Path
from typing import Any

import numpy as np
from numpy.typing import NDArray

type Floats = NDArray[np.float32]
_DTYPES = {"F32": "<f4", "F16": "<f2"}
_MAX_HEADER_BYTES = 1024 * 1024


class TensorFile:
    """File of model weights. Tensors are named without their common `prefix`."""

    def __init__(self, path: Path, prefix: str) -> None:
        self._path = path
        with path.open("rb") as file:
            length = min(int.from_bytes(file.read(8), "little"), _MAX_HEADER_BYTES)
            header = json.loads(file.read(length))
        self._header = {name.removeprefix(prefix): entry for name, entry in header.items()}
        self._data_offset = 8 + length

    def read_tensor(self, name: str) -> Floats:
        entry = self._header[name]
        offset = self._data_offset + entry["data_offsets"][0]
        values = np.fromfile(self._path, _DTYPES[entry["dtype"]], math.prod(entry["shape"]), offset=offset)
        return values.astype(np.float32, copy=False).reshape(entry["shape"])

    def fill_linear(self, layer: Any, *names: str) -> None:
        """Set a linear layer from the named ones, which CTranslate2 may fuse into one."""
        layer.weight = np.concatenate([self.read_tensor(f"{name}.weight") for name in names])
        layer.bias = np.concatenate([self._read_bias(name) for name in names])

    def fill_layer_norm(self, layer: Any, name: str) -> None:
        layer.gamma = self.read_tensor(f"{name}.weight")
        layer.beta = self.read_tensor(f"{name}.bias")

    def _read_bias(self, name: str) -> Floats:
        # Whisper's projection of an attention layer's keys has none.
        if name.endswith("k_proj"):
            return np.zeros(self._header[f"{name}.weight"]["shape"][0], np.float32)
        return self.read_tensor(f"{name}.bias")
