"""Forms for a person who asks a question.

One form turns a search into a question. The other allows readers to forward a question that was asked
earlier.
"""

from collections.abc import Iterable
from urllib.parse import urlencode

from aiohttp import web

from pkn_protocol.control.audiences import NAME_SEPARATOR
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.kinds import Kind
from pkn_protocol.records.circles import only_member
from pkn_protocol.records.ids import did_key
from pknd.base.errors import DomainError
from pknd.frontends.web.common.form_errors import FieldError
from pknd.frontends.web.context import CONTEXT, KnownPeople, WebContext, form_field, redirect_to
from pknd.frontends.web.routing import WebRoute, post
from pknd.social.trust.audiences import find_audience


def routes() -> list[WebRoute]:
    return [
        post("/questions", _ask_question, phone=True),
        post("/items/{item}/onward", _allow_passing_on, phone=True),
    ]


def audience_choices(audiences: Iterable[str], known_people: KnownPeople) -> dict[str, str]:
    """Map each audience that the user can ask to its name on a button."""
    choices = {}
    for audience in audiences:
        if person := known_people[audience]:
            choices[audience] = known_people.display_name(person)
        else:
            choices[audience] = "my friends" if audience == "trusted" else audience
    return choices


async def _ask_question(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    fields = await context.read_form(request)
    title = " ".join(form_field(fields, "title").split())
    may_pass_on = form_field(fields, "onward") == "yes"
    if audience := form_field(fields, "details"):
        # Ticked names take the place of the first audience.
        return redirect_to(
            _editor_address(context, title, form_field(fields, "to") or audience, may_pass_on=may_pass_on)
        )
    if not (title and form_field(fields, "to")):
        raise DomainError(ErrorCode.BAD_REQUEST, "a question needs words and readers")
    if form_field(fields, "to") == NAME_SEPARATOR:
        raise FieldError("to_person", "nobody is ticked", "tick at least one person")
    publish_request = PublishRequest(
        text=title, title=title, kind=Kind.QUESTION, audience=form_field(fields, "to"), relays=may_pass_on
    )
    publish_result = await context.items.service.publish(publish_request)
    return context.redirect_with_warnings(request, f"/items/{publish_result.item}", publish_result.warnings)


def _editor_address(context: WebContext, title: str, audience: str, *, may_pass_on: bool) -> str:
    # The editor knows a person by their id.
    if person := only_member(find_audience(context.social.people.view, audience)):
        audience = did_key(person)
    query = {"kind": "question", "title": title, "to": audience}
    if may_pass_on:
        query["onward"] = "1"
    return f"/write?{urlencode(query)}"


async def _allow_passing_on(request: web.Request) -> web.StreamResponse:
    context = request.app[CONTEXT]
    await context.read_form(request)
    edit_result = await context.items.service.edit(request.match_info["item"], EditRequest(onward=True))
    return context.redirect_with_warnings(request, f"/items/{edit_result.item}", edit_result.warnings)
