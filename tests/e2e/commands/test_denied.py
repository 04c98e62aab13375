"""Doctor names what the system denies the daemon."""

import json
import os
import shutil
import subprocess
import sys

import pytest

from tests.support.harness import Node, running, wait_for
from tests.support.lan import HostNode, ip, local_network

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("imports_for_friends")]


def cures(node):
    checks = json.loads(node.run("doctor", "--json").stdout)["checks"]
    return {one["check"]: one["next"] for one in checks if not one["ok"]}


@pytest.mark.needs("routers")
def test_a_denied_local_network(tmp_path):
    with (
        local_network() as lan,
        running(anna := HostNode("Anna", tmp_path, lan.host(lan.bridge(), "10.9.0.2"))),
    ):
        assert "local-network" not in cures(anna)
        rule = "add table ip t; add chain ip t c { type filter hook output priority 0; policy drop; }"
        ip("netns", "exec", anna.host.name, "nft", rule)
        assert "Local Network" in cures(anna)["local-network"]


@pytest.mark.skipif(not shutil.which("setpriv"), reason="there is no setpriv")
def test_a_denied_folder_is_not_called_missing(tmp_path):
    anna, notes = Node("Anna", tmp_path), tmp_path / "notes"
    notes.mkdir()
    (notes / "one.md").write_text("# One")
    with running(anna):
        anna.pkn("follow", str(notes), "--yes")
    notes.chmod(0)
    # Root would read it all the same.
    plain = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"] if os.geteuid() == 0 else []
    daemon = [*plain, sys.executable, "-m", "pknd", "--listen", "127.0.0.1:0", "--no-mdns"]
    anna.process = subprocess.Popen(daemon, env=anna.environment, stderr=subprocess.DEVNULL)
    try:
        wait_for(
            "the alert", lambda: anna.answers() and "Files & Folders" in cures(anna).get("folder-denied", "")
        )
        assert anna.titles("one") == ["One"]
    finally:
        anna.stop()
        notes.chmod(0o700)
