"""Texts are found despite typing errors, other compounds, other word forms and pasted quotes."""

import asyncio
from itertools import permutations

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.discovering import WhoRequest
from pkn_protocol.control.invitations import InviteRequest, JoinRequest
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.query import QueryRequest, Scope
from pkn_protocol.records.ids import did_key
from pkn_protocol.text.languages import guess_language
from pknd.search.unquoted_retry import final_result
from tests.support.homes import unpack
from tests.support.inside import Inside, until_so
from tests.support.liar import Liar
from tests.support.links import linked
from tests.support.settling import settle

NOTES = (
    "# Timesheets\n\nHand them in on Friday.",
    "# Expenses\n\nTravel is paid within a month. Keep each receipt in the fiber folder.",
    "# Our work flows\n\nEvery work flow begins with a ticket.",
    "# Rivers\n\nThey flow, and mills do the work. It takes time to fold a sheet, and a notch.",
)
FORMS = {
    "it": ("Abbiamo piantato i pomodori vicino alla casa, e non sono ancora rossi.", "pomodoro"),
    "pl": ("Jutro idziemy do biblioteki po nowe książki.", "ksiazka"),
    "fi": ("Kokoukset ovat kirjastossa, mutta ovi on kiinni.", "kirjasto"),
    "tr": ("Bu toplantılarda çok daha fazla kişi var.", "toplantı"),
    "no": ("Etter møtet ble bilene vasket.", "bil"),
    "id": ("Kami akan membaca laporan yang baru.", "baca"),
    "lt": ("Mūsų knygose yra labai daug klaidų.", "knyga"),
    "ca": ("Hem parlat amb els professors.", "professora"),
    "el": ("Οι τιμές των βιβλίων ανέβηκαν.", "τιμή"),
    "hi": ("हमने नई किताबों को मेज़ पर रखा।", "किताब"),
    "ar": ("ذهبنا إلى المكتبات أمس", "مكتبة"),
}


@pytest.fixture
async def daemon(tmp_path):
    async with Inside("Ann", tmp_path).running() as running:
        for text in NOTES:
            await running.items.service.publish(PublishRequest(text=text))
        yield running


async def ask(daemon, words, **more):
    return await final_result(daemon.search.queries.query(QueryRequest(words, **more)))


async def titles(daemon, words, **more):
    return [hit.title for hit in (await ask(daemon, words, **more)).hits]


async def is_arriving(daemon):
    return (await ask(daemon, "zeppelin", scope=Scope.LOCAL)).arriving


def marked(hit):
    return [hit.passage[mark.start : mark.end] for mark in hit.marks]


@pytest.mark.slow
async def test_a_typing_error_is_corrected_and_a_right_word_is_not(daemon):
    result = await ask(daemon, "reciept")
    assert [(one.word, one.instead) for one in result.corrected] == [("reciept", "receipt")]
    assert [marked(hit) for hit in result.hits] == [["receipt"]]
    assert (await daemon.search.expert_search.find_experts(WhoRequest("expnses"))).people
    assert await titles(daemon, "reciept", as_typed=True) == []
    for words in ("liberal", "botched", "gravel", '"reciept"', "reciept tag:other", "flwo"):
        result = await ask(daemon, words)
        assert (result.hits, result.corrected) == ((), ()), words
    assert [one.instead for one in (await ask(daemon, "mills flwo")).corrected] == ["flow"]


@pytest.mark.slow
async def test_a_word_that_a_peer_has_is_no_typing_error(daemon):
    ben = Liar("ben")
    ben.records = [ben.note("Expnses the band", time=1_700_000_000_000)]

    async def answered():
        result = await ask(daemon, "expnses", scope=Scope.EVERYONE)
        return [hit.title for hit in result.hits], result.corrected

    async with linked(ben, daemon):
        await until_so("an answer in time", answered, (["Expnses the band"], ()))


@pytest.mark.slow
async def test_compounds_are_found_as_one_word_and_as_two(daemon):
    assert await titles(daemon, "time sheet") == ["Timesheets", "Rivers"]
    [hit] = (await ask(daemon, "workflow")).hits
    assert (hit.title, marked(hit)) == ("Our work flows", ["work", "flow"])
    await daemon.items.service.publish(PublishRequest(text="# Tools\n\nThe workflow is slow."))
    assert await titles(daemon, "workflows") == ["Our work flows", "Tools"]
    assert await titles(daemon, "workflow -ticket") == await titles(daemon, '"workflow"') == ["Tools"]


@pytest.mark.slow
async def test_quotes_in_a_pasted_question_do_not_leave_it_empty(daemon):
    question = 'When is "business travel" paid within the month?'
    result = await ask(daemon, question)
    assert [(hit.title, hit.confirmed) for hit in result.hits] == [("Expenses", False)]
    assert result.query == question and "without" in result.hint
    assert await titles(daemon, question, as_typed=True) == []
    assert await titles(daemon, f'{question} -"fiber folder"') == []
    assert await titles(daemon, 'What is "business travel"?') == ["Expenses"]
    assert await titles(daemon, '"business travel" -sheet -notch kind:note') == []
    bare = await ask(daemon, '"business travel"')
    assert (bare.hits, bare.unquoted) == ((), "business travel")


