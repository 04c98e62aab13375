"""The view that checks a file of signatures. It stores nothing."""

from __future__ import annotations

import asyncio

from aiohttp import web

from pkn_protocol.control.people import Trust
from pkn_protocol.control.sign_offs import APPROVED, CHECK_PROVES, READ, tally
from pkn_protocol.sign_offs.file_kinds import HEADER_BYTES, is_proof_file, is_readers_table
from pkn_protocol.sign_offs.proof import MAX_FILE_BYTES, BadProof, CheckedProof, check_proof
from pknd.base.errors import DomainError
from pknd.faces.web.common.large_files import sent_file
from pknd.faces.web.face import FACE, Face

_SHOWN_BYTES = 2 * 1024 * 1024
"""Of a signed text. A longer one would stall the tab."""


def routes() -> list[web.RouteDef]:
    return [web.get("/signatures", _show), web.post("/signatures", _show)]


async def _show(request: web.Request) -> web.StreamResponse:
    face, trouble, result = request.app[FACE], None, {}
    if request.method == "POST":
        try:
            proven = await _check(request)
            result = _shown(proven) | {"exporter": await _known_person(face, proven.file.exporter)}
        except DomainError as error:
            trouble = error
    return face.render(
        request,
        "sign_offs/check.html",
        status=422 if trouble else 200,
        is_new=await face.library.identity.needs_name(),
        trouble=trouble,
        result=result,
    )


async def _check(request: web.Request) -> CheckedProof:
    chunks, size = [], 0
    async for chunk in await sent_file(request):
        chunks.append(chunk)
        if (size := size + len(chunk)) > MAX_FILE_BYTES:
            raise DomainError("bad-signatures", "the file is larger than any file of signatures")
    data = await asyncio.to_thread(b"".join, chunks)
    if not is_proof_file(start := data[:HEADER_BYTES]):
        table = "this is the table of who has read it, and has no signatures to check"
        message = table if is_readers_table(start) else "this is no file of signatures"
        raise DomainError("bad-signatures", message, "ask for the file whose name ends in .jsonl")
    try:
        return await asyncio.to_thread(check_proof, data)
    except BadProof as error:
        raise DomainError(
            "bad-signatures", f"the check failed at {error}", "ask for the file again"
        ) from None


async def _known_person(face: Face, key: str) -> str | None:
    """Name the user, a friend or a colleague by their key, whatever name the file gives."""
    near = await face.speakers()
    if (person := near[key]) is None or person.trust is Trust.BLOCKED:
        return None
    if person.trust is Trust.SELF:
        return "you"
    name = person.petname or person.member_name or near.called(person)
    if person.circles:
        return f"“{name}”, who is with you in {', '.join(person.circles)}"
    return f"“{name}”, whom you trust" if person.trust is Trust.TRUSTED else None


def _shown(proven: CheckedProof) -> dict[str, object]:
    marks = [signed.mark for signed in proven.file.marks]
    is_text = [len(content) <= _SHOWN_BYTES and b"\0" not in content for content in proven.contents]
    return {
        "file": proven.file,
        "tally": tally(marks.count(READ), marks.count(APPROVED)),
        "acts": {READ: "Read it", APPROVED: "Approved"},
        "texts": [
            content.decode(errors="replace") if is_shown else None
            for content, is_shown in zip(proven.contents, is_text, strict=True)
        ],
        "proves": CHECK_PROVES,
    }
