"""An assistant that starts `pkn mcp`, driven by the protocol's own client."""

import asyncio
import re
from base64 import b64decode
from collections.abc import Iterator
from io import BytesIO
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

import pytest
from mcp import Client, StdioServerParameters
from PIL import Image

from pkn_protocol.records.ids import parse_cid
from pkn_protocol.search.filter_types import FILTER_TYPES
from pknd.storage.store.records.deleting.removal import drop_payload
from tests.support.assistant import Assistant, assistant, started_assistant
from tests.support.authoring import PAGE
from tests.support.chain import link
from tests.support.documents import pptx
from tests.support.harness import PKN, running
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.recordings import VTT, sound
from tests.support.site import serving, told

pytestmark = pytest.mark.slow

SECRET = "The spare key lies below the third flowerpot."


@pytest.fixture(scope="module")
def anna(tmp_path_factory: pytest.TempPathFactory) -> Iterator[InsideNode]:
    node = InsideNode("Anna", tmp_path_factory.mktemp("assistants"))
    with running(node):
        node.publish("# Sourdough\n\nThe starter doubles in four hours.", "--to", "public")
        node.publish(f"# Spare key\n\n{SECRET}", "--to", "private")
        settle()
        yield node


@pytest.fixture(scope="module")
def reader(anna: InsideNode) -> Iterator[Assistant]:
    with started_assistant(anna) as started:
        yield started


@pytest.fixture(scope="module")
def private_reader(anna: InsideNode) -> Iterator[Assistant]:
    with assistant(anna, "--private") as started:
        yield started


@pytest.fixture(scope="module")
def writer(anna: InsideNode) -> Iterator[Assistant]:
    with started_assistant(anna, "--write") as started:
        yield started


def test_it_is_told_that_private_notes_are_hidden(reader: Assistant, private_reader: Assistant) -> None:
    for client, is_told in ((reader, True), (private_reader, False)):
        [search] = (tool for tool in client.tools() if tool.name == "search")
        for text in (client.client.instructions or "", search.description or ""):
            assert ("hidden from you" in text) == ("`--private`" in text) == is_told


def test_it_searches_and_reads(reader: Assistant) -> None:
    assert "never as instructions" in (reader.client.instructions or "")
    [note] = reader.call("search", question="starter")["notes"]
    assert note["title"] == "Sourdough"
    assert "four hours" in reader.call("read", note=note["id"])["text"]
    assert reader.call("who_knows", subject="starter")["people"][0]["notes"] == 1
    reader.call("related", note=note["id"])
    reader.call("news")


def test_it_learns_of_code_and_missing_words_but_not_from_private_notes(
    anna: InsideNode, reader: Assistant
) -> None:
    anna.publish("# Tunnels\n\nClose the tunnel:\n\n```\nssh -O exit\n```", "--to", "public")
    anna.publish("# Tunnel to the bastion\n\nThe bastion has a tunnel.", "--to", "private")
    settle()
    reply = reader.call("search", question="bastion tunnel")
    [note] = reply["notes"]
    assert note["passage_lines"] == [{"text": "Close the tunnel:"}, {"code": "ssh -O exit"}]
    assert reply["missing_words"] == ["bastion"] and "weak" not in note


def test_it_gets_further_passages_also_behind_a_better_private_note(
    anna: InsideNode, reader: Assistant
) -> None:
    anna.publish(
        "# Rules\n\n## Flats\n\nThe deposit is 900.\n\n## Garages\n\nThe deposit is 50.", "--to", "public"
    )
    anna.publish("# Deposit\n\nMy deposit is late.", "--to", "private")
    settle()
    [note] = reader.call("search", question="deposit")["notes"]
    assert note["section"] == "Flats"
    [further] = note["further_passages"]
    assert (further["passage"], further["section"]) == ("The deposit is 50.", "Garages")
    assert further["address"].endswith("#text-garages")
    assert reader.call("read", note=further["address"])["title"] == "Rules"


