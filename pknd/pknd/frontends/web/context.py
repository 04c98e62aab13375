"""Shared parts of all views: the services, the templates, the known people, and the checking of forms."""

import asyncio
import hmac
import os
import re
from collections.abc import Callable, Collection, Iterable, Mapping, MutableMapping, Sequence
from dataclasses import replace
from functools import partial
from hashlib import blake2b
from pathlib import Path
from typing import Any

from aiohttp import web
from cachetools import FIFOCache, TTLCache
from jinja2 import Environment, PackageLoader, StrictUndefined, select_autoescape
from multidict import MultiDict, MultiMapping
from yarl import URL

from pkn_protocol import amounts
from pkn_protocol.consents import CONSENTS
from pkn_protocol.control.backups import Safety, describe_backup, describe_only_here, describe_words
from pkn_protocol.control.circles import COLLEAGUES_SEE, Circle, CircleMember, Guest
from pkn_protocol.control.deliveries import stage_mark, undelivered_words
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.invitations import (
    ADMIN_DECIDES,
    describe_uses,
    helper_explanation,
    range_explanation,
)
from pkn_protocol.control.items import MAX_COPIED_BYTES, Comment, ItemDetail, ShareBy
from pkn_protocol.control.mailboxes import ADMIN_COULD_HIDE, GUEST_IS_LATE, GUEST_WAITS
from pkn_protocol.control.people import Person, Trust
from pkn_protocol.control.summaries import Contributor, ItemSummary
from pkn_protocol.control.work import TRASH_DAYS
from pkn_protocol.naming import (
    Authored,
    PersonName,
    name_author,
    name_far_expert,
    name_go_between,
    name_person,
    name_signer,
)
from pkn_protocol.news_words import RATING_WORDS
from pkn_protocol.records.ids import did_key, parse_did_key
from pkn_protocol.records.reader_sets import MAX_NAMED_READERS
from pkn_protocol.search.passage_lines import shown_lines
from pkn_protocol.text.languages import known_language
from pknd.base.advice import with_advice
from pknd.base.errors import DomainError
from pknd.formats.html.directions import direct_view
from pknd.formats.html.renderer import Renderer, renderer_fingerprint
from pknd.frontends.services import Services
from pknd.frontends.web import static_files
from pknd.frontends.web.authenticator import Authenticator
from pknd.frontends.web.common import icons
from pknd.frontends.web.common.advice import StepLink, link_for_hint
from pknd.frontends.web.common.form_errors import TOKEN_FIELD, FormError, show_form_error
from pknd.frontends.web.common.mentions import link_mentions
from pknd.frontends.web.common.named_readers import (
    list_reader_choices,
    name_fellow_readers,
    with_ticked_readers,
)
from pknd.frontends.web.common.names import list_names, mark_name, split_code_spans
from pknd.frontends.web.common.pending import PendingFiles
from pknd.frontends.web.common.relationships import describe_missing_trust, reader_words
from pknd.frontends.web.common.words import (
    BUILTIN_AUDIENCES,
    STRANGER_DISTANCE,
    Speaker,
    as_former_member,
    as_sentence,
    build_speaker,
    credit_item,
    credit_speaker,
    describe_audience,
    format_calendar_day,
    format_date_time,
    format_relative_time,
    format_utc_date,
    speaker_from_person,
    summarise_names,
)
from pknd.frontends.web.compiled_templates import CompiledTemplates
from pknd.frontends.web.notices.board import SHARING_PAUSED
from pknd.frontends.web.phone.access import PhoneAccess
from pknd.frontends.web.routing import ROUTES
from pknd.social.circles.members.offered_teams import list_offered_teams
from pknd.social.trust.audiences import audience_label, circle_label
from pknd.social.trust.ties import describe_blocked_readers
from pknd.storage.config.settings import BadValue
from pknd.storage.keys.words import fingerprint
from pknd.storage.store.changes import ChangeNotifier, Topic

