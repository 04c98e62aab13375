# /// script
# requires-python = "==3.15.*"
# ///
"""Install or update pkn from this folder, with its icon, and open it in the browser: `uv run start.py`.

Further words go to `pkn up`. With --demo nothing is installed, and further words go to `pkn demo`.
"""

import argparse
import json
import os
import platform
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import zipfile
from contextlib import suppress
from functools import cache
from pathlib import Path

SOURCE = Path(__file__).resolve().parent
IS_WINDOWS = os.name == "nt"  # noqa: TID251 - pkn is not installed yet
PYTHON = "3.15"
"""The tested libraries have wheels for it."""
IS_INTEL_MAC = (platform.system(), platform.machine()) == ("Darwin", "x86_64")  # noqa: TID251
OLDEST_SQLITE = (3, 36, 0)
FITNESS_CHECK = (
    "import sqlite3, sys, sysconfig; "
    f"sys.exit(sqlite3.sqlite_version_info < {OLDEST_SQLITE} or sysconfig.get_config_var('Py_GIL_DISABLED'))"
)
"""Some libraries have no wheels for a free-threaded Python."""
TESTED = "requirements/dev.txt"
"""Relative, since uv splits the value of --constraints at spaces."""
PACKAGES = "Lib/site-packages" if IS_WINDOWS else "lib/*/site-packages"
BUILT = "pknd/frontends/web/static/built"
SETUP_KEY = r"Software\Microsoft\Windows\CurrentVersion\Uninstall\pkn"
OLDEST_UV_ON_WINDOWS = (0, 12, 4)
"""With an older one, each login opens a console."""
FETCHING = "Fetching the libraries. The first time, this takes some minutes."
UNCHANGED = "pkn was not installed, and nothing has changed. The lines above say why."


class Failed(Exception):
    """A step failed. The text says what the user has now."""


class Installation:
    """pkn's environment in a folder of uv's tools."""

    def __init__(self, tools: Path, commands: Path) -> None:
        self.folder = tools / "pknd"
        self.commands = commands
        self.receipt = self.folder / "uv-receipt.toml"
        # Smart App Control blocks the pkn.exe that uv generates.
        self._python = self.folder / ("Scripts/python.exe" if IS_WINDOWS else "bin/python")

    def install(self, requirement: str, *options: str) -> bool:
        places = {"UV_TOOL_DIR": str(self.folder.parent), "UV_TOOL_BIN_DIR": str(self.commands)}
        # Or uv would tell the user to change PATH.
        places["PATH"] = os.pathsep.join((*os.get_exec_path(), str(self.commands)))
        tested = (*python_options(), "--no-build", "--constraints", TESTED)
        if IS_INTEL_MAC:
            # zeroconf has no wheel for these, and needs no compiler when it is built without its speed-ups.
            tested += ("--no-binary-package", "zeroconf")
        return _uv("tool", "install", *tested, *options, requirement, SKIP_CYTHON="1", **places)

    def has(self, file: str) -> bool:
        return any(self.folder.glob(f"{PACKAGES}/{file}"))

    def version(self) -> str | None:
        found = next(self.folder.glob(f"{PACKAGES}/pknd-*.dist-info"), None)
        return None if found is None else found.stem.removeprefix("pknd-")

    def command(self, module: str, *words: str) -> list[str]:
        return [str(self._python), "-P", "-m", module, *words]

    def run(self, module: str, *words: str) -> bool:
        try:
            return subprocess.run(self.command(module, *words)).returncode == 0
        except OSError as error:
            print(f"{self._python}: {error.strerror}", file=sys.stderr)
            return False

    def home(self) -> str | None:
        """Return the folder with the user's data; None if this installation cannot tell."""
        code = "from pkn_system.home import home_folder; print(home_folder(None))"
        command = [str(self._python), "-P", "-X", "utf8", "-c", code]
        with suppress(OSError, subprocess.CalledProcessError):
            return subprocess.check_output(command, stderr=subprocess.DEVNULL, encoding="utf-8").strip()
        return None

    def stop_daemon(self) -> list[str] | None:
        """Stop the daemon of any installation. Return its options for `pkn up`; None if none ran."""
        try:
            said = subprocess.check_output(self.command("pkn_cli.desktop", "--options"))
        except (OSError, subprocess.CalledProcessError) as error:
            raise Failed(f"{error}\n{UNCHANGED}") from None
        if not self.run("pkn_cli.desktop", "--stop"):
            raise Failed(UNCHANGED)
        options: list[str] | None = json.loads(said)
        return options


