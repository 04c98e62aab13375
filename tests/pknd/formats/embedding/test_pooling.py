"""A model's folder says how its tokens become one vector, in an older or a newer way."""

import json
from contextlib import closing

import pytest

from pknd.formats.embedding.clients import Embedder
from pknd.formats.embedding.models import POOLING_CONFIG, fingerprint
from pknd.formats.hub.download import CONFIG_FILE, TOKENIZER_FILE, WEIGHTS_FILE, ModelError
from tests.support.models import english_model


@pytest.mark.long
@pytest.mark.needs("model")
def test_both_spellings_give_one_vector_and_an_unknown_mode_is_refused(tmp_path):
    for name in (CONFIG_FILE, TOKENIZER_FILE, WEIGHTS_FILE):
        (tmp_path / name).symlink_to(english_model() / name)
    (tmp_path / POOLING_CONFIG).parent.mkdir()

    def vector(**stated):
        (tmp_path / POOLING_CONFIG).write_text(json.dumps(stated))
        embedder = Embedder(tmp_path, tmp_path / "converted" / fingerprint(tmp_path))
        with closing(embedder.worker):
            return embedder.embed([["Leave", "Ask two weeks ahead."]])[0].vector

    first = vector(pooling_mode="cls")
    assert first @ vector(pooling_mode_cls_token=True, pooling_mode_mean_tokens=False) > 0.9999
    assert first @ vector(pooling_mode="mean") < 0.99
    with pytest.raises(ModelError, match="pools by max"):
        vector(pooling_mode="max")
