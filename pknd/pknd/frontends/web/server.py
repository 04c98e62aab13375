"""The server of the web interface. It serves only browsers on this machine that `pkn web` has admitted."""

from dataclasses import replace

from aiohttp import web
from aiohttp.typedefs import Middleware
from cachetools import LRUCache

from pkn_protocol.control.errors import http_status
from pkn_protocol.control.items import MAX_COPIED_BYTES
from pkn_protocol.control.status import LogLevel
from pkn_system import system
from pknd.base import log
from pknd.frontends.control.mutations import Mutations, check_before
from pknd.frontends.control.remote_results import remote_results_middleware
from pknd.frontends.control.replies import Handler, explain_error, is_disconnection, reply_to_departed_client
from pknd.frontends.web import cross_site, static_files
from pknd.frontends.web.authenticator import HOST
from pknd.frontends.web.common import events, sidebar
from pknd.frontends.web.consent import ask_for_consent
from pknd.frontends.web.context import (
    CONTEXT,
    COOKIE,
    WebContext,
    browser_port,
    cookie_name,
    local_address,
    redirect_to,
)
from pknd.frontends.web.editors import (
    copies,
    drafts,
    editing,
    live_editing,
    margin,
    preview,
    suggestions,
    writing,
)
from pknd.frontends.web.imports import importing, sources
from pknd.frontends.web.imports.uploads import uploads_lifespan
from pknd.frontends.web.news import feeds, home, inbox, notifications, watching
from pknd.frontends.web.pages import (
    linked_texts,
    reading,
    remarks,
    selections,
    sharing,
    shelf,
    sign_offs,
    signature_check,
    trash,
    unsent_comments,
    versions,
)
from pknd.frontends.web.phone import settings as phone_settings
from pknd.frontends.web.questions import asking, enclosures, listing
from pknd.frontends.web.routing import ROUTES, RouteTable, WebRoute, get
from pknd.frontends.web.search import further, model_offer, ongoing_searches, scopes, searching, typing_help
from pknd.frontends.web.sent_forms import FormDeduplicator
from pknd.frontends.web.settings import backups, devices, machine, own_data, restoring, review, tor, welcome
from pknd.frontends.web.teams import circles, collections, folders, invitations, mailboxes, people

COOKIE_SECONDS = 400 * 24 * 3600
"""The longest time for which browsers keep a cookie."""
_MAX_FORM_BYTES = MAX_COPIED_BYTES
_PROXY_HEADERS = ("Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-IP", "Via")
"""Headers that reveal a reverse proxy.

This server gives a proxy only feeds. A proxy for the web interface must use the port for phones.
"""

_CONTENT_POLICY = "; ".join(
    (
        "default-src 'none'",
        "script-src 'self'",
        "style-src 'self'",
        "img-src 'self' blob: data:",
        "media-src 'self'",
        "connect-src 'self' blob:",
        "form-action 'self'",
        "frame-ancestors 'none'",
        "base-uri 'none'",
    )
)
_SECURITY_HEADERS = {
    "Content-Security-Policy": _CONTENT_POLICY,
    "X-Content-Type-Options": "nosniff",
    # With "no-referrer" browsers would hide the origin of the own forms too.
    "Referrer-Policy": "same-origin",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Cache-Control": "no-store",
}


def build_application(context: WebContext, mutations: Mutations) -> web.Application:
    """Build the aiohttp application with all views.

    `mutations` lets a request that changes something finish even if the browser disconnects.
    """
    app = build_guarded_app(context, mutations, _guard_request, all_routes())
    app.cleanup_ctx.append(uploads_lifespan)
    return app


def all_routes() -> list[WebRoute]:
    """List the declarations of all routes of this computer's server."""
    view_modules = (
        static_files,
        events,
        home,
        welcome,
        inbox,
        notifications,
        asking,
        listing,
        model_offer,
        typing_help,
        searching,
        further,
        reading,
        linked_texts,
        cross_site,
        writing,
        editing,
        drafts,
        live_editing,
        suggestions,
        preview,
        remarks,
        enclosures,
        unsent_comments,
        margin,
        sign_offs,
        copies,
        importing,
        versions,
        people,
        phone_settings,
        circles,
        mailboxes,
        collections,
        folders,
        invitations,
        machine,
        tor,
        own_data,
        backups,
        restoring,
        signature_check,
        review,
        devices,
        feeds,
        sharing,
        shelf,
        watching,
        ongoing_searches,
        scopes,
        sidebar,
        sources,
        trash,
        selections,
    )
    return [
        get("/enter/{token}", _admit_browser, cookieless=True),
        *(route for module in view_modules for route in module.routes()),
    ]


