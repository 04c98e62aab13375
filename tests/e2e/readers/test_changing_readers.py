"""Notes whose readers differ or change: one item for each, with its pictures."""

import subprocess

import pytest

from tests.support.chain import on_terminal
from tests.support.folders import note, write
from tests.support.inside_node import settle
from tests.support.named_readers import TO_BOTH, reads, save_picture
from tests.support.named_readers import trio as trio
from tests.support.page import read_view

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("imports_for_friends")]


def has_picture(reader, title):
    [item] = (item["item"] for item in reader.pkn("list")["items"] if item["title"] == title)
    sources = read_view(reader, f"/items/{item}").xpath("//article//img/@src")
    return bool(sources) and reader.run("show", sources[0].split("/")[2]).returncode == 0


def test_each_note_keeps_the_copy_of_a_picture_that_its_readers_have(trio, tmp_path):
    anna, ben, carla = trio
    trips = write(
        tmp_path / "trips", {name + ".md": f"# {name}\n\n![](map.png)\n" for name in ("Walk", "Ride")}
    )
    save_picture(trips / "map.png")
    walk = str(trips / "Walk.md")
    anna.pkn("publish", walk, "--to", "Ben", "--pictures")
    second = anna.run("publish", str(trips / "Ride.md"), "--to", "Carla", "--pictures", "--yes")
    assert "retract" not in second.stderr
    for command, word in (("publish", "noon"), ("import", "dusk")):
        write(trips, {"Walk.md": f"# Walk\n\nAt {word}.\n\n![](map.png)\n"})
        assert not anna.pkn(command, walk).get("pictures")
        settle()
        assert reads(ben, word) and has_picture(ben, "Walk") and has_picture(carla, "Ride")
    summary = anna.pkn("import", str(trips))
    assert (summary["imported"], summary["linked"], summary["left"]) == (0, 0, [])


def test_a_changed_picture_goes_along_for_its_notes_readers(trio, tmp_path):
    anna, ben, carla = trio
    walk, ride = (
        str(write(tmp_path, {f"{name}.md": f"# {name}\n\n![](map.png)\n"}) / f"{name}.md")
        for name in ("Walk", "Ride")
    )

    def list_widths():
        settle()
        return [reader.pkn("show", "map.png")["width"] for reader in (ben, carla)]

    save_picture(tmp_path / "map.png", 20)
    anna.pkn("publish", walk, "--to", "Ben", "--pictures")
    anna.pkn("publish", ride, "--to", "Carla", "--pictures", "--yes")
    save_picture(tmp_path / "map.png", 30)
    anna.pkn("publish", walk, "--no-pictures")
    assert list_widths() == [20, 20]
    assert '"map.png" went along' in anna.run("publish", walk).stderr
    assert list_widths() == [30, 20]
    write(tmp_path, {"Ride.md": "# Ride\n\nPainted over.\n\n![](map.png)\n"})
    anna.pkn("edit", "Ride", ride)
    assert list_widths() == [30, 30]
    anna.pkn("publish", save_picture(tmp_path / "sign.png", 20), "--to", "public")
    write(tmp_path, {"Walk.md": "# Walk\n\n![](map.png) ![](sign.png)\n"})
    save_picture(tmp_path / "sign.png", 30)
    assert "has more readers" in anna.run("publish", walk).stderr
    assert anna.pkn("show", "sign.png")["width"] == 20


def test_naming_earlier_readers_updates_their_item_alone(trio, tmp_path):
    anna, ben, carla = trio
    path = str(write(tmp_path, {"prices.md": note("Prices", "It costs walnuts.")}) / "prices.md")
    first = anna.pkn("publish", path, "--to", "Ben")["item"]
    anna.pkn("publish", path, "--to", "Carla", "--yes")
    assert anna.pkn("publish", path, "--to", "Ben")["unchanged"]
    anna.pkn("edit", first, "--append", "Ben pays in autumn.")
    write(
        tmp_path,
        {"prices.md": note("Prices", "It costs walnuts.").replace("Prices\n", "Prices\n\nDearer.\n")},
    )
    anna.pkn("import", path, "--to", "Carla")
    settle()
    assert reads(carla, "dearer") and not reads(ben, "dearer")
    assert anna.pkn("publish", path, "--to", "Ben")["item"] == first
    settle()
    assert reads(ben, "dearer") and reads(ben, "autumn") and not reads(carla, "autumn")
    assert anna.pkn("import", path, "--to", "Carla")["unchanged"] == 1
    assert anna.pkn("publish", path)["audience"] == "Carla"
    assert [len(reader.pkn("list")["items"]) for reader in (ben, carla)] == [1, 1]


def test_one_more_name_moves_the_item_after_the_files_changes(trio, tmp_path):
    anna, ben, carla = trio
    text = "# Plan\n\nFriday, and a teapot for Carla.\nPassword: Tulpe-4471-Regen\n"
    path = str(write(tmp_path, {"plan.md": text}) / "plan.md")
    anna.pkn("publish", path, "--to", "Ben", "--allow-secrets")
    write(tmp_path, {"plan.md": "# Plan\n\nSunday.\n"})
    with pytest.raises(subprocess.CalledProcessError):
        on_terminal(anna, "publish", path, *TO_BOTH, typed="")
    settle()
    assert not reads(ben, "sunday") and not reads(carla, "plan")
    assert "will be for" in on_terminal(anna, "publish", path, *TO_BOTH, typed="y")
    settle()
    assert [item["title"] for item in ben.pkn("list")["items"]] == ["Plan"]
    assert reads(carla, "sunday") and not carla.files_with(b"teapot")


