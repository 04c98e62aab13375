"""What every test may ask for: the `needs` marker, and the seed of hypothesis printed on failure."""

from __future__ import annotations

import gc
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, suppress
from functools import cache
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from pkn_protocol.control.references import PAGE_PORT
from pkn_system import system
from tests.support import compiled_templates, one_core, settling
from tests.support.forking import ForkingPopen, Forks
from tests.support.leftovers import end_daemons
from tests.windows import wine

REPOSITORY = Path(__file__).resolve().parent.parent
_DEFERRED_FILE = re.compile(rb"^pytestmark = (?:.*|\[\s+pytest\.)mark\.(?:slow|long)\b", re.MULTILINE)
_PROGRAMS = {
    "dunst": ("dunst", "dbus-daemon", "Xvfb", "xdotool"),
    "avahi": ("avahi-daemon", "avahi-browse", "dbus-daemon", "unshare"),
    "tesseract": ("tesseract",),
    "engines": ("firefox-esr", "WebKitWebDriver", "Xvfb"),
}

# Let failed asserts in the shared helpers show their values.
_HELPERS = {f"tests.support.{path.stem}" for path in (REPOSITORY / "tests/support").glob("[a-z]*.py")}
pytest.register_assert_rewrite(*_HELPERS - set(sys.modules))

# These depend on the load, and on the constants of the modules that earlier tests have imported.
_BY_CHANCE = [HealthCheck.too_slow, HealthCheck.data_too_large]
# `make test` draws the same examples each time, so that its answer is about the change alone; `make
# test-long` explores, with new ones each time and many more.
settings.register_profile(
    "pkn",
    deadline=None,
    derandomize=True,
    suppress_health_check=_BY_CHANCE,
    max_examples=30,
)
settings.register_profile(
    "explore",
    deadline=None,
    print_blob=True,
    suppress_health_check=_BY_CHANCE,
    max_examples=600,
)
settings.load_profile("pkn")


@cache
def _lacks(what: str) -> str | None:
    """Why this machine cannot run a test that needs `what`; None where it can."""
    if what == "node":
        return None if shutil.which("node") and shutil.which("npm") else "Node.js and npm are not installed"
    if what in ("pycddl", "openapi_spec_validator"):
        return None if find_spec(what) else f"{what} has no wheels for this Python and system"
    if what == "chromium":
        return None if shutil.which("chromium") else "Chromium is not installed"
    if what in ("ffmpeg", "rclone", "syncthing", "weed", "gio", "desktop-file-validate"):
        return None if shutil.which(what) else f"{what} is not installed"
    if what == "pandoc":
        listed = ["pandoc", "--list-input-formats"]
        formats = subprocess.run(listed, capture_output=True).stdout if shutil.which("pandoc") else b""
        return None if b"asciidoc" in formats else "pandoc 3.8.3 or newer is not installed"
    if what == "editor":
        built = Path(__file__).parents[1] / "pknd/pknd/faces/web/static/built/editor.js"
        return None if built.exists() else "the visual editor is not built: make editor"
    if what == "miniupnpd":
        return (
            None if shutil.which("miniupnpd") and shutil.which("nft") else "miniupnpd or nft is not installed"
        )
    if what == "model":
        from tests.support.models import why_no_model

        return why_no_model()
    if what == "speech":
        from tests.support.models import why_no_speech

        return why_no_speech()
    if what == "release":
        from tests.support.released import why_no_release

        return why_no_release()
    if what == "posix":
        return "it uses modes, signals, links or names that Windows lacks" if os.name == "nt" else None
    if what == "raw names":
        return None if sys.platform == "linux" else "file names must be Unicode here"
    if what == "wine":
        return None if wine.is_ready() else "make test-windows sets up Wine"
    if what == "root":
        return None if system.user_id() == 0 else "it needs root"
    if what == "namespaces":
        if system.user_id() != 0 or not shutil.which("ip"):
            return "network namespaces need root and iproute2"
        probe = subprocess.run(["unshare", "--net", "ip", "netns", "list"], capture_output=True, check=False)
        return None if probe.returncode == 0 else "network namespaces do not work here"
    if what == "routers":
        if reason := _lacks("namespaces") or (None if shutil.which("nft") else "nftables is not installed"):
            return reason
        probe = subprocess.run(
            ["unshare", "--net", "nft", "list", "tables"], capture_output=True, check=False
        )
        return None if probe.returncode == 0 else "nftables does not work here"
    if what == "delay":
        found = shutil.which("vde_switch") and shutil.which("wirefilter") and Path("/dev/net/tun").exists()
        return None if found else "a delay needs vde-switch, vde-wirefilter and tap devices"
    if what == "no desktop":
        return None if sys.platform == "linux" else "it would notify on the real desktop"
    if what in _PROGRAMS:
        missing = [name for name in _PROGRAMS[what] if shutil.which(name) is None]
        return f"{', '.join(missing)}: not installed" if missing else None
    if what.startswith("collection:"):
        # Here, since a source distribution has tests and no benchmarks.
        from bench.documents import folder_of, is_there

        name = what.removeprefix("collection:")
        return None if is_there(name) else f"{folder_of(name)} is absent (docs/performance.md)"
    raise ValueError(f"a test needs {what!r}, which tests/conftest.py does not know")


