"""From README's one line to uninstalling, for a user who has nothing but uv and then uses only the icon."""

import json
import os
import re
import runpy
import shutil
import subprocess
import sys
import threading
import urllib.request
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from urllib.parse import urlencode

import pytest
from lxml import html

from pkn_cli.context import App
from pkn_cli.desktop.installing import stop
from pkn_client.process import find_daemon_pid
from pknd.storage.store.engine.database import OLDEST_SQLITE
from tests.support.harness import Node, running, wait_for
from tests.support.icon import Account, follow
from tests.support.notifications import desktop

__all__ = ["desktop"]

REPOSITORY = Path(__file__).resolve().parents[2]
LINE = "uv run start.py"
_PASSED = (
    "SSL_",
    "NODE_EXTRA_CA",
    "NPM_CONFIG_",
    "UV_DEFAULT_INDEX",
    "UV_INDEX",
    "UV_PYTHON_",
    "HTTPS_PROXY",
)


class Colleague(Account):
    def __init__(self, folder: Path, bus: str) -> None:
        super().__init__(folder, "Zoë B")
        self.download = folder / "pkn (1)"
        self.tools = self.data / "uv" / "tools"
        # Wine's drive Z in build/ is a link to the whole disk.
        left_out = (".*", "__pycache__", "tests", "bench", "build", "collections", "node_modules")
        shutil.copytree(REPOSITORY, self.download, ignore=shutil.ignore_patterns(*left_out))
        (self.programs / "uv").symlink_to(Path(sys.executable).with_name("uv"))
        (self.programs / "python3").symlink_to(Path(sys.executable).resolve())
        self.add_program("systemctl", "")
        self.environment |= {
            name: value for name, value in os.environ.items() if name.upper().startswith(_PASSED)
        }
        self.environment |= {"SHELL": "/bin/bash", "DBUS_SESSION_BUS_ADDRESS": bus}
        self.browser = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())

    def types(self, line: str, status: int = 0) -> str:
        done = subprocess.run(
            ["bash", "-c", line], cwd=self.download, env=self.environment, capture_output=True, text=True
        )
        print(f"$ {line}\n{done.stdout}{done.stderr}")
        assert done.returncode == status
        return done.stdout + done.stderr

    def pkn(self, words: str) -> str:
        return self.types(f". ~/.bashrc; pkn {words}")

    def clicks(self, file: Path) -> tuple[str, str]:
        """Let GLib run the installed entry's Exec line, as a menu or a file manager does."""
        command = ["gio", "launch" if file == self.entry else "open", str(file)]
        subprocess.run(command, cwd=self.user, env=self.environment, check=True)
        return self.sees()

    def sees(self) -> tuple[str, str]:
        return follow(self.next_address(), self.browser)

    def sends(self, shown: tuple[str, str], action: str, **typed: str) -> None:
        address, page = shown
        form = html.fromstring(page, base_url=address).xpath("//form[@action=$to]", to=action)[0]
        fields = dict(form.form_values()) | typed
        fields.pop("login", None)
        self.browser.open(form.action, urlencode(fields).encode(), timeout=120).close()

    def has(self, file: str) -> bool:
        return any(self.tools.glob(f"pknd/lib/*/site-packages/{file}"))

    @contextmanager
    def with_changed(self, name: str, pattern: str, replacement: str):
        text = (file := self.download / name).read_text("utf-8")
        file.write_text(re.sub(pattern, replacement, text, count=1, flags=re.MULTILINE), "utf-8")
        yield
        file.write_text(text, "utf-8")


