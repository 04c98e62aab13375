"""Shared parts of all views: the services, the templates, the known people, and the check of forms."""

from __future__ import annotations

import hmac
import re
from collections.abc import Callable, Collection, Iterable, Mapping, MutableMapping, Sequence
from dataclasses import replace
from hashlib import blake2b
from pathlib import Path
from typing import Any

from aiohttp import web
from cachetools import FIFOCache
from jinja2 import Environment, PackageLoader, StrictUndefined, select_autoescape
from multidict import MultiMapping

from pkn_protocol import amounts
from pkn_protocol.control.circles import COLLEAGUES_SEE, Circle, CircleMember
from pkn_protocol.control.deliveries import STAGE_WORDS, undelivered_words
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import MAX_COPIED_BYTES, Comment, ItemDetail
from pkn_protocol.control.mailboxes import ADMIN_COULD_HIDE, GUEST_IS_LATE, GUEST_WAITS
from pkn_protocol.control.people import Person, Trust
from pkn_protocol.control.summaries import ItemSummary
from pkn_protocol.records.ids import did_key
from pknd.base.advice import in_words
from pknd.base.errors import DomainError
from pknd.faces.news_words import entry
from pknd.faces.services import Services
from pknd.faces.web import static_files
from pknd.faces.web.common import signs
from pknd.faces.web.common.advice import way_on
from pknd.faces.web.common.mentions import with_mentions
from pknd.faces.web.common.pending import PendingFiles
from pknd.faces.web.common.words import (
    AUDIENCES,
    Speaker,
    calendar_day,
    day,
    few,
    former_member,
    listed,
    moment,
    readers,
    sentence,
    speaker,
    speaker_of,
    spoken_by,
    when,
)
from pknd.faces.web.compiled_templates import CompiledTemplates
from pknd.faces.web.gate import Gate
from pknd.faces.web.phone.access import PhoneAccess
from pknd.faces.web.phone.allowed import is_offered
from pknd.formats.html.renderer import Renderer, renderer_fingerprint
from pknd.social.trust.audiences import audience_label
from pknd.storage.store.changes import ChangeNotifier, Topic

COOKIE = web.RequestKey("cookie", str)
UNREAD = web.RequestKey("unread", int)
SHOWN = web.RequestKey("shown", tuple[str, Mapping[str, Any]])
"""The template of the answer and its values, for the sidebar."""
STAMP = web.RequestKey("stamp", int)
"""The state of the trees before the view was read. Scripts ask whether it has changed."""
REVISION = web.RequestKey("revision", str)
"""`Face.revision` before the view was read."""
WARNINGS = web.RequestKey("warnings", Sequence[str])
SHOWN_TOPICS = (Topic.COMMITS, Topic.WRITING)
ON_PHONE = web.AppKey("on_phone", bool)
IN_PLACE = "Pkn-View"
"""The header with which static/workplace/navigation.js fetches the view that a link leads to."""
_MAX_DIGITS = 9
_MAX_OPENED_INVITATIONS = 16
TOKEN_FIELD = "token"  # noqa: S105 - the name of a field


def browser_port(request: web.Request) -> int:
    """Return the port that the browser has called. Through a tunnel it differs from the daemon's."""
    port = request.host.rpartition(":")[2]
    return int(port) if port.isdecimal() and len(port) <= 5 else request.app[FACE].port


def cookie_name(port: int) -> str:
    """Name the cookie by its port. Ports share cookies, and two people may run pkn on one machine."""
    return f"pkn-{port}"


def digest(shown: object) -> str:
    """Digest the data of a view or of a part of it, so that the script can tell a change."""
    return blake2b(ascii(shown).encode(), digest_size=8).hexdigest()


