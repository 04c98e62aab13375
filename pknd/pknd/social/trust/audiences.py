"""Parsing, naming and comparing of audiences: `trusted`, `public`, `private`, a circle or named people."""

from collections.abc import Collection, Mapping, Sequence

from pkn_protocol.amounts import join_with_and
from pkn_protocol.control.audiences import NAME_SEPARATOR
from pkn_protocol.control.errors import Candidate, ErrorCode
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.naming import PersonName
from pkn_protocol.records.circles import circle_of_one, only_member
from pkn_protocol.records.ids import AuthorId, BadId, did_key, parse_did_key
from pkn_protocol.records.reader_sets import (
    MAX_NAMED_READERS,
    SET_PREFIX,
    ReaderSet,
    is_for_named_people,
    is_reader_set,
)
from pkn_protocol.records.rosters import name_in
from pkn_protocol.teams.team import AnyCircle, has_returned
from pknd.base.errors import DomainError
from pknd.social.trust.member_names import RESERVED_NAMES, SELF_NAMES, normalise_name
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED
from pknd.social.trust.view import PeopleView

AUDIENCES = (TRUSTED, PUBLIC, PRIVATE)
_BREADTH_RANK_BY_AUDIENCE = {PRIVATE: 0, TRUSTED: 2, PUBLIC: 3}
_MIN_KEY_CHARS = 8
_OWNER_KEY_CHARS = 14
_OWNER_LABEL_PLACEHOLDER = "(other)"
"""Placeholder for `OWNER` in the label `OWNER/NAME` of a team that the user is not in.

It is used when the bare name could be mistaken for one of the user's own teams, or for a reserved word.
"""
_AUDIENCE_HINT = "use trusted, public, private, a team or a person"
_UNKNOWN_NAME_HINT = "use trusted, public or private, or reach that person through a friend"


def _rank_audience_breadth(audience: str) -> int:
    """Rank an audience from narrow to wide: private, a circle or a person, trusted, public."""
    return _BREADTH_RANK_BY_AUDIENCE.get(audience, 1)


def widens_audience(old: str, new: str, people: PeopleView | None = None) -> bool:
    """Tell whether changing an audience from `old` to `new` can add readers.

    Every check for added readers uses this function.

    Without `people`, only the audiences are compared, not their members. With `people`, two more changes
    count as adding no readers. The first is from `trusted` to a circle whose members are all trusted. The
    second is from an audience to named people who are all already among its readers.
    """
    if new in (old, PRIVATE) or old == PUBLIC:
        return False
    if people is None or old == PRIVATE or new in AUDIENCES:
        return True
    may_be_subset = old == TRUSTED or is_for_named_people(new)
    if not may_be_subset or (is_reader_set(new) and not people.addressees(new)):
        return True
    # A named person who is blocked gets the item when the block ends.
    old_readers = people.readers(old) | people.addressees(old)
    return not people.readers(new) | people.addressees(new) <= old_readers


def loses_readers(old_audience: str, new_audience: str, people: PeopleView) -> bool:
    """Tell whether anyone loses access when an item's readers change from `old_audience` to
    `new_audience`.
    """
    if old_audience == TRUSTED and name_in(new_audience) is not None and people.trusted:
        return not people.trusted <= people.readers(new_audience)
    return widens_audience(new_audience, old_audience, people)


def clamp_audience(audience: str, allowed: Collection[str]) -> str:
    """Limit an audience to what is allowed.

    Return `audience` itself if it is no wider than one of the `allowed` audiences. If it is wider than each,
    return the widest allowed audience.
    """
    if all(widens_audience(limit, audience) for limit in allowed):
        return max(sorted(allowed), key=_rank_audience_breadth, default=PRIVATE)
    return audience


