"""The long demo: four invented people on this machine find each other, trust, write together and form a team.

    python demo/run.py [FOLDER]

Everything is in a temporary folder and listens on 127.0.0.1; FOLDER's files join Ada's garden. The demo ends
by itself and leaves nothing running.
"""

from __future__ import annotations

import contextlib
import sys
import time
from collections.abc import Sequence
from pathlib import Path

from pkn_cli.demo.people import DemoFailed, Person, demo_people, wait_for
from pkn_cli.output.terminal import bold, dim

PEOPLE = ("Ada", "Bruno", "Chiara", "Bea")
PAGE = """# Flying without an engine

A sailplane sinks 60 centimetres a second, and lives on air that rises faster.

- **Thermals** rise over dark fields in the afternoon.
- **Slopes** turn the wind upwards.
"""
HANDBOOK = "# Your first day\n\nThe key of the hangar hangs behind the windsock.\n"
BEAS_NOTE = "# A variometer that lies\n\nLook for water in the hose behind the panel.\n"
BEAS_DIARY = "# Saturday\n\nRepaired a cracked canopy with acrylic cement.\n"
BEAS_LOG = "# Workshop log\n\nTo repair a cracked canopy, first drill a hole at the end of the crack.\n"
BRUNOS_LINE = "- **Buzzards** use both, and show where the air rises.\n"


