"""Anna, Carla, Bea and Dora stand in a chain of friends, and nobody vouches."""

from __future__ import annotations

from itertools import pairwise

import pytest

from tests.support.harness import running, trust_each_other
from tests.support.inside_node import InsideNode, settle

MONTH_MS = 31 * 86_400_000


def link(*people):
    for one, other in pairwise(people):
        trust_each_other(one, other)
        one.connect(other)


@pytest.fixture
def chain(tmp_path, monkeypatch):
    # A busy machine must not pass for a sleeping friend.
    monkeypatch.setattr("pknd.finding.copies.service._RECORD_TIMEOUT_SECONDS", 10.0)
    monkeypatch.setattr("pknd.library.contents.reader._OFFLINE_WAIT_SECONDS", 10.0)
    people = [InsideNode(name, tmp_path) for name in ("Anna", "Carla", "Bea", "Dora")]
    with running(*people):
        link(*people)
        yield people


def without_leads(person):
    """Let a person name no friends, so that their notes reach her other friends only as results."""
    person.pkn("config", "set", "give_leads", "false")
    settle()


def publish(author, text="# Autoclave\n\nDescale it with vinegar.\n", *more):
    item = author.publish(text, "--to", "public", *more)
    settle()
    return item


def opened(reader, word="autoclave"):
    return reader.pkn("show", reader.query(word, "--timeout", "30")[0]["item"])


def listed(person, *more):
    return [one["title"] for one in person.pkn("list", *more)["items"]]
