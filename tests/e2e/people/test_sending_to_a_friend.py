"""What is sent to a friend is noticed, is whole while its author sleeps, and is described truthfully."""

import shlex

import pytest

from pkn_protocol.mailbox.catalogue import DAY_MS
from tests.support.inside_node import Background, settle
from tests.support.named_readers import TO_BOTH, reads, save_picture, whole_files
from tests.support.named_readers import pair as pair
from tests.support.named_readers import trio as trio
from tests.support.page import read_view
from tests.support.screens import terminal_rows

pytestmark = pytest.mark.slow


def test_addressed_items_are_personal_news_and_a_folder_is_one_line(trio, tmp_path):
    anna, ben, carla = trio
    carla.pkn("untrust", "Anna")
    for number in range(7):
        anna.publish(f"# Soup {number}")
        note = anna.publish(f"# Sample {number}", *TO_BOTH[: 2 + number % 2 * 2])
    save_picture(tmp_path / "trip" / "days" / "map.png")
    for name in ("plan.md", "days/one.md", "days/two.md"):
        (tmp_path / "trip" / name).write_text(f"# {name}\n\n![[map.png]]")
    anna.pkn("import", str(tmp_path / "trip"), *TO_BOTH, "--yes")
    anna.pkn("ask", "Who has a ladder?", *TO_BOTH)
    settle()
    rows = terminal_rows(ben, "news", "--peek")
    assert max(map(len, rows)) <= 80 and any("Anna sent you Sample 0" in row for row in rows)
    assert sorted(line["count"] for line in ben.pkn("news")["lines"] if line["personal"]) == [1] * 8 + [3]
    assert not carla.pkn("news")["lines"]
    anna.pkn("edit", note, "--append", "It has thawed.")
    settle()
    [line] = ben.pkn("news")["lines"]
    assert line["personal"] and line["changed"]
    assert len(terminal_rows(ben, "list", "Anna", rows=12)) <= 10


def test_pictures_and_addressed_files_come_unasked_and_others_at_the_meeting_after_a_try(pair, tmp_path):
    anna, ben = pair
    for name in ("tap/a valve.png", "tap/img/washer.png", "tap/hidden.png", "tap/ignored.png", "outside.png"):
        save_picture(tmp_path / name, 200)
    (tmp_path / "tap" / ".pknignore").write_text("ignored.png\n")
    (note := tmp_path / "tap" / "tap.md").write_bytes(
        b"# Tap\r\n\r\n![](a%20valve.png) ![[washer.png]] ![](ignored.png) ![](../outside.png)\r\n\r\n"
        b"%% ![](hidden.png) %%\r\n"
    )
    assert "--pictures" in anna.run("publish", str(note), "--yes").stderr and not whole_files(anna)
    assert "2 pictures attached" in anna.run("publish", str(note), "--pictures", "--title", "Taps").stderr
    assert len(whole_files(anna)) == 2 and not anna.pkn("publish", str(note))["pictures"]
    anna.pkn("publish", save_picture(tmp_path / "roof.png", 200), "--to", "Ben")
    view = anna.pkn("publish", save_picture(tmp_path / "view.png"))
    settle(10)
    assert whole_files(anna) - whole_files(ben) == {view["title"]}
    assert len(ben.pkn("show", "Taps")["linked"]) == 2
    shown = anna.run("show", view["item"]).stdout
    assert "Ben has its summary. The file itself is on this computer only." in shown
    anna.stop()
    assert ben.run("get", view["item"], "-o", str(tmp_path / "got.png"), "--timeout", "1").returncode == 1
    ben.stop()
    ben.start().connect(anna.start())
    settle(10)
    assert whole_files(anna) == whole_files(ben)


