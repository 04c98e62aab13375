"""`pkn query`."""

from __future__ import annotations

import sys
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
from pkn_cli.output.hits import describe_correction, preview_hits, print_hit
from pkn_cli.output.items import listed_id
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask, is_terminal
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
    prints="the best results: rank, reference and title; author, distance, age and tags; a passage with "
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
@click.option("--local", is_flag=True, help="Search only this machine; ask no peers.")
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
    _print_result(app, result, local=local, timeout=timeout)
    if scope is Scope.HORIZON and filters.circle is None and not result.peers_asked:
        _print_advice_on_strangers(app)
    if result.meaning_problem:
        app.note(sanitized(result.meaning_problem))
    elif result.meaning_may_help:
        from pkn_cli.output.meaning import meaning_search_hint

        app.note(meaning_search_hint())
    if result.offered_teams and can_ask() and is_terminal(sys.stdout):
        _ask_to_search_teams(app, result.offered_teams)


def _print_advice_on_strangers(app: App) -> None:
    from pkn_cli.output.people import advice_on_strangers
    from pkn_protocol.control.people import NETWORK

    # An older daemon has no such route. Unlike PEERS, it does not renew the search for peers.
    with suppress(Failure):
        if advice := advice_on_strangers(app.client.call(NETWORK).peers):
            app.note(advice)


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
        f"{result['peers_answered']} of {result['peers_asked']} peers answered"
    )


def _print_result(app: App, result: QueryResult, *, local: bool, timeout: float) -> None:
    remember_items(app.home, [listed_id(hit) for hit in result.hits])
    for rank, hit in enumerate(result.hits, 1):
        if rank > 1:
            app.say()
        print_hit(rank, hit)
    peers_summary = f"{result.peers_answered} of {result.peers_asked} peers answered"
    gaps = sanitized("; ".join(result.gaps()))
    if result.arriving and not result.hits:
        app.note("not complete: items are still arriving; ask again in a moment")
    elif not result.complete:
        # On a slow line, the default has waited longer than it says.
        waited = max(timeout, result.elapsed_ms // 1000) if timeout * 1000 == DEFAULT_TIMEOUT_MS else timeout
        longer_timeout = min(max(2 * waited, DEFAULT_TIMEOUT_MS / 1000), MAX_TIMEOUT_MS / 1000)
        app.note(
            f"not complete: {gaps or peers_summary + ' in time'}; --timeout {longer_timeout:g} waits longer"
        )
    elif gaps:
        app.note(gaps)
    colleagues_not_searched = result.colleagues_missed or result.teams_off
    if (colleagues_not_searched and not result.hits) or (
        (colleagues_not_searched or result.asked) and is_terminal(sys.stdout)
    ):
        app.note(sanitized("; ".join(result.reach())))
    corrections = _describe_corrections(result)
    if not result.hits:
        no_peers_text = "no peer was asked" + ("" if local else f"; {typed('peers')} shows who is near")
        scope_text = peers_summary if result.peers_asked else no_peers_text
        app.note(f"nothing found for {result.query!r}; {corrections or result.hint or scope_text}")
        _suggest_asking_people(app, result)
        return
    for note in filter(None, (corrections, result.hint)):
        app.note(note)
    if is_terminal(sys.stdout) and result.complete:
        app.note(f"{count(len(result.hits), 'result')} in {result.elapsed_ms:.0f} ms, {peers_summary}")
    _suggest_asking_people(app, result)


def _suggest_asking_people(app: App, result: QueryResult) -> None:
    for audience in result.askable:
        ask_command = typed("ask {} --to {} --onward", result.query, audience)
        app.note(sanitized(f"to ask {'your friends' if audience == 'trusted' else audience}: {ask_command}"))
    if result.askable:
        app.note("--onward lets them pass it on to a friend, a colleague or a team, with your name")


def _describe_corrections(result: QueryResult) -> str:
    return "; ".join(
        f"{describe_correction(correction)} (--as-typed turns that off)"
        if correction in result.corrected
        else f"no item has {sanitized(correction.word)}, did you mean {sanitized(correction.instead)} "
        f"({count(correction.documents, 'item')})?"
        for correction in result.did_you_mean
    )
