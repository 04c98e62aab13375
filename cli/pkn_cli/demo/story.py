"""The story of `pkn demo`, which fits one screen."""

from __future__ import annotations

from collections.abc import Callable

from pkn_cli.demo.people import Person, together, wait_for

NAMES = ("Ada", "Chiara", "Bruno")
OPENING = "Chiara is a friend of Ada and of Bruno. Ada has never heard of Bruno."
_NOTE = "The key is behind the windsock."
_QUERY = ("dandelion", "parachute", "--limit", "1")
"""Only Bruno has written about this."""


def prepare(ada: Person, chiara: Person, bruno: Person) -> None:
    """Start the daemons with their notes, make the friendships, and wait until the notes have spread."""
    together((ada, chiara, bruno), _start_with_garden)
    address = chiara.json("status")["listen"][0]

    def befriend_chiara(friend: Person) -> None:
        friend.trust(chiara)
        chiara.trust(friend)
        friend.pkn("connect", address, show=False)

    together((ada, bruno), befriend_chiara)
    wait_for("Bruno's note to reach Ada", lambda: _finds(ada, *_QUERY))


def play(ada: Person, chiara: Person, show: Callable[..., object]) -> None:
    """Play the story. `show` runs a person's command."""
    show(chiara, "peers")
    show(ada, "publish", "-m", _NOTE)
    wait_for("Ada's note to reach Chiara", lambda: _finds(chiara, "windsock", "--local"))
    show(chiara, "query", "windsock")
    show(ada, "query", *_QUERY)


def _start_with_garden(person: Person) -> None:
    person.start(show=False)
    person.import_garden(show=False)


def _finds(person: Person, *query: str) -> bool:
    return bool(person.json("query", *query)["hits"])