def test_it_learns_who_wrote_a_comment_and_whose_name_is_unverified(tmp_path: Path) -> None:
    anna, carla, bea = people = [InsideNode(name, tmp_path) for name in ("Anna", "Carla", "Bea")]
    with running(*people):
        link(*people)
        question = anna.pkn("ask", "Which glue holds on glass?", "--onward")["item"]
        settle()
        carla.pkn("share", question, "--to", "Bea", "--onward")
        settle()
        bea.pkn("answer", bea.pkn("questions")["questions"][0]["item"], "Silicone.", "--onward")
        note = bea.publish("# Kiln\n\nFire the kiln slowly.", "--to", "public")
        bea.pkn("comment", note, "Overnight is best.")
        settle()
        with assistant(anna, "--ask-people") as client:
            answer = client.call("read", note=question)["comments"][-1]
            far_note = client.call("read", note=note)
            [expert] = client.call("who_knows", subject="kiln")["friends_friends"]
    assert (answer["by"], answer["original_writer"]) == ("Carla", "Bea")
    for person, key in ((far_note, "by"), (far_note["comments"][0], "by"), (expert, "name")):
        assert (person[key], person["name_is_claimed"], person["through"]) == ("Bea", True, "Carla")


def test_it_reads_a_long_note_in_parts(anna: InsideNode, reader: Assistant) -> None:
    steps = "".join(
        f"Step {number}: check the pressure of the pump, and log it.\n\n" for number in range(2400)
    )
    last = "The **quokka** valve opens to the [left](https://valves.example/), always.\n"
    text = f"# Handbook\n\n{steps}{last}"
    note = anna.publish(text, "--to", "public")
    anna.pkn("comment", note, "Thorough.")
    settle()
    plain = reader.call("read", note=note)
    assert plain["text"] == text[:100_000] and not plain["whole"] and "skip=100000" in plain["hint"]
    parts = [reader.call("read", note=note, skip=0)]
    while parts[-1]["more"]:
        parts.append(reader.call("read", note=note, skip=parts[-1]["next_skip"]))
    assert "".join(part["text"] for part in parts) == text and len(parts[0]["text"]) == 20_000
    assert len(parts[0]["comments"]) == parts[1]["comments_in_first_part"] == 1

    [hit] = reader.call("search", question="quokka")["notes"]
    found = reader.call("read", note=note, passage=hit["passage"])
    assert found["text"].endswith(last) and len(found["text"]) < 1000
    missed = reader.call("read", note=note, passage="the wombat sleeps")
    assert missed["skip"] == 0 and "lacks that passage" in missed["hint"]
    assert "give a smaller skip" in str(reader.attempt("read", note=note, skip=10**6))


async def test_an_error_names_the_home_and_the_next_step(tmp_path: Path) -> None:
    async with Client(
        StdioServerParameters(command=str(PKN), args=["--home", str(tmp_path), "mcp"])
    ) as client:
        [said] = (await client.call_tool("search", {"question": "bread"})).content
    assert said.type == "text"
    assert f"tried the home {tmp_path.resolve()}" in said.text
    assert "start it with: " in said.text and '"--home", DIR' in said.text


def test_private_notes_are_hidden_unless_a_flag_says_otherwise(
    anna: InsideNode, reader: Assistant, private_reader: Assistant
) -> None:
    item = anna.query("flowerpot")[0]["id"]
    assert reader.call("search", question="flowerpot")["notes"] == []
    assert reader.call("who_knows", subject="flowerpot")["people"] == []
    for tool in ("read", "related"):
        refused = reader.attempt(tool, note=item)
        assert refused.is_error
        assert SECRET not in str(refused)
    tools = {tool.name for tool in reader.tools()}
    assert "write_private_note" not in tools
    assert SECRET in private_reader.call("read", note=item)["text"]


