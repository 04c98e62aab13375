"""Every filter survives each edge: request, URL, command line, saved row, own computers and peers.

A new field of `Filters` needs a value in `EVERY_FILTER`. Each edge must then keep it, or name it as left out.
"""

import json
import re
import shlex
from dataclasses import replace
from datetime import datetime
from urllib.parse import urlencode

import pytest

from pkn_cli.commands.list_ import list_items
from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.codec import from_json, to_json
from pkn_protocol.control.collections import TreeRequest
from pkn_protocol.control.filters import FILTER_NAMES, Filters
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.news import Watch, WatchRequest
from pkn_protocol.control.query import QueryRequest
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.records.ids import AuthorId, did_key
from pknd.frontends.web.search.addresses import parse_params, saved_search_address
from pknd.items.reading.filters import resolve_filters
from pknd.network.devices.topics import _watch_digest
from pknd.search.peers.peer_query import filters_of
from pknd.search.unquoted_retry import final_result
from pknd.storage.store.news.watches import SavedWatch
from pknd.storage.store.records.lookup import ItemFilter, passes_filter
from pknd.storage.store.records.lookup import list_items as list_stored_items
from tests.support.harness import running
from tests.support.inside import Inside
from tests.support.inside_node import InsideNode
from tests.support.liar import Liar
from tests.support.links import linked
from tests.support.machines import another_machine, join, meet
from tests.support.page import browser_of, part_of
from tests.support.settling import settle

AUTHOR = AuthorId(bytes.fromhex("d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"))
EVERY_FILTER = Filters(
    tags=("pump", "c++"),
    author=did_key(AUTHOR),
    kind=Kind.NOTE,
    since=4_000_000_000_123,
    circle="aero",
    folder="/parts & tools",
    dated_from="2099-03",
    dated_until="2001",
    sections=True,
    only_texts=True,
    conditions=("-kind:question",),
)
"""Each of these, except `sections`, rules out a public question of today."""
SINGLE_FILTERS = [
    Filters(**{name: getattr(EVERY_FILTER, name)}) for name in FILTER_NAMES if name != "sections"
]
WITH_OPTIONS = replace(EVERY_FILTER, sections=False, only_texts=False)
"""The filters that the command line has."""
WATCH = Watch("seals", "seal", (), None, None, None, None, 0, 0)


@pytest.fixture
async def anna(tmp_path):
    person = Inside("Anna", tmp_path)
    async with person.running() as daemon:
        await daemon.social.circles.create("aero", CircleRequest())
        yield person


def test_the_sample_sets_every_filter():
    assert [name for name in FILTER_NAMES if getattr(EVERY_FILTER, name) == getattr(Filters(), name)] == []


@pytest.mark.parametrize("shape", [QueryRequest("seal"), ListFilter(), WatchRequest(), WATCH])
def test_requests_and_replies_keep_every_filter(shape):
    sent = to_json(EVERY_FILTER.applied_to(shape))
    assert Filters.of(from_json(type(shape), sent, strict=True)) == EVERY_FILTER


def test_a_tree_keeps_the_command_line_s_filters_and_refuses_the_others():
    assert Filters.of(WITH_OPTIONS.applied_to(TreeRequest())) == WITH_OPTIONS
    with pytest.raises(KeyError):
        EVERY_FILTER.applied_to(TreeRequest())


@pytest.mark.parametrize(
    "filters", [EVERY_FILTER, *SINGLE_FILTERS, Filters(since=int(datetime(2024, 7, 1).timestamp() * 1000))]
)
def test_a_url_keeps_every_filter(filters):
    address = saved_search_address(filters.applied_to(WATCH))
    params = parse_params(address.partition("?")[2], 1_800_000_000_000)
    assert (params.words, params.filters, params.address()) == ("seal", filters, address)


def test_the_command_line_and_its_advice_keep_every_filter(tmp_path):
    typed = WITH_OPTIONS.conditions

    def options(filters):
        filters = replace(filters, conditions=())
        return [f"--{name}={value}" for name, value in filters.as_options(since="2096-10-02T07:06:40.123Z")]

    node = InsideNode("Anna", tmp_path)
    with running(node):
        node.pkn("team", "new", "aero")
        saved = json.loads(
            node.run("watch", "seal", *typed, "--save", "seals", *options(WITH_OPTIONS), "--json").stdout
        )
        assert Filters.of(from_json(Watch, saved, strict=True)) == WITH_OPTIONS
        query_filters = replace(WITH_OPTIONS, folder=None)
        refusal = node.run("query", "tag:pump", *typed, *options(replace(query_filters, tags=("c++",))))
    assert refusal.returncode and "no words" in refusal.stderr
    advised = list_items.make_context(
        "list", shlex.split(re.findall(r" list (--[^`\n]*)", refusal.stderr)[0])
    ).params
    assert Filters(**{name: advised[name] for name in FILTER_NAMES if name in advised}) == query_filters


