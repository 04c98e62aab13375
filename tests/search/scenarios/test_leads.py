"""Anna, Carla, Bea and Dora stand in a chain. Each keeps the public summaries of two steps."""

# ruff: noqa: F811
import itertools
from urllib.parse import urljoin

import pytest
from hypothesis import given
from hypothesis import strategies as st
from playwright.sync_api import expect

from pkn_protocol.channel import messages as m
from pkn_protocol.consents import LEADS
from pkn_protocol.records.ids import did_key, parse_cid, raw_cid
from pkn_protocol.records.model import Comment, Item, Profile
from pknd.storage.store.contents.missing import missing_content_rows
from pknd.storage.store.index.embeddings import choose_model
from pknd.storage.store.index.index import language_totals
from pknd.storage.store.records.admission.batch import IncomingRecord, ingest_many
from pknd.storage.store.records.folders.trees import lists_in_use
from pknd.storage.store.settings import ON_BY_DEFAULT
from tests.support.chain import (
    MONTH_MS,
    chain,  # noqa: F401
    connection,
    found,
    invent,
    link,
    listed,
    on_terminal,
    opened,
    publish,
    records_of,
    run,
    short_chain,  # noqa: F401
)
from tests.support.chromium import Visit, chromium  # noqa: F401
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.links import delay_storing_connections
from tests.support.machines import join
from tests.support.people import Person
from tests.support.sizes import examples

slow = pytest.mark.slow
KILN = "# Kiln\n\nFire the kiln slowly.\n"
BOOKMARK = Item("Glazes", url="https://example.org/glazes")


def test_two_steps_are_found_offline_and_three_through_a_friend_who_is_awake(chain):
    anna, carla, bea, dora = chain
    publish(bea)
    publish(dora, KILN)
    bea.publish("# Diary\n\nThe autoclave broke.\n", "--to", "trusted")
    settle()
    bea.stop()
    dora.stop()
    [hit] = anna.query("kiln", "--timeout", "30")
    assert (hit["author_name"], hit["through"]) == ("Dora", "Carla")
    carla.stop()
    anna.stop()
    anna.start()
    [hit] = anna.query("autoclave", "--local")
    assert (hit["title"], hit["author_name"], hit["through"]) == ("Autoclave", "Bea", "Carla")
    assert hit["distance"] is None
    assert found(anna, "autoclve") == found(anna, "autoc*") == ["Autoclave"]
    assert found(anna, "kiln") == found(anna, '"descale it"') == found(anna, 'autoclave -"a b"') == []
    assert "vinegar" in anna.pkn("show", hit["item"])["text"]


@slow
def test_only_a_query_shows_a_lead_until_it_is_opened(short_chain):
    anna, carla, bea = short_chain
    own = anna.publish("# My autoclave\n\nDescale it.\n", "--to", "public")
    settle()
    before = anna.pkn("status")
    publish(bea, f"# Autoclave\n\nDescale it, as [Anna](pkn:{own}) says.\n", "--tag", "lab")
    bea.pkn("comment", bea.query("autoclave", "--author", "Anna")[0]["item"], "Nice autoclave.")
    settle()
    assert sorted(found(anna, "autoclave")) == ["Autoclave", "My autoclave"]
    status = anna.pkn("status")
    assert (status["leads"]["summaries"], status["leads"]["people"]) == (1, 1)
    assert [status[key] for key in ("items", "news")] == [before["items"], before["news"]]
    assert "1 public item by 1 friend's friend" in anna.run("status").stdout
    for command in (
        ("list",),
        ("tags",),
        ("related", own),
        ("people",),
        ("news",),
        ("show", own),
    ):
        printed = anna.run(*command, "--json").stdout
        assert printed and bea.id not in printed and '"lab"' not in printed, command
    assert opened(anna, "tag:lab autoclave")["text"].startswith("# Autoclave")
    assert "Autoclave" in listed(anna) and listed(carla).count("Autoclave") == 1
    assert "Autoclave" in found(anna, '"descale it as"')
    assert bea.id in anna.run("people", "--json").stdout


@slow
def test_a_lead_who_connects_is_listed_even_if_the_disk_is_slow(short_chain, monkeypatch):
    anna, _, bea = short_chain
    publish(bea)
    settle()
    assert "Autoclave" not in listed(anna)
    delay_storing_connections(anna.inside, monkeypatch)
    bea.connect(anna)
    settle(10)
    assert "Autoclave" in listed(anna)


