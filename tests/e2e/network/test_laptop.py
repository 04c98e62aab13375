"""Laptops in an ordinary life: they meet, or the peer list says why not."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.harness import running, trust_each_other, wait_for
from tests.support.internet import Machine, internet
from tests.support.laptop_day import NO_CALLERS, LaptopDay, set_firewall
from tests.support.sizes import promised

pytestmark = [pytest.mark.slow, pytest.mark.needs("routers")]


def faults(machine: Machine) -> set[str]:
    return {alert["code"] for alert in machine.get("status")["alerts"] if alert["next"]}


@promised(20)
def test_a_laptop_meets_its_server_after_each_event_of_a_day(tmp_path: Path, seconds: float) -> None:
    with internet(tmp_path) as net:
        waits = LaptopDay(net).live()
    assert len(waits) == 5 and max(waits.values()) <= seconds, waits


def test_a_blocked_stranger_is_listed_and_a_blocked_friend_and_a_copied_home_are_faults(
    tmp_path: Path,
) -> None:
    closed = NO_CALLERS.replace("drop", "reject with tcp reset")
    with internet(tmp_path) as net:
        home = net.home()
        anna, bruno, copy = (net.laptop(name, home) for name in ("Anna", "Bruno", "Copy"))
        for machine in (anna, bruno, copy):
            machine.mdns = True
            set_firewall(machine, closed)
        with running(anna, bruno):
            wait_for("the stranger", lambda: bool(anna.get("peers")["unreached"]))
            assert f"{bruno.host}:7867 (mdns) failed" in anna.run("peers").stderr and not faults(anna)
            set_firewall(bruno, "")
            anna.dial(bruno)
            anna.trust(bruno)
            bruno.stop()
            wait_for("his absence", lambda: bool(anna.peer(bruno)["problem"]))
            assert not faults(anna)
            shutil.copytree(bruno.home, copy.home, dirs_exist_ok=True)
            set_firewall(bruno, closed)
            bruno.start()
            wait_for("the fault", lambda: faults(anna) == {"blocked-neighbour"})
            with running(copy):
                wait_for("the twin", lambda: "copied-home" in faults(bruno) & faults(copy))
            wait_for("its end", lambda: "copied-home" not in faults(bruno))


def test_a_daemon_waits_for_the_address_of_its_setting_and_names_each_failure(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        server, anna = net.server("Server"), net.server("Anna")
        server.listen, server.host = "", "203.0.113.77"
        server.home.mkdir(0o700, parents=True)
        (server.home / "config.toml").write_text(f'listen = "{server.host}:7867"', encoding="utf-8")
        with running(server, anna):
            assert faults(server) == {"listen-absent"} and server.get("status")["listen"] == []
            server.namespace.ip(f"address add {server.host}/24 dev wan")
            for address, advice in {
                "nas.invalid": "spelling",
                f"{server.host}:7000": "start pkn there",
                "198.51.100.1": "that network or VPN",
            }.items():
                assert advice in anna.run("connect", address).stderr
            anna.namespace.ip("route add prohibit 198.51.100.1")
            assert "denies" in anna.run("connect", "198.51.100.1").stderr
            wait_for("the listener", lambda: not faults(server))
            server.trust(anna)
            anna.dial(server)


@pytest.mark.parametrize("mdns", [True, False])
def test_a_lost_network_is_told_and_is_no_fault(tmp_path: Path, mdns: bool) -> None:
    with internet(tmp_path) as net:
        anna = net.laptop("Anna", home := net.home())
        anna.mdns = mdns
        anna.namespace.ip("address flush dev eth")
        with running(anna):
            wait_for("the alert", lambda: "is in no network" in anna.run("peers").stderr)
            assert not faults(anna)
            net.move(anna, home)
            wait_for("its end", lambda: not anna.get("peers")["alerts"])
            anna.namespace.ip("address flush dev eth")
            wait_for("its return", lambda: "is in no network" in anna.run("doctor").stdout)


def test_a_denied_local_network_is_told_without_mdns_once_a_dial_has_failed(tmp_path: Path) -> None:
    with internet(tmp_path) as net, running(anna := net.laptop("Anna", net.home())):
        # macOS refuses multicast, and says that a neighbour has no route.
        set_firewall(anna, "chain o { type filter hook output priority 0; ip daddr 224.0.0.251 drop; }")
        anna.namespace.ip("route add unreachable 192.168.1.77")
        assert not faults(anna)
        assert "Local Network" in anna.run("connect", "192.168.1.77").stderr
        assert faults(anna) == {"local-network"}
        set_firewall(anna, "")
        assert not faults(anna)


def diagnosis(machine: Machine) -> str | None:
    return (machine.get("peers")["diagnosis"] or {}).get("code")


def test_a_taken_mdns_port_is_named_and_used_once_it_is_free(tmp_path: Path) -> None:
    holder = (
        "import socket; port = socket.socket(type=socket.SOCK_DGRAM); port.bind(('', 5353));"
        " print(flush=True); input()"
    )
    with internet(tmp_path) as net:
        home = net.home()
        anna, bruno = net.laptop("Anna", home), net.laptop("Bruno", home)
        anna.mdns = bruno.mdns = True
        command = [*anna.namespace.prefix, sys.executable, "-c", holder]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as other_program:
            assert other_program.stdout and other_program.stdout.readline()
            with running(anna, bruno):
                wait_for("the cause", lambda: diagnosis(anna) == "mdns-failed")
                assert "5353" in anna.run("doctor").stdout
                other_program.communicate(b"\n")
                wait_for("the meeting", lambda: anna.online() == 1, seconds=30)
                wait_for("the end of the alert", lambda: not faults(anna))


def test_the_own_firewall_is_named_by_each_command(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        anna = net.laptop("Anna", net.home())
        anna.mdns = True
        set_firewall(anna, "chain i { type filter hook input priority 0; udp dport 5353 drop; }")
        with running(anna):
            wait_for("the cause", lambda: diagnosis(anna) == "own-firewall")
            for command in ("peers", "status", "doctor"):
                done = anna.run(command)
                told = " ".join((done.stdout + done.stderr).split())
                assert "this computer's firewall" in told and "your router" not in told, command


def test_a_returning_cable_is_noticed_although_the_address_stayed(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        home = net.home()
        anna = net.laptop("Anna", home)
        port = f"port{anna.host.rpartition('.')[2]}"
        bruno = net.laptop("Bruno", home)
        anna.mdns = bruno.mdns = True
        home.namespace.ip(f"link set {port} down")
        with running(anna, bruno):
            wait_for("the lost link", lambda: diagnosis(anna) == "no-network")
            home.namespace.ip(f"link set {port} up")
            # Her first start was in no network, so she has chosen none.
            wait_for("the count", lambda: anna.get("peers")["unknown_nearby"] == 1, seconds=30)
            anna.pkn("visible", "on")
            wait_for("the meeting", lambda: anna.online() == 1, seconds=30)


@pytest.mark.long
def test_a_link_that_loses_large_packets_is_named(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        home = net.home()
        anna, bruno = net.laptop("Anna", home), net.laptop("Bruno", home)
        with running(anna, bruno):
            anna.dial(bruno)
            trust_each_other(anna, bruno)
            wait_for("the first match", lambda: anna.peer(bruno)["in_step"])
            anna.namespace.ip("link set eth gso_max_segs 1")
            set_firewall(bruno, "chain i { type filter hook input priority 0; meta length > 1400 drop; }")
            anna.publish(os.urandom(12_000).hex(" ", 4), "--to", "trusted")
            # The alert names it if TLS gets through, and the peer's row if not.
            wait_for("the cause", lambda: "large packets" in str(anna.get("peers")), seconds=120)
            set_firewall(bruno, "")
            wait_for("its end", lambda: anna.peer(bruno)["in_step"] and not faults(anna), seconds=120)
