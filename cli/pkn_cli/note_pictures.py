"""Attaching the pictures of a note that `pkn publish` has published. An import does the work."""

from dataclasses import replace

import click

from pkn_cli.client import read
from pkn_cli.commands.import_ import ask_questions, print_file_notes, run_import
from pkn_cli.context import App
from pkn_cli.output.amounts import count
from pkn_cli.output.paths import short_path
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask
from pkn_protocol.amounts import summarise_names
from pkn_protocol.control.items import Published, PublishRequest
from pkn_protocol.control.work import ImportRequest, ImportSummary

_MAX_NAMED_PICTURES = 20


def ask_to_attach(app: App, published: Published) -> bool:
    names = summarise_names([short_path(path) for path in published.pictures], _MAX_NAMED_PICTURES)
    app.tell(sanitized(f"its readers lack {count(len(published.pictures), 'picture')}: {names}"))
    pronoun = "them" if published.pictures[1:] else "it"
    return click.confirm(f"Attach {pronoun}, for the same readers?", default=True, err=True)


def attach_pictures(app: App, note: str, published: Published, options: PublishRequest) -> ImportSummary:
    """Import a published note together with its pictures, and report what was left out."""
    # Front matter may have narrowed the note. A typed person is kept, since a claimed name cannot be typed.
    may_be_narrowed = options.audience in (None, "trusted", "public") or published.audience == "private"
    request = ImportRequest(
        (note, *published.pictures),
        published.audience if may_be_narrowed else options.audience,
        keep_metadata=options.keep_metadata,
        widen=options.widen,
    )
    if can_ask() and not options.widen:
        request, reply = ask_questions(app, replace(request, unshown=()), may_share_held_back=True)
        widened = [item for item in read(ImportSummary, reply).left if item.widened]
        for item in widened:
            app.tell(sanitized(f"{short_path(item.path)} was published before, for {item.audience}"))
        is_move = any(item.moves for item in widened)
        question = "Give it more readers?" if is_move else "Publish a separate copy for the note's readers?"
        request = replace(request, widen=bool(widened) and click.confirm(question, err=True))
    summary = read(ImportSummary, run_import(app, request, "attaching"))
    print_file_notes(app, summary, should_ask=False)
    for file in summary.failed:
        app.tell(sanitized(f"{short_path(file.path)} is not attached: {file.error}"))
    return summary