@slow
def test_who_names_three_friends_friends_through_one_partner_below_the_known_people(short_chain):
    anna, carla, bea = short_chain
    publish(carla, "# Kilns\n\nAn autoclave is no kiln.\n")
    publish(bea)
    publish(bea, "# Autoclave seals\n\nGrease them.\n")
    crowd = [Person(f"invented {number}") for number in range(5)]
    notes = [person.note("Yet more on the autoclave", time=anna.inside.now()) for person in crowd]
    invent(carla, [person.device_record() for person in crowd] + notes)
    reply = anna.pkn("who", "autoclave")
    assert [expert["author"] for expert in reply["people"]] == [carla.id]
    best, *others = reply["friends_friends"]
    assert (best["author"], best["through"], best["matching"], len(others)) == (bea.id, carla.id, 2, 2)
    assert listed(anna) == ["Kilns"]
    anna.pkn("show", best["items"][0]["item"])
    piped = anna.run("who", "autoclave")
    assert "Kilns" in piped.stdout and "through Carla" not in piped.stdout
    printed = piped.stderr
    assert printed.count("Bea") == 1 and "“Bea” (unverified), through Carla" in printed
    advice = printed.split("to ask: pkn ")[1].splitlines()[0]
    assert "--to Carla" in advice
    anna.pkn(*advice.split())
    settle()
    assert "QUESTION" in listed(carla)


@slow
def test_leads_choose_no_language_fill_no_sidebar_and_miss_no_text(short_chain):
    anna, carla, bea = short_chain
    store = anna.inside.env.store
    anna.publish(KILN, "--lang", "en")
    before = run(store.read(language_totals))
    publish(
        bea, "# Der Ofen\n\nWir heizen den Ofen langsam auf, damit der Ton nicht springt.\n", "--lang", "de"
    )
    lead = Person("Lead")
    invent(carla, [lead.device_record(), lead.record("bookmark", BOOKMARK)])
    assert anna.pkn("status")["leads"]["summaries"] == 2
    assert run(store.read(language_totals)) == before
    assert run(anna.inside.daemon.search.model_offers.suggest_model()) == "english"
    assert not run(store.read(lambda db: lists_in_use(db, anna.inside.env.keys.author))).bookmarks
    assert run(store.read(missing_content_rows)) == []


@slow
def test_a_lead_waits_for_no_vector_until_it_is_opened_or_trusted(short_chain):
    anna, _, bea = short_chain

    def waiting():
        query = "SELECT item FROM unembedded_document JOIN record ON record.rowid = doc"
        return {item for (item,) in anna.asked_of_disk(query)}

    autoclave = parse_cid(publish(bea))
    run(anna.inside.env.store.write(lambda db: choose_model(db, "any")))
    kiln = parse_cid(publish(bea, KILN))
    assert len(found(anna, "autoclave kiln")) == 2 and not waiting()
    opened(anna)
    assert waiting() == {autoclave}
    anna.trust(bea)
    settle()
    assert waiting() == {autoclave, kiln}


@slow
def test_a_leads_new_note_is_not_passed_to_a_stranger_who_wants_it(short_chain, tmp_path):
    anna, _, bea = short_chain
    publish(bea)
    with running(stranger := InsideNode("Stranger", tmp_path)):
        stranger.trust(anna)
        stranger.trust(bea)
        stranger.connect(anna)
        settle()
        publish(bea, KILN)
        settle(10)
        assert found(anna, "kiln") == ["Kiln"]
        assert records_of(stranger, bea) == 0


@slow
def test_passages_and_late_words_come_from_the_holder(chain):
    anna, carla, bea, dora = chain
    for reader in anna, carla:
        reader.pkn("config", "set", "lead_texts", "false")
    filler = " ".join(f"word{number}" for number in range(200))
    for author, word in (bea, "vinegar"), (dora, "borax"):
        publish(author, f"# Care of {author.name}\n\n{filler}\n\nRinse it with {word} at the end.\n")
        for words in word, f'"with {word} at"':
            [hit] = anna.query(words, "--timeout", "30")
            assert f"Rinse it with {word}" in hit["passage"]
        assert not anna.query(f'"{word} rinse"', "--as-typed", "--timeout", "30")


