"""The Python library, its page and the OpenAPI document, against real daemons."""

import asyncio
import doctest
import json
import pickle
import traceback
from collections.abc import AsyncIterator
from dataclasses import MISSING, fields
from itertools import count
from pathlib import Path
from typing import Any

import pytest
from openapi_schema_validator import OAS32Validator

import pkn_client
from pkn_cli import failures
from pkn_cli.client import ControlClient
from pkn_protocol.control import circles, items, news, people, status
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.routes import Route, Stream, all_routes
from tests.support.inside import Inside
from tests.support.sizes import sizes

DOCS = Path(__file__).resolve().parents[2] / "docs"
OPENAPI = json.loads((DOCS / "openapi.json").read_text("utf-8"))
MAY_REFUSE = """
POST:circles/{circle}/add POST:circles/{circle}/accept POST:circles/{circle}/leave POST:recognition/again
POST:circles/{circle}/continue POST:tree/move GET:comments/{comment} POST:comments/{comment}/decline
POST:devices/{device}/review
POST:devices/{device}/remove PUT:devices/{device}/name POST:feeds POST:feeds/download POST:folders
POST:circles/{circle}/mailbox/guests PUT:circles/{circle}/searches PUT:circles/{circle}/friends
POST:joins PUT:circles/{circle}/mailbox POST:circles/{circle}/mailbox/end POST:watched POST:watched/remove
POST:items/{item}/merge GET:items/{item}/changes POST:people/{person}/vouch GET:peers/{device}
POST:peers/connect POST:items/{item}/readers PUT:items/{item}/rating POST:items/{item}/tags
POST:items/{item}/restore POST:circles/{circle}/admit POST:circles/{circle}/refuse POST:visibility
POST:items/{item}/enclosures/preview POST:items/{item}/enclosures POST:items/{item}/introduction
POST:items/{item}/share POST:circles/{circle}/role POST:items/{item}/sign-offs/requests
POST:items/{item}/sign-offs/reminders POST:items/{item}/sign-offs/end POST:items/{item}/sign-offs/text
GET:items/{item}/sign-offs/changes GET:items/{item}/sign-offs/proof POST:import POST:retract
DELETE:drafts/{draft} DELETE:feeds/{feed} DELETE:folders DELETE:joins/{number} DELETE:phones/{number}
DELETE:items/{item}/rating POST:items/{item}/corrections POST:folders/share POST:items/{item}/file
POST:folders/prune POST:comments/{comment}/keep
PUT:questions/{item}/closed DELETE:questions/{item}/closed
PUT:questions/{item}/skipped DELETE:questions/{item}/skipped
POST:looking/{name}/open DELETE:looking/{name} POST:readers/folder POST:selection POST:tags/rename
POST:circles/{circle}/rename POST:assistant/drafts
POST:identity/check-words POST:backups/note
"""
"""Routes that need more than plain values and a team's new page. All others must give their reply."""


@pytest.fixture
async def home(tmp_path: Path) -> AsyncIterator[Path]:
    """Anna's home. She trusts Bruno, whose note is among her news."""
    anna, bruno = Inside("Anna", tmp_path), Inside("Bruno", tmp_path)

    def meet() -> None:
        hers, his = pkn_client.connect(anna.folder), pkn_client.connect(str(bruno.folder))
        there = his.call(status.STATUS)
        hers.call(people.CONNECT, people.ConnectRequest(there.listen[0]))
        hers.call(people.TRUST.of(there.id), people.TrustRequest("Bruno"))
        his.publish("It grows with speed.", title="Drag", to="public")
        next(hers.news(follow=True))

    async with anna.running(), bruno.running():
        await asyncio.to_thread(meet)
        yield anna.folder


