"""The story of `pkn demo`, which fits one screen. The README tells the same one."""

from collections.abc import Callable

from pkn_cli.demo.people import Person, run_in_parallel, wait_for

_GARDEN_BY_NAME = {"Anna": "flying", "Carla": "nature", "Bea": "sailing"}
NAMES = tuple(_GARDEN_BY_NAME)
INTRODUCTION = "Carla is a friend of Anna and of Bea. Anna has never heard of Bea."
_TITLE = "Sourdough"
PUBLISH = ("publish", "-m", "Feed the starter at night.", "--title", _TITLE, "--to", "public")
QUERY = ("query", "when", "should", "I", "feed", "sourdough")
SHOW = ("show", "1")
# Sample notes match too, and would push the story off the screen.
_BEST_RESULT_QUERY = (*QUERY, "--limit", "1")


def prepare(anna: Person, carla: Person, bea: Person) -> None:
    """Start the daemons with their notes, and make the friendships."""
    run_in_parallel((anna, carla, bea), _start_with_sample_notes)
    address = carla.json("status")["listen"][0]

    def befriend_carla(friend: Person) -> None:
        friend.trust(carla)
        carla.trust(friend)
        friend.pkn("connect", address, show=False)

    run_in_parallel((anna, bea), befriend_carla)
    wait_for("the first sync", lambda: _count_peers_in_step(carla) == len(NAMES) - 1)


def play(
    anna: Person, carla: Person, bea: Person, run_command: Callable[..., object], *, on_terminal: bool
) -> None:
    """Play the story. `run_command` runs a person's command and shows it."""
    run_command(carla, "peers")
    run_command(bea, *PUBLISH)
    wait_for("Bea's note to reach Anna", lambda: _has_note(anna))
    run_command(anna, *_BEST_RESULT_QUERY)
    # A result's number works only on a terminal.
    if on_terminal:
        run_command(anna, *SHOW)


def _start_with_sample_notes(person: Person) -> None:
    person.start(show=False)
    person.import_sample_notes(_GARDEN_BY_NAME[person.name], show=False)


def _count_peers_in_step(person: Person) -> int:
    return sum(bool(peer["in_step"]) for peer in person.json("peers")["peers"])


def _has_note(person: Person) -> bool:
    hits = person.json(*_BEST_RESULT_QUERY)["hits"]
    return any(hit["title"] == _TITLE and hit["have_payload"] for hit in hits)
