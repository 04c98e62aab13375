"""`pkn query`."""

from __future__ import annotations

from contextlib import suppress

import click
from click.core import ParameterSource

from pkn_cli import options
from pkn_cli.client import JsonObject, read
from pkn_cli.command import command
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.line_numbers import remember_items
from pkn_cli.output.amounts import count
from pkn_cli.output.command_hints import typed
from pkn_cli.output.hits import preview_hits, print_hit
from pkn_cli.output.items import listed_id
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.query_report import report_lines
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask, is_piped
from pkn_cli.query_words import check_query_words
from pkn_protocol.control.filters import Filters
from pkn_protocol.control.query import (
    DEFAULT_HITS,
    DEFAULT_TIMEOUT_MS,
    MAX_HITS,
    MAX_TIMEOUT_MS,
    QUERY,
    QueryRequest,
    QueryResult,
    Scope,
)


@command(
    "query",
    prints="the best results: rank, reference and title; author, relation, age and tags; a passage with "
    "the matching words marked. On stderr, the command that asks people instead.",
    examples=[
        "pkn query layer -turbulent",
        "pkn query '\"boundary layer\" drag' --tag physics --since 30d",
        "pkn query 'git push --force'",
        "pkn query drag --local --explain",
    ],
    # Words may begin with a hyphen, so this command has no short options.
    context_settings={"ignore_unknown_options": True},
)
@click.argument("words", nargs=-1, required=True, type=click.UNPROCESSED)
@options.filters(default_limit=DEFAULT_HITS, maximum=MAX_HITS)
@options.dates()
@options.team("Only what is in this team, or private, trusted or public.")
@click.option("--local", is_flag=True, help="Search only this computer; ask no peers.")
@click.option("--everyone", is_flag=True, help="Ask strangers too.")
@click.option("--all", "each", is_flag=True, help="Show copies and cuttings as separate results.")
@click.option("--as-typed", is_flag=True, help="Correct no word, and keep a phrase that no item has.")
@click.option("--words-only", is_flag=True, help="Leave out search by meaning, if it is on.")
@click.option("--explain", is_flag=True, help="Show how each score was made.")
@options.timeout("peers", DEFAULT_TIMEOUT_MS / 1000, MAX_TIMEOUT_MS / 1000)
@options.pass_filters
def query(
    app: App,
    words: tuple[str, ...],
    filters: Filters,
    limit: int,
    local: bool,
    everyone: bool,
    each: bool,
    as_typed: bool,
    words_only: bool,
    explain: bool,
    timeout: float,
) -> None:
    """Search what you and the people around you know.

    -WORD excludes a word. Double quotes make a phrase; put single quotes around them for the shell. tag:T,
    author:PERSON, kind:K and since:WHEN work like the options.

    Your own disk answers first. Then your daemon asks the people within your horizon of trust, and
    your colleagues (see pkn team searches). They ask their friends. With --team only its readers are asked.

    Without --timeout it waits only 2 seconds once it has results. It names all who did not answer.
    Items with the same text are one result. The best matching comment or answer stands below its item.
    """
    check_query_words(app, words)
    if local and everyone:
        raise click.UsageError("--local and --everyone cannot be used together")
    scope = Scope.LOCAL if local else Scope.EVERYONE if everyone else Scope.HORIZON
    request = QueryRequest(
        query=" ".join(words),
        limit=limit,
        scope=scope,
        explain=explain,
        each=each,
        words_only=words_only,
        as_typed=as_typed,
        timeout_ms=max(round(timeout * 1000), 1),
        patient=timeout * 1000 == DEFAULT_TIMEOUT_MS
        and click.get_current_context().get_parameter_source("timeout") is not ParameterSource.DEFAULT,
    )
    result = app.read_result(QueryResult, _wait_for_final_result(app, filters.applied_to(request)))
    _print_hits(app, result)
    has_nobody_to_ask = scope is Scope.HORIZON and filters.circle is None and not result.peers_asked
    trust_advice = _fetch_advice_on_strangers(app) if has_nobody_to_ask else ""
    for line in report_lines(result, app.home, local=local, timeout=timeout, trust_advice=trust_advice):
        app.note(line)
    if result.offered_teams and can_ask() and not is_piped():
        _ask_to_search_teams(app, result.offered_teams)


def _fetch_advice_on_strangers(app: App) -> str:
    from pkn_cli.output.people import advice_on_strangers
    from pkn_protocol.control.people import NETWORK

    # An older daemon has no such route. Unlike PEERS, it does not renew the search for peers.
    with suppress(Failure):
        return advice_on_strangers(app.client.call(NETWORK).peers)
    return ""


def _ask_to_search_teams(app: App, teams: tuple[str, ...]) -> None:
    from pkn_protocol.control.circles import COLLEAGUES_SEE, SET_SEARCHES, SearchesRequest

    app.note(f"Your searches can go to your colleagues too. {COLLEAGUES_SEE}")
    for team in teams:
        is_on = click.confirm(f"Send your searches to {sanitized(team)} from now on?", err=True)
        app.client.call(SET_SEARCHES.of(team), SearchesRequest(is_on))
        change_command = typed("team searches {} {}", team, "off" if is_on else "on")
        app.note(f"to change it: {change_command}")


def _wait_for_final_result(app: App, request: QueryRequest) -> JsonObject:
    """Run a query, and return its final result.

    During the wait, a terminal shows the hits of the first interim result. If the daemon goes on to rank the
    hits by meaning, the terminal shows them in their ranking by words until then.
    """
    events = app.client.lines(QUERY, request)
    with StatusLine("searching", enabled=not app.json):
        event = next(events)
    while event["event"] != "final":
        hits = () if app.json else read(QueryResult, event["result"]).hits
        with preview_hits(hits), StatusLine("", enabled=not app.json) as status_line:
            while True:
                status_line.update(_describe_progress(event["result"]))
                event = next(events)
                if event["event"] == "final" or event["result"].get("ordering"):
                    break
    result: JsonObject = event["result"]
    return result


def _describe_progress(result: JsonObject) -> str:
    if result.get("ordering"):
        return "ordering by meaning"
    return (
        f"{count(len(result['hits']), 'result')} so far, "
        f"{result['peers_answered']} of {result['peers_asked']} computers answered"
    )


def _print_hits(app: App, result: QueryResult) -> None:
    remember_items(app.home, [listed_id(hit) for hit in result.hits])
    for rank, hit in enumerate(result.hits, 1):
        if rank > 1:
            app.say()
        print_hit(rank, hit)
    if result.hits and not is_piped():
        app.say()