def check_widening(
    people: PeopleView,
    subject: str,
    old: str,
    new: str,
    *,
    confirmed: bool,
    advice: str = "",
    candidates: tuple[Candidate, ...] = (),
    as_copy: bool = False,
) -> None:
    """Refuse an audience change that adds readers, unless the user has confirmed it.

    With `as_copy`, the message says that the new readers would get a copy.

    Raises:
        DomainError: confirmation is needed. The message names `subject`, and its hint begins with `advice`.
    """
    if not confirmed and widens_audience(old, new, people):
        old_readers = describe_audience(people, old)
        message = f"{subject} is for {old_readers}, and would go to {describe_audience(people, new)}"
        if as_copy:
            message += f" as a separate copy; the one for {old_readers} stays as it is"
        raise DomainError(
            ErrorCode.WIDENS, message, Notice(advice, NextStep(Step.CONFIRM_READERS)), candidates
        )


def describe_audience(view: PeopleView, audience: str) -> str:
    """Describe an audience for use in a message, such as "trusted people" or a circle's name."""
    phrases = {PRIVATE: "you alone", TRUSTED: "trusted people", PUBLIC: "everybody"}
    return (
        phrases.get(audience)
        or join_with_and(_names_in_set(view, audience))
        or audience_label(view, audience)
    )


def choose_audience(requested: str | None, in_text: str | None, default: str) -> str:
    """Choose an item's audience from the requested one, the one named in the item's text, and the default.

    If both the request and the text name an audience, the narrower audience wins. If the two differ but are
    equally wide, the item is private. Raises DomainError for an unknown audience.
    """
    for name, code in ((requested, ErrorCode.BAD_REQUEST), (in_text, ErrorCode.NOT_CAPTURED)):
        if name is not None and not _is_audience(name):
            raise DomainError(code, f"there is no audience {name!r}", _AUDIENCE_HINT)
    preferred = requested or in_text or default
    if (
        in_text is None
        or in_text == preferred
        or _rank_audience_breadth(in_text) > _rank_audience_breadth(preferred)
    ):
        return preferred
    return in_text if _rank_audience_breadth(in_text) < _rank_audience_breadth(preferred) else PRIVATE


def _is_audience(name: str) -> bool:
    return name in AUDIENCES or name_in(name) is not None or is_for_named_people(name)


def find_audience(view: PeopleView, typed: str, *, match_members: bool = True) -> str:
    """Resolve a typed name, or a list of people, to an audience.

    With `match_members`, people's names in circles match too.

    Raises:
        DomainError: no circle or person matches, or several do.
    """
    if NAME_SEPARATOR in typed:
        return _find_people(view, typed.split(NAME_SEPARATOR), match_members=match_members)
    text = " ".join(typed.split())
    if is_reader_set(text) and view.addressees(text):
        return text
    if _could_capture_list(view, text):
        problem = f"{text!r} names several people, and is also a name that somebody else has chosen"
        raise DomainError(
            ErrorCode.AMBIGUOUS, problem, "name each person separately, or a team as OWNER/NAME"
        )
    if "," not in text or _is_single_name(view, text):
        return _find_single_audience(view, text, match_members=match_members)
    # A label may have names that cannot be typed singly, such as those that are only claimed.
    own_sets = filter(view.addressees, {**view.reader_sets, **view.typed_sets})
    matches = [audience for audience in own_sets if _set_label(view, audience) == text]
    if len(matches) > 1:
        raise DomainError(ErrorCode.AMBIGUOUS, f"{text!r} can mean different people", "name each by their id")
    return matches[0] if matches else _find_people(view, text.split(","), match_members=match_members)


def _is_single_name(view: PeopleView, text: str) -> bool:
    """Tell whether a text with a comma is the name of one team or person."""
    circles = {**view.circles, **view.joinable_circles, **view.left_circles}
    is_team = text in circles or match_circles(circles, view, text)
    is_person = _match_person(view, text) or view.member_names.find_people(text)
    return bool(is_team or is_person)


def _could_capture_list(view: PeopleView, text: str) -> bool:
    """Tell whether a list of people is also the name of a team or person that the user has not chosen."""
    names = [name.strip() for name in text.split(",") if name.strip()]
    if len(names) <= 1 or not _is_single_name(view, text):
        return False
    if not all(_match_person(view, name) or view.member_names.find_people(name) for name in names):
        return False
    teams = match_circles(view.circles, view, text)
    teams = [team for team in teams if team.has_chosen_name(view.me, text.rpartition("/")[2])]
    is_chosen_team = any(team.owner == view.me or team.id in view.joined_circle_ids for team in teams)
    return not (is_chosen_team or text.casefold() in map(str.casefold, view.chosen_petnames.values()))


