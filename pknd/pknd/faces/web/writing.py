"""Pages for a writer: notes, questions, edits; and what people say about an item."""

from __future__ import annotations

import asyncio
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from pathlib import Path, PurePath
from shutil import copyfileobj
from tempfile import TemporaryDirectory
from typing import IO, Any
from urllib.parse import quote

from aiohttp import web
from multidict import MultiMapping

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, ItemDetail, PublishRequest, TextState
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.remarks import CommentRequest, ShareRequest, TagRequest
from pknd.base.errors import DomainError
from pknd.base.services import Upload
from pknd.faces.control.replies import explained
from pknd.faces.web.face import FACE, Face, field, go_to
from pknd.faces.web.words import listed
from pknd.formats.capture.comments import without_comments
from pknd.formats.capture.markdown import capture_markdown
from pknd.formats.html.texts import cleaned
from pknd.library.items.links import Links
from pknd.social.trust.circles import PRIVATE, PUBLIC

_KINDS = {"question": Kind.QUESTION, "page": Kind.PAGE}
_FETCH_SECONDS = 10.0
_NAME_BYTES = 200


def routes() -> list[web.RouteDef]:
    return [
        web.get("/write", _blank),
        web.post("/write", _write),
        web.get("/items/{item}/edit", _open),
        web.post("/items/{item}/edit", _edit),
        web.post("/items/{item}/comments", _about(_comment)),
        web.post("/items/{item}/rating", _about(_rate)),
        web.post("/items/{item}/tags", _about(_tag)),
        web.post("/items/{item}/share", _share),
        web.post("/items/{item}/retract", _retract),
        web.post("/preview", _preview),
    ]


async def _blank(request: web.Request) -> web.StreamResponse:
    """An empty sheet, or one that begins with what the address gives."""
    face = request.app[FACE]
    given = {name: request.query.get(name, "") for name in ("title", "text", "tags")}
    kind = _KINDS.get(request.query.get("kind", ""), Kind.NOTE)
    default = (await face.services.config.setting("default_audience")).value
    default = next((one.name for one in await face.circles() if one.name == request.query.get("to")), default)
    return await _sheet(request, {**given, "kind": kind, "to": default})


async def _write(request: web.Request) -> web.StreamResponse:
    """Publish what a form holds, or show how it will look."""
    face = request.app[FACE]
    fields = await face.form(request)
    if "preview" in fields:
        return await _sheet(request, _texts(fields), preview=True)
    text, title = field(fields, "text"), " ".join(field(fields, "title").split())
    audience = field(fields, "to")
    if not audience:
        raise DomainError(ErrorCode.BAD_REQUEST, "the form does not say who can read it")
    if not (text.strip() or title):
        return await _sheet(request, _texts(fields), trouble="There is nothing to publish yet.")
    files: list[tuple[str, Upload]] = []
    try:
        if any(isinstance(file, web.FileField) for file in fields.getall("files", [])):
            await asyncio.to_thread(_check_same_readers, text, audience)
        await _upload(face, fields, audience, files)
        text = _with_pictures(text, files)
        wanted = PublishRequest(
            text=text if text.strip() else title,
            title=title or None,
            tags=typed_tags(field(fields, "tags")),
            kind=_KINDS.get(field(fields, "kind")),
            audience=audience,
            secret=field(fields, "secret") == "yes",
        )
        published = await face.services.items.publish(wanted)
    except (DomainError, OSError) as error:
        # What was written stays in the form; its files have to be chosen again.
        told = explained(error, request)
        return await _sheet(request, _texts(fields), trouble=_with_lost(told.message, files), code=told.code)
    for _, one in files:
        await one.publish()
    return go_to(f"/items/{published.item}")


def _check_same_readers(text: str, chosen: str) -> None:
    """Refuse a text that names other readers than its form: its files would go to those of the form."""
    note = capture_markdown(text, fallback_title="")
    stated = note.circle or note.audience or chosen
    if chosen != PRIVATE and stated.casefold() not in (PUBLIC, chosen.casefold()):
        raise DomainError(
            ErrorCode.CONFLICT,
            f'The text names its own audience, "{stated}". Choose the same readers, and add the files again.',
        )


