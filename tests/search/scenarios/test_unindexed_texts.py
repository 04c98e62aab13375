"""A friend's hit counts while the asker has its text on disk, but not yet in the index."""

import pytest

from pknd.search.indexing import background_indexing
from tests.support.harness import running, trust_each_other
from tests.support.inside_node import InsideNode, settle

pytestmark = pytest.mark.slow


def test_a_friends_hit_in_a_long_text_is_kept_before_it_is_indexed(tmp_path, monkeypatch):
    words = [f"word{number % 9000}" for number in range(70_000)]
    words[66_000] = "harpsichord"
    text = "# Volume\n\n" + "\n\n".join(" ".join(words[at : at + 80]) for at in range(0, len(words), 80))
    ben, cleo = InsideNode("Ben", tmp_path), InsideNode("Cleo", tmp_path)
    with running(ben, cleo):
        ben.publish(text, "--to", "trusted")
        settle()
        monkeypatch.setattr(background_indexing, "load_pending_documents", lambda *_, **__: [])
        cleo.connect(ben)
        trust_each_other(ben, cleo)
        settle()
        assert cleo.query("Volume", "--local")[0]["have_payload"] and not cleo.titles(
            "harpsichord", "--local"
        )
        assert cleo.titles("harpsichord", "--timeout", "30") == ["Volume"]
