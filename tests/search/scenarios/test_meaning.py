"""Search by meaning, with the real English model."""

import asyncio
import os
import random
import shutil
import threading
from collections.abc import Iterator
from contextlib import closing
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pkn_cli.assistants.permissions import Permissions
from pkn_cli.assistants.server import create_server
from pkn_protocol.control.discovering import WhoRequest
from pkn_protocol.control.items import EditRequest
from pkn_protocol.control.query import QueryRequest, QueryResult
from pknd.formats.embedding.clients import Embedder
from pknd.formats.embedding.models import LENGTH_CONFIG, PUBLISHED_MODELS, fingerprint
from pknd.formats.hub.download import CONFIG_FILE, WEIGHTS_FILE, ModelDownload, ModelError
from pknd.search.meaning.indexer import split_sentences
from pknd.search.meaning.model import Model
from pknd.search.unquoted_retry import final_result
from tests.support.harness import Node, running, wait_for
from tests.support.homes import damage
from tests.support.inside import Inside
from tests.support.machines import befriend, readable
from tests.support.models import ANSWER_TIMEOUT, english_model, model_processes
from tests.support.page import Browser, published
from tests.support.page import anna as anna
from tests.support.page import browser as browser
from tests.support.proxy import running_proxy
from tests.support.settling import settle
from tests.support.sharing import rows

needs_model = pytest.mark.needs("model")
DAYS_OFF = "How many days off do I get?"
VACATION = "# Vacation\n\nEach employee has five weeks of paid leave a year."
BREAD = "# Sourdough\n\nFeed the starter, knead the dough and bake the loaf."
OFFICE = """# Office

## Printing
The printer on the second floor takes jobs from each laptop in the network. Paper and toner lie in the
cupboard beside it, and the caretaker orders more on Mondays. Colour pages cost ten times as much as grey
ones. Scans arrive by mail within a minute, as long as the sheets have no staples.

## Arriving
Visitors sign the book at the desk, and wear a badge until they leave the building again.
The front entrance opens at seven in the morning, and the reception is staffed from eight.
Employees who drive may leave their **vehicles** in the underground garage for free.
"""


@pytest.fixture(autouse=True)
def _patience_for_a_busy_machine(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ANSWER_TIMEOUT, 60)


async def ask(person: Inside, words: str, **more: Any) -> QueryResult:
    return await final_result(person.daemon.search.queries.query(QueryRequest(words, **more)))


async def found(person: Inside, words: str, **more: Any) -> list[str]:
    return [hit.title for hit in (await ask(person, words, **more)).hits]


async def embedded(person: Inside) -> int:
    """Let the model embed all items, and count them."""
    await settle()
    state = await person.daemon.search.meaning.state()
    assert state.ready and state.done == state.total, state
    return state.done


async def alerts(person: Inside) -> str:
    await settle()
    return "\n".join(one.text for one in await person.daemon.frontends.report.alerts())


@pytest.mark.slow
@needs_model
async def test_a_friends_notes_are_found_in_other_words(
    anna: Inside, browser: Browser, tmp_path: Path
) -> None:
    bruno = Inside("Bruno", tmp_path)
    async with bruno.running():
        await befriend(anna, bruno)
        vacation = await published(bruno, VACATION)
        bread = await published(anna, BREAD)
        await settle()
        assert "Vacation" in readable(anna)
        assert await found(anna, DAYS_OFF) == []
        assert "downloads 183" in (await browser.get(f"/search?q={DAYS_OFF}"))[1]
        await browser.send("/meaning/offer", model="english", search="q=days+off")
        assert 'href="/search?q=days"' in (await browser.get("/meaning?search=q%3Ddays"))[1]
        assert await embedded(anna) == 2
        await published(bruno, OFFICE)
        assert await embedded(anna) == 3

        [hit] = (await ask(anna, DAYS_OFF, explain=True)).hits
        assert (hit.title, hit.by_meaning) == ("Vacation", True)
        assert hit.explain and hit.text_parts == {"words": 0, "meaning": hit.explain["text"]}
        [hit] = (await ask(anna, "Where can I park my car at the office?")).hits
        assert hit.passage and "may leave their vehicles" in hit.passage
        assert not hit.by_meaning
        assert "Similar meaning" in (await browser.get(f"/search?q={DAYS_OFF}"))[1]
        assert "Vacation" not in (await browser.get(f"/search?part=list&q={DAYS_OFF}"))[1]
        experts = await anna.daemon.search.expert_search.find_experts(WhoRequest(DAYS_OFF))
        assert [one.author_name for one in experts.people] == ["Bruno"]

        for binding in ("-weeks", '-"paid leave"', '"days off"', "tag:food", "kind:file"):
            assert await found(anna, f"{DAYS_OFF} {binding}", as_typed=True) == [], binding
        assert await found(anna, f"{DAYS_OFF} author:Bruno -sourdough") == ["Vacation"]
        assert await found(anna, DAYS_OFF, words_only=True) == await found(anna, "xqzvk wrtpl") == []
        # Peers are answered by words alone.
        assert await found(anna, "making bread") == ["Sourdough"]
        assert await found(bruno, "making bread") == []

        await anna.daemon.items.service.edit(bread, EditRequest(text="# Holidays\n\nStaff get 25 days off."))
        assert await embedded(anna) == 3
        assert await found(anna, "making bread") == []
        related = await anna.daemon.search.expert_search.find_related(bread, limit=5)
        assert "Vacation" in [one.title for one in related.items]

        model_processes("embed")[0].kill()
        assert await found(anna, DAYS_OFF) == ["Holidays", "Vacation"]
        await bruno.daemon.items.service.retract(vacation)
        assert await embedded(anna) == 2
        assert await found(anna, DAYS_OFF) == ["Holidays"]
        assert len(rows(anna, "SELECT doc FROM embedding")) == 2

    await browser.send("/meaning", model="off")
    await settle()
    assert not rows(anna, "SELECT doc FROM embedding")
    assert model_processes("embed") == model_processes("rerank") == []


