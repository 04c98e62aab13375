"""A stand-in for the program tor, which every test finds first on its PATH. It never leaves loopback.

It has a control port, a SOCKS port and an onion. Its "network" is a folder with a file for each onion that is
online. `install` writes the program, which runs this file.
"""

from __future__ import annotations

import asyncio
import os
import sys
from contextlib import suppress
from pathlib import Path

from pkn_protocol.reach.onions import onion_name

NETWORK_VARIABLE = "PKN_TEST_TOR_NETWORK"


def install(folder: Path) -> None:
    """Write the program `tor` into a folder, which is also its network unless the variable names another."""
    words = f'"{sys.executable}" -P "{__file__}" "{folder}"'
    (folder / "tor.bat").write_text(f"@{words} %*\n")
    (folder / "tor").write_text(f'#!/bin/sh\nexec {words} "$@"\n')
    (folder / "tor").chmod(0o755)


def _write(path: Path, data: bytes) -> None:
    path.with_suffix(".new").write_bytes(data)
    path.with_suffix(".new").replace(path)


async def _copy(source: asyncio.StreamReader, sink: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        while data := await source.read(2**16):
            sink.write(data)
            await sink.drain()
    sink.close()


class _StandIn:
    def __init__(self, network: Path, options: dict[str, str]) -> None:
        self._network = network
        self._options = options
        self._cookie = os.urandom(32)
        self._socks_port = 0

    async def run(self) -> None:
        name = self._load_onion()
        socks = await asyncio.start_server(self._serve_socks, "127.0.0.1", 0)
        self._socks_port = socks.sockets[0].getsockname()[1]
        control = await asyncio.start_server(self._serve_control, "127.0.0.1", 0)
        _write(self._network / name, self._options["--HiddenServicePort"].rpartition(":")[2].encode())
        _write(Path(self._options["--CookieAuthFile"]), self._cookie)
        port_line = f"PORT=127.0.0.1:{control.sockets[0].getsockname()[1]}\n"
        _write(Path(self._options["--ControlPortWriteToFile"]), port_line.encode())
        await control.serve_forever()

    def _load_onion(self) -> str:
        hostname = Path(self._options["--HiddenServiceDir"], "hostname")
        if not hostname.exists():
            hostname.parent.mkdir(exist_ok=True)
            hostname.write_text(onion_name(os.urandom(32)) + "\n")
        return hostname.read_text().strip()

    async def _serve_control(self, commands: asyncio.StreamReader, replies: asyncio.StreamWriter) -> None:
        answers = {
            f"AUTHENTICATE {self._cookie.hex()}": "",
            "TAKEOWNERSHIP": "",
            "SETEVENTS STATUS_CLIENT": "",
            "GETINFO net/listeners/socks": f'250-net/listeners/socks="127.0.0.1:{self._socks_port}"\r\n',
            "GETINFO status/bootstrap-phase": "250-status/bootstrap-phase=NOTICE BOOTSTRAP PROGRESS=100\r\n",
        }
        with suppress(OSError):
            while command := (await commands.readline()).decode().strip():
                reply = f"{answers[command]}250 OK" if command in answers else "510 Unrecognized command"
                replies.write(f"{reply}\r\n".encode())
        os._exit(0)

    async def _serve_socks(self, source: asyncio.StreamReader, back: asyncio.StreamWriter) -> None:
        await source.readexactly((await source.readexactly(2))[1])
        back.write(b"\x05\x00")
        name = (await source.readexactly((await source.readexactly(5))[4])).decode()
        await source.readexactly(2)
        with (self._network / "dials").open("a") as dials:
            dials.write(f"{name}\n")
        try:
            port = int((self._network / name).read_text())
            answers, onward = await asyncio.open_connection("127.0.0.1", port)
        except OSError:
            back.write(b"\x05\x04\x00\x01" + bytes(6))
            back.close()
            return
        back.write(b"\x05\x00\x00\x01" + bytes(6))
        await asyncio.gather(_copy(source, onward), _copy(answers, back))


if __name__ == "__main__":
    network_folder = Path(os.environ.get(NETWORK_VARIABLE, sys.argv[1]))
    asyncio.run(_StandIn(network_folder, dict(zip(sys.argv[2::2], sys.argv[3::2], strict=True))).run())