def _find_people(view: PeopleView, names: Sequence[str], *, match_members: bool) -> str:
    """Resolve the names of people to the audience of exactly these people."""
    readers = set[AuthorId]()
    for name in filter(str.strip, names):
        people = view.addressees(find_audience(view, name, match_members=match_members))
        if not people:
            raise DomainError(
                ErrorCode.BAD_REQUEST,
                f"only other people can be named together, and {name.strip()!r} is not one",
                "choose one audience, or name each person",
            )
        readers |= people
    if not readers:
        raise DomainError(ErrorCode.BAD_REQUEST, "nobody is named as a reader", "choose at least one person")
    if len(readers) > MAX_NAMED_READERS:
        problem = f"at most {MAX_NAMED_READERS} people can be named, not {len(readers)}"
        raise DomainError(ErrorCode.BAD_REQUEST, problem, "a team can hold more")
    if len(readers) == 1:
        return circle_of_one(*readers)
    reader_set = ReaderSet(view.me, frozenset(readers))
    view.typed_sets[reader_set.audience] = reader_set
    return reader_set.audience


def _find_single_audience(view: PeopleView, text: str, *, match_members: bool) -> str:
    if text in AUDIENCES or text in view.circles:
        return text
    if text.lower() in SELF_NAMES:
        return PRIVATE
    circles = match_circles(view.circles, view, text)
    person = _match_person(view, text)
    if circles and person is None and match_members and "/" not in text:
        # A team that is renamed must not get what was meant for a colleague of that name.
        person = find_member(view, text)
    if len(circles) + (person is not None) > 1:
        labels = [circle_label(view, circle) for circle in circles]
        raise DomainError(
            ErrorCode.AMBIGUOUS,
            f"{text!r} is a team and a person"
            if person is not None
            else f"{len(circles)} teams match {text!r}",
            "type " + " or ".join([*labels, *([] if person is None else ["the person's id"])]),
            () if person is None else (Candidate(did_key(person), view.name(person)[0]),),
        )
    is_given_by_others = circles and "/" not in text and not circles[0].has_chosen_name(view.me, text)
    if is_given_by_others and any(
        not circles[0].has_chosen_name(left_circle.owner, text)
        for left_circle in match_circles(view.left_circles, view, text)
    ):
        # Nor what was meant for a team that the user has left, unless its founder has used the name again.
        problem = f"{text!r} is a team that you have left, and the new name of another"
        raise DomainError(ErrorCode.AMBIGUOUS, problem, f"type {full_circle_name(view, circles[0])}")
    if circles:
        return circles[0].id
    if person is None and match_members and not match_circles(view.joinable_circles, view, text):
        person = find_member(view, text)
    if person is None and (friends := _friends_claiming(view, text)):
        # A friend could take any name, and so get the notes that were meant for another.
        names = " or ".join(person_label(view, friend) for friend in friends)
        raise DomainError(ErrorCode.BAD_REQUEST, explain_friends_claim(view, text, friends), f"type {names}")
    if person is None:
        left_circles = match_circles(view.left_circles, view, text)
        hint = NextStep(Step.LIST_CIRCLES) if left_circles else _UNKNOWN_NAME_HINT
        raise DomainError(
            ErrorCode.BAD_REQUEST,
            f"you are no longer in {left_circles[0].name}"
            if left_circles
            else f"{text!r} is none of your friends, colleagues or teams",
            "join that team first" if match_circles(view.joinable_circles, view, text) else hint,
        )
    return PRIVATE if person == view.me else circle_of_one(person)


def _friends_claiming(view: PeopleView, name: str) -> list[AuthorId]:
    """List the friends who call themselves `name`, and have another name here."""
    friends = (
        friend
        for friend in view.trusted
        if normalise_name(view.names.get(friend, "")) == normalise_name(name)
    )
    return sorted((friend for friend in friends if view.petname(friend)), key=view.name) if name else []


