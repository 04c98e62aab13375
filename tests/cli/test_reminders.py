"""What `pkn status` says about the identity."""

from dataclasses import replace

from tests.cli.conftest import Run
from tests.cli.daemon import FakeDaemon
from tests.cli.shapes import STATUS


def test_status_has_words_and_no_keys(run: Run, daemon: FakeDaemon) -> None:
    status = replace(STATUS, fingerprint="one two three four five six")
    daemon.on("GET", "/v1/status", status)
    shown = run("status").stdout
    assert "one two three four five six" in shown
    assert "did:key" not in shown and STATUS.device not in shown