def main(arguments: Sequence[str]) -> int:
    began = time.monotonic()
    extra = Path(arguments[0]).resolve() if arguments else None
    if extra is not None and not extra.exists():
        print(f"demo: {arguments[0]} does not exist; name a folder: make demo DIR=folder", file=sys.stderr)
        return 2
    try:
        with demo_people(*PEOPLE, mdns=True) as people:
            tour(people[:3], people[3], extra)
    except DemoFailed as error:
        print(error.message, file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        return 130
    print(dim(f"All daemons have stopped, nothing is left; {time.monotonic() - began:.0f} s."))
    return 0


def tour(people: Sequence[Person], bea: Person, extra: Path | None) -> None:
    ada, bruno, chiara = people
    title("Three people start their daemons; this computer's loopback is their network")
    for person in people:
        person.start()
    title("Each imports a garden of twenty notes; some are for trusted people only")
    for person in people:
        person.import_sample_notes()
    if extra is not None:
        # Files that cannot be read are listed, and the others imported: the status is 1 then.
        ada.pkn("import", str(extra), "--to", "public", "--yes", may_fail=True)
    title("They have found each other by mDNS")
    for person in people:
        others = {other.name for other in people if other is not person}
        wait_for(f"{person.name} to see both others", lambda p=person, o=others: o <= online(p))  # type: ignore[misc]
    chiara.pkn("peers")
    title("A stranger's public notes can be found at once, marked as a stranger's")
    wait_for("the summaries to arrive", lambda: held_authors(chiara) >= 3)
    chiara.pkn("query", "dandelion parachute", "--limit", "1")
    title("Only its summary is here: the text is read from its author's computer, and verified")
    dandelion = hits(chiara, "dandelion parachute")[0]
    if dandelion["have_payload"]:
        raise DemoFailed("the text was there before it was asked for")
    chiara.pkn("show", str(dandelion["id"]))
    chiara.pkn("verify", str(dandelion["id"]))
    if not hits(chiara, "dandelion parachute")[0]["have_payload"]:
        raise DemoFailed("the text is not kept")
    title("Ada and Bruno trust each other, Chiara and Ada as well; Bruno and Chiara do not")
    for friend in (bruno, chiara):
        ada.trust(friend)
        friend.trust(ada)
    ada.pkn("people")
    title("One question, answered from all three gardens")
    wait_for("answers by three people", lambda: len(authors(ada, "what makes lift: wing, sail, seed")) >= 3)
    ada.pkn("query", "what makes lift: wing, sail, seed", "--limit", "6")
    title("Bruno's note on the kingfisher is for those whom he trusts: Ada finds it, Chiara does not")
    words = b"behind the old mill"
    wait_for("the sealed note to arrive", lambda: finds_kingfisher(ada) and bool(files_with(ada, words)))
    ada.pkn("query", "kingfisher nests", "--limit", "1")
    chiara.pkn("query", "kingfisher nests", "--everyone", "--limit", "1")
    if finds_kingfisher(chiara):
        raise DemoFailed("Chiara found what was not meant for her")
    if not files_with(bruno, words):
        raise DemoFailed("words of the note are not found where they should be, so this search shows nothing")
    if found := files_with(chiara, words):
        raise DemoFailed(f"words of the note are in Chiara's files: {found}")
    print("    Its words are in files of Bruno's and Ada's homes, and in none of Chiara's.\n")
    read_through_friend(ada, chiara, bea)
    ask_through_friend(ada, chiara, bea)
    find_the_answer(bruno)
    write_together(ada, bruno)
    form_team(ada, bruno, chiara)
    title("What is stored where")
    for person in people:
        status = person.json("status")
        print(
            f"    {person.name:8}{status['items']:>4} items by {status['authors']} people,"
            f" {status['records']} records, {status['own_bytes']} bytes of their own"
        )
    for path in sorted(ada.home.iterdir()):
        print(dim(f"    {path.name}{'/' if path.is_dir() else ''}"))
    print()


def read_through_friend(ada: Person, chiara: Person, bea: Person) -> None:
    title("Bea works elsewhere, and only Chiara knows her; Ada finds and reads her note")
    bea.start("--no-mdns")
    bea.pkn("connect", chiara.json("status")["listen"][0])
    bea.trust(chiara)
    chiara.trust(bea)
    note = str(bea.json("publish", "-", "--to", "public", text=BEAS_NOTE)["item"])
    wait_for("Bea's note to arrive", lambda: holds(chiara, note))
    ada.pkn("query", "variometer hose", "--limit", "1")
    ada.pkn("show", note)


def ask_through_friend(ada: Person, chiara: Person, bea: Person) -> None:
    title("Ada's search does not help, so she asks; Chiara sees that Bea may know, and passes it on")
    bea.json("publish", "-", "--to", "private", text=BEAS_LOG)
    diary = str(bea.json("publish", "-", text=BEAS_DIARY)["item"])
    ada.pkn("query", '"cracked canopy"')
    question = ada.pkn("ask", "How do I repair a cracked canopy?", "--onward").split()[0]
    wait_for("the question to arrive", lambda: holds(chiara, question) and holds(chiara, diary))
    chiara.pkn("questions")
    passed = chiara.pkn("share", question, "--to", "Bea", "--onward").split()[0]
    title("Bea's pkn shows her a private note that may answer; she sends a copy, which Ada may keep")
    wait_for("the question to reach Bea", lambda: holds(bea, passed))
    bea.pkn("show", passed)
    bea.pkn("answer", passed, "--with", "Workshop log", "--for-readers", "--yes")
    wait_for("the answer to arrive", lambda: bool(comments(ada, question, "enclosure")))
    [answer] = comments(ada, question, "enclosure")
    ada.pkn("questions")
    ada.pkn("show", answer["enclosure"])
    ada.pkn("comment", answer["id"], "Thanks!", "--solved", "--keep", "--onward")
    wait_for("the thanks to arrive", lambda: bool(comments(bea, passed, "speaker")))
    bea.pkn("show", passed)


def find_the_answer(bruno: Person) -> None:
    title("Later Bruno has the same trouble; he finds Ada's solved question, and the note as Bea's")

    def has_both() -> bool:
        found = hits(bruno, "cracked canopy")
        return any(hit["speaker"] == "Bea" for hit in found) and any(hit["verdicts"] for hit in found)

    wait_for("the solution to reach Bruno", has_both)
    bruno.pkn("query", "cracked canopy", "--limit", "2")


def comments(person: Person, item: str, having: str) -> list[dict[str, str]]:
    shown = person.json("show", item)
    return [comment for comment in shown["comments"] if comment[having]]


def write_together(ada: Person, bruno: Person) -> str:
    """Show a page by two people; return its id."""
    title("Bruno edits a page of Ada's, rates it, and takes a cutting")
    page = str(ada.json("publish", "-", "--kind", "page", "--to", "public", text=PAGE)["item"])
    wait_for("the page to arrive", lambda: holds(bruno, page))
    bruno.pkn("edit", page, "-", text=PAGE + BRUNOS_LINE)
    bruno.pkn("rate", page, "5")
    bruno.pkn("cut", page, "-", "--title", "Buzzards as guides", text=BRUNOS_LINE)

    def all_arrived() -> bool:
        shown = ada.json("show", page)
        return shown["versions"] == 2 and bool(shown["cuttings"]) and "'count': 1" in str(shown["ratings"])

    wait_for("Bruno's version, rating and cutting to arrive", all_arrived)
    ada.pkn("show", page)
    return page


def form_team(ada: Person, bruno: Person, chiara: Person) -> None:
    title("Ada founds a team, and Bruno joins with its link")
    ada.pkn("team", "new", "aero")
    page = str(ada.json("publish", "-", "--kind", "page", "--to", "aero", text=HANDBOOK)["item"])
    bruno.pkn("join", team_link(ada))
    wait_for("the handbook to arrive", lambda: holds(bruno, page))
    wait_for("its text to arrive", lambda: bool(bruno.json("show", page)["text"]))
    title("Ada hands over and leaves; Chiara joins later, and finds what Ada wrote")
    ada.pkn("team", "admin", "aero", "Bruno")
    ada.pkn("team", "leave", "aero", "--yes")
    wait_for("Bruno to take over", lambda: bool(bruno.json("team", "show", "aero")["owner_left"]))
    chiara.pkn("join", team_link(bruno))
    wait_for("the handbook to arrive", lambda: holds(chiara, page))
    chiara.pkn("query", "hangar key", "--team", "aero")
    chiara.pkn("team", "show", "aero")


def team_link(admin: Person) -> str:
    return next(word for word in admin.pkn("invite", "--team", "aero").split() if word.startswith("PKN"))


def holds(person: Person, item: str) -> bool:
    """Tell whether an item, given by its id or short reference, is among a person's newest."""
    items = person.json("list")["items"]
    return isinstance(items, list) and any(item in listed["item"] for listed in items)


def finds_kingfisher(person: Person) -> bool:
    return any("kingfisher" in str(hit["title"]).lower() for hit in hits(person, "kingfisher nests"))


def files_with(person: Person, words: bytes) -> list[str]:
    """The files of somebody's home that hold some bytes."""
    found = []
    for path in filter(Path.is_file, person.home.rglob("*")):
        # The daemon renames each backup that it has finished.
        with contextlib.suppress(FileNotFoundError):
            found += [path.name] if words in path.read_bytes() else []
    return found


def title(text: str) -> None:
    print(bold(f"== {text}"), end="\n\n", flush=True)


def online(person: Person) -> set[object]:
    """The names of those who are connected; others on this machine's loopback may be among them."""
    peers = person.json("peers")["peers"]
    return {peer["name"] for peer in peers if peer["state"] == "online"} if isinstance(peers, list) else set()


def held_authors(person: Person) -> int:
    people = person.json("people")["people"]
    return sum(one["items"] >= 19 for one in people) if isinstance(people, list) else 0


def hits(person: Person, query: str) -> list[dict[str, object]]:
    found = person.json("query", query)["hits"]
    return found if isinstance(found, list) else []


def authors(person: Person, query: str) -> set[object]:
    return {hit["author"] for hit in hits(person, query)}


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
