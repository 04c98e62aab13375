"""A query means the same here, two and three steps away, in `who` and as a saved search."""

from contextlib import AsyncExitStack
from dataclasses import replace
from itertools import pairwise

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from pkn_protocol.channel import messages as m
from pkn_protocol.control.discovering import WhoRequest
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.news import WatchRequest
from pkn_protocol.control.query import QueryRequest, Scope
from pkn_protocol.records.ids import did_key
from pknd.search.unquoted_retry import final_result
from tests.support.audience_changes import write
from tests.support.inside import Inside
from tests.support.liar import Liar
from tests.support.links import linked
from tests.support.machines import another_machine, befriend, join, meet
from tests.support.media_files import pdf
from tests.support.page import browser_of
from tests.support.recognition import publish, recognise, recording
from tests.support.settling import settle
from tests.support.wiki import CIRCLE, wiki

slow = pytest.mark.slow
FILLER = " ".join(f"w{number} w{number}" for number in range(3000))
NOTES = {
    "Printer": "It says that the tray is out of paper, although it is full.",
    "Supplies": "Put the paper into the lower tray with the logo down.",
    "Database": "We tune PostgreSQL on Fridays, as ticket AB-12/7 asks. #work",
    "Hours": "Timesheets are due at noon.",
    "Lab": "Book the wind tunnel early.",
    "Reisen": "Die Rechnungen und der Urlaubsantrag werden am Ende des Monats geprüft.",
    "Cuentas": "Las facturas de los proveedores se pagan al final de cada mes, y se guardan en la oficina.",
    "Cuisine": "Les casseroles sont rangées dans le placard de la cuisine, et elles ne sont pas à nous.",
    "Consignes": "Nous avons lu les règles de sécurité, et la journée a été longue.",
    "Ciudad": "La policia y la compania estan en la ciudad, que es muy grande.",
    "Отчёт": "Все договоры с поставщиками хранятся в бухгалтерии, и их не выносят из неё.",
    "Cluster": "Type kubectl logs -n staging to see why.",
    "Diary": f"It is a long one, and this is all of it. {FILLER}\n\nAt last a kumquat.",
}
TABLE = {
    '"the tray is out of paper"': {"Printer"},
    "paper -logo": {"Printer"},
    'tray -"out of paper"': {"Supplies"},
    '"although it is"': {"Printer"},
    "postg*": {"Database"},
    "paper fridays tag:work": {"Database"},
    "AB-12/7": {"Database"},
    "time sheet": {"Hours"},
    "windtunnel": {"Lab"},
    "Antrag": {"Reisen"},
    "Rechnung": {"Reisen"},
    "proveedor": {"Cuentas"},
    "casserole": {"Cuisine"},
    "securite": {"Consignes"},
    "securi*": {"Consignes"},
    '"la journee a ete"': {"Consignes"},
    "casserole règles -journee": {"Cuisine"},
    "policía": {"Ciudad"},
    '"la compañía están"': {"Ciudad"},
    "поставщик": {"Отчёт"},
    "kubectl logs -n staging": {"Cluster"},
    "kumquat": {"Diary"},
    (SLIP := "tunnle"): {"Lab"},
}


@pytest.fixture
async def chain(tmp_path):
    people = [Inside(name, tmp_path) for name in ("Anna", "Carla", "Bea", "Dora")]
    async with AsyncExitStack() as stack:
        for person in people:
            await stack.enter_async_context(person.running())
        for pair in pairwise(people):
            await befriend(*pair)
        await settle()
        yield people


async def search(person, words, **options):
    return await final_result(
        person.daemon.search.queries.query(QueryRequest(words, timeout_ms=30_000, **options))
    )


async def titles(person, words, **options):
    return {hit.title for hit in (await search(person, words, **options)).hits}


async def saved_matches(person):
    await settle()
    found = dict[str, set[str]]()
    for line in (await person.daemon.search.news.news(limit=100, bundled=False)).lines:
        for name in line.watches:
            found.setdefault(name, set()).add(line.item.title)
    return found