@pytest.mark.slow
@needs_model
async def test_an_edit_embeds_its_changed_passages_alone(
    anna: Inside, browser: Browser, monkeypatch: pytest.MonkeyPatch
) -> None:
    await browser.send("/meaning", model="english")
    long = "".join(
        f"Room {number} has a desk, a lamp and a window that looks onto the yard.\n" for number in range(50)
    )
    text, items = f"{OFFICE}\n## Rooms\n{long}", anna.daemon.items.service
    office = await published(anna, text)
    await embedded(anna)
    asked, embed = list[str](), Model.embed

    async def watched(model: Model, texts: Any) -> Any:
        asked.extend(" ".join(one) for one in texts)
        return await embed(model, texts)

    monkeypatch.setattr(Model, "embed", watched)
    for request, words in (
        (EditRequest(text=text.replace("Room 20 has", "Room 20, where the dog sleeps, has")), ["dog"]),
        (EditRequest(folder="archive"), []),
        (EditRequest(tags=("house",)), []),
    ):
        asked.clear()
        await items.edit(office, request)
        await embedded(anna)
        assert len(asked) == len(words) and all(map(str.__contains__, asked, words, strict=False))
    [hit] = (await ask(anna, "Where can I park my car at the office?")).hits
    assert hit.passage and "may leave their vehicles" in hit.passage
    # An edit and its erasure come before the model has a turn.
    monkeypatch.setattr("pknd.storage.store.index.embeddings.has_queued", lambda _: False)
    await items.edit(office, EditRequest(text="# Office\n\nIt is closed."))
    count = "SELECT count(*) FROM former_embedding"
    assert await anna.env.store.read(lambda db: db.execute(count).fetchone()) == (1,)
    await anna.daemon.items.service.old_versions.drop(office)
    assert await anna.env.store.read(lambda db: db.execute(count).fetchone()) == (0,)


@pytest.mark.slow
@needs_model
async def test_words_go_on_when_the_model_is_damaged_or_changed(
    anna: Inside, browser: Browser, tmp_path: Path
) -> None:
    folder = shutil.copytree(english_model(), tmp_path / "model")
    await published(anna, VACATION)
    await anna.config.set("meaning", str(folder))
    assert await embedded(anna) == 1
    vectors = rows(anna, "SELECT vectors FROM embedding")

    (folder / WEIGHTS_FILE).write_bytes(b"cut")
    assert await found(anna, DAYS_OFF) == ["Vacation"]
    shutil.rmtree(anna.env.home / "models")
    [worker] = model_processes("embed")
    worker.kill()
    result = await ask(anna, "paid leave")
    assert result.hits and result.meaning_problem == "searched by words only: the model's files have changed"
    assert "have changed" in await alerts(anna)
    assert "by words only" in (await browser.get("/who?q=leave"))[1]
    await anna.config.set("meaning", str(folder))
    assert "is damaged" in await alerts(anna)
    await anna.config.set("meaning", str(tmp_path))
    assert f"has no {CONFIG_FILE}" in await alerts(anna)
    assert rows(anna, "SELECT vectors FROM embedding") == vectors

    shutil.copy(english_model() / WEIGHTS_FILE, folder)
    (folder / LENGTH_CONFIG).write_text('{"max_seq_length": 12}', encoding="utf-8")
    await anna.config.set("meaning", str(folder))
    assert await embedded(anna) == 1
    assert rows(anna, "SELECT vectors FROM embedding").isdisjoint(vectors)
    assert await found(anna, DAYS_OFF) == ["Vacation"]

    for thing in ("coffee", "keys", "stamps", "paper", "lunch"):
        await published(anna, f"# {thing}\n\nGet {thing}.")
    assert await embedded(anna) == 6
    assert "Vacation" in await found(anna, DAYS_OFF, limit=3, each=True)