class Near:
    """The people whom this machine knows, for the names in the margin."""

    def __init__(self, people: Iterable[Person], pairs: Collection[str], circle: str | None = None) -> None:
        """`circle` has the text that is shown. All who wrote there were members at the time.

        `pairs` names the teams of two.
        """
        self.people = tuple(people)
        self.connections = [person for person in self.people if any(team in pairs for team in person.circles)]
        self._notes_of_pairs = {f"in {team}" for team in pairs}
        self._circle = circle
        self._by_id = {person.id: person for person in self.people}
        self.me = next((person for person in self.people if person.trust is Trust.SELF), None)
        self.trusted = [self.called(one) for one in self.people if one.trust is Trust.TRUSTED]

    def __getitem__(self, author: str) -> Person | None:
        return self._by_id.get(author)

    @staticmethod
    def called(person: Person) -> str:
        return person.petname or person.name or person.id[-10:]

    def via(self, author: str, voucher: str | None = None) -> str | None:
        """The name of who vouches for a person."""
        person = self._by_id.get(author)
        known = voucher or next(iter(person.vouched_by if person is not None else ()), None)
        through = None if known is None else self._by_id.get(known)
        return None if through is None else self.called(through)

    def placed(self, person: Person, via: str | None) -> Speaker:
        return self._without_pair(speaker_of(person, via))

    def _without_pair(self, by: Speaker) -> Speaker:
        return replace(by, note="connected") if by.note in self._notes_of_pairs else by

    def speaker(self, item: ItemSummary) -> Speaker:
        """The author of an item, or the person whose words it carries."""
        return spoken_by(item.speaker, self._author(item))

    def _author(self, item: ItemSummary) -> Speaker:
        if item.feed:
            return Speaker(item.feed, item.feed, 0, is_feed=True)
        person = self._by_id.get(item.author)
        by = speaker(
            item.author,
            item.author_name,
            claimed=item.author_claimed,
            trust=item.trust,
            distance=item.distance,
            circles=(item.audience,) if item.distance == 1 else () if person is None else person.circles,
            former_circles=() if person is None else person.former_circles,
            met_in=() if person is None else person.met_in,
            via=self.via(item.author) if item.distance not in (None, 0, 1) else None,
        )
        by = self._without_pair(by)
        if item.through and item.trust is Trust.NONE and by.far > 1:
            return replace(by, note=f"through {item.through}")
        return former_member(by, item.audience) if item.author_left and item.trust is Trust.NONE else by

    def writer(self, item: ItemSummary) -> Speaker:
        """The first writer of an item."""
        if (first := item.begun_by) is None:
            return self.speaker(item)
        by = self.by_id(first.author, first.author_name, claimed=first.author_claimed, own=first.own)
        person = self._by_id.get(first.author)
        has_left = (
            person is not None and item.audience in person.former_circles and person.trust is Trust.NONE
        )
        return spoken_by(item.speaker, former_member(by, item.audience) if has_left else by)

    def by_id(self, author: str, name: str, *, claimed: bool, own: bool = False) -> Speaker:
        """A person who is named in a remark."""
        if own:
            return Speaker(author, "You", 0)
        person = self._by_id.get(author)
        if person is None:
            return speaker(author, name, claimed=claimed, trust=Trust.NONE, distance=None)
        by = self.placed(person, self.via(author))
        return former_member(by, self._circle) if self._circle and _is_stranger(person) else by

    def member(self, one: CircleMember) -> str:
        """The name of a person in a circle; a claimed one stands in quotes."""
        if self.me is not None and one.id == self.me.id:
            return "you"
        return f"“{one.name}”" if one.claimed else one.name

    def others_in(self, circle: Circle) -> str:
        """Name the people who are in a circle with the user."""
        people = circle.members if circle.owner_left else (circle.owner, *circle.members)
        return few([self.member(one) for one in people if self.me is None or one.id != self.me.id])

    def commenter(self, comment: Comment) -> Speaker:
        by = self.by_id(comment.author, comment.author_name, claimed=comment.author_claimed, own=comment.own)
        # The list of people lacks the name that a colleague has in a circle.
        if by.far == 1 and not comment.author_claimed:
            by = replace(by, name=comment.author_name)
        # Verdicts and shares come here too.
        return spoken_by(comment.speaker, by) if isinstance(comment, Comment) else by


def _is_stranger(person: Person) -> bool:
    return person.trust is Trust.NONE and person.distance is None and not person.circles


class _Templates(Environment):
    def make_globals(self, d: MutableMapping[str, Any] | None) -> MutableMapping[str, Any]:
        # Each import and include walks Jinja's own ChainMap, which took a fifth of a page's view.
        return {**self.globals, **(d or {})}