@pytest.mark.slow
async def test_one_table_of_queries_holds_for_all_four_uses(chain):
    anna, carla, bea, dora = chain
    for words in TABLE:
        await bea.daemon.search.news.save_search(words, WatchRequest(words))
    for title, text in NOTES.items():
        await write(dora.daemon, f"# {title}\n\n{text}\n", "public")
    assert await saved_matches(bea) == {words: found for words, found in TABLE.items() if words != SLIP}
    for words, expected in TABLE.items():
        assert await titles(dora, words, scope=Scope.LOCAL) == expected, words
        assert await titles(carla, words) == await titles(anna, words) == expected, words
        [expert] = (await bea.daemon.search.expert_search.find_experts(WhoRequest(words))).people
        assert {item.title for item in expert.items} == expected, words
    assert await titles(anna, "paper author:Dora") == {"Printer", "Supplies"}
    assert "three letters" in (await search(anna, "paper -lo*")).hint
    pasted = " ".join(f"unheard{number}" for number in range(150))
    assert await titles(anna, f'{pasted} "the tray is out of paper"') == {"Printer"}
    assert await titles(anna, f"paper {pasted} -logo") == {"Printer"}


@slow
async def test_pages_seconds_and_dates_come_from_afar(chain, tmp_path):
    anna, _, bea, dora = chain
    await bea.daemon.search.news.save_search("heard", WatchRequest('"to the"'))
    (file := tmp_path / "manual.pdf").write_bytes(pdf("Read this first.", "Grease the flange."))
    await publish(dora, file, "public")
    talk = await publish(dora, recording(tmp_path), "public")
    await write(
        dora.daemon, "---\ndate: 2019-03-05\n---\n# Spring\n\nA nettle grew, and much else.\n", "public"
    )
    await write(dora.daemon, "# Nettle\n", "public")
    assert await saved_matches(bea) == {}
    await recognise(dora, talk, {0: "Welcome to the orchard.", 72: "Now prune the quince."})
    assert [*await saved_matches(bea)] == ["heard"]
    assert [(hit.page, hit.section) for hit in (await search(anna, "flange")).hits] == [(2, "Page 2")]
    assert [hit.fragment for hit in (await search(anna, "quince")).hits] == ["t=72"]
    assert await titles(anna, "nettle", limit=1, dated_until="2019") == {"Spring"}


@slow
async def test_a_forwarded_answer_ignores_what_only_the_forwarder_may_read(chain):
    anna, carla, bea, dora = chain
    await write(dora.daemon, "# Roses\n\nThe gardener cuts them.\n", "public")

    async def seen():
        await settle()
        results = [
            await search(anna, words, limit=1, explain=True)
            for words in ("gardenr roses", "gard*", "biopsy cuts", "biopsi")
        ]
        return [
            (result.did_you_mean, [(hit.id, hit.explain["text"]) for hit in result.hits])
            for result in results
        ]

    before = await seen()
    for author, audience in (bea, "trusted"), (bea, "private"), (carla, "private"), (dora, "trusted"):
        await write(author.daemon, f"# Gardenr roses\n\nThe biopsy, says {author.name}.\n", audience)
    assert await seen() == before and before[0][1]


@slow
async def test_hits_from_a_computer_with_one_text_rank_by_the_askers_rare_words(chain):
    anna, _, _, dora = chain
    for number in range(12):
        await write(anna.daemon, f"# Day {number}\n\nThe meeting in room {number} was long.\n", "private")
    await write(anna.daemon, "# Patio\n\nThe kumquat has a tub.\n", "private")
    await write(dora.daemon, "# Garden\n\nThe kumquat has a pot.\n", "public")
    await settle()
    hits = (await search(anna, "kumquat meeting room", limit=20, explain=True)).hits
    scores = {hit.title: hit.explain["text"] for hit in hits}
    assert scores["Garden"] == pytest.approx(scores["Patio"], rel=0.1)


@slow
async def test_a_correction_is_shown_and_withdrawn_without_asking_again(chain):
    anna, _, bea, dora = chain
    await write(bea.daemon, "# Roses\n\nThe gardener cuts them.\n", "public")
    await settle()
    assert [(slip.word, slip.instead) for slip in (await search(anna, "gardenr")).corrected] == [
        ("gardenr", "gardener")
    ]
    assert await titles(anna, "gardenr", as_typed=True) == set()
    await write(dora.daemon, "# Apps\n\nWe plan with Gardenr.\n", "public")
    await write(anna.daemon, "# Staff\n\nPay the gardener.\n", "private")
    await settle()
    async with linked(friend := Liar("friend"), anna.daemon):
        await anna.daemon.social.people.trust(did_key(friend.party.author), petname="friend")
        result = await search(anna, "gardenr")
    assert ([hit.title for hit in result.hits], result.corrected, len(friend.asked)) == (["Apps"], (), 1)


