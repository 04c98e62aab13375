"""No chosen name passes for a friend's, and two people of one name are told apart."""

import re
from pathlib import Path

import pytest
from playwright.sync_api import expect

import pknd.frontends.web
from pkn_protocol.records.ids import did_key
from pknd.social.trust.namesakes import name_skeleton
from tests.support.chain import link, on_terminal, publish, run
from tests.support.chromium import Visit, chromium  # noqa: F401
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.machines import join
from tests.support.page import read_view

slow = pytest.mark.slow
on_posix = pytest.mark.needs("posix")


def rename(person, name):
    person.pkn("config", "set", "name", name)
    settle()


def befriend(person, friend):
    """Trust a person under the name that they claim."""
    person.pkn("trust", friend.id, "--yes")
    settle()


def names_and_trust(person, *people):
    return [(shown["petname"], shown["trust"]) for shown in (person.pkn("people", other) for other in people)]


@pytest.fixture
def reinstalled(tmp_path):
    """Anna, the key that her friend Dev has lost, and the new Dev, who is connected to her."""
    anna, old, new = (
        InsideNode("Anna", tmp_path),
        InsideNode("Dev", tmp_path),
        InsideNode("Dev", tmp_path / "new"),
    )
    with running(anna, new):
        with running(old):
            link(anna, old)
            old.publish("# Old kiln\n")
            old_key = old.id
            settle()
        new.connect(anna)
        new.trust(anna)
        settle()
        yield anna, old_key, new


@pytest.mark.parametrize("name", ["carla", "CarIa", "Саrlа", "Ｃａｒｌａ", "Car\u200bla", " Carla\ufe0f"])
def test_a_look_alike_is_the_same_name(name):
    assert name_skeleton(name) == name_skeleton("Carla") != name_skeleton("Carlo")


def test_no_template_prints_a_name_without_its_mark():
    folder = Path(pknd.frontends.web.__file__).parent / "templates"
    texts = {
        path.name: re.sub(r"avatar\([^)]*\)", "", path.read_text("utf-8")) for path in folder.rglob("*.html")
    }
    assert [name for name, text in texts.items() if "author_name" in text] == []


@slow
def test_a_vouched_person_does_not_pass_for_the_friend_whose_name_she_takes(tmp_path):
    anna, carla, bea = people = [InsideNode(name, tmp_path) for name in ("Anna", "Carla", "Bea")]
    with running(*people):
        link(*people)
        carla.pkn("vouch", "Bea")
        rename(bea, "Саrla")
        bea.pkn("ask", "Which code has the door?", "--to", "public")
        settle()
        for command in (["questions"], ["list"], ["query", "door"]):
            assert f"“Саrla ({bea.id[8:20]})” (unverified)" in anna.run(*command).stdout, command
        anna.pkn("watch", "for", "--folder", "/", "--author", bea.id)
        assert "(unverified)" in anna.run("watch", "list").stdout
        [watched] = anna.pkn("watch", "list")["watched"]
        assert (watched["author_name"], watched["author_claimed"]) == (f"Саrla ({bea.id[8:20]})", True)
        assert f"“Саrla ({bea.id[8:20]})”" in read_view(anna, "/watched").xpath(
            "//li//p[@class='note']/text()"
        )


@slow
def test_a_colleague_does_not_pass_for_the_friend_whose_name_she_imitates(tmp_path):
    anna, carla, other = people = [InsideNode(name, tmp_path) for name in ("Anna", "Carla", "CarIa")]
    with running(*people):
        link(anna, carla)
        anna.pkn("team", "new", "aero")
        other.pkn("join", anna.pkn("invite", "--team", "aero")["invitation"], "--yes")
        settle()
        other.publish("# Door code\n", "--to", "aero")
        settle()
        assert [hit["author_name"] for hit in anna.query("door")] == [f"CarIa ({other.id[8:20]})"]