@slow
def test_a_prefix_is_not_corrected_to_a_word_of_the_summaries(short_chain):
    anna, _, bea = short_chain
    anna.pkn("config", "set", "lead_texts", "false")
    filler = " ".join(f"word{number}" for number in range(200))
    publish(bea, f"# Capsules\n\n{filler}\n\nThe reentry is hot.\n")
    for number in range(3):
        publish(bea, f"# Recent work {number}\n\nOn wings of kind {number}.\n")
    assert anna.titles("reent*", "--timeout", "30") == ["Capsules"]


@slow
def test_leads_in_a_small_home_leave_the_users_own_note_in_its_place(short_chain):
    anna, _, bea = short_chain
    filler = " ".join(f"step{number}" for number in range(150))
    anna.publish(f"# Tuesday\n\nI descaled the autoclave. The autoclave runs again. {filler}\n")
    for number in range(30):
        things = " ".join(f"thing{number}x{other}" for other in range(10))
        bea.publish(f"# Room {number}\n\nAutoclave, {things}.\n", "--to", "public")
    settle()
    assert found(anna, "autoclave")[0] == "Tuesday"


@slow
@pytest.mark.parametrize("ending", ["retraction", "setting", "untrust", "untrust there", "block", "month"])
def test_leads_end(short_chain, ending):
    anna, carla, bea = short_chain
    item = publish(bea)
    assert found(anna, "autoclave") == ["Autoclave"]
    match ending:
        case "retraction":
            bea.pkn("retract", item, "--yes")
        case "setting":
            carla.pkn("config", "set", "give_leads", "false")
        case "untrust":
            anna.pkn("untrust", "Carla")
        case "untrust there":
            carla.pkn("untrust", "Anna")
        case "block":
            anna.pkn("block", bea.id, "--yes")
        case "month":
            carla.stop()
            anna.stop()
            anna.inside.offset += MONTH_MS
            anna.start()
    settle()
    assert found(anna, "autoclave") == listed(anna) == []
    assert anna.pkn("status")["leads"]["summaries"] == 0
    assert ending == "block" or records_of(anna, bea) == 0


@slow
def test_a_list_that_was_emptied_meanwhile_ends_at_the_next_meeting_but_a_copy_stays(short_chain):
    anna, carla, bea = short_chain
    publish(bea)
    publish(bea, KILN)
    opened(anna)
    anna.stop()
    carla.pkn("config", "set", "give_leads", "false")
    settle()
    anna.start()
    anna.connect(carla)
    settle(200)
    assert found(anna, "autoclave kiln") == listed(anna) == ["Autoclave"]
    assert anna.query("autoclave", "--local")[0]["author_name"] == "Bea"


@slow
def test_a_thousand_invented_people_displace_nobody_and_flood_no_inbox(short_chain, tmp_path, monkeypatch):
    # The deadline is there to name a hang. On a busy machine, a thousand authors take over a minute.
    monkeypatch.setattr("tests.support.settling.DEADLINE_SECONDS", 240.0)
    anna, _, bea = short_chain
    anna.pkn("config", "set", "max_disk", "16 MiB")
    anna.pkn("watch", "pills", "--save", "pills")
    own = parse_cid(publish(anna, "# Headaches\n"))
    publish(bea)
    with running(mallory := InsideNode("Mallory", tmp_path)):
        link(anna, mallory)
        settle()
        news, now = anna.pkn("status")["news"], anna.inside.now()
        crowd = [Person(f"invented {number}") for number in range(1000)]
        records = [person.device_record() for person in crowd]
        records += [person.note(f"Pills of {person.name}", time=now - 1000) for person in crowd]
        records += [
            person.record("comment", Comment(own, "Pills"), item=own, time=now) for person in crowd[:50]
        ]
        invent(mallory, records)
        [(size,)] = anna.asked_of_disk("SELECT total(length(block)) FROM record WHERE author IN lead")
        assert 0 < size <= 16 * 2**20 // 50
        assert found(anna, "autoclave") == ["Autoclave"]
        settle(20)  # Arrivals are matched after a pause.
        # The quota may have evicted their notes by then. test_keep_looking.py counts the ten exactly.
        assert anna.pkn("status")["news"] <= news + 10, "one partner's matches of a day, and no comment"
        assert listed(anna) == ["Headaches"]
        received = anna.inside.daemon.network.sync.record_counts(mallory.inside.env.keys.device)
        settle(130)
        assert anna.inside.daemon.network.sync.record_counts(mallory.inside.env.keys.device) == received