@slow
async def test_a_claim_gains_less_than_a_forged_title_and_a_strangers_nothing(tmp_path):
    anna, liar, words = Inside("Anna", tmp_path), Liar("liar"), "wing turbulence " * 6
    liar.records = [
        liar.note("Cheap watches", time=anna.now()),
        liar.note("Wing turbulence", time=anna.now(), words=words, payload=liar.text(words)),
    ]
    plain = liar.party.answer

    async def boasting(link, message):
        async for reply in plain(link, message):
            if isinstance(reply, m.Answers):
                reply = replace(
                    reply, hits=(replace(reply.hits[0], detail=m.HitDetail(2**39)), reply.hits[1])
                )
            yield reply

    liar.party.answer = boasting
    async with anna.running() as daemon, linked(liar, daemon):
        assert await titles(anna, "wing turbulence", scope=Scope.EVERYONE) == {"Wing turbulence"}
        await daemon.social.people.trust(did_key(liar.party.author), petname="liar")
        assert [hit.title for hit in (await search(anna, "wing turbulence")).hits] == [
            "Wing turbulence",
            "Cheap watches",
        ]


async def test_a_search_within_an_audience_reaches_only_its_readers_and_no_further(tmp_path):
    anna, friend = Inside("Anna", tmp_path), Liar("friend")
    async with anna.running() as daemon, linked(friend, daemon):
        await daemon.social.people.trust(did_key(friend.party.author), petname="friend")
        for audience in "private", "trusted", "friend", "public":
            await search(anna, audience, circle=audience, scope=Scope.EVERYONE)
    assert [(ask.text, ask.hops) for ask in friend.asked] == [("trusted", 0), ("friend", 0), ("public", 1)]


@slow
async def test_a_search_saved_in_the_browser_keeps_its_filters_on_all_computers(tmp_path):
    async with wiki(tmp_path, "Anna", "Bruno") as (anna, bruno), browser_of(anna.daemon) as browser:
        _, page = await browser.send(
            "/searches", q="nettle", search=f"team={CIRCLE}&kind=text&until=2020-01-01"
        )
        assert f"team={CIRCLE}" in page and "until=2020-01-01" in page
        await join(laptop := another_machine(anna), anna)
        async with laptop.running():
            await meet(laptop, anna)
            await settle()
            for title, year, audience in (
                ("Right", 2019, CIRCLE),
                ("Late", 2021, CIRCLE),
                ("Open", 2019, "public"),
            ):
                await write(bruno.daemon, f"---\ndate: {year}-03-05\n---\n# {title}\n\nA nettle.\n", audience)
            for computer in anna, laptop:
                assert [*(await saved_matches(computer)).values()] == [{"Right"}]


@slow
async def test_a_peer_finds_a_bookmark_by_its_summary_and_not_by_the_saved_page(chain):
    anna, _, bea, _ = chain

    async def serve(_request):
        prose = "This is the page of the office, and it is long. " * 40
        page = f"<title>Intranet</title><article><p>{prose}<p>{FILLER}<p>Say zebrafinch.</article>"
        return web.Response(content_type="text/html", text=page)

    async with RawTestServer(serve) as site:
        await bea.daemon.items.service.publish(
            PublishRequest(url=str(site.make_url("/")), audience="public", fetch=True)
        )
    await settle()
    assert await titles(bea, "zebrafinch", scope=Scope.LOCAL) == {"Intranet"}
    assert await titles(anna, "zebrafinch") == set()
    ask = m.Ask(bytes(16), "office", (), (), (), 0, 1, 10, 0, 4096, 0, 1000)
    connection = chain[1].daemon.network.channel.connections[bea.env.keys.device]
    assert len((await connection.request(ask, timeout_s=30)).hits) == 1