def explain_friends_claim(view: PeopleView, name: str, friends: Sequence[AuthorId]) -> str:
    """Say whose own name the user has typed."""
    noun = "friend" if len(friends) == 1 else "friends"
    return f"{name!r} is only the name claimed by your {noun} {view.join_names(friends, ' and ')}"


def find_member(view: PeopleView, typed: str) -> AuthorId | None:
    """Find a person by the name that they have in a circle. Raises DomainError if the name is ambiguous."""
    matches = view.member_names.find_people(typed)
    if len(matches) > 1:
        raise DomainError(
            ErrorCode.AMBIGUOUS,
            f"{len(matches)} people in your teams are called {typed!r}",
            "type the person's id",
            tuple(Candidate(did_key(person), view.name(person)[0]) for person in matches),
        )
    return matches[0] if matches else None


def match_circles(
    circles: Mapping[str, AnyCircle], view: PeopleView, typed: str, *, match_members: bool = False
) -> list[AnyCircle]:
    """List the circles that match `NAME` or `OWNER/NAME`. Former names match too.

    For a bare name, the user's own circle wins, unless another admin gave it that name.

    With `match_members`, `OWNER` may also be a person's name in a circle.
    """
    owner, _, name = typed.rpartition("/")
    matches = [
        circle for circle in circles.values() if name.casefold() in map(str.casefold, circle.all_names)
    ]
    if owner:
        return [circle for circle in matches if _owner_name(view, circle).casefold() == owner.casefold()] or [
            circle
            for circle in matches
            if match_members
            and _match_person(view, owner) is None
            and list(view.member_names.find_people(owner)) == [circle.owner]
        ]
    own_circles = [
        circle for circle in matches if circle.owner == view.me and circle.has_chosen_name(view.me, name)
    ]
    return own_circles or matches


def find_circle(view: PeopleView, typed: str, circles: Mapping[str, AnyCircle] | None = None) -> AnyCircle:
    """Find a circle by name among `circles`, by default the circles that the user is in.

    Raises:
        DomainError: no circle matches, or several do.
    """
    matches = match_circles(view.circles if circles is None else circles, view, " ".join(typed.split()))
    if len(matches) == 1:
        return matches[0]
    if matches:
        names = " or ".join(full_circle_name(view, circle) for circle in matches)
        raise DomainError(ErrorCode.AMBIGUOUS, f"{len(matches)} teams match {typed!r}", f"type {names}")
    typed_name = typed.rpartition("/")[2].casefold()
    for name in filter(None, map(name_in, view.lost_teams)):
        if name.casefold() == typed_name:
            raise lacking_changes_error(name)
    left_circles = (
        [] if match_circles(view.circles, view, typed) else match_circles(view.left_circles, view, typed)
    )
    message = f"you are no longer in {left_circles[0].name}" if left_circles else f"no team matches {typed!r}"
    raise DomainError(ErrorCode.NO_SUCH_CIRCLE, message, NextStep(Step.LIST_CIRCLES))


def lacking_changes_error(team_name: str) -> DomainError:
    problem = f"this computer lacks the latest changes of {team_name}"
    return DomainError(ErrorCode.CONFLICT, problem, "connect to a member first")


def circle_name(view: PeopleView, audience: str) -> str | None:
    """Return the latest known name of a circle, also of one that the user has left."""
    circle = (
        view.circles.get(audience) or view.left_circles.get(audience) or view.joinable_circles.get(audience)
    )
    return name_in(audience) if circle is None else circle.name


def audience_label(view: PeopleView, audience: str) -> str:
    """Return the name by which the user can type an audience."""
    if audience in AUDIENCES:
        return audience
    if is_reader_set(audience):
        return _set_label(view, audience)
    if audience in view.circles:
        return circle_label(view, view.circles[audience])
    circle = view.joinable_circles.get(audience)
    # The founder of a deleted team may have given its name to a new one.
    if circle is not None and not match_circles(view.circles, view, full_circle_name(view, circle)):
        return circle_label(view, circle)
    if (member := only_member(audience)) is not None:
        if member == view.me:
            return "me"
        name: str | None = view.name(member)[0]
    else:
        name = circle_name(view, audience)
    if name is None:
        return audience
    # Front ends decide by the label, and would take an item for a person called "public" as public.
    if name.casefold() not in RESERVED_NAMES and not match_circles(view.circles, view, name):
        return name
    if member is not None:
        return audience
    if (left_circle := view.left_circles.get(audience)) is not None:
        full_name = full_circle_name(view, left_circle)
        if not match_circles(view.circles, view, full_name):
            return full_name
    return f"{_OWNER_LABEL_PLACEHOLDER}/{name}"


