"""Notices about this computer: faults, open choices on privacy, and writing that has not left it."""

from collections.abc import Iterable, Sequence
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.alerts import AlertKind, Urgency, one_per_act, urgency_of, without_problems
from pkn_protocol.consents import CONSENTS
from pkn_protocol.control.circles import FRIENDS_QUESTION, TEAM_LEARNS_FRIENDS
from pkn_protocol.control.deliveries import Undelivered, undelivered_words
from pkn_protocol.control.status import NEWER_RELEASE, Alert, OpenConsent, OpenDefault
from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.control.visibility import MEANING, QUESTION
from pknd.base.advice import with_advice
from pknd.frontends.web.common.advice import StepLink, link_for_hint
from pknd.frontends.web.common.words import as_sentence
from pknd.frontends.web.context import CONTEXT, ON_PHONE, WebContext
from pknd.frontends.web.notices.board import Answer, PageNotice
from pknd.frontends.web.notices.safety import safety_notices

_ALWAYS_SHOWN_ALERTS = (AlertKind.PAUSED.code, AlertKind.CIRCLE_DISPUTED.code, AlertKind.EARLIER_KEY.code)


async def start_page_notices(request: web.Request) -> list[PageNotice]:
    """List the faults and the open choices. A phone gets none, since they name paths and addresses."""
    if ON_PHONE in request.app:
        return []
    context = request.app[CONTEXT]
    services = context.services
    alerts = [
        alert
        for alert in await services.status.alerts()
        if urgency_of(alert) is not Urgency.INFORMATION or alert.code == NEWER_RELEASE
    ]
    is_removed = context.social.people.is_this_device_removed
    notices = fault_notices(services.problems(), alerts, back="/", is_removed=is_removed)
    notices += await _privacy_notices(context)
    # It comes last, since it may stand for weeks, and would hide the questions above.
    notices += await safety_notices(request, {alert.code for alert in alerts})
    return notices


def fault_notices(
    problems: Iterable[str], alerts: Iterable[Alert], *, back: str, is_removed: bool = False
) -> list[PageNotice]:
    """Convert the daemon's problems and alerts. A button that dismisses one leads to the address `back`."""
    notices = [PageNotice("problem", Urgency.BROKEN, as_sentence(problem)) for problem in problems]
    if is_removed:
        notices.append(_removal_notice())
    return notices + [alert_notice(alert, back) for alert in one_per_act(without_problems(alerts))]


def delivery_notice(
    groups: Sequence[Undelivered], advice: str = "", link: StepLink | None = None
) -> PageNotice:
    """Build the notice about writing that no other person has yet."""
    text = " ".join(f"{undelivered_words(group)}." for group in groups)
    advice = advice or "Another person’s computer has yet to fetch that."
    return PageNotice("undelivered", Urgency.INFORMATION, text, advice, link)


def alert_notice(alert: Alert, back: str) -> PageNotice:
    step = alert.next if with_advice(alert.next) else alert.hint
    link = link_for_hint(step)
    advice = "" if NoticeCode.NAMES_COMMAND.matches(step) else str(step)
    needs_terminal = link is None and with_advice(step) != advice
    dismissal = Answer("Dismiss", "back", back)
    return PageNotice(
        alert.code,
        urgency_of(alert),
        as_sentence(alert.text),
        as_sentence(advice),
        link,
        answers=(dismissal,) if alert.code == NEWER_RELEASE else (),
        answer_address="/machine/skip-release",
        command=with_advice(step) if needs_terminal else "",
        since=alert.since,
        always_shown=alert.code in _ALWAYS_SHOWN_ALERTS,
    )


def _removal_notice() -> PageNotice:
    return PageNotice(
        "device-removed",
        Urgency.BROKEN,
        "This computer was removed from your computers. It cannot publish, and others refuse it.",
        "Use another computer of yours.",
        command=with_advice(Notice("", NextStep(Step.REUSE_DEVICE))),
    )


async def _privacy_notices(context: WebContext) -> list[PageNotice]:
    status = context.services.status
    defaults = await status.exposing_defaults()
    notices = list(map(_defaults_notice, defaults))
    occasions = ("helper", "friend") if context.social.people.view.trusted else ("helper",)
    due = (consent for consent in status.open_consents() if CONSENTS[consent.setting].occasion in occasions)
    notices += map(_consent_notice, due)
    notices = [notice for notice in notices if not await status.is_dismissed(notice.code)]
    teams = await status.teams_to_ask_about()
    return [*_network_question(context), *notices, *map(_friends_notice, teams)]


def _friends_notice(team: str) -> PageNotice:
    return PageNotice(
        "friends",
        Urgency.DECISION,
        FRIENDS_QUESTION.format(team),
        explanation=TEAM_LEARNS_FRIENDS,
        answers=(Answer("No", "on", "no"), Answer("Yes", "on", "yes")),
        answer_address=f"/circles/friends?{urlencode({'name': team})}",
    )


def _network_question(context: WebContext) -> list[PageNotice]:
    network = context.network.discoverability.open_question()
    if network is None:
        return []
    question = QUESTION.format(network.addresses)
    answers = (Answer("Yes, be visible there", "on", network.id), Answer("No", "off", network.id))
    return [
        PageNotice(
            "network", Urgency.DECISION, question, MEANING, answers=answers, answer_address="/visibility"
        )
    ]


def _defaults_notice(default: OpenDefault) -> PageNotice:
    return PageNotice(
        "defaults",
        Urgency.DECISION,
        as_sentence(default.text),
        explanation="That is because pkn was first started here.",
        answers=(Answer("Change…", "change"), Answer("Got it")),
        answer_address="/machine/defaults",
        is_reminder=True,
    )


def _consent_notice(open_consent: OpenConsent) -> PageNotice:
    consent = CONSENTS[open_consent.setting]
    if open_consent.is_on:
        answers = (Answer("That’s fine"), Answer("Turn it off", consent.form_field, "false"))
    else:
        answers = (Answer("Yes", consent.form_field, "true"), Answer("No", consent.form_field, "false"))
    return PageNotice(
        consent.code,
        Urgency.DISCLOSURE if open_consent.is_on else Urgency.DECISION,
        open_consent.text,
        explanation=consent.details,
        answers=answers,
        answer_address=f"/machine/{consent.code}",
    )
