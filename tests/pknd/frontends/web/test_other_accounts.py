"""On Linux, another account of the computer can use neither the user's sign-in address nor their cookie."""

import asyncio
import os
import socket
import sys
from http.client import HTTPConnection, HTTPResponse
from pathlib import Path
from queue import Queue
from urllib.parse import urlsplit

import pytest

from pkn_cli.desktop.tab import Tab, View
from pkn_system import system
from tests.support.harness import Node, running
from tests.support.inside import Inside

pytestmark = pytest.mark.skipif(
    sys.platform != "linux" or os.geteuid() != 0, reason="only Linux's root can give a socket away"
)

OWN, BEN, CARLA = 0, 65532, 65533


def get(account: int, url: str, cookie: str = "") -> HTTPResponse:
    parts = urlsplit(url)
    connection = HTTPConnection(parts.netloc)
    with socket.create_connection((parts.hostname, parts.port)) as connection.sock:
        os.fchown(connection.sock.fileno(), account, -1)
        connection.request("GET", parts.path, headers={"Cookie": cookie})
        with connection.getresponse() as response:
            return response


@pytest.mark.parametrize(("user", "any_account"), [(OWN, False), (CARLA, True)])
async def test_a_cookie_serves_only_the_account_that_signed_in(
    tmp_path: Path, user: int, any_account: bool
) -> None:
    async with Inside("Anna", tmp_path).running() as daemon:
        entrance = await daemon.frontends.browser.open(any_account=any_account)
        if not any_account:
            assert (await asyncio.to_thread(get, BEN, entrance)).status == 403
        cookie = (await asyncio.to_thread(get, user, entrance)).headers["Set-Cookie"].partition(";")[0]
        page = entrance.partition("/enter/")[0] + "/people"
        assert (await asyncio.to_thread(get, user, page, cookie)).status == 200
        assert (await asyncio.to_thread(get, BEN, page, cookie)).status == 403


@pytest.mark.slow
@pytest.mark.needs("no desktop")
@pytest.mark.parametrize("words", [("web",), ("up", "--web")])
def test_without_a_browser_the_address_serves_a_tunnel(tmp_path, monkeypatch, words) -> None:
    for name in ("DISPLAY", "WAYLAND_DISPLAY", "BROWSER", "TERM"):
        monkeypatch.delenv(name, raising=False)
    with running(anna := Node("Anna", tmp_path)):
        address = anna.run(*words).stdout.splitlines()[-1]
        assert "Set-Cookie" in get(CARLA, address).headers


def test_the_icons_tab_waits_for_its_user(monkeypatch: pytest.MonkeyPatch) -> None:
    opened: Queue[str] = Queue()
    monkeypatch.setattr("webbrowser.open", opened.put)
    with Tab(View("pkn is starting", "")):
        address = opened.get()
        assert get(BEN, address).status == 404
        assert get(OWN, address).status == 303


@pytest.mark.parametrize("host", ["127.0.0.1", "::ffff:127.0.0.1"])
def test_a_closed_connection_does_not_pass_as_roots(host: str) -> None:
    if ":" in host and not Path("/proc/net/tcp6").exists():
        pytest.skip("this kernel has no IPv6")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        server = listener.getsockname()
        with socket.create_connection((host, server[1])) as connection:
            client = ("127.0.0.1", connection.getsockname()[1])
            assert not system.foreign_account(client, server)
        assert system.foreign_account(client, server)
