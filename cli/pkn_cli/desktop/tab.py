"""The browser tab that shows the progress of the start after a click on pkn's desktop icon.

A server on the loopback address serves the tab until the tab has shown the outcome of the start.

The tab is the only window, because not every desktop has a program for dialogs. The page is not a file,
because a sandboxed browser could not read a private file.
"""

import secrets  # noqa: TID251
import threading
import webbrowser
from contextlib import suppress
from functools import partial
from html import escape
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import ThreadingTCPServer
from string import Template
from typing import Any, NamedTuple, Self

from pkn_cli.failures import Failure
from pkn_system import system

_HOST = "127.0.0.1"
_FIRST_PAGE_DELAY_SECONDS = 0.4
"""Delay before the page "pkn is starting" is sent.

A daemon that already runs answers within this delay, so the user does not see that page then.
"""
_POLL_SECONDS = 10.0
_BROWSER_TIMEOUT_SECONDS = 120.0
"""Longest wait for the browser to fetch the outcome.

It allows for a browser's cold start, and for a tab in the background, whose next request may be late.
"""
_HEADERS = {
    "Content-Type": "text/html; charset=utf-8",
    "Content-Security-Policy": "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'",
    "Referrer-Policy": "no-referrer",
    "Cache-Control": "no-store",
}


class View(NamedTuple):
    """Texts of a page that the tab shows. The field names are the placeholders in tab.html."""

    heading: str
    text: str
    advice: str = ""
    detail: str = ""


_LINK_ALREADY_USED_VIEW = View("This address has been used.", "Click the pkn icon again.")


class Tab:
    """Browser tab that shows the progress of the start, served by a small HTTP server on loopback."""

    def __init__(self, view: View) -> None:
        self._view = view
        self._last_sent_view: View | None = None
        self._outcome: str | View | None = None
        self._changed = threading.Condition()
        self._outcome_sent_event = threading.Event()
        # Other users can read the browser's command line, so the address there opens once.
        self._one_time_path: str | None = f"/{secrets.token_urlsafe(16)}"
        self._path = f"/{secrets.token_urlsafe(16)}"
        # HTTPServer would look up the machine's name, which can take a Mac half a minute.
        self._server = ThreadingTCPServer((_HOST, 0), partial(_RequestHandler, self))
        self._server.daemon_threads = True

    def __enter__(self) -> Self:
        # Some browsers' commands return only when their window is closed.
        for target in (partial(self._server.serve_forever, 0.1), self._open_browser):
            threading.Thread(target=target, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()

    def show(self, view: View) -> None:
        with self._changed:
            self._view = view
            self._changed.notify_all()

    def end_with(self, outcome: str | View) -> None:
        """Redirect the tab if `outcome` is an address, or else show `outcome` as the tab's final page.

        Raises:
            Failure: no browser has opened the tab.
        """
        with self._changed:
            self._outcome = outcome
            self._changed.notify_all()
        self._outcome_sent_event.wait(_BROWSER_TIMEOUT_SECONDS)
        if self._one_time_path is None:
            return
        if isinstance(outcome, View):
            raise Failure("start-failed", outcome.heading, outcome.text)
        raise Failure("no-browser", "pkn runs, but no browser opened", "choose a default browser")

    def handle_request(self, request: _RequestHandler) -> None:
        with self._changed:
            if _matches_secret(request.path, self._one_time_path):
                self._one_time_path = None
                return request.redirect(self._path)
            if not _matches_secret(request.path, self._path):
                return request.send_page(_LINK_ALREADY_USED_VIEW, HTTPStatus.NOT_FOUND)
            # The browser keeps the last page on the screen while it waits for the next.
            self._changed.wait_for(
                lambda: self._outcome is not None or self._last_sent_view not in (None, self._view),
                _POLL_SECONDS if self._last_sent_view else _FIRST_PAGE_DELAY_SECONDS,
            )
            if self._outcome is None:
                self._last_sent_view = self._view
                return request.send_page(self._view, HTTPStatus.OK, refresh=True)
            if isinstance(self._outcome, View):
                request.send_page(self._outcome, HTTPStatus.OK)
            else:
                request.redirect(self._outcome)
            return self._outcome_sent_event.set()

    def _open_browser(self) -> None:
        if not webbrowser.open(f"http://{_HOST}:{self._server.server_address[1]}{self._one_time_path}"):
            self._outcome_sent_event.set()


def _matches_secret(path: str, secret: str | None) -> bool:
    return secret is not None and secrets.compare_digest(path.encode(), secret.encode())


class _RequestHandler(BaseHTTPRequestHandler):
    timeout = _POLL_SECONDS

    def __init__(self, tab: Tab, *arguments: Any) -> None:
        self._tab = tab
        with suppress(ConnectionError):  # The user has closed the tab.
            super().__init__(*arguments)

    def do_GET(self) -> None:
        if system.foreign_account(self.client_address, self.connection.getsockname()):
            self.send_page(_LINK_ALREADY_USED_VIEW, HTTPStatus.NOT_FOUND)
        else:
            self._tab.handle_request(self)

    def redirect(self, address: str) -> None:
        self._send(HTTPStatus.SEE_OTHER, {"Location": address}, b"")

    def send_page(self, view: View, status: HTTPStatus, *, refresh: bool = False) -> None:
        texts = {name: escape(text) for name, text in view._asdict().items()}
        template = Template(Path(__file__).with_name("tab.html").read_text("utf-8"))
        page = template.substitute(texts, busy="true" if refresh else "false")
        self._send(status, {"Refresh": "1"} if refresh else {}, page.encode("utf-8", "replace"))

    def log_message(self, *_: object, **__: object) -> None:
        """Log nothing, because the secret request paths must stay out of the desktop's log."""

    def _send(self, status: HTTPStatus, headers: dict[str, str], body: bytes) -> None:
        self.send_response_only(status)
        for name, value in {**_HEADERS, **headers, "Content-Length": str(len(body))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)
