"""The page of a real daemon, as a browser and as others on the machine reach it."""

import re
from pathlib import Path

import aiohttp
import pytest
from lxml import html

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.invitations import InviteRequest
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.summaries import ListFilter
from tests.support.inside import Inside
from tests.support.machines import another_machine, join
from tests.support.page import KEY, Browser, published
from tests.support.page import anna as anna
from tests.support.page import browser as browser
from tests.support.photos import MAKER, photo

JARGON = re.compile(
    r"\b(?:leads|horizon|circles?|parcels?|sealed|records?|keys?|write-ahead|vouch\w*)\b", re.IGNORECASE
)


async def test_what_is_written_in_the_page_can_be_read_and_found_there(browser: Browser) -> None:
    status, page = await browser.send(
        "/write",
        title="Starlings",
        text="They come down before rain.",
        tags="birds, weather",
        to="private",
    )
    assert status == 200
    assert "They come down before rain." in page
    assert "Only you can read this." in page
    _, found = await browser.get("/search?q=starlings")
    assert "Starlings" in found
    _, home = await browser.get("/")
    assert "Starlings" in home
    _, tags = await browser.get("/tags")
    assert "weather" in tags


async def test_every_page_opens_without_jargon(anna: Inside, browser: Browser) -> None:
    item = await published(anna, "# Stall\n\nThe flow lets go.")
    me = (await anna.daemon.items.identity.identity()).id
    await anna.daemon.social.circles.create("aero", CircleRequest())
    for path in (
        *("/", "/search?q=stall", "/search", "/search?q=nothingofthekind", "/tags", "/write", "/inbox"),
        *("/questions", "/drafts", "/trash", "/import", "/folders", "/machine", "/backup", "/devices"),
        *("/people", f"/people/{me}", "/circles", "/join"),
        *(f"/circle{view}?name=aero" for view in ("", "/people", "/settings")),
        *(f"/items/{item}{view}" for view in ("", "/edit", "/readers", "/history")),
    ):
        status, page = await browser.get(path)
        assert status == 200, path
        in_sight = html.fromstring(page).xpath("//body//text()[not(ancestor::details[not(@open)])]")
        assert JARGON.findall(" ".join(in_sight)) == [], path
    assert (await browser.get("/nowhere"))[0] == 404


async def test_a_trouble_is_told_and_what_was_written_stays(browser: Browser) -> None:
    status, page = await browser.send("/write", title="", text="", to="trusted")
    assert status == 422
    assert "nothing to publish" in page
    status, page = await browser.get("/items/bafyreinothing")
    assert status == 404
    assert "pkn " not in re.sub(r"<title>.*?</title>", "", page)


@pytest.mark.slow
async def test_an_edit_is_a_new_version(anna: Inside, browser: Browser) -> None:
    item = await published(anna, "# Stall\n\nThe flow lets go.")
    status, page = await browser.send(
        f"/items/{item}/edit", title="Stall", text="It lets go at 14 degrees.", tags=""
    )
    assert status == 200
    assert "14 degrees" in page
    assert "what changed" in page


async def test_nobody_else_gets_in(anna: Inside, browser: Browser) -> None:
    item = await published(anna, "# Diary\n\nNobody is to read this.", audience="private")
    async with aiohttp.ClientSession() as stranger, stranger.get(f"{browser.address}/items/{item}") as answer:
        assert answer.status == 403
        assert "Diary" not in await answer.text()


@pytest.mark.parametrize(
    "headers",
    [
        {"Host": "example.org"},
        {"Host": "example.org:7868"},
        {"Origin": "http://127.0.0.1:9"},
        {"Origin": "null"},
        {"Sec-Fetch-Site": "same-site"},
        {"Sec-Fetch-Site": "cross-site"},
    ],
)
async def test_other_pages_on_this_machine_are_refused(
    anna: Inside, browser: Browser, headers: dict[str, str]
) -> None:
    item = await published(anna, "# Diary\n\nNobody is to read this.", audience="private")
    status, page = await browser.get(f"/items/{item}", **headers)
    assert status == 403
    assert "Diary" not in page
    async with browser.session.post(
        f"{browser.address}/write", data={"text": "x"}, headers=headers
    ) as answer:
        assert answer.status == 403


async def test_a_form_without_the_pages_token_changes_nothing(anna: Inside, browser: Browser) -> None:
    fields = {"text": "Sent by somebody else", "to": "public", "token": "guessed"}
    async with browser.session.post(f"{browser.address}/write", data=fields) as answer:
        assert answer.status == 400
    assert "Sent by somebody else" not in (await browser.get("/search"))[1]


