"""What a followed folder has kept back stays back, and an item follows its text."""

import os
import shutil
from pathlib import Path

import pytest

from pkn_protocol.control.items import PublishRequest
from pkn_system import system
from pknd.importing.held_back import held_back_rows
from pknd.storage.store.sources import held_back
from tests.support.failing_reads import failing
from tests.support.folders import imported, write
from tests.support.following import following
from tests.support.inside import Inside, until_so
from tests.support.page import KEY

pytestmark = pytest.mark.usefixtures("imports_for_friends")

BREAD = "# Bread\n\nBake it for forty minutes in a hot oven, and let it cool on a rack.\n"
SOUP = "# Soup\n\nSweat two leeks in butter, add stock, and simmer for half an hour.\n"
MONDAY = "# Monday\n\nMy neighbour is insufferable, and so is his dog, which barks all night.\n"
BANK = "# Bank\n\nThe mortgage is refused, and we have to look for a smaller flat by June.\n"
CONFLICT = "<<<<<<< HEAD\nForty.\n=======\nFifty.\n>>>>>>> phone\n"
PICTURE = b"\x89PNG\r\n\x1a\n" + bytes(range(200))
JOURNAL = {"bread.md": BREAD, ".gitignore": "journal/\n*.own.md\n", "journal/monday.md": MONDAY}


def append(path: Path, text: str) -> None:
    with path.open("a") as file:
        file.write(text)


async def test_an_ignored_file_waits_until_one_step_shares_it(tmp_path):
    async with following(tmp_path, JOURNAL) as garden:
        (garden.folder / ".gitignore").unlink()
        write(garden.folder, {"journal/tuesday.md": "# Tuesday\n", "soup.md": SOUP})
        await garden.rests()
        assert await garden.shared() == {"Bread", "Soup"}
        assert await garden.kept() == {"journal/monday.md", "journal/tuesday.md"}
        [alert] = await garden.one.daemon.import_export.folders.list_alerts()
        assert "monday.md" in alert.text
        script = await imported(garden.one, garden.folder, widen=True)
        assert len(script["kept_back"]) == 2 and await garden.shared() == {"Bread", "Soup"}
        await garden.share("journal/monday.md")
        append(garden.folder / "journal/monday.md", "More.\n")
        await garden.rests()
        assert await garden.versions("Monday") == 2
        assert await garden.kept() == {"journal/tuesday.md"}
        await garden.share("journal/tuesday.md")
        write(garden.folder, {"journal/friday.md": "# Friday\n"})
        await garden.rests()
        assert await garden.shared() == {"Bread", "Soup", "Monday", "Tuesday", "Friday"}
        assert not await garden.one.daemon.import_export.folders.list_alerts()


@pytest.mark.slow
@pytest.mark.needs("birth times")
async def test_a_file_is_known_by_path_identity_or_content_also_after_a_restart(tmp_path):
    own = {f"{name}.own.md": f"# Own {name}\n" for name in ("moved", "copied", "over")}
    files = {**JOURNAL, **own, "key.md": KEY + "# Key\n", "soup.md": SOUP, "journal/empty.md": "\n"}
    async with following(tmp_path, files) as garden:
        notes = garden.folder
    (notes / "journal").rename(notes / "journal-2026")
    (notes / "moved.own.md").rename(notes / "moved.md")
    append(notes / "moved.md", "Edited.\n")
    shutil.copy(notes / "copied.own.md", notes / "copy.md")
    shutil.copy(notes / "over.own.md", notes / "soup.md")
    (notes / "key.md").unlink()
    write(notes, {"key.md": "# Key\n", "blank.md": "\n"})
    async with garden.one.running():
        await garden.rests()
        journal = {"journal-2026/monday.md", "journal-2026/empty.md"}
        assert await garden.kept() == {*journal, "moved.md", "copy.md", "soup.md", "key.md"}
        write(notes, {"new": "# Own copied\n\nSaved as a new file.\n"})
        (notes / "new").replace(notes / "copy.md")
        await garden.rests()
        await garden.follow()
        assert await garden.shared() == {"Bread", "Soup", "blank"}
        assert "copy.md" in await garden.kept()
    stored = b"".join(path.read_bytes() for path in garden.one.folder.glob("pkn.db*"))
    assert b"insufferable" not in stored and b"monday.md" not in stored