async def _upload(
    face: Face, fields: MultiMapping[Any], audience: str, done: list[tuple[str, Upload]]
) -> None:
    """Prepare the files of a form for those who can read the note; each joins `done` with its name.

    A file that only a hidden comment names stays private.
    """
    text = field(fields, "text")
    shared = await asyncio.to_thread(without_comments, text)
    for file in fields.getall("files", []):
        if not isinstance(file, web.FileField) or not file.filename:
            continue
        with TemporaryDirectory(prefix="pkn-upload-") as folder:
            path = Path(folder) / _short(PurePath(file.filename.replace("\\", "/")).name or "file")
            await asyncio.to_thread(_save, file.file, path)
            readers = PRIVATE if path.name in text and path.name not in shared else audience
            wanted = PublishRequest(path=str(path), audience=readers, widen=bool(field(fields, "widen")))
            done.append((path.name, await face.services.items.upload(wanted)))


def _with_lost(trouble: str, files: Sequence[tuple[str, Upload]]) -> str:
    """Add the files to choose again: a form comes back without them."""
    return f"{trouble}. Add {listed([name for name, _ in files])} again." if files else trouble


def _short(name: str) -> str:
    """Cut a file's name to what every file system takes, its suffix kept."""
    stem, suffix = PurePath(name).stem, PurePath(name).suffix
    room = _NAME_BYTES - len(suffix.encode())
    return stem.encode()[: max(room, 1)].decode(errors="ignore") + suffix


def _save(source: IO[bytes], path: Path) -> None:
    with path.open("wb") as target:
        copyfileobj(source, target)


def _with_pictures(text: str, files: Sequence[tuple[str, Upload]]) -> str:
    """Let a text name the items that its files have become; one that it does not mention comes last."""
    for name, file in files:
        address = f"pkn:{file.item}"
        named = re.compile(rf"(\]\()<?{re.escape(name)}>?(\))")
        text, times = named.subn(rf"\1{address}\2", text)
        if not times and (name not in text or name in without_comments(text)):
            text = f"{text.rstrip()}\n\n![{file.title}]({address})\n".lstrip("\n")
    return text


async def _sheet(
    request: web.Request,
    values: Mapping[str, str],
    *,
    preview: bool = False,
    trouble: str = "",
    code: str = "",
) -> web.StreamResponse:
    face = request.app[FACE]
    near = await face.near()
    shown = None
    if preview and values.get("text"):
        page = await face.renderer.markdown(await asyncio.to_thread(without_comments, values["text"]))
        shown = await asyncio.to_thread(cleaned, page, lambda _: None)
    return face.page(
        request,
        "write.html",
        status=422 if trouble else 200,
        values=values,
        near=near,
        circles=await face.circles(),
        preview=shown,
        trouble=trouble,
        code=code,
    )


async def _preview(request: web.Request) -> web.StreamResponse:
    """A text as it will look: what the script shows beside the sheet while one writes."""
    face = request.app[FACE]
    fields = await face.form(request)
    page = await face.renderer.markdown(await asyncio.to_thread(without_comments, field(fields, "text")))
    links = Links((), {})
    if base := field(fields, "base"):
        item = await face.services.items.show(base, fetch=False, timeout_s=_FETCH_SECONDS)
        links = Links(item.linked, item.targets)

    def find(href: str) -> str:
        # The script knows the files that were chosen and are no items yet.
        return links.find(href) or f"/pending/{quote(href, safe='')}"

    shown = await asyncio.to_thread(lambda: cleaned(links.in_place(page), find))
    return web.Response(text=str(shown), content_type="text/html", charset="utf-8")


async def _open(request: web.Request) -> web.StreamResponse:
    """An item's text in the form."""
    face = request.app[FACE]
    detail = await face.services.items.show(
        request.match_info["item"], fetch=True, timeout_s=_FETCH_SECONDS, hidden=True
    )
    if detail.text is None or detail.text_state is not TextState.WHOLE:
        raise DomainError(ErrorCode.CONFLICT, "Its text cannot be edited here: it is too long, or none.")
    values = {"title": detail.title, "text": detail.text, "tags": ", ".join(detail.tags)}
    return await _edit_sheet(request, detail, values)


