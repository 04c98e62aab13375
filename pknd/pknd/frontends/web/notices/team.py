"""Notices about a team: its mailbox, the decisions that wait, and writing that no colleague has."""

from collections.abc import Iterator
from dataclasses import replace
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol import amounts
from pkn_protocol.alerts import AlertKind, Urgency
from pkn_protocol.control.circles import Circle
from pkn_protocol.control.mailboxes import Mailbox
from pknd.frontends.web.common.advice import StepLink
from pknd.frontends.web.common.words import as_sentence, format_relative_time
from pknd.frontends.web.context import CONTEXT, ON_PHONE, KnownPeople, WebContext
from pknd.frontends.web.notices.board import SHARING_PAUSED, NoticeBoard, PageNotice
from pknd.frontends.web.notices.computer import delivery_notice, start_page_notices

_MAX_LAST_HEARD = 3
_PAUSED = PageNotice(
    AlertKind.PAUSED.code,
    AlertKind.PAUSED.urgency,
    SHARING_PAUSED,
    link=StepLink("Check them", "/review"),
    always_shown=True,
)


async def team_notices(
    request: web.Request, circle: Circle, known_people: KnownPeople, *, is_home: bool
) -> NoticeBoard:
    """Gather the notices of a team's home, or of its other views.

    The home of the user's only team is the start page, so it has the notices of the computer too.
    """
    context = request.app[CONTEXT]
    is_start_page = is_home and context.only_team() == circle.name
    notices = []
    if circle.waiting:
        kind = AlertKind.CIRCLE_WAITING
        notices.append(PageNotice(kind.code, kind.urgency, as_sentence(circle.waiting), always_shown=True))
    if circle.untold:
        text = f"{circle.untold}."
        notices.append(PageNotice("members-untold", Urgency.INFORMATION, text))
    # These name paths, or lead to views that a phone cannot open.
    if ON_PHONE not in request.app:
        if not is_start_page and context.services.status.stale_readers_warning():
            notices.append(_PAUSED)
        if circle.mailbox and circle.joined:
            notices += _mailbox_notices(await context.services.mailboxes.mailbox(circle.name))
        if is_home and circle.admin:
            notices += _decision_notices(circle)
    if is_home:
        notices += await _delivery_notices(context, circle, known_people, is_start_page=is_start_page)
    if is_start_page:
        codes = {notice.code for notice in notices}
        for notice in await start_page_notices(request):
            is_repeated = notice.code in codes and circle.name.casefold() in notice.text.casefold()
            if not is_repeated:
                notices.append(notice)
    return NoticeBoard(notices, _team_address("notices", circle.name))


def mailbox_form_notices(mailbox: Mailbox) -> list[PageNotice]:
    """List the warnings for the mailbox's own view, without those that its form has."""
    in_form = {AlertKind.MAILBOX_DAMAGED.code, AlertKind.MAILBOX_GUESTS.code}
    if not mailbox.moved:
        in_form.add(AlertKind.MAILBOX_UNNAMED.code)
    return [replace(notice, link=None) for notice in _mailbox_notices(mailbox) if notice.code not in in_form]


