"""The forward pass of a BERT encoder, on weights in the safetensors format.

Activations have a column for each token. The texts of a batch lie side by side, not padded to one length.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from itertools import accumulate, pairwise
from pathlib import Path
from typing import Any

import numpy as np

from pknd.formats.hub.download import ModelError
from pknd.formats.hub.tensors import Floats, Tensors

_CACHED_FLOATS = 32 * 1024
"""Several passes over an array are made in pieces that stay in the CPU's cache."""
_LANES = 16
"""BLAS is much slower with a number of columns that is no multiple of this."""
_SAFE_EXPONENT = 80.0
"""Powers of two within this range neither overflow nor become denormal, which is slow."""
_GELU = math.sqrt(2 / math.pi)


class _Linear:
    def __init__(self, tensors: Tensors, name: str, scale: float = 1.0) -> None:
        self._weight = tensors.whole(f"{name}.weight") * np.float32(scale)
        self._bias = tensors.whole(f"{name}.bias") * np.float32(scale)

    def __call__(self, x: Floats) -> Floats:
        y: Floats = np.matmul(self._weight, x)
        y += self._bias
        return y


class _Norm:
    def __init__(self, tensors: Tensors, name: str, epsilon: float) -> None:
        self._weight, self._bias = tensors.whole(f"{name}.weight"), tensors.whole(f"{name}.bias")
        self._mean = np.full(len(self._weight), 1 / len(self._weight), np.float32)
        self._epsilon = epsilon

    def __call__(self, x: Floats, residual: Floats) -> Floats:
        x += residual
        x -= self._mean @ x
        x *= 1 / np.sqrt(self._mean @ (x * x) + self._epsilon)
        x *= self._weight
        x += self._bias
        return x


class _Layer:
    def __init__(self, tensors: Tensors, name: str, config: Mapping[str, Any]) -> None:
        self._heads, epsilon = config["num_attention_heads"], config["layer_norm_eps"]
        # With log2(e) in the queries, the softmax can use the quicker exp2.
        scale = math.sqrt(self._heads / config["hidden_size"]) * math.log2(math.e)
        self._query = _Linear(tensors, f"{name}.attention.self.query", scale)
        self._key = _Linear(tensors, f"{name}.attention.self.key")
        self._value = _Linear(tensors, f"{name}.attention.self.value")
        self._mix = _Linear(tensors, f"{name}.attention.output.dense")
        self._first_norm = _Norm(tensors, f"{name}.attention.output.LayerNorm", epsilon)
        self._up = _Linear(tensors, f"{name}.intermediate.dense")
        self._down = _Linear(tensors, f"{name}.output.dense")
        self._last_norm = _Norm(tensors, f"{name}.output.LayerNorm", epsilon)

    def __call__(self, x: Floats, texts: Sequence[slice]) -> Floats:
        x = self._first_norm(self._mix(self._attention(x, texts)), x)
        return self._last_norm(self._down(_gelu(self._up(x))), x)

    def _attention(self, x: Floats, texts: Sequence[slice]) -> Floats:
        shape = (self._heads, -1, x.shape[1])
        query, key, value = (linear(x).reshape(shape) for linear in (self._query, self._key, self._value))
        out = np.zeros_like(value)
        for text in texts:
            ones = np.ones((1, text.stop - text.start), np.float32)
            step = max(1, 4 * _CACHED_FLOATS // ones.size**2)
            for head in range(0, self._heads, step):
                part = np.s_[head : head + step, :, text]
                scores = key[part].transpose(0, 2, 1) @ query[part]
                if max(scores.max(), -scores.min()) > _SAFE_EXPONENT:
                    scores = (scores - scores.max(axis=1, keepdims=True)).clip(-_SAFE_EXPONENT, 0)
                np.exp2(scores, out=scores)
                np.divide(value[part] @ scores, ones @ scores, out=out[part])
        return out.reshape(x.shape)


def _gelu(x: Floats) -> Floats:
    """Apply GELU in place, in its form with tanh: NumPy has no erf."""
    flat = x.reshape(-1)
    for start in range(0, flat.size, _CACHED_FLOATS):
        part = flat[start : start + _CACHED_FLOATS]
        gate = part * part
        gate *= 0.044715 * _GELU
        gate += _GELU
        gate *= part
        np.tanh(gate, out=gate)
        part *= 0.5
        gate *= part
        part += gate
    return x


class Bert:
    def __init__(self, weights: Path, config: Mapping[str, Any]) -> None:
        positions = config.get("position_embedding_type", "absolute")
        if (config.get("model_type"), config.get("hidden_act"), positions) != ("bert", "gelu", "absolute"):
            raise ModelError(f"the model in {weights.parent} is no plain BERT model, such as MiniLM")
        self._tensors = tensors = Tensors(weights, "bert.")
        self._positions = tensors.whole("embeddings.position_embeddings.weight")
        self._positions += tensors.whole("embeddings.token_type_embeddings.weight")[0]
        self._norm = _Norm(tensors, "embeddings.LayerNorm", config["layer_norm_eps"])
        self._layers = [
            _Layer(tensors, f"encoder.layer.{number}", config)
            for number in range(config["num_hidden_layers"])
        ]

    def __call__(self, batch: Sequence[Sequence[int]]) -> list[Floats]:
        """Return for each text the last layer's vectors of its tokens."""
        texts = [slice(*ends) for ends in pairwise(accumulate(map(len, batch), initial=0))]
        words = self._tensors.rows("embeddings.word_embeddings.weight", [one for ids in batch for one in ids])
        x = self._norm(words.T.copy(), np.concatenate([self._positions[: len(ids)] for ids in batch]).T)
        x = np.pad(x, ((0, 0), (0, -x.shape[1] % _LANES)))
        for layer in self._layers:
            x = layer(x, texts)
        return [x[:, text] for text in texts]