async def test_a_picture_with_a_script_does_not_run(anna: Inside, browser: Browser, tmp_path: Path) -> None:
    file = tmp_path / "drawing.svg"
    file.write_text('<svg xmlns="http://www.w3.org/2000/svg"><script>alert(1)</script></svg>')
    item = (await anna.daemon.items.service.publish(PublishRequest(path=str(file)))).item
    async with browser.session.get(f"{browser.address}/items/{item}/content") as answer:
        assert answer.status == 200
        policy = answer.headers["Content-Security-Policy"]
        assert "sandbox" in policy
        assert "default-src 'none'" in policy


async def test_a_foreign_web_page_is_saved_and_not_opened(
    anna: Inside, browser: Browser, tmp_path: Path
) -> None:
    file = tmp_path / "page.html"
    file.write_text("<title>Page</title><script>alert(1)</script><p>Words</p>")
    item = (await anna.daemon.items.service.publish(PublishRequest(path=str(file)))).item
    async with browser.session.get(f"{browser.address}/items/{item}/content") as answer:
        assert answer.headers["Content-Disposition"].startswith("attachment")
    _, page = await browser.get(f"/items/{item}")
    assert "Words" in page
    assert "alert(1)" not in page


async def test_a_player_gets_the_part_that_it_asks_for(
    anna: Inside, browser: Browser, tmp_path: Path
) -> None:
    file = tmp_path / "sound.wav"
    file.write_bytes(b"RIFF" + bytes(40) + b"data" + bytes(range(200)))
    item = (await anna.daemon.items.service.publish(PublishRequest(path=str(file)))).item
    headers = {"Range": "bytes=48-57"}
    async with browser.session.get(f"{browser.address}/items/{item}/content", headers=headers) as answer:
        assert answer.status == 206
        assert await answer.read() == bytes(range(10))
    headers = {"Range": "bytes=0-247"}
    async with browser.session.get(f"{browser.address}/items/{item}/content", headers=headers) as answer:
        assert (answer.status, answer.headers["Content-Range"]) == (206, "bytes 0-247/248")


async def test_port_and_browsers_are_kept_until_the_page_is_shut(anna: Inside, browser: Browser) -> None:
    await anna.daemon.frontends.browser.stop()
    again = await anna.daemon.frontends.browser.open()
    assert again.startswith(browser.address)
    assert (await browser.get("/"))[0] == 200
    await anna.daemon.frontends.browser.stop_and_sign_out()
    await anna.daemon.frontends.browser.open()
    assert (await browser.get("/"))[0] == 403


@pytest.mark.slow
async def test_a_picture_travels_with_its_note_and_without_its_place(anna: Inside, browser: Browser) -> None:
    _, page = await browser.get("/write")
    found = re.search(r'name="token" value="([^"]+)"', page)
    assert found is not None
    form = aiohttp.FormData()
    for name, value in {"token": found[1], "title": "Flock", "to": "public"}.items():
        form.add_field(name, value)
    form.add_field("text", "Over the reeds: ![birds](<a flock.jpg>)")
    form.add_field("files", photo("JPEG"), filename="a flock.jpg", content_type="image/jpeg")
    async with browser.session.post(f"{browser.address}/write", data=form) as answer:
        page = await answer.text()
        assert answer.status == 200, page
    [source] = re.findall(r'<img src="(/items/[^"]+/content)" alt="birds"', page)
    async with browser.session.get(browser.address + source) as answer:
        data = await answer.read()
    assert data.startswith(b"\xff\xd8")
    assert MAKER.encode() not in data


@pytest.mark.slow
async def test_versions_can_be_compared_and_brought_back(anna: Inside, browser: Browser) -> None:
    item = await published(anna, "# Stall\n\nThe flow lets go.")
    await browser.send(f"/items/{item}/edit", title="Stall", text="# Stall\n\nThe flow leaves.", tags="")
    status, page = await browser.get(f"/items/{item}/changes")
    assert status == 200
    assert "<del>lets go</del><ins>leaves</ins>" in page
    status, page = await browser.send(f"/items/{item}@1/restore")
    assert status == 200
    assert "The flow lets go." in page


async def test_a_cutting_names_its_original(anna: Inside, browser: Browser) -> None:
    item = await published(anna, "# Stall\n\nThe flow lets go.\n\nIt starts at the tail.", "public")
    assert (await browser.get(f"/items/{item}/cut"))[0] == 200
    _, page = await browser.send(
        f"/items/{item}/cut", title="Where stall starts", text="It starts at the tail."
    )
    assert "A copy of" in page
    assert "Where stall starts" in (await browser.get(f"/items/{item}"))[1]


async def test_a_saved_search_is_kept_until_it_is_forgotten(browser: Browser) -> None:
    await browser.send("/write", title="Rye", text="Rye needs water.", to="private")
    await browser.send("/searches", q="rye bread")
    assert "rye bread" in (await browser.get("/watched"))[1]
    await browser.send("/searches/rye%20bread/remove")
    assert "rye bread" not in (await browser.get("/watched"))[1]