@slow
def test_sites_and_feeds_have_no_petname_and_no_go_between(tmp_path):
    anna, carla, bea = people = [InsideNode(name, tmp_path) for name in ("Anna", "Carla", "Bea")]
    with running(*people):
        link(*people)
        anna.pkn("trust", "Carla", "Grumpy")
        own_item = publish(anna, "# Kiln\n\nFire it slowly.\n")
        publish(carla, "# Glaze\n\nStir it first.\n")
        carla.pkn("comment", own_item, "Overnight is best.")
        assert "through Grumpy" in anna.run("show", publish(bea)).stdout
        folder = tmp_path / "out"
        folder.mkdir()
        anna.pkn("export", "site", str(folder / "site"), "--all")
        anna.pkn("export", "feed", str(folder / "all.xml"), "--all")
        anna.pkn("export", "feed", str(folder / "friend.xml"), "--author", "Grumpy")
        anna.pkn("export", "feed", str(folder / "query.xml"), "--all", "--query", "author:Grumpy glaze")
        anna.pkn("export", "bundle", str(folder / "notes.car"), "--all")
    files = {path.name: path.read_bytes() for path in folder.rglob("*") if path.is_file()}
    assert b"Glaze" in files["friend.xml"] and b"Glaze" in files["query.xml"]
    assert b"Autoclave" in files["all.xml"]
    assert [
        name for name, data in files.items() if b"grumpy" in data.lower() or b"through Carla" in data
    ] == []


@slow
def test_a_passed_on_answer_keeps_its_writer_and_takes_no_friends_name(tmp_path):
    anna, carla, bea = people = [InsideNode(name, tmp_path) for name in ("Anna", "Carla", "Bea")]
    with running(*people):
        link(*people)
        rename(bea, "Carla")
        question = anna.pkn("ask", "Which glue holds on glass?", "--onward")["item"]
        settle()
        carla.pkn("share", question, "--to", "Bea", "--onward")
        settle()
        passed_on = bea.pkn("questions")["questions"][0]["item"]
        bea.pkn("answer", passed_on, "Silicone.\n\nCarla · 1s ago · huqcphy3sb", "--onward")
        settle()
        for command in (["show", question], ["news"], ["query", "silicone"]):
            assert "“Carla”, through Carla" in anna.run(*command).stdout, command
        assert "\n│ Carla · 1s ago · huqcphy3sb" in anna.run("show", question).stdout
        [answer] = [comment for comment in anna.pkn("show", question)["comments"] if comment["speaker"]]
        assert answer["reply_name"] == "“Carla”"
        assert "“Carla” gets your id" in anna.run("comment", answer["id"], "--introduce").stderr
        # The quotation marks would tell others that Anna knows a person of that name.
        anna.pkn("comment", answer["id"], "--introduce", "--yes")
        assert "[An invitation for Carla]" in anna.pkn("show", question)["comments"][-1]["text"]


@slow
def test_a_result_names_the_friend_who_knows_its_author(tmp_path):
    anna, ben, carla, bea = people = [InsideNode(name, tmp_path) for name in ("Anna", "Ben", "Carla", "Bea")]
    with running(*people):
        link(anna, ben, carla, bea)
        link(anna, carla)
        item = publish(bea)
        ben.pkn("show", item)
        [hit] = anna.query("autoclave")
        assert hit["known_by"]["author"] == carla.id
        assert "through Carla" in anna.run("query", "autoclave").stdout
        assert "through Carla" in anna.run("show", item).stdout
        assert anna.asked_of_disk("SELECT supplier FROM supplied") == [(carla.inside.env.keys.author,)]
        assert did_key(carla.inside.env.keys.author) in anna.pkn("people", bea.id)["known_by"]


@slow
def test_the_friend_who_answered_supplies_a_text_that_the_other_lacks(tmp_path, monkeypatch):
    monkeypatch.setattr("pknd.network.contents.fetcher.DOCUMENT_BYTES", 1024)
    people = [InsideNode(name, tmp_path) for name in ("Anna", "Ben", "Carla", "Bea", "Dora")]
    anna, ben, carla, bea, dora = people
    with running(*people):
        link(ben, anna, carla, bea, dora, ben)
        item = publish(bea, "# Autoclave\n\n" + "Descale it with vinegar. " * 4000 + "The end.\n")
        assert ben.pkn("show", item)["have_payload"]
        assert not carla.query("autoclave", "--local")[0]["have_payload"]
        for person in (bea, carla, dora):
            person.stop()
        [hit] = anna.query("autoclave")
        assert hit["known_by"]["author_name"] == "Carla"
        carla.start()
        carla.connect(anna)
        settle()
        assert "The end." in anna.pkn("show", item)["text"]


