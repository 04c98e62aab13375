"""A daemon that nobody sits beside."""

from __future__ import annotations

import os
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import aiohttp
import pytest

from pknd.storage.home import Home
from tests.support.harness import Node
from tests.support.inside import Inside


@pytest.mark.slow
@pytest.mark.needs("posix")
def test_a_new_volume_a_failed_start_a_hangup_and_a_lost_socket(tmp_path: Path) -> None:
    node = Node("Server", tmp_path)
    (node.home / "lost+found").mkdir(parents=True)
    node.home.chmod(0o755)
    up = ("up", "--name", "Server", "--no-mdns", "--listen")
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = str(taken.getsockname()[1])
        assert node.run(*up, f"127.0.0.1:{port}").returncode == 1
    assert port in node.run("doctor").stdout
    try:
        os.kill(node.pkn(*up, "127.0.0.1:0")["pid"], signal.SIGHUP)
        assert node.run("doctor").returncode == 0
        Home(node.home).socket.unlink()
    finally:
        assert node.pkn("down")["stopped"]
    assert "gave up" not in node.run("doctor").stdout


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="there is no systemd-analyze")
def test_systemd_accepts_the_system_unit(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    from pkn_cli.service import manager

    node = Node("Server", tmp_path / "a 5% $x")
    node.home.mkdir(parents=True)
    (file := tmp_path / "pknd.service").write_text(node.run("service", "unit").stdout)
    checked = subprocess.run(["systemd-analyze", "verify", file], capture_output=True, text=True, check=False)
    assert checked.returncode == 0 and "pknd.service" not in checked.stderr, checked.stderr
    monkeypatch.setattr(manager, "_SYSTEM_UNITS", tmp_path)
    assert manager.system_unit_of(node.home.resolve()) and not manager.system_unit_of(node.home.parent)


async def test_a_tunnel_on_another_port_has_its_own_cookie_and_origin(tmp_path: Path) -> None:
    jar, tunnel = aiohttp.CookieJar(unsafe=True), "localhost:9000"
    async with (
        Inside("Server", tmp_path).running() as daemon,
        aiohttp.ClientSession(cookie_jar=jar, headers={"Host": tunnel}) as session,
    ):
        invitation = await daemon.faces.browser.open()
        site = invitation.partition("/enter/")[0]

        async def status(url: str, **headers: str) -> int:
            async with session.get(url, headers=headers, allow_redirects=False) as answer:
                return answer.status

        assert await status(site) == 403
        await status(invitation)
        assert [cookie.key for cookie in jar] == ["pkn-9000"]
        assert await status(site, Origin=f"http://{tunnel}") == 200
        # At the browser's end, the daemon's own port belongs to another program.
        assert await status(site, Origin=site) == 403