async def two_versions(anna: Inside, one: str, other: str) -> str:
    """A note that was changed twice from the same version."""
    first = await anna.daemon.items.service.publish(PublishRequest(text="# Boxes\n\nNo perch.\n\nClean."))
    for text in (one, other):
        await anna.daemon.items.service.edit(first.id, EditRequest(text=text, base=first.id))
    return first.item


@pytest.mark.slow
async def test_looking_at_two_versions_joins_nothing(anna: Inside, browser: Browser) -> None:
    item = await two_versions(anna, "# Boxes\n\nNo perch!\n\nClean.", "# Boxes\n\nNo perch.\n\nWash.")
    status, page = await browser.get(f"/items/{item}/merge")
    assert status == 200 and "No perch!" in page and "Wash." in page and "wording" not in page
    assert len((await anna.daemon.items.service.show(item, fetch=False, timeout_s=1)).heads) == 2


@pytest.mark.slow
async def test_an_edit_keeps_what_was_written_meanwhile(anna: Inside, browser: Browser) -> None:
    first = await anna.daemon.items.service.publish(PublishRequest(text="# Boxes\n\nNo perch."))
    await anna.daemon.items.service.edit(first.id, EditRequest(text="# Boxes\n\nFrom the terminal."))
    fields = {"title": "Boxes", "text": "From the form.", "tags": "", "base": first.id}
    await browser.send(f"/items/{first.item}/edit", **fields)
    assert len((await anna.daemon.items.service.show(first.item, fetch=False, timeout_s=1)).heads) == 2


@pytest.mark.slow
async def test_a_text_with_a_password_can_be_published_all_the_same(browser: Browser) -> None:
    fields = {"title": "Server", "text": KEY, "to": "public"}
    status, page = await browser.send("/write", **fields)
    assert status == 422
    assert "Publish it all the same" in page
    [consent] = re.findall(r'name="secret" value="([^"]+)"', page)
    status, page = await browser.send("/write", **fields, secret=consent)
    assert status == 200


