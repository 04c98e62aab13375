"""Every writing route and form against every rule on inputs: a table of entrances by samples."""

import asyncio
import base64
import inspect
import itertools
import re
from collections.abc import Callable
from dataclasses import dataclass, fields
from io import BytesIO
from pathlib import Path
from typing import Any

import pytest
from PIL import Image

import pkn_client
from pkn_protocol.control.routes import all_routes
from pkn_protocol.records.model import Item
from pkn_protocol.records.suggestions import patch_of
from pknd.formats.capture.files.reading import capture_stored
from pknd.frontends import web
from pknd.frontends.web.server import all_routes as web_routes
from pknd.items.contents.inline_photos import (
    has_inline_location,
    strip_inline_metadata,
    without_inline_metadata,
)
from pknd.items.publishing import input_rules
from pknd.items.publishing.inputs import FILE_FIELD, TEXT_FIELDS
from pknd.storage.store.contents.reading import read_payload
from pknd.storage.store.records.lookup import get_by_rowid
from tests.support import machines
from tests.support.documents import cell, notebook
from tests.support.folders import write
from tests.support.inside import Inside
from tests.support.loop_clock import LoopClock
from tests.support.mails import UNSEEN, mail
from tests.support.office import open_office
from tests.support.page import Browser, browser_of
from tests.support.photos import MAKER, photo
from tests.support.secrets import TOKEN
from tests.support.settling import settle

DIARY = "# Diary\n\nIt was a long day at the wheel, and nothing came out right. I feel wretched about it.\n"
PHOTO = base64.b64encode(photo("JPEG", size=(8, 8))).decode()


@dataclass
class Sample:
    """A content, with the words of it that no reader may get."""

    rule: Callable[..., object] | None
    file_name: str
    text: str
    secret: str


SAMPLES = [
    Sample(None, "token.md", f"Log in with {TOKEN} today.", TOKEN),
    Sample(input_rules.check_mail, "kiln.eml", str(mail("Kiln", "Close the valve.")), UNSEEN[2]),
    Sample(input_rules.check_mark, "mark.md", "---\nprivate: true\n---\nI think of leaving.", "leaving"),
    Sample(input_rules.check_saved_file, "diary.md", DIARY, "wretched"),
    Sample(input_rules.check_hidden_parts, "a.org", "* Kiln\nHot.\n* Pay :noexport:\nOtto earns.", "Otto"),
    Sample(input_rules.check_picture_folder, "shows.md", "See ![](../passport.svg)", "Nationality"),
    Sample(input_rules.check_photo_location, "photo.md", f"See ![](data:image/jpeg;base64,{PHOTO})", MAKER),
]

EXEMPT_FIELDS = {
    "They are one line, in which only a credential can hide.": """
        title tags tag add right link url called old new""",
    "It must equal its preview, which the user has made of her own note on purpose.": "enclosure",
    "They name an item, a passage, a person, a place or a choice.": """
        after again also audience author base before choice circle conditions copied_from dated_from
        dated_until digest due entries feed feeds file files files_in folder former former_addresses
        from guest id into item items lang mark name networks others paths people person petname place
        quote remove replaces reply_to request role section sections shown since source team to unshown until
        user warning_id wrong mine not_mine show""",
    "They give peers no content.": """
        address addresses backup_folder hint invitation max_disk q query question secret server value
        words next_file""",
}
OTHER_ROUTES = {
    "Their plans keep the file back (test_unseen_content.py).": """
        work.IMPORT folders.FOLLOW folders.SHARE_KEPT readers.FOLDER_READERS""",
    "They end in a comment, and need a relayed answer (test_sharing_check.py).": """
        enclosures.INTRODUCE questions.KEEP""",
    "They give peers no content.": """
        assistants.WRITE_NOTE assistants.LEAVE_DRAFT backups.RESTORE_NOTE enclosures.PREVIEW_ENCLOSURE
        folders.UNFOLLOW folders.PRUNE feeds.ADD_FEED work.RETRACT_ALL selections.RESTORE_SELECTION
        exporting.EXPORT_BUNDLE exporting.EXPORT_SITE exporting.EXPORT_MARKDOWN feeds.EXPORT_FEED""",
}
OTHER_FORMS = {
    "It ends in a comment, and needs a relayed answer.": "/items/{item}/introduce",
    "It ends in a comment or an addition (tests/e2e/assistants).": "/drafts/send",
    "Their texts stay on the user's computers, or belong to live editing.": """
        /drafts/save /drafts/difference /items/{item}/unsent /items/{item}/live/merge
        /items/{item}/live/shared /items/{item}/live/files""",
    "They only stand beside a form that takes a text.": """
        /drafts/discard /feeds /entries /folders /items/{item}/tasks /items/{item}/decline
        /items/{item}/rating /items/{item}/tags /items/{item}/correct /items/{item}/sign /items/{item}/approve
        /items/{item}/remind /items/{item}/end-request /items/{item}/restore /items/{item}/drop
        /items/{item}/download /items/{item}/editors""",
}


