"""On Linux, the readers of foreign files and the external converters cannot change the user's files."""

import errno
import re
import subprocess
import sys
from pathlib import Path

import pytest

from pkn_system import system
from pknd.base.programs import sandbox_alerts, start_converter
from pknd.storage.home import open_home

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="other systems have no seccomp or Landlock")

CHANGES = [
    "os.open('note', os.O_WRONLY)",
    "os.open('note', os.O_RDONLY | os.O_TRUNC)",
    "os.open('new', os.O_WRONLY | os.O_CREAT)",
    "os.truncate('note', 0)",
    "os.remove('note')",
    "os.rename('note', 'new')",
    "os.link('note', 'new')",
    "os.symlink('note', 'new')",
    "os.mkfifo('new')",
    "os.mkdir('new')",
    "os.rmdir('folder')",
    "socket.socket(socket.AF_UNIX)",
    "os.chmod('note', 0o644)",
    "os.utime('note', (0, 0))",
    "os.chown('note', -1, -1)",
    "os.setxattr('note', 'user.mark', b'')",
    # As `chattr +d`, which hides a file from some backups.
    "fcntl.ioctl(os.open('note', os.O_RDONLY), 0x40086602, (0x80040).to_bytes(8, 'little'))",
]
PROBE = """
import fcntl, os, resource, socket, sys, threading
os.chdir(sys.argv[1])
statements = [compile(statement, "probe", "exec") for statement in sys.argv[2:]]
def probe():
    for statement in statements:
        try:
            exec(statement)
            print("done")
        except OSError as error:
            print(error.errno)
"""
# A thread that is older than the sandbox probes too. Root gives up its rights, if it has any.
IN_READER = """
from pkn_system import system
system.sandbox_gaps()
if os.geteuid() == 0:
    for name in (".", "note", "folder"):
        os.chown(name, 65534, 65534)
    os.setuid(65534)
confined = threading.Event()
thread = threading.Thread(target=lambda: confined.wait() and probe())
thread.start()
system.confine(2**31)
confined.set()
thread.join()
probe()
"""
HEADERS = {"x86_64": "x86_64-linux-gnu/asm/unistd_64.h", "aarch64": "asm-generic/unistd.h"}


@pytest.fixture
def files(tmp_path: Path) -> Path:
    (tmp_path / "note").write_text("words")
    (tmp_path / "note").chmod(0o600)
    (tmp_path / "folder").mkdir()
    return tmp_path


def require_protection(*gaps: str) -> None:
    if set(gaps) & set(system.sandbox_gaps()):
        pytest.skip("this kernel or processor lacks the protection")


def assert_unchanged(files: Path) -> None:
    assert sorted(path.name for path in files.iterdir()) == ["folder", "note"]
    assert (files / "note").read_text() == "words"
    assert (files / "note").stat().st_mode & 0o777 == 0o600


def test_a_reader_is_refused_every_change_and_lives_on(files: Path) -> None:
    require_protection("calls")
    statements = [*CHANGES, "os.kill(os.getpid(), 0)"]
    program = PROBE + IN_READER
    done = subprocess.run(
        [sys.executable, "-c", program, files, *statements], capture_output=True, check=True
    )
    assert done.stdout.split() == [b"%d" % errno.ENOSYS] * 2 * len(statements)
    assert_unchanged(files)


def test_a_converter_is_refused_every_change_and_the_daemon_is_not(files: Path) -> None:
    require_protection("calls", "writes", "truncation")
    allowed = ["open('note').read()", "open(os.devnull, 'w').write('x')"]
    with start_converter(
        [sys.executable, "-c", f"{PROBE}probe()", str(files), *CHANGES, *allowed]
    ) as process:
        results = process.communicate()[0].split()
    assert [result == b"done" for result in results] == [False] * len(CHANGES) + [True] * len(allowed)
    assert_unchanged(files)
    (files / "note").unlink()


def test_a_converter_gets_neither_the_home_nor_the_daemons_variables(files: Path, monkeypatch) -> None:
    require_protection("writes")
    (open_home(files / "folder").folder / "key").write_text("secret")
    (files / "link").symlink_to("folder")
    monkeypatch.setenv("MAIL_PASSWORD", "secret")
    monkeypatch.setenv("TESSDATA_PREFIX", "languages")
    script = 'cat folder/key link/key note; echo " $MAIL_PASSWORD$TESSDATA_PREFIX"'
    program = files / "pandoc"
    program.write_text(f"#!/bin/sh\ncd '{files}'\n{script}\n")
    program.chmod(0o700)
    with start_converter([str(program)]) as process:
        assert process.communicate()[0] == b"words languages\n"


def test_a_program_that_needs_to_write_runs_and_is_named(tmp_path: Path, monkeypatch) -> None:
    require_protection("writes")
    program = tmp_path / "pandoc"
    program.write_text('#!/bin/sh\necho > "$0.unpacked" && echo converted\n')
    program.chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path))
    with start_converter([str(program)]) as process:
        assert process.communicate()[0] == b"converted\n"
    [alert] = [alert for alert in sandbox_alerts() if str(program) in alert.text]
    assert "does not start in the sandbox" in alert.text and not alert.next


def test_one_failed_trial_does_not_turn_the_sandbox_off(tmp_path: Path) -> None:
    require_protection("writes")
    program = tmp_path / "pandoc"
    # It fails until it has run once outside the sandbox.
    program.write_text(
        '#!/bin/sh\n[ -e "$0.ran" ] || touch "$0.ran" || exit 1\n[ "$1" = --help ] || rm "$0.ran"\n'
    )
    program.chmod(0o700)
    with start_converter([str(program)]) as process:
        process.communicate()
    assert (tmp_path / "pandoc.ran").exists()


def test_on_another_processor_files_are_still_read_and_doctor_says_so(tmp_path: Path, monkeypatch) -> None:
    program = tmp_path / "ffmpeg"
    program.write_text("#!/bin/sh\necho converted\n")
    program.chmod(0o700)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("pkn_system.seccomp._AUDIT_ARCH_BY_PROCESSOR", {})
    with start_converter([str(program)]) as process:
        assert process.communicate()[0] == b"converted\n"
    reader, programs = sandbox_alerts()
    assert "seccomp is not available" in reader.text and "through ffmpeg" in programs.text
    unknown = "import pkn_system.seccomp as s; s._AUDIT_ARCH_BY_PROCESSOR.clear()"
    script = f"{unknown}; from pkn_system import system; system.confine(2**30); print('reads')"
    assert subprocess.check_output([sys.executable, "-c", script]) == b"reads\n"


@pytest.mark.parametrize("processor", HEADERS)
def test_the_numbers_are_those_of_the_kernels_headers(processor: str) -> None:
    from pkn_system.seccomp import ATTRIBUTE_CALLS, COMPUTING_CALLS, SOCKET_CALLS

    header = Path("/usr/include", HEADERS[processor])
    if not header.exists():
        pytest.skip("the kernel's headers are not installed")
    definitions = re.findall(r"#define __NR(?:3264)?_(\w+)\s+(\d+)", header.read_text())
    numbers = {name: int(number) for name, number in definitions}
    numbers.setdefault("newfstatat", numbers.get("fstatat", -1))
    # Headers before Linux 6.17 lack these.
    numbers = {"fchmodat2": 452, "setxattrat": 463, "removexattrat": 466, "file_setattr": 469} | numbers
    for name, call in (COMPUTING_CALLS | SOCKET_CALLS | ATTRIBUTE_CALLS).items():
        assert getattr(call, processor) == numbers.get(name), name
