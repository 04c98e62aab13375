"""The three clients with routers that answer wrongly. A real router is in tests/e2e/network."""

import asyncio
import contextlib
import random
import socket
import sys
from collections.abc import AsyncIterator, Callable

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer
from async_upnp_client.const import HttpRequest

from pkn_system.gateways import (
    gateway_of_bsd,
    gateway_of_linux,
    gateway_of_windows,
    neighbours_of_macos,
    required_output,
    routers_of_bsd,
    routers_of_windows,
    with_hardware_addresses,
)
from pknd.network.port_mapping.datagrams import NatPmpClient, PcpClient
from pknd.network.port_mapping.router import Lease, MappingRefused, NoAnswer, RouterAddresses
from pknd.network.port_mapping.upnp import RouterRequester

HERE = RouterAddresses("127.0.0.1", "127.0.0.1")
NONCE = b"twelve bytes"


@contextlib.asynccontextmanager
async def router(answer: Callable[[bytes], bytes | None]) -> AsyncIterator[int]:
    loop = asyncio.get_running_loop()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as udp:
        udp.bind(("127.0.0.1", 0))

        def serve() -> None:
            request, sender = udp.recvfrom(2000)
            if (reply := answer(request)) is not None:
                udp.sendto(reply, sender)

        loop.add_reader(udp, serve)
        try:
            yield udp.getsockname()[1]
        finally:
            loop.remove_reader(udp)


def granted(request: bytes) -> bytes:
    return b"\x02\x81\0\0" + request[4:8] + bytes(16) + request[24:56] + bytes((203, 0, 113, 9))


async def test_a_lost_request_is_sent_again() -> None:
    heard = iter((False, True, True))
    async with router(lambda request: granted(request) if next(heard) else None) as port:
        assert await PcpClient(HERE, 7867, NONCE, port).open(7900) == Lease("203.0.113.9", 7900, 3600)


async def test_a_reply_to_another_request_is_not_believed() -> None:
    async with router(lambda request: granted(request).replace(NONCE, bytes(12))) as port:
        with pytest.raises(NoAnswer):
            await PcpClient(HERE, 7867, NONCE, port).open(7867)


async def test_an_older_protocol_is_told_from_a_refusal() -> None:
    async with router(lambda one: bytes((0, one[1] | 0x80, 0, 1 if one[0] else 2)) + bytes(4)) as port:
        with pytest.raises(NoAnswer):
            await PcpClient(HERE, 7867, NONCE, port).open(7867)
        with pytest.raises(MappingRefused):
            await NatPmpClient(HERE, 7867, port).open(7867)


async def test_any_reply_is_a_lease_or_one_of_two_errors() -> None:
    chance, outcomes = random.Random(1), set[type]()

    def answer(request: bytes) -> bytes:
        head = bytes((request[0], request[1] | 0x80, 0, chance.choice((0, 0, 1, 8))))
        return (head + chance.randbytes(20) + NONCE + chance.randbytes(40))[: chance.randrange(76)]

    async with router(answer) as port:
        for client in (PcpClient(HERE, 7867, NONCE, port), NatPmpClient(HERE, 7867, port)) * 100:
            try:
                outcomes.add(type(await client.open(7867)))
            except (NoAnswer, MappingRefused) as error:
                outcomes.add(type(error))
    assert outcomes == {Lease, NoAnswer, MappingRefused}


async def test_descriptions_are_bounded_and_come_from_the_router_alone() -> None:
    asked = []

    async def serve(request: web.BaseRequest) -> web.Response:
        asked.append(request.path)
        if request.path == "/moved":
            return web.Response(status=302, headers={"Location": "/elsewhere"})
        return web.Response(body=bytes(2**20))

    async with RawTestServer(serve) as server:

        async def get(router: str, path: str) -> int:
            request = HttpRequest("GET", str(server.make_url(path)), {}, None)
            return (await RouterRequester(router).async_http_request(request)).status_code

        with pytest.raises(NoAnswer, match="another computer"):
            await get("127.0.0.2", "/foreign")
        with pytest.raises(NoAnswer, match="too long"):
            await get("127.0.0.1", "/long")
        assert await get("127.0.0.1", "/moved") == 302
    assert asked == ["/long", "/moved"]


