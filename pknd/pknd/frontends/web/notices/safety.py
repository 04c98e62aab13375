"""The notice that the user could not come back after losing this computer."""

from collections.abc import Collection

from aiohttp import web

from pkn_protocol.alerts import AlertKind, Urgency
from pknd.frontends.web.common.advice import StepLink
from pknd.frontends.web.context import CONTEXT, SAFETY
from pknd.frontends.web.notices.board import Answer, PageNotice
from pknd.storage.backup.safety import PUT_OFF_DAYS


async def safety_notices(request: web.Request, alert_codes: Collection[str]) -> list[PageNotice]:
    """Return the one notice, unless it is put off, or an alert about the words stands in its place."""
    context = request.app[CONTEXT]
    if AlertKind.BACKUP_WORDS.code in alert_codes or not context.services.safety.is_readable:
        return []
    request[SAFETY] = safety = await context.services.safety.state()
    if not await context.services.safety.is_notice_due(safety):
        return []
    answers = [Answer(f"Remind me in {PUT_OFF_DAYS} days")]
    if safety.needs_copy and safety.backup is not None:
        answers.append(Answer("I copy it elsewhere myself", "copied", "true"))
    notice = PageNotice(
        "safety",
        Urgency.DECISION,
        # The sidebar says what is missing.
        "If this computer is lost, you need a backup and your recovery words.",
        link=StepLink("Set them up", "/backup"),
        answers=tuple(answers),
        answer_address="/backup/later",
        is_reminder=True,
    )
    return [notice]
