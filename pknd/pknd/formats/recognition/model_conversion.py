"""Conversion of a Whisper model from Hugging Face's format to CTranslate2's.

CTranslate2's own converter is not used, because it needs PyTorch.
"""

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ctranslate2.specs import WhisperSpec

from pknd.formats.hub.tensors import TensorFile


def load_vocabulary(tokenizer: Path) -> dict[int, str]:
    definition = json.loads(tokenizer.read_bytes())
    added = {added_token["id"]: added_token["content"] for added_token in definition["added_tokens"]}
    return {number: token for token, number in definition["model"]["vocab"].items()} | added


def convert_model(config: Mapping[str, Any], tokens: Mapping[int, str], weights: Path, folder: Path) -> None:
    """Convert a Whisper model to CTranslate2's format with 8-bit weights, and save it in `folder`."""
    tensors = TensorFile(weights, "model.")
    sizes = ("encoder_layers", "encoder_attention_heads", "decoder_layers", "decoder_attention_heads")
    spec = WhisperSpec(*(config[name] for name in sizes))

    def set_attention(layer: Any, name: str, *fused: str) -> None:
        tensors.fill_layer_norm(layer.layer_norm, f"{name}_layer_norm")
        for part, group in zip(layer.linear, (*fused, "out"), strict=True):
            tensors.fill_linear(part, *(f"{name}.{projection}_proj" for projection in group.split()))

    for stack, name in ((spec.encoder, "encoder"), (spec.decoder, "decoder")):
        stack.position_encodings.encodings = tensors.read_tensor(f"{name}.embed_positions.weight")
        tensors.fill_layer_norm(stack.layer_norm, f"{name}.layer_norm")
        for number, layer in enumerate(stack.layer):
            prefix = f"{name}.layers.{number}"
            set_attention(layer.self_attention, f"{prefix}.self_attn", "q k v")
            if stack is spec.decoder:
                set_attention(layer.attention, f"{prefix}.encoder_attn", "q", "k v")
            tensors.fill_layer_norm(layer.ffn.layer_norm, f"{prefix}.final_layer_norm")
            tensors.fill_linear(layer.ffn.linear_0, f"{prefix}.fc1")
            tensors.fill_linear(layer.ffn.linear_1, f"{prefix}.fc2")
    tensors.fill_linear(spec.encoder.conv1, "encoder.conv1")
    tensors.fill_linear(spec.encoder.conv2, "encoder.conv2")
    spec.decoder.embeddings.weight = spec.decoder.projection.weight = tensors.read_tensor(
        "decoder.embed_tokens.weight"
    )

    # Older tokenizers leave out the timestamp tokens.
    vocabulary = [tokens.get(number, f"<|{number}|>") for number in range(config["vocab_size"])]
    spec.register_vocabulary(vocabulary)
    spec.config.suppress_ids = config.get("suppress_tokens") or []
    spec.config.suppress_ids_begin = config.get("begin_suppress_tokens") or []
    spec.config.lang_ids = [
        *range(vocabulary.index("<|startoftranscript|>") + 1, vocabulary.index("<|translate|>"))
    ]
    spec.validate()
    spec.optimize("int8")
    spec.save(str(folder))