def build_guarded_app(
    context: WebContext, mutations: Mutations, guard: Middleware, routes: list[WebRoute]
) -> web.Application:
    """Build an application that serves the routes behind the `guard` middleware."""
    middlewares = [
        guard,
        sidebar.insert_sidebar,
        _errors_as_views,
        inbox.add_unread_count,
        FormDeduplicator(context, mutations).middleware,
        ask_for_consent,
        remote_results_middleware(context.search.copies),
    ]
    app = web.Application(middlewares=middlewares, client_max_size=_MAX_FORM_BYTES)
    app[CONTEXT], app[sidebar.OPEN_FOLDERS] = context, LRUCache(sidebar.MAX_BROWSERS)
    app.cleanup_ctx.append(folders.bulk_run_context)
    app.on_response_prepare.append(_add_security_headers)
    app[ROUTES] = RouteTable(app.router)
    for route in routes:
        # A request that changes something is finished, even if the browser goes away.
        handler = mutations.shield(route.handler) if route.method == "POST" else route.handler
        if route.method == "POST" and not route.when_removed:
            handler = check_before(context.social.people.check_not_removed, handler)
        app[ROUTES].add(replace(route, handler=handler))
    return app


async def _add_security_headers(request: web.Request, response: web.StreamResponse) -> None:
    for name, value in _SECURITY_HEADERS.items():
        response.headers.setdefault(name, value)


async def _admit_browser(request: web.Request) -> web.StreamResponse:
    """Sign in a browser whose URL has a valid sign-in token: set its cookie, and redirect to the target."""
    context = request.app[CONTEXT]
    port = browser_port(request)
    account = _foreign_account(request)
    admission = context.authenticator.redeem_invitation(request.match_info["token"], account)
    if admission is None:
        return context.render_not_admitted(request)
    cookie, target = admission
    existing_cookie = request.cookies.get(cookie_name(port), "")
    if context.authenticator.is_valid_cookie(existing_cookie, account):
        # The forms of the browser's open tabs are bound to it.
        cookie = existing_cookie
    target = local_address(target) or "/"
    response = redirect_to(target)
    if request.headers.get("Sec-Fetch-Site") in ("same-site", "cross-site"):
        # A redirect would still count as the other site's request, such as the icon's waiting page.
        response = web.Response(headers={"Refresh": f"0; url={target}"}, content_type="text/html")
    response.set_cookie(
        cookie_name(port), cookie, max_age=COOKIE_SECONDS, httponly=True, samesite="Strict", path="/"
    )
    return response


@web.middleware
async def _guard_request(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Refuse requests that do not come from the web interface itself.

    The Host header is checked, since a web site can point its own domain name to this machine (DNS
    rebinding).

    The cookie alone is not enough, since a browser also sends it for pages of other servers on this machine.
    So `Origin` and `Sec-Fetch-Site` are checked too.
    """
    context = request.app[CONTEXT]
    port = browser_port(request)
    own_hosts = {f"{host}:{port}" for host in (HOST, "localhost")}
    if request.host not in own_hosts:
        return refuse_request(request, "host")
    routes = request.app[ROUTES]
    # A feed reader that asks for a wrong address should get "not found", not a request to sign in.
    route = routes.find(request) or routes.find_cookieless_neighbour(request.path)
    if any(name in request.headers for name in _PROXY_HEADERS) and not (route and route.proxied):
        return refuse_request(request, "proxy")
    origin = request.headers.get("Origin")
    if origin is not None and origin not in {f"http://{host}" for host in own_hosts}:
        return refuse_request(request, "origin")
    needs_no_cookie = route is not None and route.cookieless
    if request.headers.get("Sec-Fetch-Site", "none") not in ("same-origin", "none") and not needs_no_cookie:
        return (
            cross_site.render_interstitial(request)
            if cross_site.is_link_navigation(request)
            else refuse_request(request, "site")
        )
    if needs_no_cookie:
        return await handler(request)
    cookie = request.cookies.get(cookie_name(port), "")
    if not context.authenticator.is_valid_cookie(cookie, _foreign_account(request)):
        return cross_site.answer_unknown_browser(request)
    request[COOKIE] = cookie
    return await handler(request)


def _foreign_account(request: web.Request) -> str:
    """Name the account of this computer that sent a request. The name of the user's own is empty."""
    client = request.get_extra_info("peername")
    server = request.get_extra_info("sockname")
    # A connection that has ended has no addresses.
    return system.foreign_account(client, server) if client and server else "unknown"


def refuse_request(request: web.Request, reason: str) -> web.Response:
    """Log why the guard refuses a request, and return the 403 response."""
    # The route instead of the path, which may hold a code that is still good.
    route = request.match_info.route.resource
    log.event("web.refused", LogLevel.WARNING, reason=reason, path="" if route is None else route.canonical)
    return web.Response(status=403, text="This page belongs to pkn on this computer.\n")


@web.middleware
async def _errors_as_views(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Turn every failure into a view that says what was wrong and where to go on."""
    try:
        return await handler(request)
    except web.HTTPNotFound:
        return request.app[CONTEXT].render_error(request, 404, "There is no such page.")
    except web.HTTPRequestEntityTooLarge:
        return request.app[CONTEXT].render_error(request, 413, "That is too much for one form.")
    except web.HTTPException:
        raise
    except Exception as error:
        if is_disconnection(error, request):
            return reply_to_departed_client()
        error_body = explain_error(error, request)
        return request.app[CONTEXT].render_error(
            request, http_status(error_body.code), error_body.message, error_body.hint
        )
