"""Shapes of `/v1/circles`."""

from __future__ import annotations

from pkn_protocol.control.circle_work import CircleWork
from pkn_protocol.control.routes import NOTHING, Route
from pkn_protocol.values import dataclass


@dataclass(frozen=True, slots=True)
class CircleMember:
    """A person in a circle: `id` is the did:key, `name` what the user calls them, `claimed` if they chose it
    themselves. `past`: they may read what was published before they joined."""

    id: str
    name: str
    claimed: bool = False
    past: bool = True
    admin: bool = False
    reader: bool = False
    """They only read, comment and suggest. A member who is neither admin nor reader is a writer."""
    last_heard: int | None = None
    """Their last connection or file in the mailbox, in ms since 1970."""
    online: bool = False


@dataclass(frozen=True, slots=True)
class Continuation:
    """An offer to continue a circle as its admin. Join `name` to accept it, or leave that to decline."""

    name: str
    founder: CircleMember


@dataclass(frozen=True, slots=True)
class Circle:
    """A circle that the user is in. `name` can be typed wherever an audience can.

    `owner` made it, and is not among the `members`. `joined` is False if the user has left it,
    or was added by somebody whom they do not trust. `items` counts what is here. `warnings` are in the answer
    to an act.
    """

    name: str
    owner: CircleMember
    mine: bool
    joined: bool
    members: tuple[CircleMember, ...]
    items: int
    warnings: tuple[str, ...] = ()
    work: CircleWork | None = None
    """Absent in the list of circles, and unless the user is in it."""
    leavers: tuple[CircleMember, ...] = ()
    """Always empty, since only an admin brings a leaver back."""
    admin: bool = False
    """The user may change who is in it."""
    owner_left: bool = False
    voided: tuple[CircleMember, ...] = ()
    """People who are out because the admin or machine that added them was being removed."""
    outdated: tuple[CircleMember, ...] = ()
    """Members whose pkn knows nothing of several admins, as far as this machine has met them."""
    links: int = 0
    """Open links, those of other admins too."""
    continuations: tuple[Continuation, ...] = ()
    older: tuple[CircleMember, ...] = ()
    """Members with a device that this machine last met on a release before 0.4."""
    reader: bool = False
    """The user is a reader in it."""
    returning: tuple[CircleMember, ...] = ()
    """For an admin: former members who ask to come back. Adding them agrees, and removing them declines."""
    team: str | None = None
    """For a section: the name of its team."""
    sections: tuple[str, ...] = ()
    """The names of this team's sections that the user is in."""
    due: tuple[CircleMember, ...] = ()
    """People who are out of the team, and whom this section still lists."""
    waiting: str | None = None
    """With `due`: a sentence on whom writing waits for."""
    mailbox: str | None = None
    """The hint of its mailbox, if it has one. Null for a section."""
    pages: int = 0
    files: int = 0
    """With those that are attached to pages."""
    searches: bool = False
    """The user's queries go to its members. A section follows its team."""


@dataclass(frozen=True, slots=True)
class Circles:
    circles: tuple[Circle, ...]


@dataclass(frozen=True, slots=True)
class CircleRequest:
    """People to put into a circle, or to take out of it. `past`: they may read what is there already.
    `name` is the name in the circle of one person who is added or is a member (null: the one they claim)."""

    people: tuple[str, ...] = ()
    past: bool = False
    name: str | None = None
    yes: bool = False
    """The answer to the error `unconfirmed`."""
    strict: bool = False
    """For a removal: only their records that this machine holds count. Otherwise all earlier ones do."""
    ask: bool = False
    """A person is there to answer, so each change of admins by `join` or `continue` needs `yes`."""
    team: str | None = None
    """For a new circle: the team that it is a section of."""


@dataclass(frozen=True, slots=True)
class SearchesRequest:
    on: bool


COLLEAGUES_SEE = (
    "Colleagues who get a search see your name, words and filters, and what you open through them."
    " Their computers forward the words to friends, without your name."
    " Colleagues find the public notes of each other's friends, and so learn their names."
)
"""Sentences for the faces, wherever the user joins a team or lets their searches go to one."""
OLDER_MEMBERS_MISS = (
    "They still see what is in the trash or was erased by an admin. They see a move only after the page's"
    " next edit, and no order, folder titles or admins' edits of other people's notes."
)
"""Sentences for the faces, on the members in `Circle.older`."""


CIRCLES = Route("GET /v1/circles", NOTHING, Circles, "List the user's circles")
CIRCLE = Route("GET /v1/circles/{circle}", NOTHING, Circle, "Show a circle")
NEW_CIRCLE = Route("POST /v1/circles/{circle}/new", CircleRequest, Circle, "Make a circle; ignores `past`")
ADD_TO_CIRCLE = Route("POST /v1/circles/{circle}/add", CircleRequest, Circle, "Add people")
REMOVE_FROM_CIRCLE = Route("POST /v1/circles/{circle}/remove", CircleRequest, Circle, "Remove people")
NAME_ADMINS = Route("POST /v1/circles/{circle}/admin", CircleRequest, Circle, "Make members admins")
END_LINKS = Route("POST /v1/circles/{circle}/unlink", NOTHING, Circle, "End all links into a circle")
ACCEPT_IN_CIRCLE = Route(
    "POST /v1/circles/{circle}/accept", CircleRequest, Circle, "Accept late changes by former members"
)
SET_SEARCHES = Route(
    "PUT /v1/circles/{circle}/searches", SearchesRequest, Circle, "Choose whether queries go to a team"
)
DELETE_CIRCLE = Route("POST /v1/circles/{circle}/delete", NOTHING, Circle, "Delete an own circle")
LEAVE_CIRCLE = Route(
    "POST /v1/circles/{circle}/leave", CircleRequest, Circle, "Leave a circle; reads only `yes`"
)
CONTINUE_CIRCLE = Route(
    "POST /v1/circles/{circle}/continue",
    CircleRequest,
    Circle,
    "Continue a circle as its admin; `people` are earlier admins or former members who come along",
)
JOIN_CIRCLE = Route(
    "POST /v1/circles/{circle}/join",
    CircleRequest,
    Circle,
    "Join another person's circle; reads only `yes` and `ask`",
)
