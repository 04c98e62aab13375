"""The same fixtures as in tests/pknd: a real database and three people."""

import pytest

from tests.pknd.conftest import anna, bruno, chiara, db, env, store

__all__ = ["anna", "bruno", "chiara", "db", "env", "store"]


@pytest.fixture
def patient_copies(monkeypatch: pytest.MonkeyPatch) -> None:
    """Beside a release the clock never stops, so a busy friend could pass for a sleeping one."""
    monkeypatch.setattr("pknd.remote_copies.service._RECORD_TIMEOUT_SECONDS", 10.0)
    monkeypatch.setattr("pknd.items.contents.reader._OFFLINE_WAIT_SECONDS", 10.0)
