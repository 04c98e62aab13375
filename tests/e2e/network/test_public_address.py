"""Addresses that an invitation or a server's setting gives."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle


def origins(node: InsideNode, peer: str) -> dict[str, str]:
    return {entry["address"]: entry["origin"] for entry in node.pkn("peers", peer)["address_book"]}


@pytest.mark.slow
def test_members_keep_a_servers_addresses_and_pass_its_name_on_in_links(tmp_path: Path) -> None:
    server, dora, sam = (InsideNode(name, tmp_path) for name in ("Server", "Dora", "Sam"))
    with running(server, dora, sam):
        port = server.address.rpartition(":")[2]
        given, public = f"127.0.0.2:{port}", f"localhost:{port}"
        dora.connect(server)
        sam.connect(server)
        server.pkn("team", "new", "aero")
        dora.pkn("join", server.pkn("invite", "--team", "aero", "--address", given)["invitation"])
        server.pkn("team", "admin", "aero", dora.id)
        for bad in ("https://nas", "nas:22", "nas:0", "a b", "a@nas", "0.0.0.0", "n" * 35):
            assert server.run("config", "set", "public_address", bad).returncode
        server.pkn("config", "set", "public_address", public)
        settle()
        assert server.pkn("invite")["addresses"][0] == public
        assert public not in origins(sam, "Server")
        expected = {server.address: "manual", given: "invitation", public: "public"}
        server.stop()
        dora.stop()
        dora.start()
        settle()
        assert origins(dora, "Server") == expected
        assert dora.run("peers", "Server").stdout.count("connection refused; start pkn there") >= 2
        assert dora.pkn("invite", "--team", "aero")["addresses"][0] == public
        server.start()
        server.pkn("config", "unset", "public_address")
        dora.connect(server)
        settle()
        assert public not in origins(dora, "Server")
