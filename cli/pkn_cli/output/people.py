"""Formatting of people for a terminal: their details, their relationship to the user, and advice on trust."""

from collections.abc import Sequence
from typing import NamedTuple

from pkn_cli.context import App
from pkn_cli.output.amounts import count, describe_absence
from pkn_cli.output.command_hints import typed
from pkn_cli.output.references import claimed_name, distance_label, key_ref, person_argument, person_name
from pkn_cli.output.relationships import describe_their_trust
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.tables import print_fields, print_table
from pkn_protocol.control.discovering import Expert
from pkn_protocol.control.people import Peer, PeerState, Person, Ties, Trust
from pkn_protocol.tie_words import describe_ties


class PersonRow(NamedTuple):
    """A person's cells in a table of people. The fields' names are the headers."""

    name: str
    relation: str
    state: str
    items: str = ""
    knows_about: str = ""
    id: str = ""


def print_people(rows: Sequence[PersonRow]) -> None:
    """Print the table of `pkn peers`, `pkn people` and `pkn team show`, without its empty columns."""
    columns = [column for column in PersonRow._fields if any(getattr(row, column) for row in rows)]
    # A command needs the id, so it is neither cut nor dropped.
    cuttable = [columns.index(name) for name in ("knows_about", "relation", "name") if name in columns]
    print_table(
        [column.replace("_", " ") for column in columns],
        [[getattr(row, column) for column in columns] for row in rows],
        flexible=0,
        shrinkable=cuttable,
        droppable=[columns.index(name) for name in ("items", "knows_about", "relation") if name in columns],
    )


def describe_relation(person: Person | Peer) -> str:
    """Say what a person is to the user. Unlike `relationship_label`, it also names a friend's teams."""
    parts = [relationship_label(person)]
    if person.trust is Trust.TRUSTED and person.circles:
        parts.append(distance_label(None, circles=person.circles))
    if person.trust is Trust.NONE and person.trusted_you and not person.untrusted:
        parts.append("has trusted you")
    return ", ".join(parts)


def print_person(person: Person, *, show_key: bool = True) -> None:
    """Print everything known about a person, including the fingerprint; `show_key` adds the id."""
    computers = count(person.devices, "computer")
    print_fields(
        [
            ("you call them", sanitized(person.petname or "")),
            ("they say", _self_given_name(person)),
            ("name", sanitized(person.name or "") if person.trust is Trust.SELF else ""),
            ("id", sanitized(person.id) if show_key else ""),
            ("fingerprint", sanitized(person.fingerprint)),
            ("relation", trust_line(person)),
            ("trusted you", describe_their_trust(person)),
            (
                "here",
                f"{count(person.items, 'item')}, {computers}, {describe_last_seen(person)}",
            ),
        ]
    )


def note_ties(app: App, person: Person) -> None:
    """Say how a blocked or untrusted person still reads the user, and what would end that."""
    for clause in describe_ties(person, known_name(person) or key_ref(person.id)):
        app.note(sanitized(clause))
    ties = person.ties or Ties()
    reference = person_argument(person.id, person.petname)
    if ties.own_teams:
        app.note(f"to remove them: {typed('team remove {} {}', ties.own_teams[0], reference)}")
    elif ties.searched_teams:
        app.note(f"to send that team no searches: {typed('team searches {} off', ties.searched_teams[0])}")


def known_name(person: Person | Peer) -> str:
    """Name a person. A colleague has the name that their team uses, as in results."""
    distinct_name = person.distinct_name if isinstance(person, Person) else None
    return person_name(person.petname or person.member_name, distinct_name or person.name)


def _self_given_name(person: Person) -> str:
    """Return the name that a person gave themselves, unless it is the same as their petname."""
    if person.trust is Trust.SELF or (person.petname and person.name in (None, "", person.petname)):
        return ""
    return sanitized(person.name or "") if person.petname else claimed_name(person.name or "")


def trust_line(person: Person) -> str:
    """Describe in one line how the user trusts a person, how distant they are, and who vouches for them."""
    parts = [describe_relation(person)]
    if person.untrusted:
        parts.append("not trusted by you")
    if person.doubted:
        parts.append("has sent false summaries")
    if person.vouched:
        parts.append("you vouch for them")
    if person.vouched_by:
        parts.append("vouched for by " + ", ".join(map(key_ref, person.vouched_by)))
    return ", ".join(parts)


def relationship_label(person: Person | Peer | Expert) -> str:
    """Describe how a person is related to the user.

    Examples: `you`, `friend`, `blocked`, `in team aero`, `formerly in aero`, `stranger`.
    """
    if person.trust is Trust.TRUSTED:
        return "friend"
    is_unrelated_to_user = person.trust is Trust.NONE and not (person.circles or person.distance)
    if is_unrelated_to_user and person.former_circles:
        return f"formerly in {sanitized(', '.join(person.former_circles))}"
    if is_unrelated_to_user and person.met_in:
        return "former colleague"
    return distance_label(person.distance, blocked=person.trust is Trust.BLOCKED, circles=person.circles)


def advice_on_strangers(peers: Sequence[Peer]) -> str:
    """Return the advice to run `pkn trust` if strangers are online, or else an empty text."""
    online_stranger_peers = [
        peer
        for peer in peers
        if peer.state is PeerState.ONLINE and relationship_label(peer) == "stranger"
        if not peer.untrusted
    ]
    strangers = {peer.author: peer for peer in online_stranger_peers if peer.author}
    if not strangers:
        return ""
    advice = "strangers get only your public items; to add a friend"
    if len(strangers) > 1:
        return f"{len(strangers)} strangers are online; {advice}: {typed('trust PERSON')}"
    [(key, peer)] = strangers.items()
    name = person_name(peer.petname, peer.name) or key_ref(key)
    return f"{name} is online, but a stranger; {advice}: {typed('trust {}', key_ref(key))}"


def describe_last_seen(person: Person, verb: str = "seen ") -> str:
    if person.online:
        return "online"
    return "never seen" if person.last_seen is None else describe_absence(person.last_seen, verb=verb)