def main() -> None:
    parser = argparse.ArgumentParser(prog="uv run start.py", description=__doc__, allow_abbrev=False)
    parser.add_argument("--assistants", action="store_true", help="add what `pkn mcp` needs; updates keep it")
    parser.add_argument("--without-editor", action="store_true", help="update even if the editor gets lost")
    parser.add_argument("--uninstall", action="store_true", help="remove pkn and its icon; your data stays")
    parser.add_argument("--demo", action="store_true", help="see a small network at work; installs nothing")
    given, words = parser.parse_known_args()
    if "--speech" in words:
        parser.error(
            "--speech is gone, since pkn now includes the library for speech. Run this without it, and then"
            " choose a model by the setting speech_model: pkn config set speech_model base"
        )
    if given.demo and given.uninstall:
        parser.error("--demo and --uninstall cannot be used together")
    _prepare()
    if given.demo:
        sys.exit(_demo(words))
    pkn = Installation(Path(_ask_uv("tool", "dir")), Path(_ask_uv("tool", "dir", "--bin")))
    previous = pkn.folder.with_name("pknd-previous")
    if previous.exists() and not pkn.receipt.exists():  # An update was killed.
        _move(previous, pkn.folder)
    if given.uninstall:
        _uninstall(pkn)
        return
    # uv would refuse to replace the command, but only after the daemon was stopped.
    if not pkn.folder.exists() and (other := pkn.commands / ("pkn.exe" if IS_WINDOWS else "pkn")).exists():
        raise Failed(
            f"{other} was not installed by uv, and nothing has changed.\n"
            "First run `pkn down`, and `pipx uninstall pknd` or `pip uninstall pknd`. Your data stays."
        )
    earlier_version = pkn.version()
    receipt = pkn.receipt.read_text("utf-8") if pkn.receipt.exists() else ""
    had = " ".join(re.findall(r"extras = (\[.*?\])", receipt))
    extras = "[assistants]" if given.assistants or '"assistants"' in had else ""
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as name:
        work = Path(name)
        wheel, no_editor = _build(work)
        if no_editor and pkn.has("pknd/*/web/static/built/editor.js") and not given.without_editor:
            raise Failed(
                f"{no_editor}\nYour pkn stays as it is. To update all the same, add --without-editor."
            )
        requirement = f"pknd{extras} @ {wheel.as_uri()}"
        # A trial fills uv's cache, and meets most faults while the old daemon still runs.
        print(FETCHING, flush=True)
        trial = Installation(work / "tools", work / "commands")
        if not trial.install(requirement):
            raise Failed(UNCHANGED)
        options = trial.stop_daemon()
        print("Installing pkn.", flush=True)
        try:
            is_up = _replace(pkn, previous, requirement, words, options)
        except OSError as error:
            raise Failed(f"{error}\nClose the programs that use pkn, and try again.") from None
    print(_outcome(earlier_version, pkn.version()), flush=True)
    has_icon = _add_icon_and_command(pkn)
    if no_editor:
        print(f"\n{no_editor}", file=sys.stderr)
    if not is_up:
        raise Failed("pkn is installed, but did not start. The lines above say why.")
    pkn.run("pkn_cli.desktop", "--hand-over")
    if not has_icon:
        raise Failed("pkn runs, but may lack its icon. The lines above say why. `pkn up --web` opens it too.")


def _outcome(earlier_version: str | None, version: str | None) -> str:
    if earlier_version is None:
        return f"pkn {version} is installed."
    if earlier_version == version:
        return f"pkn {version} is installed again."
    return f"pkn is updated from {earlier_version} to {version}."


def _demo(words: list[str]) -> int:
    """Run `pkn demo` from a temporary installation, and return its exit status."""
    # Each system has only some of them.
    ending = [number for number in signal.Signals if number.name in ("SIGINT", "SIGTERM", "SIGHUP")]
    for number in ending:
        signal.signal(number, signal.default_int_handler)
    with tempfile.TemporaryDirectory(prefix="pkn-", ignore_cleanup_errors=True) as name:
        work = Path(name)
        wheel, no_editor = _build(work)
        if no_editor:
            print(no_editor, file=sys.stderr)
        print(FETCHING, flush=True)
        trial = Installation(work / "tools", work / "commands")
        if not trial.install(f"pknd @ {wheel.as_uri()}", "--compile-bytecode"):
            raise Failed(UNCHANGED)
        with subprocess.Popen(trial.command("pkn_cli", "demo", *words)) as demo:
            # The demo needs its files until it has stopped its daemons.
            for number in ending:
                signal.signal(number, lambda received, _: _pass_on(received, demo))
            return demo.wait()


