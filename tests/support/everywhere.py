"""Every screen of a computer: all that its API and its web interface answer to a GET, and its searches."""

import re
from collections.abc import Iterable, Iterator, Sequence
from urllib.parse import quote

import pkn_client
from pkn_protocol.control.routes import all_routes as api_routes
from pknd.frontends.web.server import all_routes as web_routes
from tests.support.inside_node import Background, InsideNode
from tests.support.page import browser_of

_ENDLESS = re.compile(r"follow=|^/v1/browser$|^/v1/log$|^/enter/")
_API_QUERIES = ("items?trash=1", "titles?beginning={start}", "titles?trash=1", "news?all=1", "news?seen=1")
_WEB_QUERIES = ("/search?q={query}", "/who?q={query}", "/complete/titles?q={start}", "/inbox?seen=1")


def screens_with(
    node: InsideNode, word: str, *, refs: Sequence[str], people: Sequence[str], query: str
) -> list[str]:
    """List the screens that show a word. `refs` and `people` fill the paths, and `query` finds the word."""
    asked = {"query": quote(query), "start": word[:3]}
    api_paths = [route.path for route in api_routes().values() if route.method == "GET"]
    api_paths += (f"/v1/{path.format(**asked)}" for path in _API_QUERIES)
    web_paths = [route.path for route in web_routes() if route.method == "GET"]
    web_paths += (path.format(**asked) for path in _WEB_QUERIES)
    screens = {path: _ask_api(node, path) for path in _fill(api_paths, refs, people)}
    screens |= Background.current().run(_read_pages(node, _fill(web_paths, refs, people)))
    for words in ("query", query), ("who", query), ("query", word[:-1]):
        done = node.run(*words)
        screens[" ".join(words)] = done.stdout + done.stderr
    return [name for name, text in screens.items() if word in text.casefold()]


def _fill(paths: Iterable[str], refs: Sequence[str], people: Sequence[str]) -> Iterator[str]:
    for path in paths:
        name, values = ("{person}", people) if "{person}" in path else ("{item}", refs)
        for filled in {path.replace(name, value).replace("{comment}", value) for value in values}:
            if "{" not in filled and not _ENDLESS.search(filled):
                yield filled


def _ask_api(node: InsideNode, path: str) -> str:
    try:
        with node.control.content(path) as content:
            return b"".join(content.pieces()).decode("latin-1")
    except pkn_client.Error as error:
        return repr(vars(error))


async def _read_pages(node: InsideNode, paths: Iterable[str]) -> dict[str, str]:
    pages = {}
    async with browser_of(node.inside.daemon) as browser:
        for path in paths:
            async with browser.session.get(browser.address + path) as answer:
                assert answer.status != 500, path
                if answer.content_type != "text/event-stream":
                    pages[path] = (await answer.read()).decode("latin-1")
    return pages
