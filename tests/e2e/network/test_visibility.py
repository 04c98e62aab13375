"""Strangers see a user only in networks that she chose. All homes here have the same addresses."""

import re
import socket
import sqlite3
import sys
import time
from collections import defaultdict
from contextlib import closing
from pathlib import Path

import pytest

from pkn_protocol.records.ids import parse_did_key
from pknd.storage.home import Home
from pknd.storage.store.social.recovery import own_recovery_records
from tests.conftest import REPOSITORY
from tests.support.backups import replace_disk
from tests.support.harness import running, wait_for
from tests.support.internet import Internet, Machine, Site, internet
from tests.support.released import BRIDGE, ReleasedNode

pytestmark = [pytest.mark.slow, pytest.mark.needs("routers")]

_BROWSER = """
import re, ssl, sys, urllib.request as web
entrance, path, *form = sys.argv[1:]
site = "/".join(entrance.split("/")[:3])
tls = web.HTTPSHandler(context=ssl._create_unverified_context())
browser = web.build_opener(web.ProxyHandler({}), web.HTTPCookieProcessor(), tls)
browser.open(entrance).read()
page = browser.open(site + path).read().decode()
if form:
    token = re.search('name="token" value="([^"]+)"', page)
    fields = f"token={token[1] if token else ''}&{form[1]}".encode()
    page = browser.open(web.Request(site + form[0], fields, {"Origin": site})).read().decode()
print(page)
"""


def browse(machine: Machine, path: str, *form: str) -> str:
    """Open a view, and perhaps send a form from it, given by its address and its encoded fields."""
    entrance = machine.pkn("web", "--no-browser")["url"]
    return machine.namespace.run(sys.executable, "-c", _BROWSER, entrance, path, *form)


def laptop(net: Internet, name: str, home: Site) -> Machine:
    machine = net.laptop(name, home)
    machine.mdns = True
    return machine


def received(stranger: Machine, host: str, *claims: str) -> dict[str, bytes]:
    """Let a stranger try each way to a daemon, and return all that he gets, by way."""
    script = str(REPOSITORY / "tests/support/stranger.py")
    recording: dict[str, bytes] = defaultdict(bytes)
    for line in stranger.namespace.run(
        sys.executable, "-P", script, stranger.host, host, *claims
    ).splitlines():
        way, _, data = line.partition(" ")
        recording[way] += bytes.fromhex(data)
    return recording


def await_note(reader: Machine, title: str) -> None:
    wait_for(f"{reader.name} to get {title}", lambda: title in reader.titles(title, "--local"))


def marks_of(person: Machine) -> tuple[bytes, ...]:
    return person.name.encode(), parse_did_key(person.id), person.id.encode()


def has_any(marks: tuple[bytes, ...], stranger: Machine, recording: dict[str, bytes]) -> bool:
    """Tell whether a recording, or the home of the stranger's daemon, has one of a person's marks."""
    return any(mark in b"".join(recording.values()) or stranger.files_with(mark) for mark in marks)


