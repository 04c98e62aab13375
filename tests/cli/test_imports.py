"""What `pkn query` must not load: start-up time is most of what it costs."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
from platformdirs import user_data_path

from pkn_cli.catalogue import COMMANDS
from pkn_protocol.control.codec import to_json
from pkn_protocol.control.query import QueryResult
from pkn_system.home import home_folder
from tests.cli.daemon import FakeDaemon
from tests.cli.shapes import HIT

FORBIDDEN = {
    *("aiohttp", "asyncio", "sqlite3", "sqlite_utils", "zeroconf", "cryptography", "yaml"),
    *("nacl", "cbor2", "base58", "mnemonic", "Stemmer", "puremagic", "tomlkit", "tomllib"),
    *("rich", "tabulate", "wcwidth", "platformdirs", "importlib.metadata", "http.client", "email", "ssl"),
    *("subprocess", "tempfile", "unittest", "logging", "multiprocessing", "concurrent.futures", "difflib"),
    *("pkn_protocol.control.items", "pkn_protocol.control.people", "pkn_protocol.control.status"),
    *("pknd", "pkn_protocol.records", "pkn_protocol.text", "pkn_protocol.sync", "pkn_protocol.channel"),
}


@pytest.mark.parametrize("moved", [False, True])
def test_the_default_home_is_the_platforms(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, moved: bool
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in ("PKN_HOME", "XDG_DATA_HOME"):
        monkeypatch.delenv(name, raising=False)
    home_folder(None).mkdir(parents=True)
    if moved:
        monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    assert home_folder(None) == user_data_path("pkn", appauthor=False)


def test_query_loads_only_what_it_needs(home: Path, daemon: FakeDaemon) -> None:
    result = to_json(QueryResult("drag", True, 1, 1, 1, 2.5, (HIT,)))
    daemon.stream("POST", "/v1/query", {"event": "final", "result": result})
    code = (
        "import sys, json\nfrom pkn_cli.main import main\n"
        "try: main()\nexcept SystemExit as end: assert end.code == 0, end.code\n"
        "print(json.dumps(sorted(sys.modules)), file=sys.stderr)"
    )
    done = subprocess.run(
        [sys.executable, "-c", code, "query", "drag"],
        capture_output=True,
        text=True,
        check=True,
        env={**os.environ, "PKN_HOME": str(home)},
    )
    assert "Boundary layers" in done.stdout
    loaded = json.loads(done.stderr)
    assert not FORBIDDEN & set(loaded)
    assert [name for name in loaded if name.startswith("pkn_cli.commands.")] == ["pkn_cli.commands.query"]


def run_after_main(code: str, *arguments: str) -> str:
    """Run `pkn` and then `code` in a new interpreter, since a test's fork has loaded all modules already."""
    start = "import sys\nfrom pkn_cli.main import main\ntry: main()\nexcept SystemExit: pass\n"
    command = [sys.executable, "-c", start + code, *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


@pytest.mark.skipif(sys.version_info < (3, 15), reason="Python 3.14 loads all imports at once")
def test_a_command_loads_a_module_when_it_uses_it() -> None:
    loaded = run_after_main("print(*sys.modules)", "show", "--help").split()
    assert "pkn_cli.commands.show" in loaded
    # Python itself defers _colorize, which a careless filter would undo.
    assert not {"pkn_cli.output.detail", "socket", "_colorize"}.intersection(loaded)


@pytest.mark.slow
def test_every_command_is_found_with_lazy_imports() -> None:
    code = "from pkn_cli.root import COMMANDS, pkn\nprint(*(pkn.get_command(None, n).name for n in COMMANDS))"
    assert run_after_main(code, "--version").splitlines()[-1].split() == list(COMMANDS)


def test_a_missing_library_fails_where_it_is_expected() -> None:
    code = (
        "sys.modules['rich'] = None\n"
        "try: from pkn_cli.output.markdown import render_markdown\n"
        "except ImportError: print('missing')"
    )
    assert run_after_main(code, "--version").endswith("missing\n")
