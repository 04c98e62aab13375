"""A large file that its author changes while a friend fetches it."""

from __future__ import annotations

from pathlib import Path

import pytest

from pkn_protocol.records.payload import BLOCK_BYTES
from tests.support.half_line import published_over_half_line
from tests.support.harness import Node, running, wait_for
from tests.support.large_files import MB, digest_of, large_file, until_some_came

pytestmark = pytest.mark.slow


def test_a_friend_is_told_that_the_author_changed_the_file_and_gets_its_next_version(tmp_path: Path) -> None:
    ann, ben = Node("Ann", tmp_path), Node("Ben", tmp_path)
    path, got = large_file(tmp_path, 16), tmp_path / "got"
    with running(ann, ben):
        with published_over_half_line(ann, ben, path, "public") as item:
            until_some_came(ben, item, 1)
            with path.open("r+b") as file:
                # Blocks come in any order, so each one changes.
                for offset in range(0, 16 * MB, BLOCK_BYTES):
                    file.seek(offset)
                    file.write(b"changed")
        ben.connect(ann)
        for _ in range(2):
            told = ben.run("get", item, "-o", str(got))
            assert told.returncode == 1 and not got.exists()
            assert "its author has changed or removed the file" in told.stderr
            assert "ask the author to publish it again" in told.stderr
            assert "same command again" not in told.stderr
        assert "was changed" in ann.pkn("show", item)["lost_original"]

        ann.pkn("publish", str(path))
        wait_for("the next version", lambda: ben.pkn("show", item, "--local")["versions"] == 2)
        told = ben.run("get", f"{item}@1", "-o", str(got))
        assert f"there is a newer version; `pkn get {item}`" in told.stderr
        ben.pkn("get", item, "-o", str(got))
        assert digest_of(got) == digest_of(path)