COOKIE = web.RequestKey("cookie", str)
"""The request's key for the browser's session cookie. It is set only if the cookie is valid."""
UNREAD_COUNT = web.RequestKey("unread", int)
OWN_TURN_COUNT = web.RequestKey("own_turns", int)
"""The number of questions that wait for the user."""
SAFETY = web.RequestKey("safety", Safety)
"""The state of backups, if the view has read it already, for the sidebar."""
RENDERED_TEMPLATE = web.RequestKey("shown", tuple[str, Mapping[str, Any]])
"""The name and the context of the template that answered the request, for the sidebar."""
TREE_STAMP = web.RequestKey("stamp", int)
"""The request's key for the folder trees' change counter, as it was before the handler ran.

The browser's script sends the value back, to ask whether a tree has changed since.
"""
REVISION = web.RequestKey("revision", str)
"""The request's key for the value that `WebContext.revision` had before the handler ran."""
WARNINGS = web.RequestKey("warnings", Sequence[str])
SENT_FIELDS = web.RequestKey("sent fields", MultiMapping[Any])
"""The fields of the request's form, once its token has been checked."""
VIEW_TOPICS = (Topic.COMMITS, Topic.WRITING, Topic.SETTINGS, Topic.BACKUPS)
"""The topics of change that can make an open view out of date."""
ON_PHONE = web.AppKey("on_phone", bool)
IN_PLACE_HEADER = "Pkn-View"
"""The request header that marks a view fetched by script, in place of a full page load.

static/workplace/navigation.js sends this header when the user follows a link.
"""
_TOKEN_INPUT_PATTERN = re.compile(rf'name="{TOKEN_FIELD}" value="[^"]*"')
_MAX_DIGITS = 9
_MAX_WIDENED_SEARCHES = 32
_WIDENING_MS = 10 * 60_000
"""Time for which a widened search stays so, while the user opens its results and comes back."""
VIEW_TTL_SECONDS = 60
"""How long a form's result page, or a refused form, stays in memory.

The time is short, because the page may show recovery words or erased words.
"""
_MAX_OPENED_INVITATIONS = 16


def browser_port(request: web.Request) -> int:
    """Return the port in the URL that the browser requested.

    If the browser connects through a tunnel, that port may differ from the daemon's port.
    """
    port = request.host.rpartition(":")[2]
    return int(port) if port.isdecimal() and len(port) <= 5 else request.app[CONTEXT].port


def cookie_name(port: int) -> str:
    """Return the session cookie's name for a port.

    The name contains the port because a browser shares cookies between all ports, and two people may run pkn
    on one machine.
    """
    return f"pkn-{port}"


def digest(view_data: object) -> str:
    """Hash the data of a view or of a part of it, so that the browser's script can detect a change."""
    return blake2b(ascii(view_data).encode(), digest_size=8).hexdigest()