def _pass_on(number: int, process: subprocess.Popen[bytes]) -> None:
    """Pass a signal on, unless it is the terminal's Ctrl-C, which reaches the process by itself."""
    if number != signal.SIGINT or not sys.stdin.isatty():
        process.terminate()


def _prepare() -> None:
    if "UV" not in os.environ:
        raise Failed("This needs uv (https://docs.astral.sh/uv/). Run it with: uv run start.py")
    version = tuple(map(int, re.findall(r"\d+", _ask_uv("--version"))[:3]))
    if sys.platform == "win32":  # noqa: TID251
        import winreg

        with suppress(FileNotFoundError), winreg.OpenKey(winreg.HKEY_CURRENT_USER, SETUP_KEY):
            raise Failed(
                "pkn's setup has installed it here, and a newer setup updates it. To remove it, or to use "
                "start.py instead, uninstall pkn in Windows' Settings under Apps. Your data stays."
            )
        if version < OLDEST_UV_ON_WINDOWS:
            raise Failed("pkn needs uv 0.12.4 or newer on Windows. First run: uv self update")
    # The environment of this script lies in uv's cache, so nothing lasting may depend on it.
    os.environ.pop("VIRTUAL_ENV", None)
    paths = [one for one in os.get_exec_path() if Path(one) != Path(sys.executable).parent]
    os.environ["PATH"] = os.pathsep.join(paths)
    # `uv tool` does not read this from pyproject.toml.
    os.environ.setdefault("UV_SYSTEM_CERTS" if version >= (0, 11) else "UV_NATIVE_TLS", "true")


@cache
def python_options() -> tuple[str, ...]:
    """Choose uv's own Python, which no upgrade of the system replaces, or the system's if uv gets none."""
    own = ("--python", f"{PYTHON}+gil", "--managed-python")
    print("Looking for Python. The first time, uv downloads it.", flush=True)
    # uv finds an installed Python by "+gil", but downloads none by that name.
    download = _try_uv("python", "install", "--no-bin", "--no-registry", PYTHON)
    if _is_fitting(*own):
        return own
    # Windows deletes all that the Microsoft Store's Python has written when that is uninstalled.
    for python in () if IS_WINDOWS else _list_system_pythons():
        if _is_fitting("--python", python):
            print(f"uv has no Python of its own, so pkn uses {python}.")
            print("If an upgrade of your system removes it, run this again.", flush=True)
            return ("--python", python)
    raise Failed(
        f"{download.stderr}"
        f"uv cannot download Python {PYTHON}. Outside Windows an installed one would do, with SQLite 3.36"
        " or newer and not free-threaded. Nothing has changed.\nBehind a proxy, set HTTPS_PROXY first."
    )


def _list_system_pythons() -> list[str]:
    """List those with the version in their name first, since an upgrade points python3 to another version."""
    found = json.loads(_ask_uv("python", "list", PYTHON, "--only-installed", "--output-format", "json"))
    return sorted((python["path"] for python in found), key=lambda path: not path.endswith(PYTHON))


def _is_fitting(*options: str) -> bool:
    return _try_uv("run", "--no-project", *options, "python", "-I", "-c", FITNESS_CHECK).returncode == 0


def _build(folder: Path) -> tuple[Path, str]:
    """Return the wheel, and what to tell the user if it lacks the visual editor."""
    print("Building pkn. This takes a minute.", flush=True)
    if not _uv(
        "build", "--wheel", *python_options(), "--build-constraints", TESTED, "--out-dir", str(folder)
    ):
        raise Failed("pkn was not built, and nothing has changed. The lines above say why.")
    [wheel] = folder.glob("*.whl")
    with zipfile.ZipFile(wheel) as files:
        if f"{BUILT}/editor.js" in files.namelist():
            return wheel, ""
        why = files.read(f"{BUILT}/missing.txt").decode()
    return wheel, (
        f"The visual editor is missing from this build, because {why}.\n"
        "Without it you edit pages as plain text, and cannot write together.\n"
        "Run this again when npm's registry can be reached. Behind a proxy, set HTTPS_PROXY first."
    )


