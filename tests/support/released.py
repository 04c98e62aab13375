"""A released pkn as a real daemon and command, taken from git history."""

import io
import os
import subprocess
import sys
import sysconfig
import venv
import zipfile
import zlib
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from pkn_system import system
from tests.support.harness import Node
from tests.support.needs import require

RELEASES = {
    "0.3.0": "7de32090baac44936ee09208777ed047a828e191",
    "0.4.0": "f2297ef2d9b4796dcaa60aa942fa91c3cd3d8def",
    "0.5.0": "560e7418eee8b57a7894a3ba94e68a863f775b83",
    "0.6.0": "d7cf47ece4707f5f9eec4ba7330091232a01f476",
    "0.7.0": "853e7614937e2845733e980467e8f8a2a73f9455",
    "0.8.0": "436f11191a458c5937acadb01a186057cf0993b5",
    "0.9.0": "53f7f4073ce7526d761365e1ad16151b185b1888",
    "0.10.0": "92d2699c68f3f896a9fec39e7d59080604f2d085",
    "0.11.0": "d0d0f6341936f082dd8d48433a829f101d025f01",
    "0.12.0": "3ea59cc1c46466d1e1d9dd7feee57085eacd54c0",
    "0.13.0": "8d875cb3700a2fc7d5dbf6c67924e5feff2f1ad4",
    "0.14.0": "4dae2d4a8ef34672d0020a402ac71f434a5c3d7f",
    "0.15.0": "aa231b964816667df38dc1157f07d6ab34eafe30",
}
NEWEST_RELEASE = list(RELEASES)[-1]
OLDEST_PEER = "0.15.0"
BRIDGE = "0.14.0"
"""The last release that connects to all older ones, and so is their partner in tests that make old data."""
_REPOSITORY = Path(__file__).parents[2]


class ReleasedNode(Node):
    """A person who runs a release. Another node of the same name upgrades her home."""

    def __init__(self, name: str, folder: Path, version: str, *, listen: str = "127.0.0.1:0") -> None:
        require("release")
        super().__init__(name, folder, listen=listen)
        self.python = str(_path(_installed(version), "scripts") / "python")
        self.command = (self.python, "-P", "-m", "pkn_cli")

    def launch(self) -> None:
        self.home.parent.mkdir(parents=True, exist_ok=True)
        command = [self.python, "-P", "-m", "pknd", "--home", str(self.home), "--name", self.name]
        command += ["--listen", self.listen, "--no-mdns", "--log-level", "debug"]
        if self.network_namespace:
            command[:0] = ["ip", "netns", "exec", self.network_namespace]
        with self.log_path.open("ab") as log:
            self.process = system.start_detached(
                command, stdout=log, stderr=log, environment=self.environment
            )


def why_no_release() -> str | None:
    try:
        _git("rev-list", "--no-walk", *RELEASES.values())
    except OSError, subprocess.CalledProcessError:
        return "git or the history with the releases is absent; a shallow clone needs git fetch --unshallow"
    return None


def _git(*words: str) -> bytes:
    return subprocess.run(["git", *words], cwd=_REPOSITORY, capture_output=True, check=True).stdout


def _path(environment: Path, name: str) -> Path:
    return Path(sysconfig.get_path(name, "venv", {"base": str(environment)}))


@cache
def _installed(version: str) -> Path:
    """Return a virtual environment with the release. Parallel workers see it whole or not at all."""
    # make puts another Python at the same path when PYTHON names one.
    interpreter = zlib.crc32(os.fsencode(sys.executable + sys.version))
    folder = _REPOSITORY / "build" / "releases" / f"{version}-{interpreter:x}"
    if not folder.exists():
        folder.parent.mkdir(parents=True, exist_ok=True)
        with TemporaryDirectory(dir=folder.parent) as scratch:
            _install(version, Path(scratch, "new"))
            try:
                Path(scratch, "new").rename(folder)
            except OSError:
                if not folder.exists():  # otherwise another worker was first
                    raise
    return folder


def _install(version: str, folder: Path) -> None:
    """Install a release on today's dependencies. PYTHONPATH would not reach the daemon's child processes."""
    venv.create(folder, symlinks=os.name != "nt")
    packages = _path(folder, "purelib")
    for part in ("protocol", "pknd", "cli"):
        files = _git("archive", "--format=zip", "-0", f"{RELEASES[version]}:{part}")
        with zipfile.ZipFile(io.BytesIO(files)) as archive:
            archive.extractall(packages)
    about = packages / f"pknd-{version}.dist-info"
    about.mkdir()
    (about / "METADATA").write_text(f"Metadata-Version: 2.1\nName: pknd\nVersion: {version}\n")
    dependencies = sysconfig.get_path("purelib")
    (packages / "dependencies.pth").write_text(f"import site; site.addsitedir({dependencies!a})\n")
    subprocess.run([sys.executable, "-m", "compileall", "-q", packages], check=True)