@slow
def test_a_note_below_a_floor_opens_and_the_floor_goes_with_trust(short_chain):
    anna, carla, bea = short_chain
    anna.pkn("config", "set", "max_disk", "16 MiB")
    publish(bea)
    env, filler = bea.inside.env, "x" * 270
    author = Person("Bea")
    author.author, author.device = env.keys.author, env.keys.device_key
    notes = [author.note(f"Diary {number}", time=env.now() + number, excerpt=filler) for number in range(700)]
    run(env.store.write(lambda db: ingest_many(db, [*map(IncomingRecord, notes)], now=env.now())))
    settle(70)
    assert found(anna, "autoclave") == [] and 400 < anna.pkn("status")["leads"]["summaries"] < 700
    assert "vinegar" in opened(anna)["text"]
    anna.trust(bea)
    settle(70)
    assert anna.pkn("status")["items"] == carla.pkn("status")["items"] == 701


@slow
def test_colleagues_give_leads_but_readers_get_none_and_colleagues_are_not_named(tmp_path):
    anna, carla, bea, guest = people = [InsideNode(n, tmp_path) for n in ("Anna", "Carla", "Bea", "Guest")]
    with running(*people):
        link(carla, bea)
        carla.pkn("team", "new", "lab")
        carla.pkn("team", "friends", "lab", "on")
        anna.pkn("join", carla.run("invite", "--team", "lab").stdout.strip())
        guest.pkn("join", carla.run("invite", "--team", "lab", "--reader").stdout.strip())
        publish(bea)
        publish(anna, KILN)
        assert found(anna, "autoclave") == ["Autoclave"]
        assert records_of(guest, bea) == records_of(bea, anna) == 0
        anna.pkn("team", "searches", "lab", "off")
        settle()
        assert records_of(anna, bea) == 0


@slow
@pytest.mark.needs("posix")
def test_a_new_home_is_told_once_and_an_upgraded_one_gives_nothing_until_it_is_asked(chain):
    anna, carla, bea, dora = chain
    first, second = (on_terminal(anna, "trust", dora.id, "--yes", typed="") for _ in range(2))
    assert first.index("You trust") < first.index("pkn config get give_leads") and "give_leads" not in second
    assert "pkn config set give_leads false" in on_terminal(anna, "config", "get", "give_leads", typed="")
    anna.pkn("untrust", dora.id)
    run(carla.inside.env.store.write(ON_BY_DEFAULT[LEADS].remove))
    run(carla.inside.daemon.social.people.on_circles_changed(()))
    publish(bea)
    publish(dora, KILN)
    assert found(anna, "autoclave") == [] and found(carla, "kiln") == ["Kiln"]
    assert carla.pkn("status")["leads"]["gives"] is None
    assert carla.pkn("config", "get", "give_leads")["value"] == "false"
    assert "how to allow it: pkn config get give_leads" in carla.run("trust", "Anna", "--yes").stderr
    carla.pkn("config", "set", "give_leads", "true")
    settle()
    assert found(anna, "autoclave") == ["Autoclave"]


@slow
@pytest.mark.needs("posix")
@pytest.mark.parametrize(("typed", "gives"), [("y", True), ("", False)])
def test_a_terminal_asks_an_upgraded_home_once_but_stops_no_script(tmp_path, typed, gives):
    question = "Allow that? [y/N]"
    with running(carla := InsideNode("Carla", tmp_path)):
        run(carla.inside.env.store.write(ON_BY_DEFAULT[LEADS].remove))
        run(carla.inside.daemon.social.people.on_circles_changed(()))
        assert question not in on_terminal(carla, "status", typed="y", is_piped=True)
        assert question not in on_terminal(carla, "trust", did_key(Person("Bea").author), "--yes", typed="y")
        with running(dora := InsideNode("Dora", tmp_path)):
            dora.pkn("team", "new", "aero")
            for kind in ((), ("--team", "aero")):
                code = dora.run("invite", *kind).stdout.strip()
                assert "[y/N]" not in on_terminal(carla, "join", code, "--yes", typed="y")
        assert carla.pkn("status")["leads"]["gives"] is None
        assert question in on_terminal(carla, "status", typed=typed)
        assert carla.pkn("status")["leads"]["gives"] is gives
        assert question not in on_terminal(carla, "status", typed="y")