class KnownPeople:
    """The people whom this machine knows, with methods that name and describe them for views."""

    def __init__(
        self, people: Iterable[Person], teams_of_two: Collection[str], circle: str | None = None
    ) -> None:
        """Index the people by their ids.

        `teams_of_two` has the names of the teams that exist only to connect the user with one other person.

        `circle` is the circle of the item that is shown, if any. An apparent stranger who wrote there is
        described as a former member, since only members could write there.
        """
        self.people = tuple(people)
        self.connections = [
            person for person in self.people if any(team in teams_of_two for team in person.circles)
        ]
        """The people with whom the user is connected by a team of two."""
        self._two_person_team_labels = {f"in {team}" for team in teams_of_two}
        self._circle = circle
        self._people_by_id = {person.id: person for person in self.people}
        self.me = next((person for person in self.people if person.trust is Trust.SELF), None)
        self.trusted_names = [
            self.display_name(person) for person in self.people if person.trust is Trust.TRUSTED
        ]

    def __getitem__(self, author: str) -> Person | None:
        return self._people_by_id.get(author)

    @staticmethod
    def display_name(person: Person) -> str:
        """Name a person. A name that is only claimed is quoted."""
        return str(name_person(person))

    def voucher_name(self, author: str, voucher: str | None = None) -> str | None:
        """Name a person who vouches for `author`, or else one who has `author` as a friend."""
        person = self._people_by_id.get(author)
        voucher_id = voucher or next(iter((*person.vouched_by, *person.known_by) if person else ()), None)
        vouching_person = None if voucher_id is None else self._people_by_id.get(voucher_id)
        return None if vouching_person is None else self.display_name(vouching_person)

    def person_speaker(self, person: Person, voucher_name: str | None) -> Speaker:
        """Describe a known person as a `Speaker`. `voucher_name` names the person who vouches for them."""
        return self._relabel_two_person_team(speaker_from_person(person, voucher_name))

    def _relabel_two_person_team(self, person: Speaker) -> Speaker:
        """Change a speaker's note from "in TEAM" to "connected", if TEAM only connects two people."""
        return replace(person, note="connected") if person.note in self._two_person_team_labels else person

    def speaker(self, item: ItemSummary) -> Speaker:
        """Describe the author of an item. For a forwarded item, describe the original writer.

        Another person's edit of a forwarded item is that person's own.
        """
        author = self._author_speaker(item)
        return author if item.begun_by else credit_item(item, author)

    def _author_speaker(self, item: ItemSummary) -> Speaker:
        if item.feed:
            return Speaker(item.feed, PersonName(item.feed), 0, is_feed=True)
        if item.by_assistant:
            return Speaker(item.author, name_signer(item), 0, is_assistant=True)
        person = self._people_by_id.get(item.author)
        shared_circles = () if person is None else person.circles
        author = build_speaker(
            item.author,
            name_author(item),
            trust=item.trust,
            distance=item.distance,
            circles=(item.audience,) if item.distance == 1 and not item.named_readers else shared_circles,
            former_circles=() if person is None else person.former_circles,
            met_in=() if person is None else person.met_in,
            voucher_name=self.voucher_name(item.author) if item.distance not in (None, 0, 1) else None,
        )
        author = self._relabel_two_person_team(author)
        go_between = name_go_between(item)
        if go_between and item.trust is Trust.NONE and author.distance > 1:
            return replace(author, note=f"through {go_between}")
        return (
            as_former_member(author, item.audience)
            if item.author_left and item.trust is Trust.NONE
            else author
        )

    def first_writer(self, item: ItemSummary) -> Speaker:
        """Describe the person who wrote an item's first version."""
        if (first_author := item.begun_by) is None:
            return self.speaker(item)
        writer = self.signer(first_author)
        person = self._people_by_id.get(first_author.author)
        has_left = (
            person is not None and item.audience in person.former_circles and person.trust is Trust.NONE
        )
        return credit_item(item, as_former_member(writer, item.audience) if has_left else writer)

    def signer(self, authored: Authored) -> Speaker:
        """Describe the person who signed a version or a remark."""
        name = name_author(authored)
        return self.speaker_by_id(authored.author, name.name, claimed=name.claimed, own=name.own)

    def speaker_by_id(self, author: str, name: str, *, claimed: bool, own: bool = False) -> Speaker:
        """Describe the person with the id `author`, such as the writer of a comment.

        `name` is used if the person is unknown. `claimed` means that the person gave that name, and nobody
        has confirmed it.
        """
        if own:
            return Speaker(author, PersonName(name, own=True), 0)
        person = self._people_by_id.get(author)
        if person is None:
            return build_speaker(author, PersonName(name, claimed), trust=Trust.NONE, distance=None)
        named_person = self.person_speaker(person, self.voucher_name(author))
        return (
            as_former_member(named_person, self._circle)
            if self._circle and _is_stranger(person)
            else named_person
        )

    def member_name(self, member: CircleMember | Guest) -> str:
        """Return a circle member's name, or "you". An unconfirmed name is put in quotation marks."""
        if self.me is not None and member.id == self.me.id:
            return "you"
        return str(PersonName(member.name, member.claimed))

    def other_member_names(self, circle: Circle) -> str:
        """Name the people who are in a circle with the user, in one short phrase."""
        people = circle.members if circle.owner_left else (circle.owner, *circle.members)
        return summarise_names(
            [self.member_name(member) for member in people if self.me is None or member.id != self.me.id]
        )

    def comment_speaker(self, comment: Comment | Contributor | ShareBy) -> Speaker:
        """Describe the author of a comment. For a forwarded comment, describe the original writer."""
        commenter = self.signer(comment)
        # The list of people lacks the name that a colleague has in a circle.
        if commenter.distance == 1 and not comment.author_claimed:
            commenter = replace(commenter, person=name_author(comment))
        if isinstance(comment, Comment) and comment.through and commenter.distance == STRANGER_DISTANCE:
            commenter = replace(commenter, note=f"through {comment.through}")
        # Verdicts and shares come here too.
        return credit_speaker(comment.shown_speaker, commenter) if isinstance(comment, Comment) else commenter


