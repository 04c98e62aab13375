"""Peers are dialled through an HTTP proxy. Only that proxy knows where `anna.example` is."""

from __future__ import annotations

import asyncio
import random
import socket
from base64 import b64encode
from contextlib import closing, suppress
from dataclasses import replace

import pytest

from pkn_protocol.control.circles import CircleRequest
from pkn_protocol.control.devices import InviteDeviceRequest
from pkn_protocol.control.invitations import InviteRequest, JoinRequest
from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.people import ConnectRequest
from pkn_protocol.invitations.invitation import Address
from pkn_protocol.invitations.text import read_invitation, write_invitation
from pknd.base.errors import DomainError
from pknd.base.tasks import Tasks
from pknd.network.channel.tunnels import find_tunnel
from pknd.storage.config.settings import build_config
from tests.support.inside import Inside
from tests.support.machines import join, until_read
from tests.support.page import anna as anna

NAME = "anna.example"


class Proxy:
    """A CONNECT proxy with a password. It leads every name to loopback."""

    def __init__(self):
        self.address, self.carried = "", 0

    @property
    def url(self):
        return f"http://ada:s%40cret@{self.address}"

    async def serve(self, reader, writer):
        with closing(writer):
            head = await reader.readuntil(b"\r\n\r\n")
            if b"Proxy-Authorization: Basic " + b64encode(b"ada:s@cret") not in head:
                writer.write(b"HTTP/1.1 407 Proxy Authentication Required\r\n\r\n")
                return
            back, onward = await asyncio.open_connection("127.0.0.1", int(head.split()[1].split(b":")[1]))
            writer.write(b"HTTP/1.0 200 Connection established\r\n\r\n")
            await asyncio.gather(self._carry(reader, onward), self._carry(back, writer))

    async def _carry(self, reader, writer):
        with closing(writer), suppress(OSError):
            while data := await reader.read(65536):
                self.carried += len(data)
                writer.write(data)
                await writer.drain()


@pytest.fixture(autouse=True)
def dns(monkeypatch):
    """The answers to the next lookups of names. No question leaves this machine."""
    answers: list[str | None] = []
    real = socket.getaddrinfo

    def look_up(host, *more, **named):
        if host != "127.0.0.1" and not (host := answers and answers.pop(0)):
            raise socket.gaierror(socket.EAI_NONAME, "unknown")
        return real(host, *more, **named)

    monkeypatch.setattr(socket, "getaddrinfo", look_up)
    return answers


@pytest.fixture
async def proxy():
    proxy, tasks = Proxy(), Tasks()
    async with await asyncio.start_server(
        lambda *ends: tasks.begin(proxy.serve(*ends)), "127.0.0.1"
    ) as server:
        proxy.address = f"127.0.0.1:{server.sockets[0].getsockname()[1]}"
        yield proxy
        await tasks.stop()


def by_name(inviter, made):
    address = Address(NAME, inviter.daemon.network.channel.port)
    return write_invitation(replace(read_invitation(made.invitation), addresses=(address,)))


async def link(anna):
    await anna.daemon.social.circles.create("aero", CircleRequest())
    return JoinRequest(
        by_name(anna, await anna.daemon.network.invitations.invite(InviteRequest(circle="aero")))
    )


async def test_joining_records_and_files_go_through_the_proxy(anna, proxy, tmp_path):
    bruno, invitation = Inside("Bruno", tmp_path), await link(anna)
    (path := tmp_path / "film.bin").write_bytes(random.Random(1).randbytes(1_200_000))
    await anna.daemon.library.items.publish(PublishRequest(path=str(path), title="Film", audience="aero"))
    async with bruno.running() as daemon:
        shown = (await bruno.config.set("proxy", proxy.url)).value
        # A script saves the value, and sets it again later.
        await bruno.config.set("proxy", "off")
        await bruno.config.set("proxy", shown)
        assert (await daemon.network.joins.join(invitation)).circle
        await until_read(bruno, "Film")
        assert proxy.carried > 1_200_000


@pytest.mark.slow
async def test_a_further_machine_joins_through_the_proxy_of_the_environment(
    anna, proxy, tmp_path, monkeypatch
):
    monkeypatch.setenv("https_proxy", proxy.url)
    made = await anna.daemon.network.device_invitations.invite_device(InviteDeviceRequest())
    await join(Inside("Desk", tmp_path), anna, by_name(anna, made))
    assert proxy.carried


@pytest.mark.slow
async def test_a_failure_names_the_proxy_and_a_direct_way_still_works(anna, proxy, dns, tmp_path):
    bruno, request = Inside("Bruno", tmp_path), ConnectRequest(f"{NAME}:{anna.daemon.network.channel.port}")
    async with bruno.running() as daemon:
        with pytest.raises(DomainError, match=r"socks5://ada:\*\*\*@"):
            await bruno.config.set("proxy", f"socks5://ada:hunter2@{proxy.address}")
        await bruno.config.set("proxy", f"http://ada:hunter2@{proxy.address}")
        with pytest.raises(DomainError, match=f"the proxy {proxy.address} refuses the user name"):
            await daemon.network.directory.connect(request)
        joining = await daemon.network.joins.join(await link(anna))
        assert f"the proxy {proxy.address}" in str(joining) and "hunter2" not in str(joining)
        await daemon.network.joins.give_up(joining.number)
        with socket.create_server(("127.0.0.1", 0)) as silent:
            await bruno.config.set("proxy", f"127.0.0.1:{silent.getsockname()[1]}")
            dns += [None, "127.0.0.1"]
            assert (await daemon.network.directory.connect(request)).state == "online"


async def test_local_and_excepted_addresses_stay_direct(dns, monkeypatch):
    monkeypatch.setenv("no_proxy", ".near.example")
    config = build_config({"proxy": "127.0.0.1:3128", "intranet": "firm.example"})
    local = ("127.0.0.1", "192.168.1.5", "100.64.0.7", "fe80::1%2", "desk", "desk.local", "a.firm.example")
    for host in (*local, "a.near.example", "a.example\r\nX: y"):
        assert await find_tunnel(lambda: config, host, 7867) is None, host
    for host in (NAME, "203.0.113.5", "2001:db8::1"):
        assert await find_tunnel(lambda: config, host, 7867), host
    dns.append("10.0.0.7")
    assert await find_tunnel(lambda: config, NAME, 7867) is None