@slow
@pytest.mark.parametrize("is_upgraded", [False, True])
def test_the_browser_tells_or_asks_once_and_the_choice_holds_on_all_computers(
    tmp_path, chromium, is_upgraded
):
    carla, bea = InsideNode("Carla", tmp_path), InsideNode("Bea", tmp_path)
    laptop = InsideNode("Carla", tmp_path / "laptop")
    with running(carla, bea):
        if is_upgraded:
            run(carla.inside.env.store.write(ON_BY_DEFAULT[LEADS].remove))
        link(carla, bea)
        carla.pkn("trust", did_key(Person("Dora").author), "--yes")
        run(join(laptop.inside, carla.inside))
        with running(laptop):
            laptop.connect(carla)
            settle()
            assert laptop.pkn("status")["leads"]["gives"] is (None if is_upgraded else True)
            page = (visit := Visit(chromium, carla)).page
            page.get_by_role("link", name="Read and decide" if is_upgraded else "Read more").click()
            expect(page.locator("#leads")).to_contain_text("learn which of your friends publish")
            page.get_by_role("button", name="Yes" if is_upgraded else "That’s fine", exact=True).click()
            expect(page.locator("[data-alert=leads]")).to_have_count(0)
            settle()
            assert laptop.pkn("status")["leads"]["gives"] is True
            page.goto(urljoin(page.url, "/machine#usual"))
            page.get_by_label("Name my friends to").select_option("false")
            with page.expect_response("**/machine"):
                page.locator("form:has(#give_leads) button").click()
            settle()
            assert laptop.pkn("status")["leads"]["gives"] is False
            visit.close()


WORDS = st.lists(
    st.sampled_from(["garden", "gardener", "gardner", "time sheet", "timesheet", "wing"]),
    min_size=1,
    max_size=3,
)
QUERIES = ("garden", "gard*", "gardenr", "timesheet", "time sheet", "wing -garden", '"time sheet"')


@slow
def test_a_strangers_answers_do_not_depend_on_leads(short_chain, tmp_path):
    anna, carla, _ = short_chain
    publish(anna, "# Gardens\n\nA wing of the garden.\n")
    publish(carla, "# Time sheets\n\nThe gardener fills them in.\n")
    numbers = itertools.count()

    def replies(ids, blocks):
        asks = [m.Ask(bytes(16), words, (), (), (), 0, 1, 10, 31, 65536, 1, 5000) for words in QUERIES]
        fetches = [
            m.Fetch((cid,), devices=True, through=way) for cid in ids for way in (None, m.Through(cid))
        ]
        requests = [*asks, *fetches, m.Have(blocks), m.Get(blocks)]
        return [run(connection(stranger, anna).request(request, timeout_s=30)) for request in requests]

    @examples(4, 40)
    @given(st.lists(WORDS.map(" ".join), min_size=2, max_size=5))
    def check(titles):
        lead, now = Person(f"lead {next(numbers)}"), anna.inside.now()
        texts = [f"{title} of {lead.name}, {number}" for number, title in enumerate(titles)]
        notes = [lead.text_note(text, time=now - number) for number, text in enumerate(texts)]
        blocks = tuple(raw_cid(text.encode()) for text in texts)
        records = [lead.device_record(), lead.record("profile", Profile("Lead")), *notes]
        records.append(lead.retraction(notes[-1].id, time=now))
        ids = [record.id for record in records]
        before = replies(ids, blocks)
        invent(carla, records, {note.id: text.encode() for note, text in zip(notes, texts, strict=True)})
        assert run(connection(carla, anna).request(m.Get(blocks[:1]), timeout_s=30)).blocks
        assert before[0].hits and replies(ids, blocks) == before

    with running(stranger := InsideNode("Stranger", tmp_path)):
        stranger.connect(anna)
        settle()
        check()
