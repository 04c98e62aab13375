"""The story of `pkn demo`, which fits one screen."""

from __future__ import annotations

from collections.abc import Callable

from pkn_cli.demo.people import Person, run_in_parallel, wait_for

NAMES = ("Ada", "Chiara", "Bruno")
INTRODUCTION = "Chiara is a friend of Ada and of Bruno. Ada has never heard of Bruno."
_DEMO_NOTE_TEXT = "The key is behind the windsock."
_DEMO_QUERY_ARGUMENTS = ("dandelion", "parachute", "--limit", "1")
"""Arguments of a query on a subject that only Bruno has written about."""


def prepare(ada: Person, chiara: Person, bruno: Person) -> None:
    """Start the daemons with their notes, make the friendships, and wait until the notes have spread."""
    run_in_parallel((ada, chiara, bruno), _start_with_sample_notes)
    address = chiara.json("status")["listen"][0]

    def befriend_chiara(friend: Person) -> None:
        friend.trust(chiara)
        chiara.trust(friend)
        friend.pkn("connect", address, show=False)

    run_in_parallel((ada, bruno), befriend_chiara)
    wait_for("Bruno's note to reach Ada", lambda: _query_finds_hits(ada, *_DEMO_QUERY_ARGUMENTS))


def play(ada: Person, chiara: Person, run_command: Callable[..., object]) -> None:
    """Play the story. `run_command` runs a person's command and shows it."""
    run_command(chiara, "peers")
    run_command(ada, "publish", "-m", _DEMO_NOTE_TEXT)
    wait_for("Ada's note to reach Chiara", lambda: _query_finds_hits(chiara, "windsock", "--local"))
    run_command(chiara, "query", "windsock")
    run_command(ada, "query", *_DEMO_QUERY_ARGUMENTS)


def _start_with_sample_notes(person: Person) -> None:
    person.start(show=False)
    person.import_sample_notes(show=False)


def _query_finds_hits(person: Person, *query: str) -> bool:
    return bool(person.json("query", *query)["hits"])