async def _edit(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    ref = request.match_info["item"]
    fields = await face.form(request)
    detail = await face.services.items.show(ref, fetch=False, timeout_s=_FETCH_SECONDS)
    files: list[tuple[str, Upload]] = []
    try:
        if _takes_files(detail):
            await _upload(face, fields, detail.audience, files)
        change = EditRequest(
            text=_with_pictures(field(fields, "text"), files),
            title=" ".join(field(fields, "title").split()) or None,
            tags=typed_tags(field(fields, "tags")),
            base=field(fields, "base") or None,
        )
        published = await face.services.items.edit(ref, change)
    except (DomainError, OSError) as error:
        told = explained(error, request)
        return await _edit_sheet(request, detail, _texts(fields), _with_lost(told.message, files), told.code)
    for _, one in files:
        await one.publish()
    return go_to(f"/items/{published.item}")


def _takes_files(item: ItemDetail) -> bool:
    """Tell whether a text can show a new file, and whether the user can give that to exactly its readers."""
    is_own = all(one.own for one in item.contributors)
    return item.media_type == "text/markdown" and (is_own or item.audience == "public")


async def _edit_sheet(
    request: web.Request, detail: ItemDetail, values: Mapping[str, str], trouble: str = "", code: str = ""
) -> web.StreamResponse:
    face = request.app[FACE]
    told = await face.readers(detail, await face.near())
    return face.page(
        request,
        "edit.html",
        status=422 if trouble else 200,
        item=detail,
        values=values,
        readers=told,
        takes_files=_takes_files(detail),
        code=code,
        trouble=trouble,
    )


Act = Callable[[Face, str, Mapping[str, Any]], Awaitable[str]]


def _about(act: Act) -> Callable[[web.Request], Awaitable[web.StreamResponse]]:
    """A form about an item: does what it says, and goes back to that part of the item's page."""

    async def handle(request: web.Request) -> web.StreamResponse:
        face, ref = request.app[FACE], request.match_info["item"]
        part = await act(face, ref, await face.form(request))
        return go_to(f"/items/{ref}#{part}")

    return handle


async def _comment(face: Face, ref: str, fields: Mapping[str, Any]) -> str:
    if edited := field(fields, "edit"):
        await face.services.items.edit(edited, EditRequest(text=field(fields, "text")))
        return f"c-{edited}"
    request = CommentRequest(field(fields, "text"), reply_to=field(fields, "reply_to") or None)
    written = await face.services.remarks.comment(ref, request)
    return f"c-{written.id}"


async def _rate(face: Face, ref: str, fields: Mapping[str, Any]) -> str:
    value = field(fields, "value")
    if value not in {"", "1", "2", "3", "4", "5"}:
        raise DomainError(ErrorCode.BAD_REQUEST, "a rating is a number from 1 to 5")
    await face.services.remarks.rate(ref, int(value) if value else None)
    return "useful"


async def _tag(face: Face, ref: str, fields: Mapping[str, Any]) -> str:
    remove = field(fields, "remove")
    request = TagRequest(add=typed_tags(field(fields, "tag")), remove=(remove,) if remove else ())
    await face.services.remarks.tag(ref, request)
    return "tags"


async def _share(sent: web.Request) -> web.StreamResponse:
    face, ref = sent.app[FACE], sent.match_info["item"]
    fields = await face.form(sent)
    request = ShareRequest(audience=field(fields, "to") or "trusted", note=field(fields, "note").strip())
    shared = await face.services.remarks.share(ref, request)
    # An entry of a feed has become an item of its own.
    return go_to(f"/items/{shared.id}" if shared.kind == Kind.BOOKMARK else f"/items/{ref}#shared")


async def _retract(request: web.Request) -> web.StreamResponse:
    face = request.app[FACE]
    fields = await face.form(request)
    if field(fields, "sure") != "yes":
        raise DomainError(ErrorCode.BAD_REQUEST, "say that you are sure")
    done = await face.services.items.retract(
        request.match_info["item"], archive=field(fields, "erase") != "yes"
    )
    if done.archived:
        return go_to(f"/items/{done.id}")
    back = field(fields, "back")
    onward = f"/items/{back}#comments" if back else "/"
    if done.former_readers:
        return face.page(request, "retracted.html", readers=done.former_readers, onward=onward)
    return go_to(onward)


def typed_tags(typed: str) -> tuple[str, ...]:
    return tuple(tag for part in typed.split(",") if (tag := part.strip().lstrip("#")))


def _texts(fields: Mapping[str, Any]) -> dict[str, str]:
    return {name: field(fields, name) for name in ("title", "text", "tags", "to", "kind", "base")}