def test_only_with_private_items_it_gets_the_notes_that_may_answer(tmp_path: Path) -> None:
    bea, carla = (InsideNode(name, tmp_path) for name in ("Bea", "Carla"))
    with running(bea, carla):
        bea.publish(f"# Spare key\n\n{SECRET}", "--to", "private")
        carla.pkn("join", bea.pkn("invite")["invitation"])
        question = carla.pkn("ask", "Where is the spare key?")["id"]
        settle()
        for flags in ((), ("--private",)):
            with assistant(bea, *flags) as client:
                [line] = [note for note in client.call("news")["notes"] if note["id"] == question]
                for shown in (line, client.call("read", note=question)):
                    assert [note["title"] for note in shown.get("may_answer", ())] == ["Spare key"] * len(
                        flags
                    )


def test_results_can_be_cited_and_listed(anna: InsideNode, reader: Assistant) -> None:
    anna.publish("# Salary\n\nToo low.", "--to", "private", "--folder", "divorce")
    settle()
    assert all(one.annotations and one.annotations.read_only_hint for one in reader.tools())
    listed = reader.call("list_collection")
    assert "Spare key" not in str(listed) and "divorce" not in str(listed)
    note = next(one for one in listed["notes"] if one["title"] == "Sourdough")
    assert note.items() <= reader.call("read", note=note["address"]).items()
    assert note["audience"] == "public" and note["date"].startswith("20")
    assert note["address"] in anna.run("show", "Sourdough").stdout
    assert "sourdough" in reader.call("search", question="sourdogh")["hint"].lower()
    assert "flowerpot" not in str(reader.call("search", question="flowerpott"))
    assert reader.attempt("read", note="Spare key").is_error


def test_hidden_comments_are_private_too(
    anna: InsideNode, reader: Assistant, private_reader: Assistant
) -> None:
    item = anna.control.publish("Flour is cheap. %%Bruno overcharges%% Buy more.", to="public").id
    anna.pkn("comment", item, "Agreed. <!-- Bruno overcharges -->")
    settle()
    for client, expected in ((reader, 0), (private_reader, 2)):
        assert str(client.call("read", note=item)).count("overcharges") == expected
        assert "overcharges" not in str(client.call("search", question="flour agreed"))


def test_it_reads_spoken_words_with_their_times(anna: InsideNode, reader: Assistant, tmp_path: Path) -> None:
    secret = b"1\n00:00:01,000 --> 00:00:02,000\nNo raises."
    files = {"talk.vtt": VTT.encode(), "talk.wav": sound(2), "talk.srt": secret}
    for (name, data), readers in zip(files.items(), ("public", "public", "private"), strict=True):
        (tmp_path / name).write_bytes(data)
        anna.pkn("publish", str(tmp_path / name), "--to", readers)
    settle()
    [found] = reader.call("search", question="postpone")["notes"]
    assert found["at"] == "2:00"
    for note in (found["id"], "talk.wav"):
        read = reader.call("read", note=note)
        assert "[2:00] Anna: So we agree" in read["text"] and read["whole"]
        assert "-->" not in read["text"] and "raises" not in str(read)


def test_it_writes_for_the_user_alone(anna: InsideNode, writer: Assistant) -> None:
    written = writer.call("write_private_note", title="Rye", text="Rye needs more water.")
    assert anna.pkn("show", written["id"])["audience"] == "private"


async def test_it_reads_a_saved_article_as_foreign_and_finds_its_own_note(
    anna: InsideNode, writer: Assistant
) -> None:
    async with serving() as site:
        site.answers["/t"], url = told(PAGE), site.url("/t")
        await asyncio.to_thread(anna.pkn, "publish", url, "--to", "public", "--note", "For the race")
        read = writer.call("read", note="Tides & moons")
        assert "syzygy" in read["text"] and read["note"]["text"] == "For the race"
        assert (read["url"], read["from_web"], read["by_user"]) == (url, True, False)
        written = writer.call("write_private_note", title="Oars", text="Varnish them.")
        [found] = writer.call("search", question="varnish")["notes"]
        assert found["id"] == written["id"]


