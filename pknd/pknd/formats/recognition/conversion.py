"""Conversion of a Whisper model from Hugging Face for CTranslate2, whose own converter needs PyTorch."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import numpy as np
from ctranslate2.specs import WhisperSpec

from pknd.formats.hub.tensors import Floats, Tensors


def vocabulary_of(tokenizer: Path) -> dict[int, str]:
    stated = json.loads(tokenizer.read_bytes())
    added = {one["id"]: one["content"] for one in stated["added_tokens"]}
    return {number: token for token, number in stated["model"]["vocab"].items()} | added


def convert(config: Mapping[str, Any], tokens: Mapping[int, str], weights: Path, folder: str) -> None:
    """Write a model with weights of 8 bits into a folder."""
    tensors = Tensors(weights, "model.")
    sizes = ("encoder_layers", "encoder_attention_heads", "decoder_layers", "decoder_attention_heads")
    spec = WhisperSpec(*(config[name] for name in sizes))

    def bias(name: str) -> Floats:
        # The keys of attention have none.
        return (
            np.zeros(config["d_model"], np.float32)
            if name.endswith("k_proj")
            else tensors.shaped(f"{name}.bias")
        )

    def linear(layer: Any, *names: str) -> None:
        layer.weight = np.concatenate([tensors.shaped(f"{name}.weight") for name in names])
        layer.bias = np.concatenate(list(map(bias, names)))

    def norm(layer: Any, name: str) -> None:
        layer.gamma, layer.beta = tensors.shaped(f"{name}.weight"), bias(name)

    def attention(layer: Any, name: str, *fused: str) -> None:
        norm(layer.layer_norm, f"{name}_layer_norm")
        for part, group in zip(layer.linear, (*fused, "out"), strict=True):
            linear(part, *(f"{name}.{one}_proj" for one in group.split()))

    for side, name in ((spec.encoder, "encoder"), (spec.decoder, "decoder")):
        side.position_encodings.encodings = tensors.shaped(f"{name}.embed_positions.weight")
        norm(side.layer_norm, f"{name}.layer_norm")
        for number, layer in enumerate(side.layer):
            at = f"{name}.layers.{number}"
            attention(layer.self_attention, f"{at}.self_attn", "q k v")
            if side is spec.decoder:
                attention(layer.attention, f"{at}.encoder_attn", "q", "k v")
            norm(layer.ffn.layer_norm, f"{at}.final_layer_norm")
            linear(layer.ffn.linear_0, f"{at}.fc1")
            linear(layer.ffn.linear_1, f"{at}.fc2")
    linear(spec.encoder.conv1, "encoder.conv1")
    linear(spec.encoder.conv2, "encoder.conv2")
    spec.decoder.embeddings.weight = spec.decoder.projection.weight = tensors.shaped(
        "decoder.embed_tokens.weight"
    )

    # Older tokenizers leave out the tokens of times.
    vocabulary = [tokens.get(number, f"<|{number}|>") for number in range(config["vocab_size"])]
    spec.register_vocabulary(vocabulary)
    spec.config.suppress_ids = config.get("suppress_tokens") or []
    spec.config.suppress_ids_begin = config.get("begin_suppress_tokens") or []
    spec.config.lang_ids = [
        *range(vocabulary.index("<|startoftranscript|>") + 1, vocabulary.index("<|translate|>"))
    ]
    spec.validate()
    spec.optimize("int8")
    spec.save(folder)
