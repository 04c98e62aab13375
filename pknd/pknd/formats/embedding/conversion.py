"""Conversion of a BERT model from Hugging Face's format to CTranslate2's.

CTranslate2's own converter is not used, because it needs PyTorch.
"""

import json
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ctranslate2.specs import TransformerEncoderModelSpec, TransformerEncoderSpec
from ctranslate2.specs.common_spec import Activation, EmbeddingsMerge

from pknd.formats.embedding.models import CONVERTED_SETTINGS, LENGTH_CONFIG, POOLING_CONFIG
from pknd.formats.hub.download import CONFIG_FILE, TOKENIZER_FILE, WEIGHTS_FILE, ModelError
from pknd.formats.hub.tensors import TensorFile

_MAX_TOKENS = 256


def convert_bert(source: Path, target: Path, *, is_reranker: bool) -> None:
    """Save a model with 8-bit weights in `target`, with all else that is needed to run it."""
    config = _read_config(source / CONFIG_FILE)
    positions = config.get("position_embedding_type", "absolute")
    if (config.get("model_type"), config.get("hidden_act"), positions) != ("bert", "gelu", "absolute"):
        raise ModelError(f"the model in {source} is no plain BERT model, such as MiniLM")
    tensors = TensorFile(source / WEIGHTS_FILE, "bert.")
    spec = TransformerEncoderModelSpec(_build_encoder(config, tensors), pooling_layer=is_reranker)
    trained_max_tokens = _read_config(source / LENGTH_CONFIG).get("max_seq_length") or _MAX_TOKENS
    settings = {
        "max_tokens": min(trained_max_tokens, config["max_position_embeddings"], _MAX_TOKENS),
        "width": config["hidden_size"],
        "vocabulary_size": config["vocab_size"],
    }
    if is_reranker:
        tensors.fill_linear(spec.pooler_dense, "pooler.dense")
        [settings["classifier_weights"]] = tensors.read_tensor("classifier.weight").tolist()
        [settings["classifier_bias"]] = tensors.read_tensor("classifier.bias").tolist()
    else:
        settings["uses_cls_pooling"] = _uses_cls_pooling(source)
    # The encoder gets tokens by their ids, so it needs none of their spellings.
    spec.register_vocabulary([str(number) for number in range(config["vocab_size"])])
    spec.config.unk_token = "0"  # noqa: S105
    spec.config.layer_norm_epsilon = config["layer_norm_eps"]
    spec.validate()
    spec.optimize("int8")
    spec.save(str(target))
    shutil.copyfile(source / TOKENIZER_FILE, target / TOKENIZER_FILE)
    (target / CONVERTED_SETTINGS).write_text(json.dumps(settings), "utf-8")


def _build_encoder(config: Mapping[str, Any], tensors: TensorFile) -> Any:
    encoder = TransformerEncoderSpec(
        config["num_hidden_layers"],
        config["num_attention_heads"],
        pre_norm=False,
        # This approximation saves a fifteenth of the time, and errs far less than the 8-bit weights do.
        activation=Activation.GELUTanh,
        layernorm_embedding=True,
        num_source_embeddings=2,
        embeddings_merge=EmbeddingsMerge.ADD,
    )
    encoder.scale_embeddings = False
    words, token_types = encoder.embeddings
    words.weight = tensors.read_tensor("embeddings.word_embeddings.weight")
    token_types.weight = tensors.read_tensor("embeddings.token_type_embeddings.weight")
    encoder.position_encodings.encodings = tensors.read_tensor("embeddings.position_embeddings.weight")
    tensors.fill_layer_norm(encoder.layernorm_embedding, "embeddings.LayerNorm")
    for number, layer in enumerate(encoder.layer):
        name = f"encoder.layer.{number}"
        inputs, output = layer.self_attention.linear
        tensors.fill_linear(inputs, *(f"{name}.attention.self.{part}" for part in ("query", "key", "value")))
        tensors.fill_linear(output, f"{name}.attention.output.dense")
        tensors.fill_layer_norm(layer.self_attention.layer_norm, f"{name}.attention.output.LayerNorm")
        tensors.fill_linear(layer.ffn.linear_0, f"{name}.intermediate.dense")
        tensors.fill_linear(layer.ffn.linear_1, f"{name}.output.dense")
        tensors.fill_layer_norm(layer.ffn.layer_norm, f"{name}.output.LayerNorm")
    return encoder


def _uses_cls_pooling(folder: Path) -> bool:
    """Tell whether a model represents a text by its first (CLS) token, rather than by the mean of all tokens.

    Since version 5.4, the library sentence-transformers writes the pooling mode's name into the
    configuration. Older versions wrote one boolean flag for each mode.
    """
    config = _read_config(folder / POOLING_CONFIG)
    enabled_pooling_modes = [
        key.removeprefix("pooling_mode_") for key, is_on in config.items() if "_mode_" in key and is_on
    ]
    modes = config.get("pooling_mode") or enabled_pooling_modes or "mean"
    mode = modes if isinstance(modes, str) else " and ".join(modes)
    if mode not in ("cls", "cls_token", "mean", "mean_tokens"):
        raise ModelError(f"the model in {folder} pools by {mode}, and pkn knows only mean and cls")
    return mode.startswith("cls")


def _read_config(path: Path) -> dict[str, Any]:
    return dict(json.loads(path.read_bytes())) if path.is_file() else {}