@pytest.mark.slow
async def test_ordinary_files_go_on_by_themselves(tmp_path):
    rules = "*.part\n*.tmp\n*.own.md\nbackup/\ntemplates/\n"
    files = {".gitignore": rules, "soup.md.part": SOUP, "x.own.md": MONDAY, "bread.md": BREAD}
    async with following(
        tmp_path, {**files, "backup/bread.md": BREAD, "templates/day.md": "# Day\n"}
    ) as garden:
        notes = garden.folder
        (notes / "x.own.md").unlink()
        # Most file systems give it the inode that has just become free.
        write(notes, {"fresh.md": "# Fresh\n", "day.md": "# Day\n"})
        (notes / "soup.md.part").rename(notes / "soup.md")
        (notes / "bread.md").rename(notes / "loaf.md")
        await garden.rests()
        write(notes, {"day.md": "# Day\n\nFilled in.\n", "loaf.md": BREAD + "More.\n"})
        backup = write(notes, {"backup/loaf.md": BREAD + "More.\n"}) / "backup/loaf.md"
        # A backup is written later than its note, which a file system's clock shows after a tick.
        while backup.stat().st_mtime_ns <= (notes / "loaf.md").stat().st_ctime_ns:
            backup.touch()
        await garden.rests()
        assert await garden.shared() == {"Bread", "Soup", "Fresh", "Day"}
        assert not await garden.kept()


@pytest.mark.slow
async def test_naming_a_file_or_stating_its_audience_is_a_yes(tmp_path):
    stated = "---\naudience: trusted\n---\n"
    files = {**JOURNAL, "journal/bank.md": BANK, "journal/soup.md": stated + SOUP}
    async with following(tmp_path, files) as garden:
        journal = garden.folder / "journal"
        (garden.folder / ".gitignore").unlink()
        await garden.rests()
        await garden.one.daemon.items.service.publish(PublishRequest(str(journal / "monday.md")))
        assert await garden.kept() == {"journal/bank.md", "journal/soup.md"}
        write(journal, {"monday.md": MONDAY + "More.\n", "bank.md": stated + BANK})
        append(journal / "soup.md", "It had its audience while it was ignored.\n")
        await garden.rests()
        assert await garden.shared() == {"Bread", "Monday", "Bank"}
        assert await garden.versions("Monday") == 2


@pytest.mark.slow
@pytest.mark.parametrize(("encoding", "max_read"), [("utf-16", 10), ("utf-8", 0)])
async def test_an_audience_that_an_ignored_file_had_is_no_yes(tmp_path, monkeypatch, encoding, max_read):
    monkeypatch.setattr(held_back_rows, "MAX_SINGLE_FILES_READ", max_read)
    text = ("---\naudience: trusted\n---\n" + BANK).encode(encoding)
    async with following(tmp_path, {**JOURNAL, "bank.own.md": text}) as garden:
        (garden.folder / ".gitignore").unlink()
        await garden.rests()
        assert await garden.shared() == {"Bread"}


