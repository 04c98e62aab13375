"""Writing and looking up comments, for the commands `comment`, `answer`, `edit` and `retract`."""

import click

from pkn_cli.confirmation import confirm
from pkn_cli.context import WRITTEN_TEXT_KEY, App
from pkn_cli.failures import Failure
from pkn_cli.output.published import print_remark
from pkn_cli.output.references import name_of
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask
from pkn_cli.text_input import text_from_arguments
from pkn_protocol.control.comments import COMMENT
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import ITEM, Comment, ItemDetail, ShowOptions
from pkn_protocol.control.kinds import Trust
from pkn_protocol.control.questions import KEEP, KeepRequest
from pkn_protocol.control.remarks import ADD_COMMENT, CommentRequest, Remark
from pkn_protocol.control.routes import Route
from pkn_protocol.control.verdicts import OUT_OF_DATE, SOLVED

_NON_COMMENT_ERROR_CODES = frozenset({"conflict", "moved"})
"""Error codes with which the lookup of a comment says that the reference names an item."""
onward_option = click.option(
    "--onward/--no-onward",
    default=None,
    help="For a question or answer that a friend passed on: let the other side have your words and name "
    "(default: ask on a terminal, where Enter means yes; else no).",
)
tell_author_option = click.option(
    "--tell-author/--no-tell-author",
    default=None,
    help="For a public item of a friend's friend: let a common friend give its author your name and all "
    "your public writing, so that your words reach the author (default: ask on a terminal, else no).",
)


def write_comment(
    app: App,
    item: str,
    words: tuple[str, ...],
    *,
    reply_to: str | None = None,
    answer: bool = False,
    quote: str | None = None,
    occurrence: int | None = None,
    onward: bool | None = None,
    tell_author: bool | None = None,
) -> None:
    """Send a comment that was typed, piped in or written in an editor, and print the result."""
    onward = _ask_consent_to_forward(app, item, reply_to) if onward is None else onward
    tell_author = ask_consent_to_tell(app, item) if tell_author is None else tell_author
    text, base_versions = _get_text_and_versions(app, item, words)
    request = CommentRequest(
        text,
        reply_to,
        answer,
        base=base_versions,
        quote=quote,
        occurrence=occurrence,
        onward=onward,
        tell_author=tell_author,
    )
    print_remark(app, send_remark(app, ADD_COMMENT, item, request), "answer" if answer else "comment")


def ask_consent_to_tell(app: App, reference: str) -> bool:
    """Ask whether the user may be named to the author, if that is a friend's friend. Enter means no.

    `reference` names the item, or a comment on it.
    """
    if app.json or not can_ask():
        return False
    comment = find_comment(app, reference)
    item = comment.item if comment else reference
    telling = _fetch_item(app, item).telling if item else None
    if telling is None:
        return False
    return click.confirm(sanitized(f"Tell {telling.name}? {telling.consequence}"), err=True)


def _ask_consent_to_forward(
    app: App, item: str, reply_to: str | None, *, is_bare_solution: bool = False
) -> bool:
    """Ask whether the user's words and name may be forwarded, if a friend passed the question on.

    They would go to the people at the other end of the conversation, such as the original asker. Return False
    if nothing would be forwarded, or if the user cannot be asked.
    """
    if app.json or not can_ask():
        return False
    parent = find_comment(app, reply_to or item)
    if parent and parent.reply_readers:
        if is_bare_solution:
            return _confirm(f"Tell {parent.reply_readers} that this solved it, with your name?")
        return _confirm(f"Pass your reply on to {parent.reply_readers} too, with your name?")
    if parent and not reply_to:
        return False
    question = _fetch_item(app, item)
    if (passing := question.passing) is None or passing.asker is None or question.trust is Trust.SELF:
        return False
    if passing.problem:
        app.tell(sanitized(f"{passing.asker} will not get it: {passing.problem}"))
        return False
    click.echo(sanitized(f"{passing.asker} asks this, through {name_of(question)}."), err=True)
    return _confirm(f"Pass your answer on to {passing.readers_in_words} too, with your name?")