def _is_stranger(person: Person) -> bool:
    return person.trust is Trust.NONE and person.distance is None and not person.circles


class _TemplateEnvironment(Environment):
    """Jinja environment that keeps its globals in a plain dictionary, for speed."""

    def make_globals(self, d: MutableMapping[str, Any] | None) -> MutableMapping[str, Any]:
        # Each import and include walks Jinja's own ChainMap, which took a fifth of a page's view.
        return {**self.globals, **(d or {})}


class WebContext:
    """The context that all handlers of the web interface share: services, templates and helpers."""

    def __init__(
        self,
        services: Services,
        authenticator: Authenticator,
        phones: PhoneAccess,
        *,
        now: Callable[[], int],
        random_bytes: Callable[[int], bytes],
        changes: ChangeNotifier,
        home: Path,
    ) -> None:
        self.services = services
        self.social = services.social
        self.network = services.network
        self.items = services.items
        self.search = services.search
        self.import_export = services.import_export
        self.authenticator = authenticator
        self.phones = phones
        self.now = now
        self.random_bytes = random_bytes
        self.changes = changes
        """The notifier that reports the store's commits."""
        self.home = home
        self.port = 0
        """The server's port, or 0 until the server listens."""
        self._run_id = random_bytes(4).hex()
        self.renderer = Renderer()
        # No text can know the mark, so an embedded note cannot tick the tasks around it.
        self.task_mark = random_bytes(8).hex()
        self.pending_files = PendingFiles(random_bytes)
        self.opened_invitations: FIFOCache[str, str] = FIFOCache(_MAX_OPENED_INVITATIONS)
        """The text of each invitation file that the user has opened, by a random key.

        The join form's URL has that key in place of the text.
        """
        self.widened_searches = TTLCache[str, None, int](_MAX_WIDENED_SEARCHES, _WIDENING_MS, now)
        """Digests of the searches that the user has just sent further than the setting `search_scope`."""
        self._flash_messages_by_cookie: dict[str, dict[str, Any]] = {}
        self._form_errors_by_view: dict[tuple[str, str], FormError] = {}
        self._cached_people: tuple[int, KnownPeople] | None = None
        self._templates = _TemplateEnvironment(
            loader=PackageLoader("pknd.frontends.web"),
            autoescape=select_autoescape(default=True),
            # A template declares each optional value with the filter `default`.
            undefined=StrictUndefined,
            trim_blocks=True,
            lstrip_blocks=True,
            auto_reload=False,
            bytecode_cache=CompiledTemplates(home),
        )
        self._templates.filters |= {
            "when": lambda time: format_relative_time(time, self.now()),
            "size": amounts.size,
            "clock": amounts.format_duration,
            "day": format_utc_date,
            "calendar_day": format_calendar_day,
            "moment": format_date_time,
            "digest": digest,
            # Each rendering has another form token.
            "part_digest": lambda part: digest(_TOKEN_INPUT_PATTERN.sub("", part)),
            "listed": amounts.join_with_and,
            "sentence": as_sentence,
            "relative_to": lambda path, folder: path.removeprefix(f"{folder}{os.sep}"),
            "counted": amounts.count,
            "undelivered_words": undelivered_words,
            "way": link_for_hint,
            "with_mentions": link_mentions,
            "in_words": with_advice,
            "author": name_author,
            "name": mark_name,
            "names": list_names,
            "code_spans": split_code_spans,
            "far_expert": name_far_expert,
            "six_words": lambda person_id: fingerprint(parse_did_key(person_id)),
        }
        self._templates.globals |= {
            "trash_days": TRASH_DAYS,
            "icon": icons.icon,
            "avatar": icons.avatar,
            "tile": icons.tile,
            "kind_icon": icons.kind_icon,
            "static": static_files.address,
            "stage_mark": stage_mark,
            "now": self.now,
            "reader_words": lambda: reader_words(self.now()),
            "missing_trust": describe_missing_trust,
            "admin_could_hide": ADMIN_COULD_HIDE,
            "colleagues_see": COLLEAGUES_SEE,
            "consents": CONSENTS,
            "rating_words": RATING_WORDS,
            "safety_words": describe_words,
            "safety_backup": lambda safety: describe_backup(safety, self._templates.filters["when"]),
            "safety_only_here": describe_only_here,
            "sharing_paused": SHARING_PAUSED,
            "guest_waits": GUEST_WAITS,
            "admin_decides": ADMIN_DECIDES,
            "describe_uses": describe_uses,
            "helper_explanation": helper_explanation,
            "range_explanation": range_explanation,
            "guest_is_late": GUEST_IS_LATE,
            "marked": icons.marked,
            "marked_prose": icons.marked_prose,
            "passage_lines": shown_lines,
            "hue": icons.hue,
            "language": self._name_language,
            "drafted": services.items.drafts.drafted_items,
            "circle_names": services.items.collections.circle_names,
            "blocked_readers": self._describe_blocked_members,
            "home_id": lambda: did_key(self.social.people.view.me),
            "search_scope": lambda: services.search.queries.default_scope,
            "notifications": services.notifications,
            "left_teams": self.left_teams,
            "may_remark": self.may_remark,
            "team_names": self.team_names,
            "offered_teams": lambda: list_offered_teams(self.social.people.view),
            "pairs": self.teams_of_two,
            "reader_choices": lambda chosen: list_reader_choices(self.social.people.view, chosen),
            "max_named_readers": MAX_NAMED_READERS,
            "fellow_readers": name_fellow_readers,
            "only_in_teams": self.has_only_teams,
            "old_trust": services.status.stale_readers_warning,
            "most_uploaded": MAX_COPIED_BYTES,
        }

    def preload(self) -> None:
        """Load the static files and the templates of the first views. This blocks."""
        static_files.version()
        renderer_fingerprint()
        shared_templates = (
            "base",
            "parts",
            "sidebar",
            "icons",
            "collection/parts",
            "collection/tree",
            "verdicts",
        )
        for name in (*shared_templates, "home", "news", "notices/top", "search", "search/results", "found"):
            self._templates.get_template(f"{name}.html")

    def revision(self) -> str:
        """Return a value that changes whenever a view may be out of date.

        The value has an id of this run of the server, and a count of changes. An open view refreshes only if
        the value differs from the one that it was rendered with.
        """
        return f"{self._run_id}-{self.changes.count(*VIEW_TOPICS)}"

    def stamp(self) -> int:
        """Return a number that grows whenever the sidebar's trees or its line on backups may have changed."""
        return self.items.collections.change_count() + self.changes.count(Topic.BACKUPS)

    def _name_language(self, text: str | None, recorded: str | None = None) -> str:
        """Return the value of a text's attribute `lang`. `recorded` is the language that its record names."""
        return known_language(text or "", recorded, self.items.publisher.default_lang)

    def _describe_blocked_members(self, team: str) -> str:
        """Say which blocked people read a team, for a text that is not yet an item."""
        view = self.social.people.view
        audience = next(
            (circle.id for circle in view.circles.values() if circle_label(view, circle) == team), None
        )
        return " ".join(map(as_sentence, describe_blocked_readers(view, audience, view.me)))

    def left_teams(self) -> list[str]:
        """List the teams and sections that the user is no longer in, by the names that their pages show."""
        view = self.social.people.view
        return [audience_label(view, team) for team in view.left_circles]

    def may_remark(self, item: ItemDetail) -> bool:
        """Tell whether an item's view offers forms for comments, ratings and tags.

        A note that was sent as an answer has no such forms, because it is discussed in the question's thread.
        """
        is_sent_note = item.origin is not None and not item.origin.kept
        return not (item.moved_to or item.in_own_trash or is_sent_note or item.audience in self.left_teams())

    def has_only_teams(self) -> bool:
        """Tell whether the user has a team and no friends. Views then collapse their parts about friends."""
        view = self.social.people.view
        return bool(view.circles.keys() - view.teams_of_two.keys()) and not view.trusted

    def only_team(self) -> str | None:
        """Return the team's name if the user has one team and no friends, else None.

        That team's start page is then the user's start page too.
        """
        teams = self.team_names()
        return teams[0] if len(teams) == 1 and self.has_only_teams() else None

    def team_names(self) -> list[str]:
        """List the user's teams, without their restricted sections."""
        return [team.name for team in self.items.collections.teams()]

    def teams_of_two(self) -> dict[str, str | None]:
        """Map the name of each team that only connects the user with one person to that person's id.

        The id is None until that person has joined.
        """
        view = self.social.people.view
        return {
            audience_label(view, team): did_key(other) if other else None
            for team, other in view.teams_of_two.items()
        }

    def is_contact(self, person: str) -> bool:
        """Tell whether an id belongs to a friend, a colleague, or the user's partner in a team of two."""
        distances = self.social.people.view.search_distances
        return person.startswith("did:") and any(
            did_key(key) == person for key in distances if distances[key] == 1
        )

    async def known_people_with_counts(self) -> KnownPeople:
        """Load the known people, with the number of each person's items."""
        return KnownPeople((await self.social.people.people()).people, self.teams_of_two())

    async def known_people(self, *, max_age_ms: int = 0) -> KnownPeople:
        """Load the known people without counting their items. A result up to `max_age_ms` old is reused."""
        if self._cached_people is None or self.now() - self._cached_people[0] > max_age_ms:
            people = (await self.social.people.people(with_counts=False)).people
            self._cached_people = self.now(), KnownPeople(people, self.teams_of_two())
        return self._cached_people[1]

    async def known_people_for(self, item: ItemDetail) -> KnownPeople:
        """Return the known people for an item's view.

        People who have left the item's circle are described as former members, and not as strangers.
        """
        known_people = await self.known_people()
        is_in_circle = item.audience not in BUILTIN_AUDIENCES and any(
            item.audience == circle.name for circle in await self.joined_circles()
        )
        return (
            KnownPeople(known_people.people, self.teams_of_two(), item.audience)
            if is_in_circle
            else known_people
        )

    async def joined_circles(self, *, counted: bool = False) -> list[Circle]:
        """List the circles that the user is in.

        With `counted`, also count each circle's items. That is slower, since it reads an index of all items.
        """
        return [
            circle
            for circle in (await self.social.circles.circles(with_counts=counted)).circles
            if circle.joined
        ]

    async def writable_circles(self) -> list[Circle]:
        """List the circles to which the user can add items."""
        return [circle for circle in await self.joined_circles() if not circle.reader]

    async def describe_readers(self, item: ItemDetail, known_people: KnownPeople) -> str:
        """Say who can read an item, and who else gets a copy or its answers."""
        readers = await self._describe_own_audience(item, known_people)
        return f"{readers} {as_sentence(item.other_readers)}" if item.other_readers else readers

    async def _describe_own_audience(self, item: ItemDetail, known_people: KnownPeople) -> str:
        if item.named_readers:
            return f"Only {amounts.join_with_and(['you', *name_fellow_readers(item)])} can read this."
        if item.audience not in BUILTIN_AUDIENCES:
            for circle in await self.joined_circles():
                if circle.name == item.audience:
                    other_members_text = known_people.other_member_names(circle) or "nobody else yet"
                    noun = "section" if circle.team else "team"
                    return f"The {noun} {circle.name} can read this: you, with {other_members_text}."
        return describe_audience(
            item.audience,
            known_people.trusted_names,
            is_own=item.trust is Trust.SELF,
            author=str(name_author(item, own=False)),
        )

    def render(
        self, request: web.Request, template: str, *, status: int = 200, **context: Any
    ) -> web.Response:
        """Render a template as an HTML response, with a form token and any waiting warnings.

        The variable `trouble` is the error of the form that the request has sent. It stands beside its field.
        """
        form_error = None
        if (
            request.headers.get("Sec-Fetch-Mode", "navigate") == "navigate"
            or IN_PLACE_HEADER in request.headers
        ):
            context["saved"] = self._flash_messages_by_cookie.pop(request.get(COOKIE, ""), None)
            form_error = self.take_form_error(request)
        if error := context.get("trouble"):
            form_error = FormError(request.path, request.get(SENT_FIELDS, MultiDict()), error.body(), error)
        if "Sec-Fetch-Mode" in request.headers:
            # The random suffix distinguishes this view's forms from all others (sent_forms.py).
            context["token"] = (
                f"{self.authenticator.form_token(request.get(COOKIE, ''))}.{self.random_bytes(6).hex()}"
            )
        request[RENDERED_TEMPLATE] = template, context
        text = self.render_text(request, template, **context)
        if form_error is not None:
            text = show_form_error(
                text, request.path, form_error, partial(self._render_alert, request, form_error)
            )
        return web.Response(text=text, status=status, content_type="text/html", charset="utf-8")

    def _render_alert(self, request: web.Request, form_error: FormError, label: str, typed: list[str]) -> str:
        return self.render_text(
            request,
            "form_error.html",
            error=form_error.error,
            bad_value=form_error.cause if isinstance(form_error.cause, BadValue) else None,
            way=_find_next_step(request, form_error.error.hint),
            label=label,
            typed=typed,
        )

    def render_text(self, request: web.Request, template: str, **context: Any) -> str:
        """Render a template to a string, with the values that all templates get."""
        view = self._templates.get_template(template).render(
            here=context.pop("here", request.path),
            stamp=request.get(TREE_STAMP, 0),
            revision=request.get(REVISION, ""),
            keeps_frame=IN_PLACE_HEADER in request.headers,
            on_phone=ON_PHONE in request.app,
            admitted=COOKIE in request,
            unread=request.get(UNREAD_COUNT, 0),
            own_turns=request.get(OWN_TURN_COUNT, 0),
            token=context.pop("token", None) or self.authenticator.form_token(request.get(COOKIE, "")),
            **context,
        )
        return direct_view(view)

    def redirect_with_warnings(
        self, request: web.Request, address: str, warnings: Sequence[str]
    ) -> web.Response:
        """Redirect to an address, whose view then shows the warnings once."""
        self._flash_messages_by_cookie[request[COOKIE]] = {"warnings": warnings}
        request[WARNINGS] = warnings
        return redirect_to(address)

    def redirect_as_saved(self, request: web.Request, address: str) -> web.Response:
        """Redirect to a form's own view, which would otherwise look as if nothing had happened."""
        return self.redirect_with_warnings(request, address, ["your changes are saved"])

    def return_form(self, request: web.Request, address: str, form_error: FormError) -> web.Response:
        """Redirect to the view that a form came from, which then shows the refused form once."""
        self.keep_form_error(request, address, form_error)
        return redirect_to(address)

    def keep_form_error(self, request: web.Request, address: str, form_error: FormError) -> None:
        """Keep a refused form for a short time, for this browser's next view of an address."""
        key = _identify_view(request, address)
        self._form_errors_by_view[key] = form_error

        def expire() -> None:
            if self._form_errors_by_view.get(key) is form_error:
                del self._form_errors_by_view[key]

        asyncio.get_running_loop().call_later(VIEW_TTL_SECONDS, expire)

    def take_form_error(self, request: web.Request) -> FormError | None:
        """Remove and return the refused form that waits for the requested view."""
        return self._form_errors_by_view.pop(_identify_view(request, request.raw_path), None)

    def render_not_admitted(self, request: web.Request) -> web.Response:
        """Render the 403 view for a browser that was not admitted."""
        return self.render(request, "enter.html", status=403)

    def render_error(self, request: web.Request, status: int, message: str, hint: str = "") -> web.Response:
        """Render the error view, with a link to the next step if the hint has one."""
        return self.render(
            request,
            "trouble.html",
            status=status,
            message=message,
            hint=hint,
            way=_find_next_step(request, hint),
            is_fault=status == web.HTTPInternalServerError.status_code,
        )

    async def read_form(self, request: web.Request) -> MultiMapping[Any]:
        """Read the fields of a submitted form, and check its CSRF token.

        Raises:
            DomainError: the token was not issued to this browser.
        """
        fields = await request.post()
        self.check_token(request, fields.get(TOKEN_FIELD, ""))
        request[SENT_FIELDS] = fields
        return with_ticked_readers(fields)

    def check_token(self, request: web.Request, token: object) -> None:
        """Raise DomainError unless `token`, from a form or a WebSocket, is this browser's CSRF token."""
        expected_token = self.authenticator.form_token(request[COOKIE])
        signed_part = token.partition(".")[0] if isinstance(token, str) else ""
        if not (signed_part.isascii() and hmac.compare_digest(signed_part, expected_token)):
            raise DomainError(ErrorCode.BAD_REQUEST, "this form is too old", "open the page again")