def match_left_circles(view: PeopleView, typed: str) -> list[AnyCircle]:
    """List the user's former circles that a name or label means. A present circle's name means none."""
    if match_circles(view.circles, view, typed):
        return []
    return match_circles(view.left_circles, view, typed) or [
        circle for circle in view.left_circles.values() if audience_label(view, circle.id) == typed
    ]


def _names_in_set(view: PeopleView, audience: str) -> list[str]:
    return [
        "you" if reader.own else str(PersonName(reader.author_name, reader.author_claimed))
        for reader in view.named_readers(audience)
    ]


def _set_label(view: PeopleView, audience: str) -> str:
    label = ", ".join(_names_in_set(view, audience)) or SET_PREFIX.strip()
    # Front ends hand the label back, and a friend could give a team that very name.
    while _is_single_name(view, label):
        label += ","
    return label


def person_label(view: PeopleView, person: AuthorId) -> str:
    """Return the text that the user can type to choose a person as an audience.

    The text is the person's name, or the person's key if the name would not select exactly that person.
    """
    name = view.name(person)[0]
    try:
        return name if find_audience(view, name) == circle_of_one(person) else did_key(person)
    except DomainError:
        return did_key(person)


def past_notice(view: PeopleView, circle: AnyCircle) -> str | None:
    """Tell a member who was added without a team's earlier pages that she cannot read them."""
    if view.me not in circle.people or circle.has_past(view.me):
        return None
    label = circle_label(view, circle)
    if has_returned(circle, view.me):
        notice = f"of the pages that {label} had before you came back, you read only those that you had"
    else:
        notice = f"you cannot read any pages that {label} had before you joined"
    return f"{notice}; ask {view.join_names(circle.admins)} for access" if circle.admins else notice


def circle_label(view: PeopleView, circle: AnyCircle) -> str:
    """Return a circle's name, or `OWNER/NAME` if the name alone is ambiguous."""
    matches = match_circles({**view.circles, circle.id: circle}, view, circle.name)
    if (
        len(matches) == 1
        and matches[0].id == circle.id
        and circle.name.casefold() not in RESERVED_NAMES
        and _match_person(view, circle.name) is None
        and not view.member_names.find_people(circle.name)
        and not _could_capture_list(view, circle.name)
    ):
        return circle.name
    return full_circle_name(view, circle)


def full_circle_name(view: PeopleView, circle: AnyCircle) -> str:
    """Return a circle's name in the form `OWNER/NAME`."""
    return f"{_owner_name(view, circle)}/{circle.name}"


def _owner_name(view: PeopleView, circle: AnyCircle) -> str:
    if circle.owner == view.me:
        return "me"
    # A claimed name may be anybody's.
    return view.petname(circle.owner) or did_key(circle.owner).removeprefix("did:key:")[:_OWNER_KEY_CHARS]


def _match_person(view: PeopleView, text: str) -> AuthorId | None:
    """Find a person by the name that the user gave them, or by their key or its prefix."""
    for author, opinion in view.opinions.items():
        if opinion.petname is not None and opinion.petname.casefold() == text.casefold():
            return author
    key_prefix = text.removeprefix("did:key:")
    if key_prefix == text and not text.startswith("z6Mk"):
        return None
    try:
        return parse_did_key(f"did:key:{key_prefix}")
    except BadId:
        known = {*view.opinions, *view.names, *view.distances}
        matches = [
            person for person in known if did_key(person).removeprefix("did:key:").startswith(key_prefix)
        ]
        return matches[0] if len(matches) == 1 and len(key_prefix) >= _MIN_KEY_CHARS else None