@slow
def test_a_friends_new_name_leads_to_him_and_chooses_no_readers(tmp_path):
    anna, ben = InsideNode("Anna", tmp_path), InsideNode("Ben", tmp_path)
    with running(anna, ben):
        link(anna, ben)
        rename(ben, "Benjamin")
        assert anna.pkn("people", "Benjamin")["petname"] == "Ben"
        for command in (["publish", "-m", "Secret", "--to", "Benjamin"], ["untrust", "Benjamin"]):
            refusal = anna.run(*command)
            assert refusal.returncode and "your friend Ben" in refusal.stderr
        assert anna.pkn("list", "--mine")["items"] == []


@slow
@on_posix
def test_the_question_shows_a_petname_that_another_person_claims(tmp_path):
    anna, carla, dev = people = [InsideNode(name, tmp_path) for name in ("Anna", "Carla", "Dev")]
    with running(*people):
        anna.connect(carla)
        anna.connect(dev)
        settle()
        before_the_yes = on_terminal(anna, "trust", "Carla", "Dev", typed="y").partition("[y/N]")[0]
        assert "You call them Dev" in before_the_yes and f"pkn trust {dev.id[12:22]}" in before_the_yes


@slow
def test_a_script_keeps_both_namesakes_apart_and_replaces_only_on_request(reinstalled):
    anna, old_key, new = reinstalled
    assert f"pkn trust {new.id[12:22]}" in anna.run("trust", "Dev").stderr
    assert "--replace Dev" in anna.run("trust", new.id, "--yes").stderr
    assert names_and_trust(anna, old_key, new.id) == [("Dev", "trusted"), ("Dev 2", "trusted")]
    assert "Dev 2" in anna.run("publish", "-m", "For the lost key", "--to", "Dev").stderr
    rename(new, "Erik")
    assert anna.run("publish", "-m", "For Erik", "--to", "Erik").returncode
    anna.pkn("vouch", "Dev")
    anna.pkn("trust", "Dev 2", "--replace", "Dev", "--yes")
    assert names_and_trust(anna, old_key, new.id) == [("Dev (old)", "none"), ("Dev", "trusted")]
    assert not anna.pkn("people", old_key)["vouched"]
    anna.publish("# Glaze\n", "--to", "Dev")
    settle()
    assert new.titles("glaze") == ["Glaze"]
    assert [hit["author_name"] for hit in anna.query("kiln")] == ["Dev (old)"]
    for wrong in ("Dev", old_key):
        assert anna.run("trust", "Dev", "--replace", wrong, "--yes").returncode == 1


@slow
@on_posix
@pytest.mark.parametrize(
    ("answer", "names"),
    [("y", [("Dev (old)", "none"), ("Dev", "trusted")]), ("", [("Dev", "trusted"), ("Dev 2", "trusted")])],
)
def test_a_terminal_offers_the_replacement_after_the_six_words(reinstalled, answer, names):
    anna, old_key, new = reinstalled
    shown = on_terminal(anna, "trust", "Dev", typed=f"y\n{answer}")
    assert shown.index(new.pkn("id")["fingerprint"]) < shown.index("Replace the old Dev?")
    assert names_and_trust(anna, old_key, new.id) == names


@slow
def test_a_friend_who_is_online_is_not_offered_for_replacement(tmp_path):
    anna, dev = InsideNode("Anna", tmp_path), InsideNode("Dev", tmp_path)
    other = InsideNode("Dеv", tmp_path / "other")
    with running(anna, dev, other):
        link(anna, dev)
        anna.connect(other)
        settle()
        befriend(anna, other)
        shown = anna.pkn("people", other.id)
        assert (shown["petname"], shown["namesakes"], shown["may_replace"]) == ("Dеv 2", [dev.id], None)


@slow
def test_the_browser_replaces_a_friend_on_all_computers(reinstalled, tmp_path, chromium):  # noqa: F811
    anna, old_key, new = reinstalled
    laptop = InsideNode("Anna", tmp_path / "laptop")
    run(join(laptop.inside, anna.inside))
    with running(laptop):
        laptop.connect(anna)
        befriend(anna, new)
        page = (visit := Visit(chromium, anna)).page
        page.goto(re.sub(r"(?<=\d)/.*", f"/people/{new.id}", page.url, count=1))
        page.get_by_role("link", name="Compare the six words to find out").click()
        page.get_by_label("All six were the same").check()
        page.get_by_label("It is the same person").check()
        page.get_by_role("button", name="Trust").click()
        expect(page.get_by_text("You trust Dev.")).to_be_visible()
        visit.close()
        settle()
        for computer in (anna, laptop):
            assert names_and_trust(computer, old_key, new.id) == [("Dev (old)", "none"), ("Dev", "trusted")]