async def call(person: Inside, name: str, *refs: str, consent: str = "", **body: Any) -> dict[str, Any]:
    route: Any = all_routes()[name]
    client = pkn_client.connect(person.folder)
    request = route.request(**body) if body else None
    with client.consenting(*consent.split()):
        return await asyncio.to_thread(client.json, route.of(*refs) if refs else route, request)


class Office:
    """Anna's entrances. Each finds new items to work on, so that no cell depends on another."""

    def __init__(self, anna: Inside, bruno: Inside, browser: Browser) -> None:
        self.anna = anna
        self.bruno = bruno
        self.browser = browser
        self._numbers = itertools.count()

    async def publish(self, person: Inside, audience: str, **body: Any) -> str:
        body.setdefault("text", f"# Rota {next(self._numbers)}\n\nMonday")
        item = str((await call(person, "items.PUBLISH", audience=audience, **body))["item"])
        if person is self.bruno:
            await settle()
        return item

    async def prepare(self, target: str) -> tuple[str, dict[str, Any]]:
        """Make the item that a route needs, and return it with the fields that depend on it."""
        if target == "note":
            return await self.publish(self.bruno, "public"), {}
        if target in ("question", "preview"):
            question = await self.publish(self.bruno, "trusted", kind="question", relays=True)
            return question, {"enclosure": "A note", "shown": "A note"} if target == "preview" else {}
        page = await self.publish(self.anna, "aero", kind="page")
        if target == "comment":
            return (await call(self.anna, "remarks.ADD_COMMENT", page, text="Fine"))["id"], {}
        if target == "cutting":
            cutting = await call(self.anna, "pages.CUT", page, text="Monday\n\nTuesday", audience="aero")
            return page, {"others": (cutting["item"],), "merged": cutting["item"]}
        return page, {}

    async def send(self, entrance: Entrance, text: str, path: Path) -> str:
        """Try an entrance as a script, or as a browser without a tick. Return any refusal's code."""
        item, prepared = await self.prepare(entrance.target) if entrance.target else ("", {})
        body = {**entrance.body, entrance.field: str(path) if entrance.field == FILE_FIELD else text}
        if "url" in body:
            body["url"] += f"/{next(self._numbers)}"
        if entrance.route.startswith("/"):
            prepared.pop("others", None)
            form = {"base": item, **prepared, **body}
            status, view = await self.browser.send(entrance.route.format(item=item), **form)
            assert status == 200 or text.split()[-1][-9:] in view, f"{entrance} has lost the typed text"
            return "" if status == 200 else "form"
        known = {field.name for field in fields(all_routes()[entrance.route].body)}
        body |= {name: value for name, value in prepared.items() if name in known}
        if entrance.field == FILE_FIELD and entrance.route == "items.EDIT":
            body["files_in"] = str(path.parent)
        if entrance.field == FILE_FIELD and entrance.route == "pages.MERGE":
            body["text"] = text
        try:
            await call(self.anna, entrance.route, *filter(None, [item]), **body)
        except pkn_client.Error as error:
            assert error.code != "confidential" or "--allow-secrets" in error.hint, entrance
            assert TOKEN not in error.message
            return str(error.code)
        return ""

    def read_shared(self) -> bytes:
        """Return all that Anna has written for others, with the pictures within it."""
        store = self.anna.env.store
        query = "SELECT rowid FROM record WHERE author = ? AND audience IS NOT 'private'"

        def read(db: Any) -> bytes:
            parts = []
            for (rowid,) in db.execute(query, (self.anna.env.keys.author,)).fetchall():
                stored = get_by_rowid(db, rowid)
                assert stored is not None
                body = stored.record.body
                parts.append(f"{body} {patch_of(stored.record)}".encode())
                if isinstance(body, Item) and body.payload:
                    parts.append(read_payload(db, store.files, body.payload))
            return b" ".join(parts)

        shared = store.read_blocking(read)
        pictures = re.findall(rb"base64,([\w+/]+)", shared)
        return shared + b"".join(base64.b64decode(picture[: len(picture) // 4 * 4]) for picture in pictures)


@dataclass
class Entrance:
    route: str
    field: str
    target: str
    body: dict[str, Any]


def entrance(route: str, field: str, target: str = "", **body: Any) -> Entrance:
    return Entrance(route, field, target, body)


ROUTES = [
    entrance("items.PUBLISH", "text", audience="aero"),
    entrance("items.PUBLISH", "path", audience="aero"),
    entrance("items.PUBLISH", "text", audience="aero", kind="question"),
    entrance("items.PUBLISH", "text", audience="aero", url="https://example.org"),
    entrance("items.EDIT", "text", "page"),
    entrance("items.EDIT", "path", "page"),
    entrance("items.EDIT", "append", "page"),
    entrance("items.EDIT", "text", "comment"),
    entrance("items.EDIT", "text", "note", suggest=True),
    entrance("items.EDIT", "path", "note", suggest=True),
    entrance("items.EDIT", "message", "note", suggest=True, text="Tuesday"),
    entrance("pages.CUT", "text", "page"),
    entrance("pages.CUT", "path", "page"),
    entrance("pages.MERGE", "text", "cutting"),
    entrance("pages.MERGE", "path", "cutting"),
    entrance("remarks.ADD_COMMENT", "text", "page"),
    entrance("remarks.ADD_COMMENT", "text", "question", answer=True),
    entrance("remarks.SHARE", "note", "note"),
    entrance("remarks.SHARE", "note", "question", audience="aero", onward=True),
    entrance("enclosures.ENCLOSE", "text", "preview"),
    entrance("sign_offs.ASK", "note", "page"),
]
FORMS = [
    entrance("/write", "text", to="aero"),
    entrance("/bookmarks", "note", to="aero", url="https://example.org", offline="yes", do="keep"),
    entrance("/items/{item}/edit", "text", "page"),
    entrance("/items/{item}/suggest", "text", "note"),
    entrance("/items/{item}/suggest", "message", "note", text="Tuesday"),
    entrance("/items/{item}/cut", "text", "page", to="aero"),
    entrance("/items/{item}/merge", "text", "cutting"),
    entrance("/items/{item}/comments", "text", "page"),
    entrance("/items/{item}/verdict", "text", "page", mark="out-of-date"),
    entrance("/items/{item}/share", "note", "note"),
    entrance("/items/{item}/enclose", "text", "preview", send="yes"),
    entrance("/items/{item}/ask", "note", "page"),
]


@pytest.mark.slow
@pytest.mark.parametrize("entrances", [ROUTES, FORMS], ids=["routes", "forms"])
async def test_no_entrance_lets_a_sample_through(tmp_path: Path, entrances: list[Entrance]) -> None:
    write(
        tmp_path, {"passport.svg": '<svg xmlns="http://www.w3.org/2000/svg"><text>Nationality</text></svg>'}
    )
    folder = write(tmp_path / "files", {sample.file_name: sample.text for sample in SAMPLES})
    async with open_office(tmp_path, guest=False) as people, browser_of(people.people[0].daemon) as browser:
        anna, bruno, *_ = people.people
        await machines.befriend(anna, bruno)
        office = Office(anna, bruno, browser)
        diary = await office.publish(anna, "private", text=DIARY)
        await anna.daemon.items.service.contents.payload(diary, timeout_s=1, saves=True)
        for number, way in enumerate(entrances):
            for sample in SAMPLES:
                refusal = await office.send(way, sample.text, folder / sample.file_name)
                assert refusal in (
                    "",
                    "confidential",
                    "conflict",
                    "widens",
                    "not-captured",
                    "too-large",
                    "form",
                ), way
            shared = office.read_shared()
            assert not [sample.file_name for sample in SAMPLES if sample.secret.encode() in shared], way
            harmless = f"The glaze is called harmless{number}x."
            path = write(folder, {f"{number}.md": harmless}) / f"{number}.md"
            assert not await office.send(way, harmless, path), way
            assert f"harmless{number}x".encode() in office.read_shared(), way


def names_in(table: dict[str, str]) -> set[str]:
    return set(" ".join(table.values()).split())


def test_each_rule_has_a_sample() -> None:
    assert {sample.rule for sample in SAMPLES} - {None} == set(input_rules.RULES)


def test_each_text_field_is_read_or_exempt() -> None:
    bodies = [route.body for route in all_routes().values() if route.body]
    names = {field.name for body in bodies for field in fields(body) if "str" in str(field.type)}
    for template in (Path(web.__file__).parent / "templates").rglob("*.html"):
        for control in re.findall(r"<(?:textarea|input)\b[^>]*>", template.read_text(encoding="utf-8")):
            if not re.search(r'type="(?:hidden|checkbox|radio|file|submit|date|number|password)"', control):
                names.update(re.findall(r' name="(\w+)"', control))
    assert names - names_in(EXEMPT_FIELDS) == {*TEXT_FIELDS, FILE_FIELD}


def test_each_route_that_takes_content_is_in_the_table() -> None:
    tried = {(way.route, way.field) for way in ROUTES}
    untried = {
        name
        for name, route in all_routes().items()
        for field in (fields(route.body) if route.body else ())
        if field.name in (*TEXT_FIELDS, FILE_FIELD, "paths") and (name, field.name) not in tried
    }
    # The `note` of an enclosure is a reference.
    assert untried - {"enclosures.ENCLOSE"} == names_in(OTHER_ROUTES)


def test_each_form_that_takes_a_text_is_in_the_table() -> None:
    reads_text = re.compile(rf'form_field\(.*"(?:{"|".join(TEXT_FIELDS)})"\)|handle_editor_form\(')
    paths = set()
    for route in web_routes():
        module = inspect.getmodule(getattr(route.handler, "func", route.handler))
        if route.method == "POST" and module and reads_text.search(inspect.getsource(module)):
            paths.add(route.path)
    assert paths - {way.route for way in FORMS} == names_in(OTHER_FORMS)


@pytest.mark.slow
async def test_a_yes_sends_a_saved_file_and_an_item_takes_its_own(tmp_path: Path) -> None:
    path = str(write(tmp_path / "files", {"diary.md": DIARY}) / "diary.md")
    anna = Inside("Anna", tmp_path)
    async with anna.running() as daemon:
        diary = (await call(anna, "items.PUBLISH", text=DIARY, audience="private"))["item"]
        rota = (await call(anna, "items.PUBLISH", text="# Rota", audience="trusted"))["item"]
        await daemon.items.service.contents.payload(diary, timeout_s=1, saves=True)
        with pytest.raises(pkn_client.Error, match="for you alone") as refusal:
            await call(anna, "items.PUBLISH", path=path, audience="trusted")
        assert refusal.value.code == "widens"
        with pytest.raises(
            pkn_client.Error, match=r"diary\.md was saved from an item for you alone"
        ) as refusal:
            await call(anna, "items.EDIT", rota, path=path)
        await call(anna, "items.EDIT", rota, path=path, consent=refusal.value.consent or "")
        await call(anna, "items.EDIT", rota, text=f"{DIARY}\nBetter now.")
        moved = await call(anna, "readers.CHANGE_READERS", diary, audience="public", confirmed=True)
        await call(anna, "items.EDIT", moved["published"]["item"], text="# Diary")
        await call(anna, "items.EDIT", moved["published"]["item"], path=path)


@pytest.mark.slow
async def test_a_photo_within_a_note_is_cleaned_however_the_note_gets_readers(tmp_path: Path) -> None:
    address = "\n".join(re.findall(".{1,76}", PHOTO))
    text = f'# Kiln\n\n<img src="data:image/jpeg;base64,{address}">\n\nHot %%or not%% today.\n'
    folder = write(tmp_path / "files", {"small.md": text, "large.md": text + "More words.\n\n" * 90_000})
    anna = Inside("Anna", tmp_path)
    async with anna.running() as daemon:
        private = (await call(anna, "items.PUBLISH", text=text, audience="private"))["item"]
        assert (await call(anna, "items.ITEM", private))["text"] == text
        await call(anna, "readers.CHANGE_READERS", private, audience="trusted", confirmed=True)
        await call(anna, "work.IMPORT", paths=(str(folder),), audience="trusted")
        items = (await call(anna, "summaries.ITEMS"))["items"]
        assert [item["audience"] for item in items] == ["trusted"] * 3
        for item in items:
            shown = (
                await daemon.items.service.show(item["item"], fetch=False, timeout_s=0, hidden=True)
            ).text
            _, encoded, rest = re.split(r'base64,([^"]+)', shown or "")
            picture = base64.b64decode(encoded)
            assert MAKER.encode() not in picture and Image.open(BytesIO(picture)).size == (8, 8)
            assert rest.startswith('">\n\nHot %%or not%% today.')


def test_a_notebook_s_photo_is_cleaned_too() -> None:
    source = notebook(cell("markdown", f"![](data:image/jpeg;base64,{PHOTO})")).encode()
    cleaned = without_inline_metadata(capture_stored("kiln.ipynb", "", source)).data or b""
    [encoded] = re.findall(rb"base64,([^)]+)", cleaned)
    assert len(cleaned) == len(source) and MAKER.encode() not in base64.b64decode(encoded)


@pytest.mark.parametrize("line_end", ["&#10;", "&#xD;&#xA;", "\\n", "%0A", "\r\n"])
def test_a_wrapped_photo_is_cleaned_and_still_opens(line_end: str) -> None:
    address = "".join(line + line_end for line in re.findall(".{1,76}", PHOTO))
    text = f'<image href="data:image/jpeg;base64,{address}"/>'
    cleaned = strip_inline_metadata(text)
    assert has_inline_location(text) and not has_inline_location(cleaned)
    picture = base64.b64decode(cleaned.partition(",")[2].partition('"')[0].replace(line_end, ""))
    assert len(cleaned) == len(text) and MAKER.encode() not in picture
    assert Image.open(BytesIO(picture)).convert("RGB").size == (8, 8)


def test_the_words_behind_an_unquoted_address_stay() -> None:
    cleaned = strip_inline_metadata(f'<img src=data:image/jpeg;base64,{PHOTO.rstrip("=")} alt="Kiln">')
    assert cleaned.endswith(' alt="Kiln">') and PHOTO.rstrip("=") not in cleaned


def test_a_photo_with_escaped_slashes_is_found_and_its_json_stays_whole() -> None:
    text = f'{{"photo": "data:image/jpeg;base64,{PHOTO}"}}'.replace("/", "\\/")
    assert has_inline_location(text) and strip_inline_metadata(text) == text


@pytest.mark.parametrize("start", ["/9j/4AAQSkZJRgABAQEASABIAAD/2wBD", "AAAAIGZ0eXBpc29tAAACAGlzb21pc28y"])
def test_a_manual_s_shortened_address_is_no_photo(start: str) -> None:
    text = f'Write `<img src="data:image/jpeg;base64,{start}...">`.'
    assert strip_inline_metadata(text) == text and not has_inline_location(text)


@pytest.mark.slow
async def test_a_comment_may_speak_of_marks_and_look_like_a_field(tmp_path: Path) -> None:
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        rota = (await call(anna, "items.PUBLISH", text="# Rota", audience="trusted"))["item"]
        texts = {
            "It is still a #draft",
            "Thanks!\nThis is still a #draft, right?",
            "Let us move this to the #private channel.",
            "* Tag a heading :noexport:\n* Then export it",
            "Received: 4 boxes by courier; signed at 10:30",
        }
        for text in texts:
            await call(anna, "remarks.ADD_COMMENT", rota, text=text)
        for marked in ("I am leaving #private", "I am leaving. #draft", "Dear all,\n\n#work #draft"):
            with pytest.raises(pkn_client.Error, match="it is tagged"):
                await call(anna, "remarks.ADD_COMMENT", rota, text=marked)
        comments = (await call(anna, "items.ITEM", rota))["comments"]
        assert {comment["text"] for comment in comments} == texts


@pytest.mark.slow
async def test_a_phrase_of_a_short_saved_note_may_be_typed_again(tmp_path: Path) -> None:
    anna = Inside("Anna", tmp_path)
    async with anna.running() as daemon:
        rota = (await call(anna, "items.PUBLISH", text="# Rota", audience="trusted"))["item"]
        task = (await call(anna, "items.PUBLISH", text="Call Bob about the kiln", audience="private"))["item"]
        await daemon.items.service.contents.payload(task, timeout_s=1, saves=True)
        await call(anna, "remarks.ADD_COMMENT", rota, text="I will call Bob about the kiln tomorrow")
        folder = write(tmp_path / "files", {"task.md": "Call Bob about the kiln tomorrow"})
        for change in ({"append": "Call Bob about the kiln\r\n"}, {"path": str(folder / "task.md")}):
            with pytest.raises(pkn_client.Error, match="was saved from an item for you alone"):
                await call(anna, "items.EDIT", rota, **change)


@pytest.mark.slow
async def test_a_picture_from_outside_needs_one_yes_until_it_changes(tmp_path: Path) -> None:
    LoopClock.is_shared = True  # The file's time is compared with the attachment's.
    files = {"assets/kiln.jpg": photo("JPEG"), "notes/kiln.md": "![](../assets/kiln.jpg)"}
    folder = write(tmp_path / "vault", files)
    change = {"path": str(folder / "notes/kiln.md"), "files_in": str(folder / "notes")}
    anna = Inside("Anna", tmp_path)
    async with anna.running():
        rota = (await call(anna, "items.PUBLISH", text="# Rota", audience="trusted"))["item"]
        with pytest.raises(pkn_client.Error, match="outside its folder") as refusal:
            await call(anna, "items.EDIT", rota, **change)
        await call(anna, "items.EDIT", rota, consent=refusal.value.consent or "", **change)
        first_text = (await call(anna, "items.ITEM", rota))["text"]
        write(folder, {"notes/kiln.md": "![](../assets/kiln.jpg) Hot."})
        await call(anna, "items.EDIT", rota, **change)
        assert (await call(anna, "items.ITEM", rota))["text"] == f"{first_text} Hot."
        write(folder, {"assets/kiln.jpg": photo("JPEG", size=(8, 8))})
        with pytest.raises(pkn_client.Error, match="outside its folder"):
            await call(anna, "items.EDIT", rota, **change)
