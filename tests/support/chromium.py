"""A real browser for tests of the page and of exported sites."""

import asyncio
import os
import shutil
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from playwright.sync_api import Browser, Error, Locator, Page, expect, sync_playwright

from tests.support.harness import WAIT_SECONDS, AnyNode
from tests.support.needs import require

expect.set_options(timeout=WAIT_SECONDS * 1000)

PROGRAM = shutil.which("chromium-headless-shell") or shutil.which("chromium")
"""The shell is the same engine without the browser's windows. A new context costs it a third."""
# Chromium itself would speak to its maker's hosts.
_QUIET = ["--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-quic"]
_HOLD = """() => {
    const usual = fetch, released = new Promise((done) => (window.release = done));
    window.fetch = (...request) => released.then(() => usual(...request));
}"""
PASTE = """(field, bytes) => {
    const data = new DataTransfer();
    data.items.add(new File([new Uint8Array(bytes)], "flock.png", { type: "image/png" }));
    const options = { clipboardData: data, bubbles: true, cancelable: true };
    field.dispatchEvent(new ClipboardEvent("paste", options));
}"""


def _click(target: Locator, click: Any = Locator.click, **options: Any) -> None:
    """Wait for the view that a link shows in place, as Playwright itself waits for a whole load."""
    click(target, **options)
    if not options.get("no_wait_after"):
        with suppress(Error):
            target.page.evaluate("() => navigation.transition?.finished")


setattr(Locator, "click", _click)  # noqa: B010


@pytest.fixture
def chromium(pytestconfig: pytest.Config) -> Iterator[Browser]:
    """The browser that this process's tests share. Each has its own contexts."""
    # Any view may lead into the editor.
    require("chromium", "editor")
    browser, loop = _shared(pytestconfig)
    # Playwright marks its loop as running in this thread. Left so, no later test could run another.
    asyncio._set_running_loop(loop)
    try:
        yield browser
        for context in browser.contexts:
            context.close()
    finally:
        asyncio._set_running_loop(None)


@pytest.fixture
def whole_chromium(chromium: Browser) -> Iterator[Browser]:
    """A browser for one test that needs more than the shell, which refuses all notifications."""
    # Users have the cache for Back, which Playwright turns off.
    with chromium.browser_type.launch(
        executable_path=shutil.which("chromium"),
        args=launch_flags(),
        ignore_default_args=["--disable-back-forward-cache"],
    ) as browser:
        yield browser


@cache
def _shared(config: pytest.Config) -> tuple[Browser, asyncio.AbstractEventLoop]:
    # Not a fixture of the session: each module that imports one gets its own.
    closing = ExitStack()
    config.add_cleanup(closing.close)
    browser = closing.enter_context(launched(PROGRAM))
    loop = asyncio.get_running_loop()
    closing.callback(asyncio._set_running_loop, loop)
    return browser, loop


def chromium_in(namespace: str, folder: Path, *flags: str) -> AbstractContextManager[Browser]:
    """A whole browser on another host. The shell lacks the page that warns of a certificate."""
    require("chromium", "editor")
    program = folder / "chromium"
    program.write_text(f'#!/bin/sh\nexec ip netns exec {namespace} chromium "$@"\n')
    program.chmod(0o755)
    return launched(str(program), "--no-proxy-server", *flags)


@contextmanager
def launched(program: str | None, *more: str) -> Iterator[Browser]:
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, args=[*launch_flags(), *more])
        yield browser
        browser.close()


def launch_flags() -> list[str]:
    # Chromium's sandbox does not start for root.
    return [*_QUIET, *(["--no-sandbox"] if os.geteuid() == 0 else [])]


def go(page: Page, address: str) -> None:
    """Leave a page that may be loading itself again, as an empty one does when its first note arrives."""
    try:
        page.goto(address)
    except Error as error:
        # Playwright may also miss the interruption, and wait for a load that never comes.
        signs = ("interrupted by another navigation", "ERR_ABORTED", "Timeout")
        if not any(sign in error.message for sign in signs):
            raise
        page.wait_for_load_state()
        page.goto(address)


def all_words(page: Page, storage: str) -> str:
    """Read the document and one storage of a page that may be loading itself again, as after an erasure."""
    reading = f"() => document.documentElement.outerHTML + JSON.stringify({storage})"
    while True:
        page.wait_for_load_state()
        try:
            return str(page.evaluate(reading))
        except Error as error:
            if "context was destroyed" not in error.message:
                raise


@contextmanager
def slow_daemon(page: Page) -> Iterator[None]:
    """Hold back what the page's scripts fetch, until the block ends."""
    page.evaluate(_HOLD)
    yield
    page.evaluate("release()")


def requests_of(page: Page) -> list[str]:
    """Collect from now on the addresses of a page's requests and sockets, unless a cache answers them."""
    session, asked, sent = page.context.new_cdp_session(page), dict[str, str](), list[str]()

    def received(event: Any) -> None:
        if asked.pop(event["requestId"], None) and not event["response"].get("fromDiskCache"):
            sent.append(event["response"]["url"])

    session.on(
        "Network.requestWillBeSent", lambda one: asked.update({one["requestId"]: one["request"]["url"]})
    )
    session.on("Network.requestServedFromCache", lambda one: asked.update({one["requestId"]: ""}))
    session.on("Network.responseReceived", received)
    session.on("Network.webSocketCreated", lambda one: sent.append(one["url"]))
    session.send("Network.enable")
    return sent


_DROP_LIVE_REGION = """
    addEventListener("DOMContentLoaded", () => document.querySelector("#announcer")?.remove())"""


class Visit:
    """One person's page. Whatever the browser complains about fails the test.

    The live region repeats visible words for some seconds, so only a person who `listens` has it.
    """

    def __init__(self, chromium: Browser, node: AnyNode, *, listens: bool = False, **options: object) -> None:
        self.context = chromium.new_context(**options)  # type: ignore[arg-type]
        if not listens:
            self.context.add_init_script(_DROP_LIVE_REGION)
        self.page: Page = self.context.new_page()
        self.complaints: list[str] = []
        self.page.on("pageerror", lambda error: self.complaints.append(str(error)))
        self.page.on(
            "console", lambda said: self.complaints.append(said.text) if said.type == "error" else None
        )
        self.page.goto(str(node.pkn("web")["url"]))

    def close(self) -> None:
        self.context.close()
        assert self.complaints == []