def _mailbox_notices(mailbox: Mailbox) -> Iterator[PageNotice]:
    def notice(
        kind: AlertKind, text: str, advice: str, label: str, *, always_shown: bool = False
    ) -> PageNotice:
        link = StepLink(label, _team_address("mailbox", mailbox.circle))
        return PageNotice(kind.code, kind.urgency, text, advice, link, always_shown=always_shown)

    if mailbox.hint and not (mailbox.address or mailbox.off):
        text = "The mailbox has moved:" if mailbox.moved else "This team has a mailbox:"
        yield notice(AlertKind.MAILBOX_UNNAMED, text, mailbox.hint, "Name its place")
    if mailbox.unconfirmed:
        advice = (
            "Their newer files are not in your place. Let it finish syncing, or ask them where it is now."
            f" The hint says: {mailbox.hint}"
        )
        yield notice(
            AlertKind.MAILBOX_UNCONFIRMED, "An admin has changed the mailbox.", advice, "Confirm its place"
        )
    if mailbox.left_behind:
        advice = f"It is {mailbox.left_behind}. A new hint moves the mailbox for all."
        yield notice(
            AlertKind.MAILBOX_LEFT_BEHIND,
            "The members may still use the old place.",
            advice,
            "Give a new hint",
        )
    if mailbox.problem:
        problem = as_sentence(mailbox.problem)
        yield notice(
            AlertKind.MAILBOX_FAILING, "The mailbox does not work.", problem, "Check it", always_shown=True
        )
    elif mailbox.unreadable:
        text = f"{amounts.count(mailbox.unreadable, 'file')} in the mailbox cannot be read."
        yield notice(
            AlertKind.MAILBOX_DAMAGED, text, "Pages may be missing here.", "Check it", always_shown=True
        )
    if mailbox.waits_until:
        advice = "pkn waits five minutes for the other files."
        link = StepLink("Mailbox", _team_address("mailbox", mailbox.circle))
        yield PageNotice(
            "mailbox-waiting", Urgency.FAULT, "A file in the mailbox removes an admin.", advice, link
        )
    if mailbox.pending_removals:
        text = f"The removal of {amounts.join_with_and(list(mailbox.pending_removals))} is pending."
        kind = AlertKind.MAILBOX_REMOVAL_PENDING
        advice = "pkn cannot tell yet whether it has reached another member."
        if mailbox.removal_vanished:
            kind = AlertKind.MAILBOX_REMOVAL_VANISHED
            advice = (
                "It vanished from the mailbox, so take away their access to the storage,"
                " and tell the members."
            )
        yield notice(kind, text, advice, "Mailbox", always_shown=True)
    if mailbox.guests:
        yield notice(
            AlertKind.MAILBOX_GUESTS, "A request to join waits for you.", "Its link has expired.", "Decide"
        )


def _decision_notices(circle: Circle) -> Iterator[PageNotice]:
    """Say in one notice what an admin must decide under Members, the most urgent first."""
    cases = (
        (circle.surplus, AlertKind.CIRCLE_SURPLUS, "A link admitted too many people."),
        (circle.returning, AlertKind.CIRCLE_RETURN, "A former member asks to come back."),
        (circle.guests and not circle.returning, AlertKind.CIRCLE_RETURN, "A guest asks to join."),
        (circle.voided, AlertKind.CIRCLE_VOIDED, "Some people are out."),
        (circle.work and circle.work.withheld, AlertKind.CIRCLE_WITHHELD, "Late changes wait."),
    )
    if due := [(kind, text) for is_due, kind, text in cases if is_due]:
        kind = due[0][0]
        link = StepLink("Decide", _team_address("people", circle.name))
        yield PageNotice(kind.code, kind.urgency, " ".join(text for _, text in due), link=link)


async def _delivery_notices(
    context: WebContext, circle: Circle, known_people: KnownPeople, *, is_start_page: bool
) -> list[PageNotice]:
    """Say in one notice that writing waits for a colleague, and that none is online."""
    members = circle.members if circle.owner_left else (circle.owner, *circle.members)
    if len(members) < 2:
        return []
    heard = [(member.last_heard, known_people.member_name(member)) for member in members if member.last_heard]
    absence = ""
    if heard and sum(member.online for member in members) == 1:
        latest = sorted(heard, reverse=True)[:_MAX_LAST_HEARD]
        times = "; ".join(f"{name}, {format_relative_time(time, context.now())}" for time, name in latest)
        absence = f"No colleague is online. Last heard: {times}."
    undelivered = await context.network.deliveries.undelivered()
    groups = [group for group in undelivered if is_start_page or group.audience == circle.name]
    link = StepLink("Show", _team_address("people", circle.name) + "#copies")
    if groups:
        return [delivery_notice(groups, absence, link)]
    return [PageNotice("nobody-online", Urgency.INFORMATION, absence, link=link)] if absence else []


def _team_address(view: str, team: str) -> str:
    return f"/circle/{view}?{urlencode({'name': team})}"
