"""Searching and fetching where a round trip takes seconds."""

from __future__ import annotations

import asyncio
import os
from contextlib import contextmanager, suppress
from dataclasses import replace
from itertools import pairwise
from typing import Any

import pytest

from pkn_protocol.invitations.invitation import Address
from pkn_protocol.invitations.text import read_invitation, write_invitation
from tests.support.chain import publish, without_leads
from tests.support.harness import running, trust_each_other
from tests.support.inside_node import Background, InsideNode, settle
from tests.support.site import stop_accepting

pytestmark = pytest.mark.slow

FOUR_PINGS_SECONDS = 135


class Line:
    """A proxy in the daemons' loop, whose delay can change. So `settle` skips the delay too."""

    def __init__(self, target):
        self.round_trip = 0.0
        self._port = int(target.address.rpartition(":")[2])
        self._tasks = set[Any]()
        self._server = Background.current().run(asyncio.start_server(self._join, "127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._server.sockets[0].getsockname()[1]}"

    async def _join(self, source, back):
        self._tasks.add(asyncio.current_task())
        with suppress(OSError, asyncio.CancelledError):
            answers, onward = await asyncio.open_connection("127.0.0.1", self._port)
            try:
                await asyncio.gather(self._copy(source, onward), self._copy(answers, back))
            finally:
                onward.close()
        back.close()

    async def _copy(self, source, sink):
        def deliver(data):
            if not sink.is_closing():
                sink.write(data)

        while data := await source.read(2**16):
            asyncio.get_running_loop().call_later(self.round_trip / 2, deliver, data)

    async def close(self):
        await stop_accepting(self._server)
        for task in self._tasks:
            task.cancel()
        await asyncio.gather(*self._tasks)


@contextmanager
def chain_over_lines(folder, *names):
    people = [InsideNode(name, folder) for name in names]
    with running(*people):
        lines = [Line(person) for person in people[1:]]
        try:
            for line, (first, second) in zip(lines, pairwise(people), strict=True):
                without_leads(second)
                trust_each_other(first, second)
                first.pkn("connect", line.address)
            yield people, lines
        finally:
            for person in people:
                person.stop()
            Background.current().run(asyncio.wait_for(_close(lines), 10))


async def _close(lines):
    for line in lines:
        await line.close()


def test_a_guest_joins_and_is_told_the_inviters_name(tmp_path):
    anna, carla = InsideNode("Anna", tmp_path), InsideNode("Carla", tmp_path)
    with running(anna, carla):
        line = Line(carla)
        line.round_trip = 2.0
        address = Address("127.0.0.1", int(line.address.rpartition(":")[2]))
        invitation = replace(read_invitation(carla.pkn("invite")["invitation"]), addresses=(address,))
        try:
            joining = anna.pkn("join", write_invitation(invitation), "--yes")
        finally:
            anna.stop()
            carla.stop()
            Background.current().run(asyncio.wait_for(line.close(), 10))
    assert joining["person"]["name"] == "Carla"


def test_a_friends_friends_note_is_found_and_shown(tmp_path):
    with chain_over_lines(tmp_path, "Anna", "Carla", "Bea") as ((anna, _, bea), lines):
        publish(bea)
        publish(anna, "# Autoclave rota\n\nMondays.\n")
        for line in lines:
            line.round_trip = 2.0
        settle(FOUR_PINGS_SECONDS)

        found = anna.pkn("query", "autoclave")
        assert found["complete"]
        [hit] = [hit for hit in found["hits"] if hit["title"] == "Autoclave"]
        assert "vinegar" in anna.pkn("show", hit["item"])["text"]


def test_a_search_waits_for_a_slow_line_behind_a_friend(tmp_path):
    with chain_over_lines(tmp_path, "Anna", "Carla", "Bea", "Dora") as ((anna, _, _, dora), lines):
        publish(dora)
        publish(anna, "# Autoclave rota\n\nMondays.\n")
        lines[1].round_trip = 1.5
        settle(FOUR_PINGS_SECONDS)

        assert set(anna.titles("autoclave")) == {"Autoclave", "Autoclave rota"}


def test_a_content_on_its_way_is_said_to_be_coming(tmp_path):
    film = tmp_path / "film.bin"
    film.write_bytes(os.urandom(200_000))
    copy = tmp_path / "copy.bin"
    with chain_over_lines(tmp_path, "Anna", "Carla") as ((anna, carla), [line]):
        item = carla.pkn("publish", str(film), "--to", "trusted")["id"]
        settle()
        line.round_trip = 1.0

        early = anna.run("get", item, "-o", str(copy), "--timeout", "0.3")
        assert early.returncode == 1
        assert "still coming" in early.stderr
        assert anna.pkn("show", item, "--local")["content_problem"] == "the content is still coming"
        settle()
        carla.stop()
        anna.pkn("get", item, "-o", str(copy))
        assert copy.read_bytes() == film.read_bytes()
