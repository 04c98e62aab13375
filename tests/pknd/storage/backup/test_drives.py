"""Drives that hang, fill up, stream or are not there: a backup works, or gets its true reason."""

import errno
import os
import shutil
import stat
import threading
from pathlib import Path
from types import SimpleNamespace

import pytest

from pkn_protocol.control.items import PublishRequest
from pkn_system import system
from pknd.base.disk import FileReplacement
from pknd.base.errors import DomainError
from pknd.formats.capture.files.folder import walk
from pknd.storage.backup import places, program
from pknd.storage.backup.placement import finish_restore, trial_prefix
from pknd.storage.backup.places import check_drive, explain_drive_error, probe, suggest_folders
from pknd.storage.store.changes import Topic
from tests.support.backups import DAY, alerts, back_up_night, status
from tests.support.disk import bytes_in
from tests.support.homes import back_up, go_back
from tests.support.inside import Inside, until, until_so
from tests.support.loop_clock import LoopClock
from tests.support.settling import settle

HANGS_ON_STICK = """
import sys, threading, runpy
if sys.argv[-1].endswith("stick"):
    open(sys.argv[-1] + "/attempts", "a").write("x")
    threading.Event().wait()
runpy.run_module("pknd.storage.backup", run_name="__main__")
"""


@pytest.mark.parametrize(
    ("code", "words"),
    [
        (errno.EFBIG, "FAT32"),
        (errno.ENOSPC, "is full"),
        (errno.EROFS, "write protection"),
        (errno.EIO, "connection"),
    ],
)
def test_a_drives_refusal_gets_its_true_reason(code: int, words: str) -> None:
    assert words in explain_drive_error(OSError(code, os.strerror(code)), Path("/stick"), 5 << 30).line()