CONTEXT = web.AppKey("context", WebContext)


def _identify_view(request: web.Request, address: str) -> tuple[str, str]:
    """Return the browser's cookie, and the address in one spelling."""
    return request.get(COOKIE, ""), URL(address).path_qs


def _find_next_step(request: web.Request, hint: str) -> StepLink | None:
    """Return the link to a hint's next step, if this browser may follow it."""
    link = link_for_hint(hint)
    is_closed = link and ON_PHONE in request.app and not request.app[ROUTES].is_open_to_phones(link.address)
    return None if is_closed else link


def form_field(fields: Mapping[str, Any], name: str) -> str:
    """Return a form's text field, or "" if it is missing. The browser's CR LF becomes LF."""
    value = fields.get(name, "")
    return value.replace("\r\n", "\n") if isinstance(value, str) else ""


def query_number(query: Mapping[str, str], name: str) -> int:
    """Read a count from a query parameter. Return 0 if it is missing or no number."""
    digits = query.get(name, "")[:_MAX_DIGITS]
    return int(digits) if digits.isdecimal() else 0


def local_address(address: str) -> str | None:
    """Return an address from a form if it stays within the web interface, else None."""
    return address if re.fullmatch(r"/(?![/\\])[!-~]*", address) else None


def redirect_to(address: str) -> web.Response:
    """Redirect with status 303, so that reloading the next view does not submit a form again."""
    return web.Response(status=303, headers={"Location": address})