def test_a_no_about_a_password_sends_nothing_and_a_yes_counts_once(trio, tmp_path):
    anna, ben, carla = trio
    text = "# Guest wifi\n\nIn the hall.\nPassword: Tulpe-4471-Regen\n"
    path = str(write(tmp_path, {"wifi.md": text}) / "wifi.md")
    anna.pkn("publish", path, "--to", "Ben", "--allow-secrets")
    write(tmp_path, {"wifi.md": f"{text.replace('Guest', 'Our')}\nAlso in the garden.\n"})
    assert "not published" in on_terminal(anna, "publish", path, *TO_BOTH, typed="y\nn", check=False)
    settle()
    assert not reads(ben, "garden") and not reads(carla, "wifi")
    assert on_terminal(anna, "publish", path, *TO_BOTH, typed="y\ny").count("anyway") == 1
    settle()
    assert reads(ben, "garden") and reads(carla, "garden")


def test_a_new_password_is_asked_about_before_any_reader_gets_it(trio, tmp_path):
    anna, ben, _ = trio
    text = "# Guest wifi\n\nIt works best in the hall.\n"
    path = str(write(tmp_path, {"wifi.md": text}) / "wifi.md")
    anna.pkn("publish", path, "--to", "Ben")
    write(tmp_path, {"wifi.md": f"{text}Password: Tulpe-4471-Regen\n"})
    assert "anyway" in on_terminal(anna, "publish", path, *TO_BOTH, typed="y\nn", check=False)
    for arguments in (("publish", path), ("import", path, "--yes"), ("import", path, *TO_BOTH, "--yes")):
        anna.run(*arguments)
    settle()
    assert not ben.files_with(b"Tulpe") and not reads(ben, "tulpe")


def test_another_text_at_a_files_path_gets_its_readers_only_after_a_yes(trio, tmp_path):
    anna, ben, _ = trio
    path = str(write(tmp_path, {"untitled.md": note("Recipe")}) / "untitled.md")
    item = anna.pkn("publish", path, "--to", "public")["item"]
    write(tmp_path, {"untitled.md": note("Recipe", "Serve it warm.")})
    assert anna.pkn("publish", path)["item"] == item
    write(tmp_path, {"untitled.md": note("Diagnosis")})
    assert "would go to everybody" in anna.run("publish", path).stderr
    settle()
    assert reads(ben, "warm") and not reads(ben, "diagnosis")
    assert "Publish it for these readers?" in on_terminal(anna, "publish", path, typed="y")
    write(tmp_path, {"untitled.md": note("Poem")})
    assert anna.pkn("publish", path, "--to", "public")["item"] == item


def test_the_question_about_other_readers_announces_a_copy(trio, tmp_path):
    anna, ben, carla = trio
    path = str(write(tmp_path, {"plan.md": "# Plan\n\nFriday.\n"}) / "plan.md")
    anna.pkn("publish", path, "--to", "Ben")
    refusal = anna.run("publish", path, "--to", "Carla").stderr
    assert "would go to Carla" in refusal and "separate" not in refusal
    screen = " ".join(on_terminal(anna, "publish", path, "--to", "Carla", typed="y").split())
    assert "to Carla as a separate copy; the one for Ben stays as it is Publish it for" in screen
    settle()
    assert reads(ben, "friday") and reads(carla, "friday")


def test_a_file_that_becomes_private_leaves_its_readers_after_a_yes_or_by_its_mark(trio, tmp_path):
    anna, ben, _ = trio
    for name, answer in (("Salary", "y"), ("Holiday", "n"), ("Diary", "")):
        path = str(write(tmp_path, {f"{name}.md": f"# {name}\n\nSoon.\n"}) / f"{name}.md")
        anna.pkn("publish", path, "--to", "Ben")
        settle()
        mark, options = ("", ["--to", "private"]) if answer else ("---\naudience: private\n---\n", [])
        write(tmp_path, {f"{name}.md": f"{mark}# {name}\n\nLater.\n"})
        screen = on_terminal(anna, "publish", path, *options, typed=answer)
        assert "updates it" not in screen and (answer or "earlier item went into the trash" in screen)
        settle()
    assert [item["title"] for item in ben.pkn("list")["items"]] == ["Holiday"]
    assert len(anna.pkn("list", "--to", "private")["items"]) == 3
    assert anna.pkn("publish", str(tmp_path / "Salary.md"))["unchanged"]


def test_removing_a_reader_accuses_nobody(trio):
    anna, ben, carla = trio
    note = anna.publish("# Plan\n\nFriday.", *TO_BOTH)
    settle()
    for reader in ben, carla:
        reader.pkn("comment", note, "I bring sandwiches.")
    settle()
    anna.pkn("move", note, "--to", "Ben", "--yes")
    settle(15)
    for reader in ben, carla:
        news = " ".join(reader.run("news").stdout.split())
        assert "Your words are in" in news and "erased" not in news


@pytest.mark.parametrize(("audience", "editors"), [("Ben, Carla", "only you"), ("trusted", "their readers")])
def test_a_plan_says_who_can_edit(trio, tmp_path, audience, editors):
    rota = write(tmp_path / "rota", {"bins.md": "# Bins\n"})
    plan = trio[0].run("import", str(rota), "--to", audience, "--kind", "page", "--dry-run").stderr
    assert f"which {editors} can edit" in plan
