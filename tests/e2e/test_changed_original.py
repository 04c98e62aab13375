"""A large file that its author changes while a friend fetches it."""

from __future__ import annotations

from pathlib import Path

from tests.support.harness import Node, running, wait_for
from tests.support.large_files import MB, digest_of, large_file, published, until_some_came


def test_a_friend_is_told_that_the_author_changed_the_file_and_gets_its_next_version(tmp_path: Path) -> None:
    ann, ben = Node("Ann", tmp_path), Node("Ben", tmp_path)
    path, got = large_file(tmp_path, 96), tmp_path / "got"
    with running(ann, ben):
        item = published(ann, ben, path, "public")
        until_some_came(ben, item, 1)
        with path.open("r+b") as file:
            file.seek(90 * MB)
            file.write(b"changed")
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