@pytest.mark.slow
@pytest.mark.needs("birth times")
async def test_generated_and_large_trees_wait_as_a_whole(tmp_path, monkeypatch):
    monkeypatch.setattr(held_back_rows, "MAX_FOLDER_ENTRIES", 4)
    large = {f"large/{number}.md": f"# Large {number}\n" for number in range(5)}
    files = {**JOURNAL, **large, ".pknignore": "large\n", "node_modules/a/README.md": "# Package\n"}
    async with following(tmp_path, files) as garden:
        (garden.folder / "node_modules").rename(garden.folder / "old")
        (garden.folder / ".pknignore").unlink()
        shutil.copy(garden.folder / "journal/monday.md", garden.folder)
        await garden.rests()
        assert await garden.kept() == {"old", "large", "monday.md"}
        await garden.share("large")
        write(garden.folder, {"large/new.md": "# New\n"})
        await garden.rests()
        assert await garden.shared() == {"Bread", "New", *(f"Large {number}" for number in range(5))}


@pytest.mark.slow
async def test_the_memory_is_bounded(tmp_path, monkeypatch):
    monkeypatch.setattr(held_back, "MAX_ROWS", 15)
    ann = Inside("Ann", tmp_path)
    notes = write(tmp_path / "notes", {".gitignore": "*.log\n"})

    def rows():
        return ann.env.store.read_blocking(
            lambda db: db.execute("SELECT count(*) FROM kept_back").fetchone()[0]
        )

    async with ann.running():
        for number in range(12):
            await imported(ann, write(notes, {"a.log": "line\n" * (number + 1)}))
        assert rows() == held_back.MAX_CONTENTS_PER_PATH
        await imported(ann, write(notes, {f"{number}.log": str(number) for number in range(20)}))
        assert rows() == 15


@pytest.mark.slow
@pytest.mark.parametrize("is_followed", [True, False])
async def test_items_follow_their_texts(tmp_path, is_followed):
    files = {
        "a.md": BREAD,
        "b.md": SOUP,
        "1.md": "# One\n",
        "2.md": "# Two\n",
        "week.md": BANK,
        "log.md": MONDAY,
    }
    async with following(tmp_path, {"other.md": "# Other\n"}) as garden:
        notes = write(garden.folder if is_followed else tmp_path / "imported", files)
        await imported(garden.one, notes / "week.md", audience="private")
        await imported(garden.one, notes)
        await garden.rests()
        before = await garden.items()
        for old, new in [("a", "x"), ("b", "a"), ("x", "b"), ("2", "3"), ("1", "2"), ("week", "week-12")]:
            (notes / f"{old}.md").rename(notes / f"{new}.md")
        # A backup takes no item along.
        shutil.copy(notes / "log.md", notes / "log-old.md")
        write(notes, {"1.md": "# Zero\n", "week.md": "# Next\n", "log.md": MONDAY.replace("Monday", "Log")})
        for _ in range(2):
            await (garden.rests() if is_followed else imported(garden.one, notes))
        after = await garden.items()
        for title in ("Bread", "Soup", "One", "Two", "Bank"):
            assert after[title].item == before[title].item
        assert after["Log"].item == before["Monday"].item
        assert await garden.shared() == {"Other", "Bread", "Soup", "Zero", "One", "Two", "Log", "Monday"}
        write(notes, {"b.md": BREAD.replace("Bread", "Loaf")})
        await (garden.rests() if is_followed else imported(garden.one, notes))
        assert (await garden.items())["Loaf"].item == before["Bread"].item


@pytest.mark.slow
async def test_a_repeated_import_asks_and_a_script_shares_nothing(tmp_path):
    async with following(tmp_path, {"soup.md": SOUP}) as garden:
        notes = write(tmp_path / "imported", {**JOURNAL, "bank.md": "---\nprivate: true\n---\n" + BANK})
        await imported(garden.one, notes)
        write(notes, {".gitignore": "", "copy.md": BANK.strip()})
        declined = await imported(garden.one, notes, share_kept=False)
        assert {Path(file["path"]).name for file in declined["kept_back"]} == {"monday.md", "copy.md"}
        script = await imported(garden.one, notes, widen=True)
        assert script["kept_back"] == declined["kept_back"]
        with_all = await imported(garden.one, notes, everything=True)
        assert [Path(file["path"]).name for file in with_all["kept_back"]] == ["copy.md"]
        assert await garden.shared() == {"Soup", "Bread", "Monday"}
        assert (await imported(garden.one, notes, share_kept=True))["by_audience"] == {"trusted": 1}