class Face:
    """The web interface for its handlers. `port` is set once it listens; `commits` counts the store's."""

    def __init__(
        self,
        services: Services,
        gate: Gate,
        phones: PhoneAccess,
        *,
        now: Callable[[], int],
        random_bytes: Callable[[int], bytes],
        changes: ChangeNotifier,
        home: Path,
    ) -> None:
        self.services = services
        self.social, self.network = services.social, services.network
        self.library, self.finding, self.transfer = services.library, services.finding, services.transfer
        self.gate = gate
        self.phones = phones
        self.now = now
        self.random_bytes = random_bytes
        self.changes = changes
        self.home = home
        self.port = 0
        self._run = random_bytes(4).hex()
        self.renderer = Renderer()
        # No text can know the mark, so an embedded note cannot tick the tasks around it.
        self.task_mark = random_bytes(8).hex()
        self.pending = PendingFiles(random_bytes)
        self.offers: FIFOCache[str, str] = FIFOCache(_MAX_OPENED_INVITATIONS)
        """The texts of invitation files that were opened."""
        self._saved: dict[str, dict[str, Any]] = {}
        self._near: tuple[int, Near] | None = None
        self._templates = _Templates(
            loader=PackageLoader("pknd.faces.web"),
            autoescape=select_autoescape(default=True),
            # A template declares each optional value with the filter `default`.
            undefined=StrictUndefined,
            trim_blocks=True,
            lstrip_blocks=True,
            auto_reload=False,
            bytecode_cache=CompiledTemplates(home),
        )
        self._templates.filters |= {
            "when": lambda time: when(time, self.now()),
            "size": amounts.size,
            "clock": amounts.format_duration,
            "day": day,
            "calendar_day": calendar_day,
            "moment": moment,
            "digest": digest,
            "listed": listed,
            "sentence": sentence,
            "counted": amounts.count,
            "undelivered_words": undelivered_words,
            "way": way_on,
            "news_entry": entry,
            "with_mentions": with_mentions,
            "in_words": in_words,
        }
        self._templates.globals |= {
            **{one.__name__: one for one in (signs.icon, signs.avatar, signs.tile)},
            "kind_icon": signs.kind_icon,
            "static": static_files.address,
            "stage_words": STAGE_WORDS,
            "admin_could_hide": ADMIN_COULD_HIDE,
            "colleagues_see": COLLEAGUES_SEE,
            "guest_waits": GUEST_WAITS,
            "guest_is_late": GUEST_IS_LATE,
            "marked": signs.marked,
            "hue": signs.hue,
            "drafted": services.library.drafts.drafted_items,
            "circle_names": services.library.collections.circle_names,
            "notifications": services.notifications,
            "left_teams": self.left_teams,
            "may_remark": self.may_remark,
            "team_names": self.team_names,
            "pairs": self.pairs,
            "only_in_teams": self.only_in_teams,
            "old_trust": services.status.old_trust,
            "most_uploaded": MAX_COPIED_BYTES,
        }

    def prepare(self) -> None:
        """Load the static files and the templates of the first views; blocking."""
        static_files.version()
        renderer_fingerprint()
        shared = ("base", "parts", "sidebar", "icons", "collection/parts", "collection/tree", "verdicts")
        for name in (*shared, "home", "news", "alerts", "search", "found"):
            self._templates.get_template(f"{name}.html")

    def revision(self) -> str:
        """Name this run and count its changes. A view asks for nothing while this stays the same."""
        return f"{self._run}-{self.changes.count(*SHOWN_TOPICS)}"

    def left_teams(self) -> list[str]:
        """Name the teams and sections that the user is out of, as their pages do."""
        view = self.social.people.view
        return [audience_label(view, one) for one in view.left_circles]

    def may_remark(self, item: ItemDetail) -> bool:
        """Tell whether an item's view has forms for remarks. A sent note is discussed in its question."""
        is_sent_note = item.origin is not None and not item.origin.kept
        return not (item.moved_to or is_sent_note or item.audience in self.left_teams())

    def only_in_teams(self) -> bool:
        """Tell whether the user has a team and no friends. Views then fold away what is about friends."""
        view = self.social.people.view
        return bool(view.circles.keys() - view.teams_of_two.keys()) and not view.trusted

    def only_team(self) -> str | None:
        """Name the team of a user with one team and no friends. Its home is the user's home too."""
        teams = self.team_names()
        return teams[0] if len(teams) == 1 and self.only_in_teams() else None

    def team_names(self) -> list[str]:
        """List the user's teams, without their restricted sections."""
        return [one.name for one in self.library.collections.teams()]

    def pairs(self) -> dict[str, str | None]:
        """Map the name of each team of two to the other person's id, once that person has joined."""
        view = self.social.people.view
        return {
            audience_label(view, team): did_key(other) if other else None
            for team, other in view.teams_of_two.items()
        }

    def is_contact(self, person: str) -> bool:
        """Tell whether an id is that of a friend, a colleague or a connection."""
        steps = self.social.people.view.search_distances
        return person.startswith("did:") and any(did_key(key) == person for key in steps if steps[key] == 1)

    async def near(self) -> Near:
        """The people known here, with the number of their items."""
        return Near((await self.social.people.people()).people, self.pairs())

    async def speakers(self, *, within_ms: int = 0) -> Near:
        """The same without these numbers, as they are now or were a moment ago."""
        if self._near is None or self.now() - self._near[0] > within_ms:
            people = (await self.social.people.people(with_counts=False)).people
            self._near = self.now(), Near(people, self.pairs())
        return self._near[1]

    async def speakers_of(self, item: ItemDetail) -> Near:
        """Return the people for an item's view, where former members of its circle are no strangers."""
        near = await self.speakers()
        is_in_circle = item.audience not in AUDIENCES and any(
            item.audience == one.name for one in await self.circles()
        )
        return Near(near.people, self.pairs(), item.audience) if is_in_circle else near

    async def circles(self, *, counted: bool = False) -> list[Circle]:
        """List the circles that the user is in. Counting their items reads an index of all."""
        return [one for one in (await self.social.circles.circles(with_counts=counted)).circles if one.joined]

    async def writable_circles(self) -> list[Circle]:
        """List the circles to which the user can add items."""
        return [one for one in await self.circles() if not one.reader]

    async def readers(self, item: ItemDetail, near: Near) -> str:
        """Say who can read an item, in a sentence."""
        if item.audience not in AUDIENCES:
            for circle in await self.circles():
                if circle.name == item.audience:
                    others = near.others_in(circle) or "nobody else yet"
                    noun = "section" if circle.team else "team"
                    return f"The {noun} {circle.name} can read this: you, with {others}."
        return readers(item.audience, near.trusted, own=item.trust is Trust.SELF, author=item.author_name)

    def render(
        self, request: web.Request, template: str, *, status: int = 200, **context: Any
    ) -> web.Response:
        """Render a template as the answer."""
        if request.headers.get("Sec-Fetch-Mode", "navigate") == "navigate":
            context["saved"] = self._saved.pop(request.get(COOKIE, ""), None)
        if "Sec-Fetch-Mode" in request.headers:
            # The ending tells this view's forms from all others (sent_forms.py).
            context["token"] = f"{self.gate.form_token(request.get(COOKIE, ''))}.{self.random_bytes(6).hex()}"
        request[SHOWN] = template, context
        text = self.text(request, template, **context)
        return web.Response(text=text, status=status, content_type="text/html", charset="utf-8")

    def text(self, request: web.Request, template: str, **context: Any) -> str:
        return self._templates.get_template(template).render(
            here=context.pop("here", request.path),
            stamp=request.get(STAMP, 0),
            revision=request.get(REVISION, ""),
            keeps_frame=IN_PLACE in request.headers,
            on_phone=ON_PHONE in request.app,
            admitted=COOKIE in request,
            unread=request.get(UNREAD, 0),
            token=context.pop("token", None) or self.gate.form_token(request.get(COOKIE, "")),
            **context,
        )

    def saved(self, request: web.Request, address: str, warnings: Sequence[str]) -> web.Response:
        """Go to an address. Its view shows the warnings once."""
        self._saved[request[COOKIE]] = {"warnings": warnings}
        request[WARNINGS] = warnings
        return go_to(address)

    def stranger(self, request: web.Request) -> web.Response:
        """For a browser that was not let in."""
        return self.render(request, "enter.html", status=403)

    def trouble(self, request: web.Request, status: int, message: str, hint: str = "") -> web.Response:
        """Say what was wrong, and where to go on."""
        way = way_on(hint)
        if way is not None and ON_PHONE in request.app and not is_offered(way.address):
            way = None
        return self.render(
            request,
            "trouble.html",
            status=status,
            message=message,
            hint=hint,
            way=way,
            is_fault=status == web.HTTPInternalServerError.status_code,
        )

    async def form(self, request: web.Request) -> MultiMapping[Any]:
        """Read the fields of a form that the web interface has sent.

        Raises:
            DomainError: its token is not this browser's.
        """
        fields = await request.post()
        self.check_token(request, fields.get(TOKEN_FIELD, ""))
        return fields

    def check_token(self, request: web.Request, given: object) -> None:
        """Refuse a form or a socket that does not bring this browser's token."""
        expected = self.gate.form_token(request[COOKIE])
        signed = given.partition(".")[0] if isinstance(given, str) else ""
        if not (signed.isascii() and hmac.compare_digest(signed, expected)):
            raise DomainError(ErrorCode.BAD_REQUEST, "this form is too old", "open the page again")


FACE = web.AppKey("face", Face)


def field(fields: Mapping[str, Any], name: str) -> str:
    """A text of a form, empty where there is none; browsers send line breaks as CR LF."""
    value = fields.get(name, "")
    return value.replace("\r\n", "\n") if isinstance(value, str) else ""


def number(query: Mapping[str, str], name: str) -> int:
    """Read a count from an address; 0 for anything else."""
    given = query.get(name, "")[:_MAX_DIGITS]
    return int(given) if given.isdecimal() else 0


def own_address(given: str) -> str | None:
    """Accept an address from a form only if it stays within the web interface."""
    return given if re.fullmatch(r"/(?![/\\])[!-~]*", given) else None


def go_to(address: str) -> web.Response:
    """Redirect after a form, so that a reload does not send it again."""
    return web.Response(status=303, headers={"Location": address})
