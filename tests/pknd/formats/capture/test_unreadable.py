"""A file that cannot be read is another account's only if its owner is not the daemon's user."""

import errno
import os

import pytest

from pknd.formats.capture.files.unreadable import is_foreign


@pytest.mark.needs("posix")
def test_the_owner_of_home_does_not_decide(tmp_path, monkeypatch):
    others = "/"
    if os.geteuid() == 0:
        (others := tmp_path / "others").mkdir()
        os.chown(others, 65534, 65534)
    monkeypatch.setenv("HOME", str(others))
    assert not is_foreign(OSError(errno.EACCES, "denied", str(tmp_path)))
    assert is_foreign(OSError(errno.EACCES, "denied", str(others)))