@pytest.mark.slow
async def test_a_conflict_waits_with_its_picture_and_goes_on_by_itself(tmp_path):
    async with following(tmp_path, {"bread.md": BREAD}) as garden:
        shown = BREAD + "![](loaf.png)\n"
        files = {"bread.md": shown + CONFLICT, "git.md": f"# Git\n\n```\n{CONFLICT}```\n"}
        fields = "---\n<<<<<<< HEAD\ntags: a\n=======\ntags: b\n>>>>>>> phone\n---\n# Fields\n"
        write(garden.folder, {**files, "loaf.png": PICTURE, "other.png": PICTURE * 2, "fields.md": fields})
        await garden.rests()
        assert await garden.shared() == {"Bread", "Git", "other.png"}
        assert await garden.versions("Bread") == 1
        failed = {Path(file.path).name for file in (await garden.state()).failed}
        assert failed == {"bread.md", "loaf.png", "fields.md"}
        assert [alert.code for alert in await garden.one.daemon.import_export.folders.list_alerts()] == [
            "folder-conflict"
        ]
        write(garden.folder, {"bread.md": shown})
        await until_so("the picture", garden.shared, {"Bread", "Git", "other.png", "loaf.png"})


@pytest.mark.slow
@pytest.mark.parametrize("filler", [0, 1_100_000])
@pytest.mark.needs("change times")
async def test_a_change_of_equal_size_and_time_is_noticed(tmp_path, filler):
    async with following(tmp_path, {"lock.bin": b"\x001234" + bytes(filler)}) as garden:
        path = garden.folder / "lock.bin"
        before = path.stat()
        path.write_bytes(b"\x009876" + bytes(filler))
        os.utime(path, ns=(before.st_atime_ns, before.st_mtime_ns))
        await garden.rests()
        path.chmod(0o600)
        await garden.rests()
        assert await garden.versions("lock.bin") == 2


@pytest.mark.slow
async def test_new_marks_in_code_wait_until_they_are_resolved_or_meant(tmp_path):
    files = {name: f"# {name.title()[:-3]}\n\n```\nmake\n```\n" for name in ("deploy.md", "git.md", "raw.md")}
    async with following(tmp_path, files) as garden:
        conflicted = {name: text.replace("make\n", CONFLICT) for name, text in files.items()}
        conflicted["deploy.md"] += "![](plan.png)\n"
        write(garden.folder, {**conflicted, "raw.md": "# Raw\n\n" + CONFLICT, "plan.png": PICTURE})
        await garden.rests()
        assert await garden.kept() == {"deploy.md", "git.md"}
        assert await garden.shared() == {"Deploy", "Git", "Raw"}
        assert [await garden.versions(title) for title in ("Deploy", "Git", "Raw")] == [1, 1, 1]
        for name in ("git.md", "raw.md"):
            await garden.share(name)
            append(garden.folder / name, "\nThese marks are meant.\n")
        write(garden.folder, {"deploy.md": files["deploy.md"] + "![](plan.png)\n"})
        await until_so("the picture", garden.shared, {"Deploy", "Git", "Raw", "plan.png"})
        await garden.rests()
        assert [await garden.versions(title) for title in ("Git", "Raw")] == [3, 3]
        assert not await garden.kept() and not (await garden.state()).failed