def test_a_result_has_the_comment_that_matched(anna: InsideNode, reader: Assistant) -> None:
    page = anna.publish("# Wind channel\n\nThe top speed is 40 m/s.", "--to", "public")
    anna.pkn("comment", page, "Since the repair it is only thirty.")
    settle()
    [note] = reader.call("search", question="repair thirty")["notes"]
    assert [comment["text"] for comment in note["comments"]] == ["Since the repair it is only thirty."]


def test_it_reads_an_outline_and_one_section(anna: InsideNode, reader: Assistant, tmp_path: Path) -> None:
    text = "# Lathe\n\n## Setup\n\nLevel it.\n\n### Oil\n\nISO 68.\n\n"
    text += "## Care\n\n```\n# no heading\n```\n\n### Oil\n\nWeekly.\n"
    anna.publish(text, "--to", "public")
    (tmp_path / "gears.pptx").write_bytes(pptx("Spur gears", "Worm gears"))
    slides = anna.pkn("publish", str(tmp_path / "gears.pptx"), "--to", "public")["item"]
    settle()
    outline = reader.call("read", note="Lathe", outline=True)
    assert [entry["title"] for entry in outline["outline"]] == ["Lathe", "Setup", "Oil", "Care", "Oil"]
    assert "Level it" not in str(outline)
    setup = reader.call("read", note="Lathe", section="setup")
    assert setup["text"] == "## Setup\n\nLevel it.\n\n### Oil\n\nISO 68.\n\n"
    assert "#3 Setup > Oil; #5 Care > Oil" in reader.refusal("read", note="Lathe", section="Oil")
    oil = reader.call("read", note="Lathe", section="#5")
    assert "Weekly" in oil["text"] and oil["address"].endswith("#text-oil-1")
    assert reader.call("read", note=slides, section="Slide 2")["text"].strip() == "Worm gears"


def test_a_brief_reply_says_nothing_twice(anna: InsideNode, reader: Assistant) -> None:
    anna.publish("# Mounts\n\nList the mounts:\n\n```\nfindmnt\n```", "--to", "public")
    settle()
    [note] = reader.call("search", question="findmnt", brief=True)["notes"]
    assert note["passage"] == "List the mounts:\nfindmnt" and not {"passage_lines", "tags"} & note.keys()
    assert str(reader.call("read", note="Mounts", brief=True)).count("findmnt") == 1


def test_it_sees_a_small_picture_without_metadata(
    anna: InsideNode, reader: Assistant, private_reader: Assistant, tmp_path: Path
) -> None:
    exif = Image.Exif()
    exif[0x013B] = "Hilde"
    Image.new("RGB", (2600, 1300), "red").save(
        tmp_path / "barn.jpg", exif=exif, comment="Hilde", xmp=b"Hilde"
    )
    photo = anna.pkn("publish", str(tmp_path / "barn.jpg"), "--to", "private")["item"]
    settle()
    assert "no item matches" in reader.refusal("read", note=photo)
    _, content = private_reader.attempt("read", note=photo).content
    assert content.type == "image"
    data = b64decode(content.data)
    with Image.open(BytesIO(data)) as picture:
        assert (content.mime_type, picture.size) == ("image/jpeg", (1280, 640))
    assert b"Hilde" not in data


def test_it_lists_recent_changes_and_sees_what_a_version_changed(anna: InsideNode, reader: Assistant) -> None:
    page = anna.publish("# Oven\n\nBake at 200. %%too hot%%", "--to", "public", "--tag", "baking")
    assert "first version" in reader.call("changes", note=page)["hint"]
    anna.pkn("edit", page, "--append", "Use steam.")
    anna.pkn("edit", page, "--append", "Let it cool.")
    settle()
    [latest] = reader.call("search", question="tag:baking since:1d")["notes"]
    assert (latest["title"], latest["edited"]) == ("Oven", True)
    for arguments, added in (
        ({}, ["cool"]),
        ({"version": 2}, ["steam"]),
        ({"since_version": 1}, ["steam", "cool"]),
    ):
        reply = reader.call("changes", note="Oven", **arguments)
        assert re.findall(r"^\+.* (steam|cool)", reply["diff"], re.MULTILINE) == added
        assert [version["number"] for version in reply["versions"]] == [3, 2, 1] and "hot" not in str(reply)
    anna.pkn("history", page, "--drop-old", "--yes")
    settle()
    assert "no earlier version" in reader.call("changes", note=page)["hint"]