def test_all_that_a_stranger_receives(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        home, cafe = net.home(), net.home()
        anna, bea = laptop(net, "Annabelle", home), laptop(net, "Beatrice", home)
        sam, scanner = laptop(net, "Sam", cafe), net.server("Scanner")
        anna.namespace.ip("link add vpn up type bridge", "address add 10.8.0.77/24 dev vpn")
        home.route(forward_to=anna.host)
        with running(anna, sam, scanner):
            with running(bea):
                bea.pkn("join", anna.pkn("invite")["invitation"])
                bea.publish("# Swifts", "--to", "public")
                wait_for("Bea's note", lambda: anna.titles("swifts", "--local") == ["Swifts"])
                hers, friends = marks_of(anna), marks_of(bea)
                friend = parse_did_key(bea.id).hex()
                claims = (f"{friend}:", f"{friend}:{bea.pkn('id')['device']}")
            anna.publish("# Swallows and swifts", "--to", "public")
            anna.pkn("team", "new", "aero")
            anna.pkn("invite", "--team", "aero")
            anna.pkn("invite")
            anna.pkn("web", "--phone")

            assert "ask its owner for an invitation" in scanner.run("connect", home.address).stderr
            recording = received(scanner, home.address, *claims)
            assert recording["channel"]
            assert not has_any(hers, scanner, recording) and not has_any(friends, scanner, recording)

            net.move(anna, cafe)
            wait_for("the count", lambda: anna.get("peers")["unknown_nearby"] == 1)
            wait_for("the refusal", lambda: sam.get("peers")["silent_nearby"] == 1)
            recording = received(sam, anna.host, *claims)
            assert socket.inet_aton(anna.host) in recording["mdns"]
            assert socket.inet_aton("10.8.0.77") not in recording["mdns"]
            assert recording["channel"] and not recording["phones"]
            assert not has_any(hers, sam, recording) and not has_any(friends, sam, recording)

            anna.pkn("visible", "on")
            wait_for("her note", lambda: "Swallows and swifts" in sam.titles("swifts", "--everyone"))
            recording = received(sam, anna.host)
            assert recording["phones"] and has_any(hers, sam, recording)
            assert not has_any(friends, sam, recording)


@pytest.mark.needs("release")
def test_a_newcomer_meets_an_old_home_and_an_upgraded_one_in_their_office(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        office, cafe = net.home(), net.home()
        anna, olga, nina = (laptop(net, name, office) for name in ("Anna", "Olga", "Nina"))
        with running(old := ReleasedNode("Olga", tmp_path, BRIDGE)):
            old.pkn("config", "set", "hidden", "false")
        with running(anna):
            assert "in this network (192.168.1.0/24), and in no other" in anna.run("up").stderr
            assert "Strangers can see your name in this network" in browse(anna, "/")
            assert "Strangers can see your name" not in browse(anna, "/", "/machine/defaults", "done=")
        net.move(anna, cafe)
        with running(anna):
            assert [(n["here"], bool(n["chosen"])) for n in anna.pkn("visible")["networks"]] == [
                (True, False),
                (False, True),
            ]
        net.move(anna, office)
        with running(anna, olga, nina):
            wait_for("Nina to meet Anna", lambda: nina.online() == 1)
            wait_for("the refusal", lambda: nina.get("peers")["silent_nearby"] == 1)
            assert "an owner can invite you, or run pkn visible on" in nina.run("peers").stderr
            assert "Not answering strangers: 1 computer" in browse(nina, "/people")
            assert olga.pkn("config", "get", "hidden")["value"] == "automatic"
            wait_for("the count", lambda: olga.get("peers")["unknown_nearby"] == 2)
            assert "2 unknown computers are in this network" in olga.run("peers").stderr
            assert "if it is yours" in olga.run("up").stderr
            assert "Is the network 192.168.1.0/24 yours" in browse(olga, "/")

            [network] = re.findall(r'name="on" value="(\w+)"', browse(olga, "/people"))
            browse(olga, "/people", "/visibility", f"on={network}")
            wait_for("all to meet", lambda: nina.online() == olga.online() == 2)
            assert "Is the network 192.168.1.0/24 yours" not in browse(olga, "/")
            assert "Stop being visible" in browse(olga, "/machine")

            browse(olga, "/machine", "/visibility", f"off={network}")
            wait_for("the strangers to go", lambda: olga.online() == 0)
            assert not olga.pkn("status")["asks_network"]
            assert "is not in the network" in olga.run("visible", "on", "10.0.0.0/8").stderr
            browse(olga, "/machine", "/machine", "hidden=false&mdns=true")
            wait_for("the strangers to come back", lambda: olga.online() == 2)
            assert "visible automatic` lets you choose" in olga.run("visible", "off").stderr


def test_friends_colleagues_and_a_guest_meet_in_a_cafe(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        home, cafe = net.home(), net.home()
        anna, bea, carla = (laptop(net, name, home) for name in ("Anna", "Bea", "Carla"))
        guest = laptop(net, "Gus", net.home())
        with running(anna, guest):
            anna.pkn("team", "new", "aero")
            # The two colleagues hear of each other, but are never on together.
            for colleague in (bea, carla):
                with running(colleague):
                    colleague.pkn("join", anna.pkn("invite", "--team", "aero")["invitation"])
                    colleague.publish(f"# {colleague.name}", "--to", "aero")
                    await_note(anna, colleague.name)
                    await_note(colleague, "Bea")
            with running(bea):
                await_note(bea, "Carla")
            invitation = anna.pkn("invite")["invitation"]
            for machine in (anna, guest):
                net.move(machine, cafe)
            guest.run("join", invitation)
            wait_for("the guest to join", lambda: guest.peer(anna).get("trust") == "trusted")
            for machine in (anna, guest):
                net.move(machine, cafe)  # New addresses, which only mDNS tells.
            anna.publish("# Swifts")
            await_note(guest, "Swifts")
        for machine in (bea, carla):
            net.move(machine, cafe)
        with running(bea, carla):
            wait_for("the colleagues to meet", lambda: bea.online() == carla.online() == 1)


def test_a_team_sets_up_its_server_and_a_guest_joins_from_the_internet(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        server = net.server("Server")
        bruno, gus = net.laptop("Bruno", net.home()), net.laptop("Gus", net.home())
        # The installation has left it running with the defaults, as on a campus.
        server.mdns = True
        server.namespace.ip("route add default via 203.0.113.2")
        with running(server, bruno, gus):
            assert server.pkn("visible")["networks"][0]["chosen"]
            server.set("helper", "true")
            server.set("public_address", server.host)
            assert not any(network["chosen"] for network in server.pkn("visible")["networks"])
            bruno.pkn("team", "new", "aero")
            bruno.publish("# Handbook", "--to", "aero")
            assert (
                "not connected yet"
                in server.run("join", bruno.pkn("invite", "--team", "aero")["invitation"]).stderr
            )
            bruno.pkn("connect", server.host)
            wait_for("the server to join", lambda: server.titles("handbook", "--local") == ["Handbook"])
            bruno.pkn("team", "admin", "aero", "Server")
            wait_for("its new role", lambda: server.run("invite", "--team", "aero").returncode == 0)
            assert bruno.peer(server)["trust"] == server.peer(bruno)["trust"] == "none"
            bruno.stop()
            assert gus.pkn("join", server.pkn("invite", "--team", "aero")["invitation"])["state"] == "joined"
            wait_for("the handbook", lambda: gus.titles("handbook", "--local") == ["Handbook"])


def test_an_introducer_stays_nameless_to_the_guest_of_his_friend(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        hugo, anna = net.server("Hugolin"), net.laptop("Anna", net.home())
        gus = net.laptop("Gus", net.home(random_ports=True))
        with running(hugo, anna, gus):
            anna.pkn("join", hugo.pkn("invite")["invitation"])
            hugo.publish("# Swifts", "--to", "public")
            anna.pkn("team", "new", "aero")
            anna.publish("# Handbook", "--to", "aero")
            wait_for("Hugo's consent", lambda: anna.get("status")["reach"]["state"] == "introduced")
            assert gus.pkn("join", anna.pkn("invite", "--team", "aero")["invitation"])["state"] == "joined"
            await_note(gus, "Handbook")
            anna.wait_for_way(gus, "relayed")
            assert "ask its owner for an invitation" in gus.run("connect", hugo.host).stderr
            assert not gus.titles("swifts", "--everyone")
            assert not has_any(marks_of(hugo), gus, {})
            assert [peer["name"] for peer in gus.get("peers")["peers"]] == ["Anna"]
            assert not hugo.peer(gus)

            hugo.pkn("join", anna.pkn("invite", "--team", "aero")["invitation"])
            wait_for("the colleagues to meet", lambda: gus.peer(hugo).get("state") == "online")


def test_a_recovered_server_gives_nothing_to_a_stranger_who_has_its_key(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        hugo = net.server("Hugolin")
        anna, sam = net.laptop("Anna", net.home()), net.laptop("Sam", net.home())
        with running(hugo, anna):
            anna.pkn("join", hugo.pkn("invite")["invitation"])
            joined_at = time.time() * 1000
            hugo.publish("# Swifts", "--to", "public")
            await_note(anna, "Swifts")
            wait_for("his recovery record", lambda: recovery_time(anna, hugo) > joined_at)
            key = hugo.id
        replace_disk(hugo)
        with running(hugo, sam):
            sam.pkn("connect", hugo.host, key)
            with running(anna):
                anna.pkn("connect", hugo.host, key)
                wait_for("his friend", lambda: hugo.peer(anna).get("trust") == "trusted")
                await_note(hugo, "Swifts")
            assert not sam.titles("swifts", "--everyone")
            assert not sam.files_with(b"Hugolin") and not sam.files_with(b"Swifts")


def recovery_time(holder: Machine, person: Machine) -> int:
    with closing(sqlite3.connect(f"file:{Home(holder.home).database}?mode=ro", uri=True)) as db:
        return max((record.time for record in own_recovery_records(db, parse_did_key(person.id))), default=0)


def test_a_paired_phone_is_answered_only_in_its_network(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        home, cafe = net.home(), net.home()
        anna, phone, sam = net.laptop("Anna", home), net.laptop("Phone", home), net.laptop("Sam", cafe)
        with running(anna):
            anna.pkn("visible", "off")
            url = anna.pkn("web", "--phone")["url"]
            path = url[url.index("/pair/") :]
            phone.namespace.run(sys.executable, "-c", _BROWSER, url, path, path, "name=Phone")
            assert received(phone, anna.host)["phones"]
            anna.set("outer_address", "https://laptop.vpn.example:7869")
        address = anna.host
        net.move(anna, cafe)
        anna.namespace.ip(f"address add {address}/24 dev eth")
        with running(anna):
            recording = received(sam, address)
            assert recording["certificate"] and not recording["phones"]
        net.move(anna, home)
        with running(anna):
            assert received(phone, anna.host)["phones"]


def test_a_waiting_team_link_shows_no_name_to_whoever_has_its_address_in_a_cafe(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        home, cafe = net.home(), net.home()
        anna, guest, sam = net.laptop("Anna", home), net.laptop("Gustav", home), net.laptop("Sam", cafe)
        with running(anna, guest):
            anna.pkn("team", "new", "aero")
            link = anna.pkn("invite", "--team", "aero")["invitation"]
        net.move(guest, cafe)
        sam.namespace.ip(f"address add {anna.host}/24 dev eth")
        with running(guest, sam):
            assert "the pkn of another person answers" in guest.run("join", link).stderr
            assert not guest.online() and not sam.files_with(b"Gustav")


def test_no_network_is_chosen_beside_the_one_that_she_means(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        anna = net.laptop("Anna", net.home())

        def chosen() -> dict[str, bool]:
            networks = anna.get("visibility")["networks"]
            return {network["addresses"]: network["temporary"] for network in networks if network["chosen"]}

        with running(anna):
            assert chosen() == {"192.168.1.0/24": False}
            anna.set("public_address", "pkn.example.org")
            assert not chosen()
            anna.namespace.ip(
                "link add second up type veth peer name far",
                "link set far up",
                "address add 10.8.0.77/24 dev second",
                "route add default via 10.8.0.1 metric 50",
            )
            assert "is in several networks" in anna.run("visible", "on").stderr
            assert not chosen()
            assert "only until this computer sleeps" in anna.run("visible", "on", "10.8.0.0/24").stderr
            assert chosen() == {"10.8.0.0/24": True}
            assert "only until this computer sleeps" in browse(anna, "/machine")


def chosen_ranges(machine: Machine) -> list[str]:
    networks = machine.get("visibility")["networks"]
    return [network["addresses"] for network in networks if network["chosen"] and network["here"]]


def test_a_vpn_is_not_chosen_and_her_home_stays_chosen_beside_it(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        anna = net.laptop("Anna", net.home())
        anna.namespace.ip(
            "link add tun0 up type veth peer name far",
            "link set far up",
            "address add 10.8.0.77/24 dev tun0",
            "route add 198.51.100.7 via 192.168.1.1",
            "route replace default via 10.8.0.1",
        )
        with running(anna):
            anna.pkn("visible", "on")
            assert chosen_ranges(anna) == ["192.168.1.0/24"]
        anna.namespace.ip(
            "link delete tun0", "route delete 198.51.100.7", "route add default via 192.168.1.1"
        )
        with running(anna):
            assert chosen_ranges(anna) == ["192.168.1.0/24"]


def test_two_offices_with_one_router_address_are_two_networks(tmp_path: Path) -> None:
    with internet(tmp_path) as net:
        first, second = net.home(), net.home()
        for office in first, second:
            office.namespace.ip("link set lan address 00:00:5e:00:01:01")
        anna = net.laptop("Anna", first)
        with running(anna):
            assert chosen_ranges(anna) == ["192.168.1.0/24"]
        net.move(anna, second)
        with running(anna):
            assert not chosen_ranges(anna)
            assert "you are hidden in 192.168.1.0/24" in " ".join(anna.run("peers").stderr.split())