def test_the_router_is_that_of_the_best_default_route() -> None:
    table = (
        "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\n"
        "wlan0 00000000 0101A8C0 0003 0 0 600 00000000 0 0 0\n"
        "eth0 00000000 01B2A8C0 0003 0 0 100 00000000 0 0 0\n"
        "eth0 00B2A8C0 00000000 0001 0 0 0 00FFFFFF 0 0 0\n"
    )
    assert gateway_of_linux(table) == "192.168.178.1"
    assert gateway_of_linux(table.splitlines()[0]) is None
    assert gateway_of_bsd("destination: default\n    gateway: 10.0.0.1\n  interface: en0\n") == "10.0.0.1"
    assert gateway_of_bsd("destination: default\n  interface: utun3\n") is None
    rows = (
        "Auf Verbindung  10.8.0.2  5",
        "10.0.0.1  10.0.0.7  281",
        "192.168.1.1  192.168.1.7  35",
        "10.9.0.1  1",
    )
    assert gateway_of_windows("".join(f"   0.0.0.0   0.0.0.0  {row}\r\n" for row in rows)) == "192.168.1.1"


async def test_a_reply_does_not_swallow_a_cancellation() -> None:
    async with router(granted) as port:
        for turns in range(10):
            opening = asyncio.create_task(PcpClient(HERE, 7867, NONCE, port).open(7867))
            for _ in range(turns):
                await asyncio.sleep(0)
            was_running = opening.cancel()
            await asyncio.wait([opening])
            assert opening.cancelled() == was_running


@pytest.mark.parametrize(
    ("table", "hardware"),
    [
        (
            "10.0.0.11 0x1 0x2 02:00:00:00:00:0b * eth0\n10.0.0.1 0x1 0x2 02:fc:00:00:00:05 * eth0\n",
            "02:fc:00:00:00:05",
        ),
        ("10.0.0.1  0x1  0x0  00:00:00:00:00:00  *  eth0\n", ""),
        *(
            (f"? (10.0.0.1) at {shared} on en0\n", "")
            for shared in ("0:0:5e:0:1:1", "00-00-0c-07-ac-0a", "2:0:0:0:0:0")
        ),
        (
            neighbours_of_macos(
                "<dictionary> {\n  Router : 10.8.0.1\n}\n<dictionary> {\n"
                "  ARPResolvedHardwareAddress : 3c:a6:0f:00:20:05\n  ARPResolvedIPAddress : 10.0.0.1\n}\n"
            ),
            "3c:a6:f:0:20:5",
        ),
        ("? (10.0.0.1) at 2:fc:0:0:0:5 on en0 ifscope [ethernet]\n", "2:fc:0:0:0:5"),
        ("? (10.0.0.1) at (incomplete) on en0\n? (10.0.0.2) at 2:fc:0:0:0:5 on en0\n", ""),
        (
            "Schnittstelle: 10.0.0.7 --- 0x4\r\n  10.0.0.1   02-fc-00-00-00-05   dynamisch\r\n",
            "02-fc-00-00-00-05",
        ),
    ],
)
def test_a_routers_hardware_address_is_read_on_each_system(table: str, hardware: str) -> None:
    routes = "default   10.0.0.1   UGScg   en0\ndefault   link#17   UCSIg   utun3\n"
    assert with_hardware_addresses(routers_of_bsd(routes), table) == {"10.0.0.1": hardware}


def test_a_vpn_leaves_the_route_to_its_server() -> None:
    windows = "  0.0.0.0  0.0.0.0  10.8.0.1  10.8.0.6  5\n  198.51.100.7  255.255.255.255  192.168.1.1  192.168.1.23  25\n"  # noqa: E501
    bsd = "default  10.8.0.1  UGScg  utun4\n198.51.100.7/32  192.168.1.1  UGSc  en0\n10.8.0.1  10.8.0.6  UH  utun4\n"  # noqa: E501
    assert routers_of_windows(windows) == routers_of_bsd(bsd) == ["10.8.0.1", "192.168.1.1"]


@pytest.mark.parametrize("program", ["print('Routing tables'); raise SystemExit(1)", "pass"])
def test_unread_routes_do_not_pass_for_a_network_without_a_router(program: str) -> None:
    with pytest.raises(OSError, match=r"exit status 1|printed nothing"):
        required_output(sys.executable, "-c", program)