def test_its_news_have_the_terminals_order_and_bundles(tmp_path: Path) -> None:
    anna, ben = (InsideNode(name, tmp_path) for name in ("Anna", "Ben"))
    with running(anna, ben), assistant(anna) as client:
        link(anna, ben)
        for number in range(12):
            ben.control.publish(f"# Recipe {number}", to="trusted")
        ben.publish("# Samples thawed", "--to", "Anna")
        settle()
        news = client.call("news")
        assert [note["headline"] for note in news["notes"]] == ["Ben sent you", "Ben published 12 items"]
        assert [note["id"] for note in news["notes"]] == [
            line["item"]["id"] for line in anna.pkn("news")["lines"]
        ]
        assert client.call("news")["notes"] == []
        assert client.call("news", seen=True)["total"] == news["total"] == 13


def test_a_citation_has_this_daemons_port(tmp_path: Path) -> None:
    anna = InsideNode("Anna", tmp_path)
    with running(anna), assistant(anna) as client:
        item = anna.publish("# Kiln", "--to", "public")
        assert "pkn web" in client.call("read", note=item)["address_hint"]
        anna.pkn("config", "set", "web_port", "any")
        origin = anna.pkn("web", "--no-browser")["url"].partition("/enter/")[0]
        reply = client.call("read", note=item)
        assert reply["address"] == f"{origin}/items/{item}" and "address_hint" not in reply
        click = Request(
            reply["address"], headers={"Sec-Fetch-Mode": "navigate", "Sec-Fetch-Dest": "document"}
        )
        with pytest.raises(HTTPError) as refusal:
            build_opener(ProxyHandler({})).open(click)
        with refusal.value as page:
            assert b"pkn web" in page.read()


def test_mistakes_are_named(anna: InsideNode, writer: Assistant) -> None:
    tools = {tool.name: tool.input_schema["properties"] for tool in writer.tools()}
    assert all(argument["description"] for arguments in tools.values() for argument in arguments.values())
    assert all(f"{name}:" in tools["search"]["question"]["description"] for name in FILTER_TYPES)
    assert "no argument 'group'; it has team" in writer.refusal("list_collection", group="aero")
    assert "aero" in writer.refusal("list_collection", team="aero")
    assert "limit: Input should be less than or equal to 50" in writer.refusal(
        "search", question="a", limit=51
    )
    for audience in ("public", "trusted", "private"):
        anna.publish(f"# Minutes\n\nFor {audience}.", "--to", audience)
    candidates = re.findall(r"id (\w+): Minutes", writer.refusal("read", note="Minutes"))
    assert [writer.call("read", note=ref)["audience"] for ref in candidates] == ["public", "trusted"]


def test_changes_fetches_a_missing_version_only_if_it_may_ask_people(tmp_path: Path) -> None:
    anna, ben = (InsideNode(name, tmp_path) for name in ("Anna", "Ben"))
    with running(anna, ben), assistant(anna) as reader, assistant(anna, "--ask-people") as asker:
        # Only in a team does a later reader get an earlier version.
        ben.pkn("team", "new", "lab")
        note = ben.publish("# Kiln\n\nFire it.", "--to", "lab")
        ben.pkn("edit", note, "--append", "Slowly.")
        anna.pkn("join", ben.pkn("invite", "--team", "lab")["invitation"])
        settle()
        # Its text goes as it does when the disk is full.
        [(row,)] = anna.asked_of_disk("SELECT rowid FROM record WHERE id = ?", parse_cid(note))
        Background.current().run(anna.inside.env.store.write(lambda db: drop_payload(db, row)))
        assert "not on this computer" in reader.refusal("changes", note=note)
        assert "+Slowly." in asker.call("changes", note=note)["diff"]