@pytest.mark.slow
@needs_model
async def test_a_stalled_model_holds_up_nothing_else(anna: Inside, monkeypatch: pytest.MonkeyPatch) -> None:
    await published(anna, VACATION)
    await anna.config.set("meaning", "english")
    assert await embedded(anna) == 1
    monkeypatch.setattr(ANSWER_TIMEOUT, 0.02)
    [worker] = model_processes("embed")
    worker.suspend()
    try:
        async with asyncio.timeout(30):
            # More often than asyncio has threads.
            for _ in range(33):
                result = await ask(anna, "paid leave")
                assert result.hits and "did not answer in time" in result.meaning_problem
                # A later question that waited would miss the deadline.
                monkeypatch.setattr(ANSWER_TIMEOUT, 60)
            await published(anna, BREAD)
    finally:
        worker.resume()
    assert await embedded(anna) == 2
    assert await found(anna, DAYS_OFF) == ["Vacation"]


@pytest.mark.slow
@needs_model
@pytest.mark.parametrize(
    "event", ["kill", *(pytest.param(one, marks=pytest.mark.long) for one in ("restore", "repair"))]
)
def test_vectors_outlast_the_daemon_and_are_erased_with_their_item(tmp_path: Path, event: str) -> None:
    node = Node("Anna", tmp_path)
    with running(node):
        vacation = node.publish(VACATION, "--to", "private")
        assert node.run("config", "set", "meaning", "english").returncode == 0
        node.publish(OFFICE)
        if event == "restore":
            node.pkn("backup", str(tmp_path / "backup"))
        if event == "kill":
            node.kill()
        else:
            node.stop()
            damage(node, "embedding")
            try:
                node.pkn(event, *([str(tmp_path / "backup")] if event == "restore" else []), "--yes")
            finally:
                node.run("down")
        node.start()
        wait_for("the vectors", lambda: node.pkn("status")["meaning"]["done"] == 2)
        shown = " ".join(node.run("query", DAYS_OFF, "--explain").stdout.split())
        assert "found by meaning" in shown and "words 0 + meaning" in shown
        for private in (False, True):
            tools = create_server(node.control, Permissions(private=private), node.home)
            for tool, name in (("search", "question"), ("who_knows", "subject")):
                assert ("Vacation" in str(asyncio.run(tools.call_tool(tool, {name: DAYS_OFF})))) == private
        [(vector,)] = node.asked_of_disk("SELECT vectors FROM embedding ORDER BY doc LIMIT 1")
        assert node.files_with(vector[:32])
        node.pkn("erase", vacation, "--yes")
        # A repair and a restore keep the files that they replace.
        assert event != "kill" or node.files_with(vector[:32]) == []


@needs_model
@pytest.mark.long
async def test_a_full_disk_pauses_embedding_and_not_search(anna: Inside) -> None:
    await published(anna, VACATION)
    await anna.config.set("meaning", "english")
    assert await embedded(anna) == 1
    await anna.env.store.write(lambda db: db.execute("CREATE TABLE ballast AS SELECT zeroblob(?)", (2**26,)))
    await anna.config.set("max_disk", str(2**26))
    await published(anna, "# Holidays\n\nStaff get 25 days off.")
    assert "max_disk" in await alerts(anna)
    assert await found(anna, DAYS_OFF) == ["Holidays", "Vacation"]
    await anna.config.unset("max_disk")
    assert await embedded(anna) == 2


@pytest.mark.slow
@needs_model
def test_any_text_gets_vectors_whatever_shares_its_request(tmp_path: Path) -> None:
    chance = random.Random(1)
    odd = ["", "\0", "\ud800", "\u200b\u0301", "[SEP]", "x" * 8000, "休" * 900]
    odd += ["".join(chr(chance.randrange(0x3000)) for _ in range(40)) for _ in range(20)]
    embedder = Embedder(english_model(), tmp_path / "embedding" / fingerprint(english_model()))
    with closing(embedder.worker):
        *_, among = embedder.embed([*([text] * 3 for text in odd), ["", DAYS_OFF]])
        [alone] = embedder.embed([["", DAYS_OFF]])
    assert alone.vector @ among.vector > 0.9999


@given(
    st.lists(st.sampled_from(["word ", ". ", "\n", "\n# ", "\n- ", "。", "x" * 150]), max_size=80).map(
        "".join
    )
)
def test_sentences_lose_nothing_of_a_text(text: str) -> None:
    sentences = list(split_sentences(text, str))
    assert "".join(one.text for one in sentences).replace(" ", "") == "".join(text.split())
    assert all(" ".join(text[one.start :].split()).startswith(one.text) for one in sentences)