def test_a_terminal_offers_the_pictures_and_asks_again_about_a_private_one(pair, tmp_path, monkeypatch):
    anna, ben = pair
    save_picture(tmp_path / "valve.png")
    anna.pkn("publish", save_picture(tmp_path / "bill.png"), "--to", "private")
    (note := tmp_path / "tap.md").write_text("# Tap\n\n![](valve.png) ![](bill.png)")
    for module in ("commands.publish", "note_pictures"):
        monkeypatch.setattr(f"pkn_cli.{module}.can_ask", lambda: True)
    assert "Attach them" in anna.run("publish", str(note), "--to", "Ben", text="n\n").stderr
    assert "1 picture attached" in anna.run("publish", str(note), text="y\nn\nn\n").stderr
    settle()
    assert [item["audience"] for item in ben.pkn("list")["items"]] == ["me", "me"]


def test_pictures_leave_the_room_of_documents(pair, tmp_path):
    anna, ben = pair
    ben.inside.daemon.network.retention._max_disk = lambda: 8_000_000
    for number in range(6):
        anna.pkn("publish", save_picture(tmp_path / f"{number}.png", 450), "--to", "Ben")
    settle(10)
    assert len(whole_files(ben)) == 3
    (book := tmp_path / "book.txt").write_text("Moulds and tools.\n" * 135_000)
    item = anna.pkn("publish", str(book))["item"]
    settle(10)
    assert next(entry["have_payload"] for entry in ben.pkn("list")["items"] if entry["item"] == item)


def test_copies_say_that_they_are_behind(trio, tmp_path):
    anna, ben, carla = trio
    (file := tmp_path / "dinner.md").write_text("# Dinner\n\nWe meet on Friday.\n")
    first = anna.pkn("publish", str(file), "--to", "Ben")["item"]
    assert "older" not in anna.run("publish", str(file), "--to", "Carla", "--yes").stderr
    assert "for Ben" in anna.run("show", "Dinner").stderr
    settle()
    copy = ben.pkn("cut", first, "-", text="# Dinner\n\nWe meet on Friday.\n")["item"]
    anna.pkn("edit", first, "--tag", "food")
    settle()
    assert "has changed" not in ben.run("show", copy).stdout
    file.write_text("# Dinner\n\nWe meet on Monday.\n")
    [warning] = anna.pkn("publish", str(file))["warnings"]
    assert "the copy for Ben" in warning
    anna.pkn(*shlex.split(warning.split("`")[1])[-4:])
    settle()
    assert reads(ben, "monday") and reads(carla, "monday")
    for words in (("show", copy), ("query", "friday")):
        assert "has changed" in ben.run(*words).stdout
    for path in (f"/items/{copy}", "/search?q=friday"):
        assert "original has changed" in read_view(ben, path).text_content()


@pytest.mark.parametrize("seconds_alone", [0, 120])
def test_a_search_that_ran_out_meanwhile_judges_the_first_sync_alone(pair, seconds_alone):
    anna, ben = pair
    ben.stop()
    anna.pkn("query", "quince", "jelly", "--keep-looking")
    anna.stop()
    ben.start().publish("# Preserves\n\nQuince jelly sets without pectin.")
    ben.stop()
    anna.inside.offset = ben.inside.offset = 9 * DAY_MS
    anna.start()
    settle(seconds_alone)
    assert ("Ben was never asked" in anna.run("news").stdout) == bool(seconds_alone)
    ben.start().connect(anna)
    settle(30)
    assert "has ended, and found Preserves" in anna.run("news").stdout
    ben.publish("# Later\n\nMore quince jelly.")
    settle(30)
    assert not anna.pkn("news")["searches"]


def test_a_farewell_that_waited_during_sleep_is_not_seen_now(pair):
    anna, ben = pair
    [before] = anna.pkn("peers")["peers"]

    async def leave_unnoticed():
        anna.inside.offset += 3 * DAY_MS
        await ben._open.aclose()

    Background.current().run(leave_unnoticed())
    settle()
    [after] = anna.pkn("peers")["peers"]
    assert after["state"] == "offline" and 0 <= after["last_seen"] - before["last_seen"] < DAY_MS