@pytest.mark.needs("posix")
def test_a_share_need_not_sync_folders_but_must_sync_files(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(_: int) -> None:
        raise OSError(errno.EINVAL, "Invalid argument")

    (file := tmp_path / "file").touch()
    monkeypatch.setattr(system, "sync_file", refuse)
    system.sync_path(tmp_path)
    with pytest.raises(OSError, match="Invalid"):
        system.sync_path(file)


def test_a_new_file_is_read_back_only_after_it_is_closed(tmp_path: Path) -> None:
    with FileReplacement(tmp_path / "file") as replacement:
        replacement.file.write(b"streamed")
        with replacement.reopen() as file:
            assert replacement.file.closed and file.read() == b"streamed"
        replacement.commit()
    assert (tmp_path / "file").read_bytes() == b"streamed"


def test_an_empty_mount_point_is_no_drive(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (stick := tmp_path / "media" / "stick").mkdir(parents=True)
    check_drive(stick, None)
    check_drive(stick, stick.anchor)
    with pytest.raises(DomainError, match="no drive is mounted"):
        check_drive(stick, str(stick))
    monkeypatch.setattr(places, "_MOUNT_PARENTS", [str(stick.parent)])
    with pytest.raises(DomainError, match="no drive is mounted"):
        check_drive(stick, None)


def test_own_cloud_folders_are_suggested_and_left_untouched(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Path, "home", lambda: tmp_path)
    monkeypatch.setattr(places, "_MOUNT_PARENTS", [str(tmp_path / "media")])
    shared = ("Dropbox/pkn-mailbox", "Library/CloudStorage/OneDrive-SharedLibraries-Works")
    for name in ("Nextcloud", "Documents", "media/unmounted", *shared):
        (tmp_path / name).mkdir(parents=True)
        (tmp_path / name / "Letter.txt").touch()
    before = set(tmp_path.rglob("*"))
    found = [
        suggestion.folder
        for suggestion in suggest_folders(tmp_path)
        if suggestion.folder.is_relative_to(tmp_path)
    ]
    assert found == [tmp_path / "Nextcloud" / "pkn backups"] and set(tmp_path.rglob("*")) == before


def test_a_hanging_drive_hides_no_other(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(places, "_PROBE_SECONDS", 0.3)
    is_back = threading.Event()
    looks = []

    def look(path: Path) -> str:
        looks.append(path.name)
        is_back.wait(30 if path.name == "nas" else 0)
        return path.name

    assert "nas" not in probe(look, [Path("nas"), Path("stick")]) + probe(look, [Path("nas")])
    is_back.set()
    assert looks.count("nas") <= 1


def test_each_start_deletes_a_trials_folder_although_its_process_id_is_in_use(tmp_path: Path) -> None:
    (tmp_path / f"{trial_prefix()}left").mkdir()
    finish_restore(tmp_path)
    assert not list(tmp_path.iterdir())


def test_an_import_skips_backups_under_any_name(tmp_path: Path) -> None:
    for name in ("pkn.backup", "copy.bin", "nameless"):
        (tmp_path / name).write_bytes(b"pkn backup 1\n" + bytes(100))
    (tmp_path / ".pkn-1234-20270101T030000Z.backup.new").touch()
    (tmp_path / "router.backup").write_text("Not of pkn.", "utf-8")
    taken = [found.path.name for found in walk([tmp_path], include_all=True) if not found.skip_reason]
    assert taken == ["router.backup"]


@pytest.mark.slow
async def test_a_quota_without_any_room_costs_only_recent_backups(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, drive = Inside("Anna", tmp_path), tmp_path / "drive"
    async with anna.running():
        pass
    old, *recent = (back_up_night(anna, day) for day in (0, 20, 21, 22))
    for backup in (old, *recent):
        os.truncate(backup, 2 * backup.stat().st_size)  # So that one makes enough room.
    quota = bytes_in(drive)

    def sync(descriptor: int) -> None:
        if stat.S_ISREG(os.fstat(descriptor).st_mode) and bytes_in(drive) > quota:
            raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(system, "sync_file", sync)
    newest = back_up_night(anna, 23)
    quota = 0
    for _ in range(3):
        with pytest.raises(DomainError, match="is full"):
            back_up_night(anna, 24)
    assert {old, newest} <= set(drive.iterdir()) <= {old, newest, *recent}


@pytest.mark.slow
@pytest.mark.parametrize("reports_room", [False, True], ids=["disk", "quota"])
async def test_a_full_drive_loses_old_backups_but_never_the_last(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reports_room: bool
) -> None:
    anna, drive, film = Inside("Anna", tmp_path), tmp_path / "drive", tmp_path / "film.bin"
    async with anna.running():
        pass
    first = back_up_night(anna, 0)
    room = first.stat().st_size * 7 // 2
    real_sync = system.sync_file

    def sync(descriptor: int) -> None:
        if stat.S_ISREG(os.fstat(descriptor).st_mode) and bytes_in(drive) > room:
            raise OSError(errno.ENOSPC, "No space left on device")
        real_sync(descriptor)

    monkeypatch.setattr(system, "sync_file", sync)
    if not reports_room:
        real_usage = shutil.disk_usage
        usage = lambda path: SimpleNamespace(total=room, free=room - bytes_in(drive))  # noqa: E731
        monkeypatch.setattr(shutil, "disk_usage", lambda path: (usage if path == drive else real_usage)(path))
    made = [back_up_night(anna, day) for day in range(1, 6)]
    assert {first, *made[-2:]} == set(drive.iterdir()), "the recent ones make room first"
    film.write_bytes(os.urandom(room))
    async with anna.running() as daemon:
        await daemon.items.service.publish(PublishRequest(path=str(film)))
    before = set(drive.iterdir())
    with pytest.raises(DomainError, match="is full"):
        back_up_night(anna, 6)
    assert set(drive.iterdir()) == before, "deleting would not have helped"
    room = 0
    with pytest.raises(DomainError, match="is full"):
        back_up_night(anna, 7)
    assert set(drive.iterdir()) == before


@pytest.mark.slow
async def test_a_hanging_drive_blocks_neither_the_next_attempt_nor_another_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    LoopClock.is_shared = True
    monkeypatch.setattr(program, "_PYTHON_ARGUMENTS", ("-P", "-c", HANGS_ON_STICK))
    anna, stick, other = Inside("Anna", tmp_path), tmp_path / "stick", tmp_path / "other"
    stick.mkdir()
    other.mkdir()
    (attempts := stick / "attempts").touch()

    async def has_backup() -> bool:
        return (await status(anna)).backup.made is not None

    async with anna.running():
        await anna.config.set("backup_folder", str(stick))
        await until("the first attempt", lambda: attempts.read_text() == "x")
        anna.pass_time(4 * DAY)
        assert "overdue" in (await alerts(anna))["backup"], "its age alone tells"
        anna.env.store.changes.notify(Topic.SETTINGS)
        await until("the next attempt", lambda: attempts.read_text() == "xx")
        assert "does not answer" in (await alerts(anna))["backup"]
        await anna.config.set("backup_folder", str(other))
        await until_so("a backup in the other folder", has_backup, True)
        assert "backup" not in await alerts(anna)
        with pytest.raises(DomainError, match="own data folder"):
            await anna.config.set("backup_folder", str(anna.folder / "backups"))


@pytest.mark.slow
async def test_a_restored_home_makes_no_backup_until_its_review(tmp_path: Path) -> None:
    anna, drive = Inside("Anna", tmp_path), tmp_path / "drive"
    async with anna.running():
        await anna.config.set("backup_folder", str(drive))
        await settle()
        await back_up(anna)
    go_back(anna)
    drive.mkdir()
    async with anna.running() as daemon:
        await settle()
        assert not list(drive.iterdir()) and (await status(anna)).backup.awaits_review
        assert "nightly backups" in (await alerts(anna))["paused"]
        assert "backups" in [entry.kind for entry in (await daemon.frontends.review.review()).entries]
        await daemon.frontends.review.resume()
        await until("the first backup", lambda: any(drive.glob("pkn-*.backup")))