async def test_a_saved_search_keeps_every_filter_on_all_computers(anna):
    await anna.daemon.search.news.save_search("seals", EVERY_FILTER.applied_to(WatchRequest("seal")))
    await join(laptop := another_machine(anna), anna)
    async with laptop.running():
        await meet(laptop, anna)
        await settle()
        for computer in anna, laptop:
            (watch,) = (await computer.daemon.search.news.list_watches()).watches
            assert Filters.of(watch) == EVERY_FILTER


def test_a_saved_search_has_the_name_that_released_versions_give_it():
    filters = ItemFilter(
        ("a", "b"),
        AUTHOR,
        "note",
        5,
        "public",
        folder="/f",
        dated_from="2019",
        dated_until="2020",
        only_texts=True,
    )
    assert (
        _watch_digest(SavedWatch("n", "q", filters, made=7, sections=True))
        == "0cb9dcf898a6cd72b74f842ae8d84605"
    )
    assert _watch_digest(SavedWatch("n", "q", ItemFilter())) == "279eb1f1619182b549eb4976243ff7b5"


async def test_a_peer_gets_every_filter_but_those_that_the_asker_applies(anna):
    friend = Liar("friend")
    async with linked(friend, anna.daemon):
        await anna.daemon.social.people.trust(did_key(friend.party.author), petname="friend")
        request = replace(EVERY_FILTER, circle="public").applied_to(QueryRequest("seal"))
        await final_result(anna.daemon.search.queries.query(request))
    (ask,) = friend.asked
    received = replace(
        Filters.of(filters_of(ask, 0)), author=did_key(ask.author), sections=False, conditions=ask.filters
    )
    assert received == replace(EVERY_FILTER, circle=None, sections=False, folder=None, only_texts=False)
    assert ask.public


async def test_each_filter_narrows_stored_items_and_peers_answers_alike(anna):
    await anna.daemon.items.service.publish(
        PublishRequest(text="Which seal?", kind=Kind.QUESTION, audience="public")
    )

    def check(db):
        (question,) = list_stored_items(db, ItemFilter(now=anna.now()), limit=9)
        assert passes_filter(db, ItemFilter(now=anna.now()), question.record)
        for filters in SINGLE_FILTERS:
            resolved = resolve_filters(db, anna.daemon.social.people.view, filters, anna.now(), {})
            assert not list_stored_items(db, resolved, limit=9), filters
            assert not passes_filter(db, resolved, question.record), filters

    await anna.env.store.read(check)


async def test_the_search_form_sends_every_filter_again(anna):
    # The form offers one kind, or all texts.
    async with browser_of(anna.daemon) as browser:
        for filters in WITH_OPTIONS, replace(EVERY_FILTER, kind=None):
            _, page = await browser.get(saved_search_address(filters.applied_to(WATCH)))
            controls = part_of(page, "query").xpath("//*[@id='query']//*[@name] | //*[@form='query'][@name]")
            sent = urlencode([(field.name, field.value) for field in controls if field.tag != "button"])
            assert parse_params(sent, anna.now()).filters == filters


async def test_a_filter_typed_alone_in_the_browser_lists_its_notes(anna):
    for title, tags in ("Alpha", ("pump", "urgent")), ("Beta", ("pump",)):
        await anna.daemon.items.service.publish(PublishRequest(text=f"# {title}", tags=tags))
    async with browser_of(anna.daemon) as browser:
        for query in "tag:urgent", "tag:pump&tag=urgent", "tag:urgent+author:me+kind:note+since:7d":
            status, page = await browser.get(f"/search?q={query}")
            listed = part_of(page, "main").text_content()
            assert (status, "Alpha" in listed, "Beta" in listed) == (200, True, False)
        assert "no kind" in (await browser.get("/search?q=kind:poem"))[1]