def _confirm(question: str) -> bool:
    return click.confirm(sanitized(question), default=True, err=True)


def write_solution(
    app: App,
    item: str,
    words: tuple[str, ...],
    *,
    reply_to: str | None,
    onward: bool | None,
    keep: bool | None,
) -> None:
    """Mark an answer as the solution of a question.

    The answer may have come with a note. If the note's writer allows it, offer on a terminal to keep the note
    for all readers of the question.
    """
    answer = reply_to or item
    if keep is None and not app.json and can_ask():
        note = (comment := find_comment(app, answer)) and comment.note
        if note and note.can_keep:
            keep = _confirm(f'Keep the note "{note.title}" for the readers of your question?')
    if not keep:
        write_mark(app, item, words, SOLVED, reply_to=reply_to, onward=onward)
        return
    if onward is None:
        onward = _ask_consent_to_forward(app, item, reply_to, is_bare_solution=not words)
    request = KeepRequest(text_from_arguments(words, "text") if words else "", onward)
    remark = app.call_for_result(KEEP.of(answer), request)
    print_remark(app, remark, SOLVED if remark.kind == "comment" else "kept")


def write_mark(
    app: App,
    item: str,
    words: tuple[str, ...],
    mark: str,
    *,
    reply_to: str | None,
    onward: bool | None,
    tell_author: bool | None = False,
) -> None:
    """Send a comment with a mark, such as "still true" or "solved", and print the result."""
    if onward is None:
        onward = _ask_consent_to_forward(app, item, reply_to, is_bare_solution=mark == SOLVED and not words)
    if tell_author is None:
        tell_author = mark == OUT_OF_DATE and ask_consent_to_tell(app, item)
    text, base_versions = _get_text_and_versions(app, item, words) if words else ("", ())
    request = CommentRequest(
        text, reply_to, mark=mark, base=base_versions, onward=onward, tell_author=tell_author
    )
    print_remark(app, send_remark(app, ADD_COMMENT, item, request), mark.replace("-", " "))


def send_remark[T](app: App, route: Route[T, Remark], item: str, request: T) -> Remark:
    """Send a remark, such as a comment or a rating.

    If the item has just gained readers, a user on a terminal has to confirm first. A script is refused.
    """
    try:
        return app.call_for_result(route.of(item), request)
    except Failure as failure:
        if failure.code != ErrorCode.WIDENS or not can_ask():
            raise
        current_item = _fetch_item(app, item)
        app.tell(sanitized(failure.message))
        confirm("Send it to these readers?", otherwise="nothing was sent")
    return app.call_for_result(route.of(current_item.item), request)


def _get_text_and_versions(app: App, item: str, words: tuple[str, ...]) -> tuple[str, tuple[str, ...]]:
    """Return a remark's text, and the ids of the item's versions from before the user began to write.

    The ids are empty for a reply, and for a text from the command line, which takes no time to write.
    """
    if words not in ((), ("-",)):
        return text_from_arguments(words, "text"), ()
    # A comment stays with its readers, so a reply needs no versions.
    detail = None if find_comment(app, item) else _fetch_item(app, item)
    text = text_from_arguments(words, "text")
    click.get_current_context().meta[WRITTEN_TEXT_KEY] = text
    return text, () if detail is None else detail.shown or (detail.id,)


def _fetch_item(app: App, item: str) -> ItemDetail:
    return app.client.call(ITEM.of(item), ShowOptions(fetch=False))


def find_waiting_suggestions(app: App, reference: str) -> list[Comment]:
    """List the suggested changes to an item that wait for the user's decision, oldest first."""
    try:
        item = app.client.call(ITEM.of(reference), ShowOptions(fetch=False))
    except Failure:
        return []  # The caller's own request reports it.
    comments = item.comments if item.decides else ()
    return [comment for comment in comments if comment.suggestion and comment.suggestion.state == "open"]


def find_comment(app: App, reference: str) -> Comment | None:
    """Return the comment that a reference names, or None if it names an item."""
    try:
        return app.client.call(COMMENT.of(reference))
    except Failure as failure:
        if failure.code in _NON_COMMENT_ERROR_CODES:
            return None
        raise