class Hub(BaseHTTPRequestHandler):
    """A server that has other bytes for each file. It also answers as a proxy."""

    server: Any

    def do_HEAD(self) -> None:
        self.server.asked.append((self.path, str(self.headers)))
        self.send_response(self.server.status)
        self.send_header("X-Repo-Commit", PUBLISHED_MODELS["english"].revision)
        self.send_header("ETag", '"1"')
        self.send_header("Content-Length", "2")
        self.end_headers()

    def do_GET(self) -> None:
        self.do_HEAD()
        self.wfile.write(self.server.body)

    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture
def hub(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    made: Any = HTTPServer(("127.0.0.1", 0), Hub)
    made.asked, made.status, made.body, made.address = [], 200, b"{}", f"http://127.0.0.1:{made.server_port}"
    settings = {"HF_ENDPOINT": made.address, "HF_HUB_CACHE": tmp_path / "hub", "HF_TOKEN": "hf_mine"}
    for name, value in {**settings, "no_proxy": "", "HF_HUB_OFFLINE": 0}.items():
        monkeypatch.setenv(name, str(value))
    threading.Thread(target=made.serve_forever, args=(0.02,)).start()
    with made:
        yield made
        made.shutdown()


@pytest.mark.slow
def test_a_download_uses_the_proxy_sends_no_token_and_refuses_other_bytes(hub: Any) -> None:
    download = ModelDownload(hub.address)
    with pytest.raises(ModelError, match="not the file that its makers published"):
        download.fetch_model(PUBLISHED_MODELS["english"])
    assert download.received_bytes
    # Only a proxy is sent whole addresses.
    assert all(path.startswith("http://") and "hf_mine" not in head for path, head in hub.asked)


@pytest.mark.slow
@pytest.mark.parametrize("variable", ["HF_HUB_ETAG_TIMEOUT", "HF_HUB_DOWNLOAD_TIMEOUT"])
def test_a_download_takes_a_timeout_of_years(
    hub: Any, monkeypatch: pytest.MonkeyPatch, variable: str
) -> None:
    monkeypatch.setenv(variable, "1500000000")
    with pytest.raises(ModelError, match="not the file that its makers published"):
        ModelDownload("off").fetch_model(PUBLISHED_MODELS["english"])


@pytest.mark.slow
def test_an_unusable_proxy_stops_a_download(hub: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ALL_PROXY", hub.address.replace("http://", "socks4://ada:hunter2@"))
    with pytest.raises(ModelError, match=r"all_proxy names neither .*; give the setting proxy") as failure:
        ModelDownload("system").fetch_model(PUBLISHED_MODELS["english"])
    assert not hub.asked and "hunter2" not in str(failure.value)

    monkeypatch.setenv("https_proxy", hub.address)
    with pytest.raises(ModelError, match="not the file that its makers published"):
        ModelDownload("system").fetch_model(PUBLISHED_MODELS["english"])
    assert all(path.startswith("http://") for path, _ in hub.asked)


@pytest.mark.slow
async def test_a_download_goes_through_socks(hub: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HF_ENDPOINT", f"http://hub.example:{hub.server_port}")
    async with running_proxy() as proxy:
        download = ModelDownload(proxy.url("socks5"))
        with pytest.raises(ModelError, match="not the file that its makers published"):
            await asyncio.to_thread(download.fetch_model, PUBLISHED_MODELS["english"])
    assert set(proxy.names) == {"hub.example"}


@pytest.mark.long
@pytest.mark.parametrize("told", ["broke off", "status 403", "not reachable"])
async def test_a_failed_download_is_one_line_and_words_go_on(anna: Inside, hub: Any, told: str) -> None:
    hub.body, hub.status = b"", 403 if "403" in told else 200
    if told == "not reachable":
        hub.shutdown()
        hub.server_close()
    await published(anna, VACATION)
    await anna.config.set("proxy", "off")
    await anna.config.set("meaning", "english")
    assert told in await alerts(anna)
    result = await ask(anna, "paid leave")
    assert result.hits and told in result.meaning_problem


@pytest.mark.slow
def test_a_failed_download_leaves_no_older_part_and_names_its_cause(
    hub: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    model = PUBLISHED_MODELS["english"]
    blobs = tmp_path / "hub" / f"models--{model.repository.replace('/', '--')}" / "blobs"
    blobs.mkdir(parents=True)
    (part := blobs / f"{model.digests[WEIGHTS_FILE]}.1a2b.incomplete").write_bytes(b"half")
    os.utime(part, (0, 0))
    monkeypatch.setenv("HF_HUB_OFFLINE", "1")
    with pytest.raises(ModelError, match="HF_HUB_OFFLINE is set"):
        ModelDownload("off").fetch_model(model)
    assert not part.exists()
