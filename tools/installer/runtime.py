"""Windows' Python with pkn's libraries. The folder is kept until a pin or its recipe changes."""

import hashlib
import json
import shutil
import sys
import tomllib
import zipfile
from pathlib import Path
from tempfile import TemporaryDirectory

from tools.installer import licences, tools
from tools.installer.tools import FOR_WINDOWS, PYTHON, ROOT, UV, WORK, run

SITE = "Lib/site-packages"
_PROJECT = ROOT / "pyproject.toml"
_LOCK = ROOT / "requirements" / "dev.txt"
_PINS = ROOT / "requirements" / "windows-python.txt"

_BESIDE_PYTHON = (
    *("python*.exe", "python*.dll", "vcruntime140.dll", "vcruntime140_1.dll", "msvcp140.dll", "zlib.dll"),
    *("Library/bin/lib*.dll", "Library/bin/ffi*.dll", "Library/bin/sqlite3.dll", "Library/bin/zstd.dll"),
)
_UNUSED = {
    "DLLs": "*test* _tkinter* _wmi* xx* *.ico",
    "Lib": "test idlelib tkinter turtle* ensurepip venv pydoc_data **/__pycache__",
    SITE: "bin share .lock pip pip-* hf_xet* pythonwin adodbapi isapi *.chm pywin32.pth pywin32_system32 "
    "lxml/includes numpy/f2py numpy/distutils **/tests **/test **/[Dd]emos **/*.pyi **/*.lib **/*.exe "
    # NVIDIA's library for graphics cards, which pkn does not use.
    "ctranslate2/cudnn*.dll "
    # It is written for Python 2, and would fail the compilation.
    "olefile/olefile2.py",
}
_SEARCH_PATH = ("DLLs", "Lib", SITE, f"{SITE}/win32", f"{SITE}/win32/lib")


def build_runtime() -> Path:
    folder, stamp = WORK / "runtime", WORK / "runtime.sha256"
    recipe = [Path(file).read_bytes() for file in (_LOCK, _PINS, __file__, licences.__file__, tools.__file__)]
    project = tomllib.loads(_PROJECT.read_text("utf-8"))["project"]
    fingerprint = hashlib.sha256(repr((recipe, project)).encode()).hexdigest()
    if stamp.exists() and stamp.read_text("ascii") == fingerprint:
        return folder
    stamp.unlink(missing_ok=True)
    shutil.rmtree(folder, ignore_errors=True)
    (folder / licences.FOLDER).mkdir(parents=True)
    with TemporaryDirectory(dir=WORK) as scratch:
        _add_python(folder, Path(scratch, "python"))
        _add_wheels(folder, Path(scratch, "wheels.txt"))
    _add_commands(folder, project["scripts"])
    # First, since the texts may lie in parts that go.
    licences.copy_from_wheels(folder / SITE, folder / licences.FOLDER)
    _remove_unused(folder)
    tools.compile_bytecode(folder)
    stamp.write_text(fingerprint, "ascii")
    return folder


def _add_python(folder: Path, conda: Path) -> None:
    pins = dict(line.split() for line in _PINS.read_text("ascii").splitlines() if not line.startswith("#"))
    tools.install_from_conda(conda, "--platform", "win-64", "--no-deps", *pins)
    for pin, digest in pins.items():
        # micromamba has checked the download against this record.
        record = json.loads((conda / "conda-meta" / f"{pin.replace('=', '-')}.json").read_bytes())
        if record["sha256"] != digest:
            sys.exit(f"{pin} does not have the SHA-256 that {_PINS} names")
        texts = Path(record["extracted_package_dir"], "info", "licenses")
        licences.copy_texts(record["name"], texts, texts.rglob("*"), folder / licences.FOLDER)
    for name in ("DLLs", "Lib"):
        shutil.copytree(conda / name, folder / name, ignore=shutil.ignore_patterns("site-packages"))
    for pattern in _BESIDE_PYTHON:
        for file in conda.glob(pattern):
            shutil.copy(file, folder)
    # With this file Python ignores the variables, registry keys and packages of the user's other Pythons.
    (folder / f"python{PYTHON.replace('.', '')}._pth").write_text("\n".join(_SEARCH_PATH).replace("/", "\\"))


def _add_wheels(folder: Path, listing: Path) -> None:
    locked = (*FOR_WINDOWS, "--constraints", _LOCK)
    run(*UV, "pip", "compile", *locked, "--extra", "assistants", _PROJECT, "--output-file", listing)
    # The hashes are those of the lock.
    exactly = ("--require-hashes", "--no-deps", "--link-mode", "copy")
    run(*UV, "pip", "install", *locked, *exactly, "--target", folder / SITE, "--requirements", listing)
    for file in (folder / SITE).glob("pywin32_system32/*.dll"):
        shutil.copy(file, folder)


def _add_commands(folder: Path, scripts: dict[str, str]) -> None:
    """Make the commands as pip does, but movable. Their own folder keeps Python off the user's PATH."""
    launcher = (folder / SITE / "pip/_vendor/distlib/t64.exe").read_bytes()
    (folder / "bin").mkdir()
    for name, entry in scripts.items():
        module, function = entry.split(":")
        command = folder / "bin" / f"{name}.exe"
        with zipfile.ZipFile(command, "w") as script:
            script.writestr(
                "__main__.py", f"from {module} import {function}\nraise SystemExit({function}())\n"
            )
        command.write_bytes(launcher + b'#!<launcher_dir>\\"..\\python.exe"\n' + command.read_bytes())


def _remove_unused(folder: Path) -> None:
    for part, patterns in _UNUSED.items():
        for path in [path for pattern in patterns.split() for path in (folder / part).glob(pattern)]:
            if path.is_dir():
                shutil.rmtree(path)
            else:
                path.unlink(missing_ok=True)