async def test_an_invitation_is_made_shown_and_accepted(
    anna: Inside, browser: Browser, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # A try in the background must not come between Bruno's start and the second form.
    monkeypatch.setattr("pknd.network.invitations.joining.FIRST_BACKOFF_SECONDS", 300)
    status, page = await browser.send("/invitations", name="Bruno")
    assert status == 200
    assert "Invite Bruno" in page
    assert "<svg" in page
    found = re.search(r"<code data-copy>(PKN\w+)</code>", page)
    assert found is not None
    assert "For Bruno" in (await browser.get("/people"))[1]
    status, page = await browser.send("/connect", address=found[1])
    assert status == 409
    assert "your own" in page
    bruno = Inside("Bruno", tmp_path)
    async with bruno.running() as daemon:
        invitation = (await daemon.network.invitations.invite(InviteRequest())).invitation
        bruno.listen = f"127.0.0.1:{daemon.network.channel.port}"
    status, page = await browser.send("/connect", address=invitation)
    assert "goes on trying" in page
    async with bruno.running():
        status, page = await browser.send("/connect", address=f"Come in: {invitation}")
    assert status == 200
    assert "You trust Bruno" in page


async def test_half_a_word_finds_the_whole_one(anna: Inside, browser: Browser) -> None:
    await published(anna, "# Over the waves\n\nThe albatross hardly flaps. 東京大学の研究")
    for typed in ("part=list&q=alba", "q=alba", "part=list&q=albatross", "part=list&q=大学の研究"):
        assert "Over the waves" in (await browser.get(f"/search?{typed}"))[1], typed
    assert "Over the waves" not in (await browser.get("/search?part=list&q=alba+"))[1]


@pytest.mark.slow
async def test_a_list_goes_on_to_its_oldest_note(anna: Inside, browser: Browser) -> None:
    for number in range(31):
        await published(anna, f"# Walk {number}.")
    _, page = await browser.get("/search")
    assert "Walk 0." not in page
    [older] = re.findall(r'href="([^"]+)">Older ones', page)
    _, page = await browser.get(older)
    assert "Walk 0." in page and "Older ones" not in page


@pytest.mark.parametrize("text", ["", " \n", "x" * 100_000, "red \x1b[31m", "a\x00b"], ids=range(5))
@pytest.mark.slow
async def test_a_bad_comment_changes_nothing(anna: Inside, browser: Browser, text: str) -> None:
    item = await published(anna, "# Stall")
    status, page = await browser.send(f"/items/{item}/comments", text=text)
    assert status in (400, 413) and "The comment " in page
    assert (await anna.daemon.items.service.show(item, fetch=False, timeout_s=1)).comments == ()


async def test_a_cutting_keeps_its_picture_and_gives_changes_back(
    anna: Inside, browser: Browser, tmp_path: Path
) -> None:
    text = "# Reeds\n\n![flock](flock.png)\n\nThey come at dusk.\n"
    (tmp_path / "flock.png").write_bytes(photo("PNG"))
    (tmp_path / "reeds.md").write_text(text)
    picture, item = [
        (await anna.daemon.items.service.publish(PublishRequest(path=str(tmp_path / name)))).item
        for name in ("flock.png", "reeds.md")
    ]
    assert f"/items/{picture}/content" in (await browser.send("/preview", base=item, text=text))[1]
    _, page = await browser.send(f"/items/{item}/cut", text=text.replace("dusk", "dawn"), to="trusted")
    assert f"/items/{picture}/content" in page
    [cutting] = re.findall(r'name="cutting" value="(\w+)"', (await browser.get(f"/items/{item}"))[1])
    _, page = await browser.send(f"/items/{item}/merge", cutting=cutting)
    assert "at dawn" in page and "Version 2" in (await browser.get(f"/items/{item}/history"))[1]
    assert "not the current version" in (await browser.get(f"/items/{item}@1"))[1]


async def test_a_refused_edit_remembers_its_version(anna: Inside, browser: Browser) -> None:
    item = await published(anna, "# Stall")
    await anna.daemon.items.service.edit(item, EditRequest(text="# Stall\n\nWritten meanwhile."))
    status, page = await browser.send(f"/items/{item}/edit", text=KEY, base=item)
    assert status == 422 and f'name="base" value="{item}"' in page


async def test_a_refused_note_leaves_the_same_picture_in_an_earlier_one(
    anna: Inside, browser: Browser
) -> None:
    token = re.findall(r'name="token" value="([^"]+)"', (await browser.get("/write"))[1])[0]
    pages = []
    for text in ("Starlings.", KEY):
        form = aiohttp.FormData({"token": token, "text": text, "to": "trusted"})
        form.add_field("files", photo("PNG"), filename="flock.png")
        async with browser.session.post(f"{browser.address}/write", data=form) as answer:
            pages.append(await answer.text())
    assert '/flock.png" checked' in pages[1]
    # It never went out, so there was nothing to take back.
    assert not await anna.env.store.read(lambda db: db.execute("SELECT 1 FROM retracted").fetchall())
    [picture] = re.findall(r'<img src="(/items/\w+)/content"', pages[0])
    assert (await browser.get(picture))[0] == 200


async def test_a_machine_is_invited_and_renamed_in_the_page(anna: Inside, browser: Browser) -> None:
    assert "Write them on paper" in (await browser.send("/devices/invite"))[1]
    found = re.search(r"pkn up --join (PKN\w+)", (await browser.send("/devices/invite"))[1])
    assert found is not None
    await join(another_machine(anna), anna, found[1])
    path = f"/devices/{anna.env.keys.device.hex()}/name"
    _, page = await browser.send(path, name="<b>desk")
    assert "&lt;b&gt;desk" in page and "Not seen online" in page
    assert (await browser.send(path, name=" "))[0] == 400
    await anna.daemon.items.identity.remove_author_secret()
    assert "24 recovery words" in (await browser.get("/devices"))[1]


@pytest.mark.slow
async def test_the_picture_of_a_private_text_does_not_go_to_the_readers_of_the_form(
    anna: Inside, browser: Browser
) -> None:
    token = re.findall(r'name="token" value="([^"]+)"', (await browser.get("/write"))[1])[0]
    for to, status in (("trusted", 422), ("private", 200)):
        form = aiohttp.FormData({"token": token, "text": "---\naudience: private\n---\nMy knee.", "to": to})
        form.add_field("files", photo("PNG"), filename="knee.png")
        async with browser.session.post(f"{browser.address}/write", data=form) as answer:
            assert {
                one.audience for one in (await anna.daemon.items.service.list_items(ListFilter())).items
            } <= {"private"}
            assert answer.status == status


async def test_corrections_and_dropped_quotes_are_told_with_a_way_on(browser: Browser):
    await browser.send("/write", title="Expenses", text="Travel is paid. Keep each receipt.", to="private")
    for words, told in (
        ("Reciept", "instead of “reciept”"),
        ("Reciept", "as_typed=1"),
        ("Gravel", 'href="/search?q=travel"'),
        ('is "business travel" paid by receipt', "these results are without it"),
        ('"business travel"', "search without the quotes"),
    ):
        assert told in (await browser.get(f"/search?q={words}"))[1].lower(), words


async def test_a_path_without_a_target_says_so_and_is_no_link(anna: Inside, browser: Browser) -> None:
    item = await published(anna, "# Wing\n\nSee the [plans](../../plans.pdf).\n")
    _, page = await browser.get(f"/items/{item}")
    [link] = re.findall(r"<a\b[^>]*>plans</a>", page)
    assert "This path leads to no page or file" in link and "href" not in link