@pytest.mark.slow
async def test_the_examples_of_the_page_run(
    home: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PKN_HOME", str(home))
    monkeypatch.chdir(tmp_path)
    (tmp_path / "notes").mkdir()
    for name in ("beans", "peas"):
        (tmp_path / "notes" / f"{name}.md").write_text(f"Sow {name} in spring.")
    result = await asyncio.to_thread(
        doctest.testfile, str(DOCS / "python.md"), module_relative=False, verbose=False
    )
    assert result.attempted
    assert not result.failed


@pytest.mark.slow
async def test_news_stay_until_they_are_marked_as_seen(home: Path) -> None:
    for mark_seen, expected in ((False, ["Drag"]), (True, ["Drag"]), (False, [])):
        lines = await asyncio.to_thread(
            list[news.NewsLine], pkn_client.connect(home).news(mark_seen=mark_seen)
        )
        assert [line.item.title for line in lines] == expected


@pytest.mark.slow
async def test_a_look_without_lines_leaves_notices_about_people(home: Path) -> None:
    def look() -> news.News:
        pkn = pkn_client.connect(home)
        list(pkn.news(mark_seen=True))
        return pkn.call(news.NEWS)

    # Notices are those since the last look, whose time the reply has.
    assert await asyncio.to_thread(look) == await asyncio.to_thread(look)


def test_an_error_shows_its_hint_also_from_another_process(tmp_path: Path) -> None:
    with pytest.raises(pkn_client.NotRunning) as raised:
        pkn_client.Client(tmp_path).peers()
    for error in (raised.value, pkn_client.Error("busy", "it is busy", "wait"), pkn_client.Starting()):
        copy = pickle.loads(pickle.dumps(error))
        assert (type(copy), str(copy), copy.code) == (type(error), error.message, error.code)
        assert error.hint in "".join(traceback.format_exception(copy))


@pytest.mark.slow
async def test_every_route_is_served_and_its_reply_fits_the_document(home: Path, tmp_path: Path) -> None:
    pkn = pkn_client.connect(home)

    teams = (f"wing{number}" for number in count())

    def found_team(name: str) -> None:
        pkn.call(circles.NEW_CIRCLE.of(name), circles.CircleRequest(("Bruno",)))

    def ask(route: Route[Any, Any]) -> bool:
        values: dict[str, Any] = {"person": "Bruno", "people": ("Bruno",), "number": 1, "text": "Lift"}
        values |= {"key": "max_disk", "value": "9 GB", "query": "lift", "circle": "wing"}
        values |= {"path": str(tmp_path / route.path.replace("/", "-")), "address": "127.0.0.1:no-port"}
        needed = [
            one
            for one in (fields(route.request) if route.request else ())
            if one.default is MISSING is one.default_factory or one.name in ("text", "people", "query")
        ]
        names = {*route.names, *(one.name for one in needed)}
        if "circle" in names:
            values["circle"] = next(teams)
            if route is not circles.NEW_CIRCLE:
                found_team(values["circle"])
        if "item" in names:
            page = items.PublishRequest(text=f"Lift {route}", audience=values["circle"], kind=Kind.PAGE)
            values["item"] = pkn.call(items.PUBLISH, page).id
        given = {one.name: values.get(one.name, 1 if one.type is int else "lift") for one in needed}
        request = route.request(**given) if route.request else None
        route = route.of(*(values.get(name, "lift") for name in route.names))
        try:
            reply = next(pkn.lines(route, request)) if isinstance(route, Stream) else pkn.json(route, request)
        except pkn_client.Error as error:
            assert error.code not in ("no-such-route", "wrong-method", "internal", "not-running"), route
            return False
        content = OPENAPI["paths"][route.path][route.method.lower()]["responses"][str(route.status)][
            "content"
        ]
        schema = content["application/x-ndjson" if isinstance(route, Stream) else "application/json"][
            "schema"
        ]
        OAS32Validator({**schema, "components": OPENAPI["components"]}).validate(reply)
        return True

    await asyncio.to_thread(found_team, "wing")
    # The page's examples read a content, and daemons in this process have no log.
    routes = [one for one in all_routes().values() if one not in (items.PAYLOAD, status.LOG)]
    routes.sort(key=lambda one: (one is status.SHUT_DOWN, one.method == "DELETE"))
    refused = [route for route in routes if not await asyncio.to_thread(ask, route)]
    assert not {f"{route.method}:{route.path.removeprefix('/v1/')}" for route in refused} - set(
        MAY_REFUSE.split()
    )


@pytest.mark.slow
@pytest.mark.needs("openapi_spec_validator")
@sizes("step", 10, 1)
def test_the_document_is_valid_openapi(step: int) -> None:
    """One generator writes all paths and schemas, so the quick run checks a sample of them."""
    from openapi_spec_validator import validate

    paths, schemas = list(OPENAPI["paths"].items()), list(OPENAPI["components"]["schemas"].items())
    sample: dict[str, Any] = {name: {} for name, _ in schemas} | dict(schemas[::step])
    components = OPENAPI["components"] | {"schemas": sample}
    validate(OPENAPI | {"paths": dict(paths[::step]), "components": components})


def test_only_the_errors_of_the_commands_client_have_an_exit_status(tmp_path: Path) -> None:
    with pytest.raises(pkn_client.NotRunning) as error:
        pkn_client.connect(tmp_path).peers()
    assert not hasattr(error.value, "status")
    with pytest.raises(failures.NotRunning) as failure:
        ControlClient(tmp_path, warn=print, awaits_start=False).get("/v1/peers")
    assert (failure.value.status, failure.value.hint) == (3, "start it with: pkn up")


def test_a_wrong_call_says_what_the_route_needs(tmp_path: Path) -> None:
    pkn = pkn_client.connect(tmp_path)
    with pytest.raises(TypeError, match=r"needs \.of\(item\)"):
        pkn.call(items.ITEM)
    with pytest.raises(TypeError, match="takes no Wait"):
        pkn.call(items.TAGS, items.Wait())  # type: ignore[misc]
    with pytest.raises(TypeError, match="use call"):
        next(pkn.events(status.STATUS))  # type: ignore[arg-type]
    with pytest.raises(TypeError, match="use events"):
        pkn.call(news.FOLLOW_NEWS)
