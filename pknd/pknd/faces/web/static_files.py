"""Scripts, styles and icons. Their addresses change with their bytes, so a browser asks for each once."""

from __future__ import annotations

from functools import cache
from hashlib import blake2b
from pathlib import Path

from aiohttp import web

from pknd.formats.html.sanitizer import read_text_style_sheet

_FOLDER = Path(__file__).with_name("static")
_TYPES = {".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml"}
_FOR_EVER = "max-age=31536000, immutable"


@cache
def _files() -> dict[str, bytes]:
    """Read all files once, so that an upgrade changes nothing under a running daemon."""
    paths = sorted(path for path in _FOLDER.rglob("*") if path.suffix in _TYPES)
    files = {path.relative_to(_FOLDER).as_posix(): path.read_bytes() for path in paths}
    # One style sheet, so that a view waits for one request.
    sheets = [files.pop(name) for name in list(files) if name.startswith("styles/")]
    return files | {"style.css": b"".join(sheets) + read_text_style_sheet()}


@cache
def version() -> str:
    """Digest all files. The first call blocks."""
    return "v-" + blake2b(b"\0".join(_files().values()), digest_size=6).hexdigest()


def address(name: str) -> str:
    """Return a file's address. The version is a folder, so a script's relative imports have it too."""
    return f"/static/{version()}/{name}"


async def send(request: web.Request) -> web.StreamResponse:
    """Send a file. A tab from before an upgrade names another version, and must not keep the answer."""
    name = request.match_info["name"]
    folder, _, below = name.partition("/")
    if (body := _files().get(below if folder.startswith("v-") else name)) is None:
        raise web.HTTPNotFound
    headers = {"ETag": f'"{version()}"', "Cache-Control": _FOR_EVER if folder == version() else "no-cache"}
    if request.headers.get("If-None-Match") == headers["ETag"]:
        return web.Response(status=304, headers=headers)
    return web.Response(body=body, headers=headers, content_type=_TYPES[Path(name).suffix], charset="utf-8")