@pytest.mark.slow
async def test_other_forms_of_a_word_are_found_in_texts_that_name_no_language(daemon):
    for lang, (text, word) in FORMS.items():
        assert guess_language(text, "en") == lang
        await daemon.items.service.publish(PublishRequest(text=f"# 1\n\n{text}"))
        [hit] = (await ask(daemon, word, as_typed=True)).hits
        assert (hit.lang, len(hit.marks)) == (lang, 1)
    assert await titles(daemon, "travelo", as_typed=True) == []


@pytest.mark.slow
async def test_nothing_found_is_not_complete_before_a_friend_has_sent_their_records(daemon):
    assert (await ask(daemon, "zeppelin")).complete
    ben = Liar("ben")
    async with linked(ben, daemon):
        await settle()
        assert ben.party.device in daemon.network.channel.connections
        await daemon.social.people.trust(did_key(ben.party.author), petname="Ben")
        result = await ask(daemon, "zeppelin")
        assert (result.arriving, result.complete) == (True, False)
        assert (await ask(daemon, "receipt")).complete


@pytest.mark.slow
async def test_nothing_found_is_never_complete_between_joining_a_team_and_its_texts(daemon, tmp_path):
    await daemon.social.circles.create("aero", CircleRequest())
    # These words fill the sketch, so only the text has the last one.
    others = " ".join(map("".join, permutations("bcdfghk", 5))) + " "
    await daemon.items.service.publish(PublishRequest(text=f"# A\n\n{others * 3}zeppelin", audience="aero"))
    link = (await daemon.network.invitations.invite(InviteRequest(circle="aero"))).invitation
    async with Inside("Ben", tmp_path).running() as ben:

        async def is_complete_and_found():
            result = await ask(ben, "zeppelin", scope=Scope.LOCAL)
            assert result.hits or not result.complete
            return result.complete and not result.arriving

        await ben.network.joins.join(JoinRequest(link))
        await until_so("the team's text", is_complete_and_found, True)


async def test_a_verb_with_its_particle_is_found_by_their_noun(daemon):
    for text in (
        "# Mail\n\nLog in with your badge.",
        "# Fire\n\nA log is in the shed.",
        "# Setting up\n\nAsk.",
    ):
        await daemon.items.service.publish(PublishRequest(text=text))
    assert await titles(daemon, "login") == ["Mail"]
    assert await titles(daemon, "setup") == ["Setting up"]
    assert await titles(daemon, "login -badge") == await titles(daemon, "logout") == []
    for word in ("login", "workflow"):
        assert (await daemon.search.expert_search.find_experts(WhoRequest(word))).people


@pytest.mark.slow
async def test_notes_and_comments_of_a_released_home_get_their_word_forms(tmp_path):
    """The program of schema 20 wrote the home, with a comment on its Italian and on its Polish note."""
    anna = Inside("Anna", tmp_path)
    unpack("languages-20", tmp_path)
    anna.folder.chmod(0o700)
    async with anna.running() as daemon:
        await settle()
        assert not await is_arriving(daemon)
        for title, words in (
            ("Orto", "pomodori pomodoro zucchine zucchina"),
            ("Jutro", "książka gazety gazeta"),
        ):
            for word in words.split():
                assert await titles(daemon, word, as_typed=True) == [title], word


@pytest.mark.slow
async def test_arriving_lasts_until_the_texts_are_here_and_then_ends(daemon, tmp_path, monkeypatch):
    async with Inside("Ben", tmp_path).running() as ben:
        asked, let_through = asyncio.Event(), asyncio.Event()
        fetch = ben.network.fetcher.fetch_small

        async def slowly(wanted):
            asked.set()
            await let_through.wait()
            return await fetch(wanted)

        monkeypatch.setattr(ben.network.fetcher, "fetch_small", slowly)
        await daemon.items.service.publish(PublishRequest(text="# Long\n\n" + "many words " * 500))
        for one, other in ((daemon, ben), (ben, daemon)):
            await one.social.people.trust(did_key(other.social.people.view.me), petname="Friend")
        await ben.network.channel.dial("127.0.0.1", daemon.network.channel.port)
        await settle()
        assert asked.is_set()
        assert not await is_arriving(daemon)
        assert await is_arriving(ben)
        let_through.set()
        await settle()
        assert not await is_arriving(ben)


@pytest.mark.slow
async def test_a_right_word_with_a_sharp_s_is_no_typing_error(daemon):
    await daemon.items.service.publish(PublishRequest(text="# Post\n\nDie Grüße sind nicht von mir und ihr."))
    result = await ask(daemon, "Größe")
    assert result.did_you_mean and not result.corrected