@pytest.mark.needs("posix")
@pytest.mark.parametrize("installed", ["uv's own", "the system's", "none"])
def test_the_real_uv_is_asked_for_its_own_python_first(tmp_path, monkeypatch, capfd, installed):
    asked = []

    class Mirror(BaseHTTPRequestHandler):
        def do_GET(self):
            asked.append(self.path)
            self.send_error(404)

        def log_message(self, *_):
            pass

    uv, python = Path(sys.executable).with_name("uv"), Path(sys.executable).resolve()
    (programs := tmp_path / "bin").mkdir()
    (managed := tmp_path / "managed").mkdir()
    if installed == "uv's own":
        [download] = json.loads(
            subprocess.check_output(
                [uv, "python", "list", "3.15", "--only-downloads", "--output-format", "json"]
            )
        )[:1]
        (own := managed / download["key"] / "bin").mkdir(parents=True)
        shutil.copy(python, own / "python3.15")
        (own.parent / "lib").symlink_to(python.parents[1] / "lib")
    if installed != "none":
        (programs / "python3.15").symlink_to(python)
    with HTTPServer(("127.0.0.1", 0), Mirror) as mirror, monkeypatch.context() as patch:
        threading.Thread(target=mirror.serve_forever, args=(0.02,), daemon=True).start()
        for name in [name for name in os.environ if name.startswith(("UV_", "VIRTUAL_ENV", "XDG_"))]:
            patch.delenv(name)
        settings = {"UV": uv, "HOME": tmp_path, "PATH": programs, "UV_PYTHON_INSTALL_DIR": managed}
        settings |= {"UV_PYTHON_INSTALL_MIRROR": f"http://127.0.0.1:{mirror.server_port}", "no_proxy": "*"}
        for name, value in settings.items():
            patch.setenv(name, str(value))
        start = runpy.run_path(shutil.copy(REPOSITORY / "start.py", tmp_path))
        try:
            chosen = start["python_options"]()[-1]
        except start["Failed"] as failure:
            chosen = str(failure)
        mirror.shutdown()
    assert bool(asked) == (installed != "uv's own") and not capfd.readouterr().err
    assert {"uv's own": "--managed-python", "the system's": "python3.15", "none": "404"}[installed] in chosen


@pytest.mark.parametrize(
    "fault",
    [
        "import sysconfig; sysconfig.get_config_vars()['Py_GIL_DISABLED'] = 1",
        "import sqlite3; sqlite3.sqlite_version_info = (3, 35, 5)",
    ],
)
def test_an_unfit_python_is_passed_over(fault):
    start = runpy.run_path(str(REPOSITORY / "start.py"))
    assert start["OLDEST_SQLITE"] == OLDEST_SQLITE
    assert subprocess.run([sys.executable, "-c", f"{fault}; {start['FITNESS_CHECK']}"]).returncode == 1


@pytest.mark.long
@pytest.mark.timeout(1500)
@pytest.mark.needs("gio")
@pytest.mark.needs("desktop-file-validate")
def test_one_line_installs_for_good_and_ends_in_the_browser(tmp_path, desktop):
    assert LINE in (REPOSITORY / "README.md").read_text("utf-8").splitlines()[:30]
    zoe = Colleague(tmp_path, desktop.environment["DBUS_SESSION_BUS_ADDRESS"])
    try:
        _sees_the_demo(zoe)
        _installs(zoe)
        _joins_and_is_notified(zoe, Node("Anna", tmp_path), desktop)
        _survives_failed_updates(zoe)
        _updates(zoe)
        _uninstalls(zoe)
    finally:
        stop(App(str(zoe.home)))


def _sees_the_demo(zoe):
    before = set(zoe.user.rglob("*"))
    assert "through Carla" in zoe.types(f"mkdir tmp; TMPDIR=$PWD/tmp {LINE} --demo")
    added = set(zoe.user.rglob("*")) - before - {zoe.tools.parent}
    left = (path for path in added if not path.is_relative_to(zoe.tools.with_name("python")))
    assert {path.relative_to(zoe.user).parts[0] for path in left} <= {".cache", ".npm"}
    assert [path for path in (zoe.download / "tmp").iterdir() if path.name.startswith("pkn")] == []


def test_the_old_option_for_speech_names_the_setting_and_changes_nothing():
    done = subprocess.run(
        [sys.executable, REPOSITORY / "start.py", "--speech"], capture_output=True, text=True
    )
    assert done.returncode == 2 and "pkn config set speech_model base" in done.stderr