@pytest.mark.slow
async def test_a_note_from_a_template_goes_out_once_it_is_filled_in(tmp_path):
    forms = {
        name: f"---\ntags: {name}\n---\n## Agenda of the {name}\n\n## Decisions\n\n## Next steps\n"
        for name in ("book", "call", "trip")
    }
    files = {
        ".pknignore": "journal/\nVorlagen/\nDailyTemplates/\n",
        ".obsidian/templates.json": '{"folder": "Vorlagen"}',
        "Vorlagen/Buch.md": forms["book"],
        "DailyTemplates/call.md": forms["call"],
        "DailyTemplates/short.md": "![[Films.base]]\n",
        "Templates/trip.md": forms["trip"],
        "journal/Contemplate moving.md": MONDAY,
        "films.md": "![[Films.base]]\n",
    }
    async with following(tmp_path, files) as garden:
        assert not await garden.kept()
        write(garden.folder, {f"journal/{name}.md": text for name, text in forms.items()})
        await garden.rests()
        copies = {**{f"{name}.md": text for name, text in forms.items()}, "copy.md": MONDAY}
        write(garden.folder, copies)
        await garden.rests()
        write(garden.folder, {name: f"{text}\nFilled in for {name}.\n" for name, text in copies.items()})
        await garden.rests()
        assert await garden.kept() == {"copy.md"}


@pytest.mark.slow
@pytest.mark.parametrize("is_at_once", [False, True])
async def test_a_note_that_moved_into_an_ignored_folder_frees_its_name_after_a_rest(tmp_path, is_at_once):
    async with following(tmp_path, {**JOURNAL, "Untitled.md": "---\nprivate: true\n---\n" + BANK}) as garden:
        await garden.rests()
        append(garden.folder / "Untitled.md", "One more line.\n")
        (garden.folder / "Untitled.md").rename(garden.folder / "journal/bank.md")
        if not is_at_once:
            await garden.rests()
        write(garden.folder, {"Untitled.md": SOUP})
        await garden.rests()
        assert not await garden.has("Bank") and not await garden.kept()
        assert await garden.versions("Soup") == 1 + is_at_once
        assert ("Soup" in await garden.shared()) != is_at_once


@pytest.mark.slow
async def test_a_rewritten_note_keeps_its_item_beside_an_ignored_backup(tmp_path):
    async with following(tmp_path, JOURNAL) as garden:
        shutil.copy(garden.folder / "bread.md", garden.folder / "journal")
        (write(garden.folder, {"saved": SOUP}) / "saved").replace(garden.folder / "bread.md")
        await garden.rests()
        assert await garden.versions("Soup") == 2


@pytest.mark.slow
async def test_an_ignored_file_in_the_cloud_waits_once_it_is_downloaded(tmp_path, monkeypatch):
    in_cloud = {"pay.csv"}
    entry_mark = system.entry_mark
    monkeypatch.setattr(
        system, "entry_mark", lambda entry: "cloud" if entry.name in in_cloud else entry_mark(entry)
    )
    files = {"bread.md": BREAD, ".pknignore": "*.csv\n", "pay.csv": "a,1\n", ".bonus.csv.icloud": "stub"}
    with failing(tmp_path / "notes") as reads:
        async with following(tmp_path, files) as garden:
            write(garden.folder, {".pknignore": ""})
            await garden.rests()
            assert reads["pay.csv"] == 1  # The test has opened it to write it.
            in_cloud.clear()
            for name in ("pay.csv", ".bonus.csv.icloud"):
                (garden.folder / name).unlink()
            write(garden.folder, {"pay.csv": "a,1\n", "bonus.csv": "b,2\n"})
            await garden.rests()
            assert await garden.kept() == {"pay.csv", "bonus.csv"}


@pytest.mark.slow
async def test_the_renamed_backup_of_an_ignored_note_waits(tmp_path):
    secret = "# Secret\n\nI will resign in March, and tell nobody before.\n"
    async with following(tmp_path, {".pknignore": "secret.md\n", "secret.md": secret}) as garden:
        write(garden.folder, {"secret.md~": secret})
        write(garden.folder, {"secret.md": "# Secret\n\nI will stay.\n"})
        await garden.rests()
        (garden.folder / "secret.md~").rename(garden.folder / "earlier.md")
        await garden.rests()
        assert await garden.kept() == {"earlier.md"} and not await garden.shared()