def _replace(
    pkn: Installation, previous: Path, requirement: str, words: list[str], old_options: list[str] | None
) -> bool:
    """Install and start the new pkn, and return whether it runs. After a failure, bring the old one back."""
    is_update = pkn.folder.exists()
    try:
        if is_update:
            _move(pkn.folder, previous)
        # --force: the old installation's commands are still there.
        if not pkn.install(requirement, "--compile-bytecode", *(["--force"] if is_update else [])):
            raise Failed(UNCHANGED)
    except BaseException:
        if previous.exists() and not pkn.receipt.exists():
            _move(previous, pkn.folder)
        if old_options is not None:
            pkn.run("pkn_cli", "up", *old_options)
        raise
    up = ("up", "--web", *(old_options or ()), *words)
    is_up = pkn.run("pkn_cli", *up)
    if is_update and not is_up and pkn.run("pkn_cli.desktop", "--stop"):
        print("The new pkn did not start. Trying the earlier one.", flush=True)
        _swap(pkn.folder, previous)
        if pkn.run("pkn_cli", "up", *(words if old_options is None else old_options)):
            shutil.rmtree(previous, ignore_errors=True)
            raise Failed("pkn was not updated, and your earlier pkn runs again. The lines above say why.")
        # The new one may have upgraded the home, which then needs it, and may only have been slow.
        _swap(pkn.folder, previous)
        is_up = pkn.run("pkn_cli", *up)
    shutil.rmtree(previous, ignore_errors=True)
    return is_up


def _add_icon_and_command(pkn: Installation) -> bool:
    if pkn.commands.resolve() not in (Path(one).resolve() for one in os.get_exec_path()):
        try:
            _ask_uv("tool", "update-shell")
            print("New terminals know the command pkn.", flush=True)
        except subprocess.CalledProcessError:
            print(f"The command is {pkn.commands / 'pkn'}", flush=True)
    if has_icon := pkn.run("pkn_cli.desktop", "--install"):
        print("From now on, the pkn icon among your applications opens it.", flush=True)
    return has_icon


def _uninstall(pkn: Installation) -> None:
    if not pkn.folder.exists():
        raise Failed("uv has not installed pkn for this user.")
    home = pkn.home()
    if pkn.has("pkn_cli/desktop"):
        is_ready = pkn.run("pkn_cli.desktop", "--remove")
    else:
        is_ready = pkn.run("pkn_cli", "down") and pkn.run("pkn_cli", "service", "remove")
    if not (is_ready and _uv("tool", "uninstall", "pknd")):
        raise Failed("pkn was not removed. The lines above say why.")
    print("pkn is removed. These stay until you delete them:")
    print(f"  your keys, notes and settings: {home or 'see docs/installing.md'}")
    print("  your backups and exports, wherever you put them")
    print("  downloaded models, in Hugging Face's cache, and a line for shell completion if you added one")
    print(f"  uv's own Python, which other tools may use: uv python uninstall {PYTHON}")
    print(f"  the libraries in uv's cache, {_ask_uv('cache', 'dir')}: uv cache clean")
    print("  the editor's packages in npm's cache: npm cache clean --force")


def _move(folder: Path, target: Path) -> None:
    shutil.rmtree(target, ignore_errors=True)
    folder.rename(target)


def _swap(one: Path, other: Path) -> None:
    aside = one.with_name("pknd-aside")
    for folder, target in ((one, aside), (other, one), (aside, other)):
        _move(folder, target)


def _uv(*words: str, **variables: str) -> bool:
    command = [os.environ["UV"], "--quiet", *words]
    return subprocess.run(command, cwd=SOURCE, env=os.environ | variables).returncode == 0


def _try_uv(*words: str) -> subprocess.CompletedProcess[str]:
    """Run uv for something that may fail, without showing its error."""
    command = [os.environ["UV"], "--quiet", "--color=never", *words]
    return subprocess.run(command, cwd=SOURCE, capture_output=True, encoding="utf-8", errors="replace")


def _ask_uv(*words: str) -> str:
    command = [os.environ["UV"], "--color=never", *words]
    return subprocess.check_output(command, stderr=subprocess.DEVNULL, encoding="utf-8").strip()


if __name__ == "__main__":
    try:
        main()
    except Failed as failure:
        sys.exit(str(failure))
    except KeyboardInterrupt:
        sys.exit(130)