def pytest_asyncio_loop_factories() -> dict[str, object]:
    return {"settling": settling.SettlingLoop}


def pytest_configure(config: pytest.Config) -> None:
    if not hasattr(config, "workerinput"):
        # Otherwise one test's page takes the usual port while another's starts again, and answers for it.
        for port in (PAGE_PORT, PAGE_PORT + 1):
            with suppress(OSError):  # the user's own daemon has it
                config.add_cleanup(socket.create_server(("127.0.0.1", port)).close)
    # A shell's background jobs ignore SIGINT. Commands would inherit that, and tests of Ctrl-C would hang.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    # No daemon of a test may notify on the real desktop.
    os.environ["DBUS_SESSION_BUS_ADDRESS"] = f"unix:path={os.devnull}"
    # As in the daemon.
    gc.set_threshold(10_000, 20, 20)
    settling.install()
    if os.environ.get("PKN_JITTER") == "1":
        import_module("tests.support.jitter").install()
    elif hasattr(config, "workerinput"):
        one_core.install()


@pytest.hookimpl(tryfirst=True)
def pytest_sessionfinish(session: pytest.Session) -> None:
    # No fixture, since the main process must do this for a worker that has crashed.
    end_daemons(session.config._tmp_path_factory.getbasetemp())  # type: ignore[attr-defined]


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Spare each worker of `make test` the loading of files that have no test for it."""
    if config.option.markexpr == "not slow and not long" and collection_path.match("test_*.py"):
        return True if _DEFERRED_FILE.search(collection_path.read_bytes()) else None
    return None


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    items.sort(key=lambda item: item.get_closest_marker("longest") is None)


def pytest_collection_finish() -> None:
    # Modules and collected tests stay to the end. Each full collection would go through all of them.
    gc.collect()
    gc.freeze()


@pytest.fixture(scope="session", autouse=True)
def _quick_starts(pytestconfig: pytest.Config, tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    own = tmp_path_factory.getbasetemp()
    templates = (own.parent if hasattr(pytestconfig, "workerinput") else own) / "compiled-templates"
    templates.mkdir(exist_ok=True)
    compiled_templates.install(templates)
    # On macOS a fork without exec is not safe with the system's libraries.
    if sys.platform != "linux" or os.environ.get("PKN_NO_FORKS") == "1":
        yield
        return
    with closing(Forks(templates)):
        yield


@pytest.fixture(scope="module", autouse=True)
def _no_proxy(request: pytest.FixtureRequest) -> Iterator[None]:
    """Keep daemons from this machine's proxy. Only the tests that install packages need it."""
    with pytest.MonkeyPatch.context() as patch:
        if request.path.parent.name not in ("packaging", "interop"):
            for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
                patch.delenv(name)
            # Without any such variable, Python asks macOS or Windows for theirs.
            patch.setenv("no_proxy", "invalid")
        yield


@pytest.fixture
def no_forks(monkeypatch: pytest.MonkeyPatch) -> None:
    """Start new interpreters, for a test about a process's parent, inherited limits or what it loads."""
    monkeypatch.setattr(ForkingPopen, "requests", None)


@pytest.fixture(autouse=True)
def _time_for_full_sizes(request: pytest.FixtureRequest) -> Iterator[None]:
    """The deadline of `settle` is there to name a hang. At full size, honest work can take over a minute."""
    with pytest.MonkeyPatch.context() as patch:
        if request.node.get_closest_marker("long"):
            patch.setattr(settling, "DEADLINE_SECONDS", 10 * settling.DEADLINE_SECONDS)
        yield


def pytest_runtest_logfinish() -> None:
    one_core.release()
    # Not imported above: most tests need no daemon.
    if nodes := sys.modules.get("tests.support.inside_node"):
        nodes.Background.end_if_unused()


def pytest_runtest_setup(item: pytest.Item) -> None:
    for marker in item.iter_markers("needs"):
        reason = _lacks(marker.args[0])
        if reason is None:
            continue
        if os.environ.get("PKN_REQUIRE_ALL") == "1":
            pytest.fail(f"PKN_REQUIRE_ALL=1, but {reason}", pytrace=False)
        pytest.skip(reason)