def _installs(zoe):
    zoe.types("mkdir -p ~/.local/bin; touch ~/.local/bin/pkn")
    assert "pipx uninstall" in zoe.types(LINE, 1)
    zoe.types("rm ~/.local/bin/pkn")
    assert "editor is missing" not in zoe.types(f"{LINE} --assistants")
    assert "Welcome to pkn" in zoe.sees()[1]
    assert subprocess.check_output(["desktop-file-validate", zoe.entry]) == b""
    locked = re.sub(r"\[\w+]", "", (REPOSITORY / "requirements" / "dev.txt").read_text()).split()
    installed = zoe.types(f"uv pip freeze --quiet --exclude pknd --python '{zoe.tools}/pknd'").split()
    assert len(installed) > 50 and set(installed) <= set(locked)
    zoe.pkn("down")


def _joins_and_is_notified(zoe, anna, desktop):
    with running(anna):
        anna.pkn("team", "new", "aero")
        file = zoe.user / "Join aero (100%).pkninvite"
        anna.pkn("invite", "--team", "aero", "--file", str(file))
        file.write_text(file.read_text("utf-8"), "utf-16", newline="\r\n")
        form = zoe.clicks(file)
        assert "aero" in form[1] and anna.online() == 0
        zoe.sends(form, "/join", name="Zoe")
        wait_for("the new member", lambda: "Zoe" in json.dumps(anna.pkn("team", "show", "aero")))
        site = form[0].partition("/join")[0]
        zoe.sends(follow(f"{site}/machine", zoe.browser), "/notifications", notifications="on")
        anna.publish("# Wind tunnel\n\n@Zoe please book it.\n", "--to", "aero", "--kind", "page")
        wait_for("a notification", lambda: "Wind tunnel" in str(desktop.shown()))


def _survives_failed_updates(zoe):
    daemon = find_daemon_pid(zoe.home)
    zoe.environment["npm_config_offline"] = "true"
    zoe.environment["npm_config_cache"] = str(zoe.user / "empty")
    assert "The visual editor is missing" in zoe.types(LINE, 1)
    with zoe.with_changed("requirements/dev.txt", r"^click==\S+", "click==0.1"):
        assert "nothing has changed" in zoe.types(f"{LINE} --without-editor", 1)
    assert find_daemon_pid(zoe.home) == daemon
    with zoe.with_changed("pknd/pknd/daemon.py", r"\Z", "raise ImportError('a library is blocked')"):
        said = zoe.types(f"{LINE} --without-editor", 1)
    assert "a library is blocked" in said and "your earlier pkn runs again" in said
    assert "Wind tunnel" in zoe.pkn("query tunnel --local")
    assert zoe.has("pknd/frontends/web/static/built/editor.js")
    del zoe.environment["npm_config_offline"], zoe.environment["npm_config_cache"]


def _updates(zoe):
    zoe.pkn("down; pkn up --listen 127.0.0.2:0")
    with (
        zoe.with_changed("pyproject.toml", "^version = .*", 'version = "99.0.0"'),
        zoe.with_changed("cli/pkn_cli/release.py", "^RELEASE = .*", 'RELEASE = "99.0.0"'),
    ):
        assert re.search(r"pkn is updated from \S+ to 99\.0\.0", zoe.types(LINE))
    assert "aero" in zoe.sees()[1]
    status = json.loads(zoe.pkn("status --json"))
    assert status["version"] == "99.0.0" and status["listen"][0].startswith("127.0.0.2:") and zoe.has("mcp")
    shutil.rmtree(zoe.download)
    zoe.download.mkdir()
    zoe.pkn("down; uv cache clean")
    assert "aero" in zoe.clicks(zoe.entry)[1]


def _uninstalls(zoe):
    zoe.pkn("service install")
    [unit] = zoe.user.glob(".config/systemd/user/*.service")
    assert "/uv/tools/pknd/bin/python" in unit.read_text("utf-8")
    shutil.copy(REPOSITORY / "start.py", zoe.download)
    said = zoe.types(f"{LINE} --uninstall")
    assert str(zoe.home) in said and "uv cache clean" in said
    assert find_daemon_pid(zoe.home) is None and (zoe.home / "pkn.db").exists()
    assert not unit.exists() and not zoe.entry.exists()
    assert [*zoe.tools.glob("pkn*"), *zoe.user.glob(".local/bin/pkn*")] == []
