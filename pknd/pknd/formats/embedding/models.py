"""Models that the setting `meaning` can bring, and the fingerprint of a model's files."""

import hashlib
from collections.abc import Iterable
from pathlib import Path

from pknd.formats.hub.download import (
    CONFIG_FILE,
    TOKENIZER_FILE,
    WEIGHTS_FILE,
    ModelError,
    PublishedModel,
    digest_of,
)

LENGTH_CONFIG, POOLING_CONFIG = "sentence_bert_config.json", "1_Pooling/config.json"
"""Names of two optional files of a model.

`LENGTH_CONFIG` has the maximum text length. `POOLING_CONFIG` says how token vectors are combined into a
text's vector.
"""
CONVERTED_SETTINGS = "settings.json"
"""Name of the file in a converted model that has pkn's part of the configuration."""
_MODEL_FILES = (CONFIG_FILE, TOKENIZER_FILE, WEIGHTS_FILE, LENGTH_CONFIG, POOLING_CONFIG)
_MEAN_POOLING_CONFIG_DIGEST = "4be450dde3b0273bb9787637cfbd28fe04a7ba6ab9d36ac48e92b11e350ffc23"
PUBLISHED_MODELS = {
    "english": PublishedModel(
        "sentence-transformers/all-MiniLM-L6-v2",
        "1110a243fdf4706b3f48f1d95db1a4f5529b4d41",
        {
            CONFIG_FILE: "953f9c0d463486b10a6871cc2fd59f223b2c70184f49815e7efbcab5d8908b41",
            LENGTH_CONFIG: "fc1993fde0a95c24ec6c022539d41cf6e2f7c9721e5415d6fb6897472a9cd4b7",
            POOLING_CONFIG: _MEAN_POOLING_CONFIG_DIGEST,
            TOKENIZER_FILE: "be50c3628f2bf5bb5e3a7f17b1f74611b2561a3a27eeab05e5aa30f411572037",
            WEIGHTS_FILE: "53aa51172d142c89d9012cce15ae4d6cc0ca6895895114379cacb4fab128d9db",
        },
    ),
    "multilingual": PublishedModel(
        "sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2",
        "e8f8c211226b894fcb81acc59f3b34ba3efd5f42",
        {
            CONFIG_FILE: "6300193cb75e01cf80c96decef7187dfb33094d97cc1490b7ead6ff134476e4e",
            LENGTH_CONFIG: "70f4448f31320443fe3557cacea5abf2dcc4915dda8c80646bec9f3bb0aa5a1f",
            POOLING_CONFIG: _MEAN_POOLING_CONFIG_DIGEST,
            TOKENIZER_FILE: "2c3387be76557bd40970cec13153b3bbf80407865484b209e655e5e4729076b8",
            WEIGHTS_FILE: "eaa086f0ffee582aeb45b36e34cdd1fe2d6de2bef61f8a559a1bbc9bd955917b",
        },
    ),
}
PUBLISHED_RERANKER = PublishedModel(
    "cross-encoder/ms-marco-MiniLM-L6-v2",
    "233902d25c440f23af6f7d6e94d2946bac0bee0a",
    {
        CONFIG_FILE: "380e02c93f431831be65d99a4e7e5f67c133985bf2e77d9d4eba46847190bacc",
        TOKENIZER_FILE: "d241a60d5e8f04cc1b2b3e9ef7a4921b27bf526d9f6050ab90f9267a1f9e5c66",
        WEIGHTS_FILE: "821d1aa69520101d6e0737f78a042ae25b19e5cb9160701909d10434f4aeb0ae",
    },
)


def fingerprint(folder: Path) -> str:
    """Hash a model's files. Vectors are comparable only if their models have the same fingerprint."""
    for name in (CONFIG_FILE, TOKENIZER_FILE, WEIGHTS_FILE):
        if not (folder / name).is_file():
            raise ModelError(f"{folder} has no {name}")
    paths = [folder / name for name in _MODEL_FILES]
    return _combine_digests(digest_of(path) for path in paths if path.is_file())


def is_english(fingerprint: str) -> bool:
    """Tell whether a fingerprint is that of the published model `english`.

    It does not matter whether pkn downloaded the model or the user copied it into a folder.
    """
    return fingerprint == _combine_digests(PUBLISHED_MODELS["english"].digests[name] for name in _MODEL_FILES)


def _combine_digests(digests: Iterable[str]) -> str:
    return hashlib.sha256(" ".join(digests).encode()).hexdigest()
