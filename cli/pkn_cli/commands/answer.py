"""The command `pkn answer`."""

from __future__ import annotations

import click

from pkn_cli import options
from pkn_cli.command import command
from pkn_cli.commenting import onward_option, tell_author_option, write_comment
from pkn_cli.context import App
from pkn_cli.enclosing import answer_with_note
from pkn_protocol.control.enclosures import PreviewRequest


@command(
    "answer",
    prints="the answer's reference, the question's title, and who may read it.",
    examples=[
        "pkn answer h2kq7xmv3a 'They keep the air close to the ball.'",
        "pkn answer h2kq7xmv3a 'This helped me.' --with 'Repair log' --section Kettle",
    ],
)
@click.argument("question")
@click.argument("text", nargs=-1)
@onward_option
@tell_author_option
@click.option("--with", "note", metavar="NOTE", help="Send the asker a copy of your note, after a preview.")
@click.option("--section", metavar="WORDS", help="Send only its section with this heading or these words.")
@click.option("--edit", is_flag=True, help="Change the copy in your editor first.")
@click.option(
    "--for-readers/--no-for-readers",
    default=None,
    help="Let the asker keep the copy for all who read the question, also later "
    "(default: ask on a terminal, else no).",
)
@options.yes("Send the copy without asking.")
def answer(
    app: App,
    question: str,
    text: tuple[str, ...],
    onward: bool | None,
    tell_author: bool | None,
    note: str | None,
    section: str | None,
    edit: bool,
    for_readers: bool | None,
    yes: bool,
) -> None:
    """Answer a question.

    An answer is a comment on a question. Everybody who can read the question can read your answer and see
    your name. The person who asked finds it in their news.

    TEXT is the answer, or - for standard input. Without TEXT your editor opens.

    A note goes with its pictures, even a private one, and needs no TEXT. Only the asker can read the copy,
    and the friend who passed the question on, unless you add --for-readers. Deleting your answer deletes the
    copy.
    """
    if note is None and (section or edit):
        raise click.UsageError("--section and --edit need --with")
    if note is None and for_readers:
        raise click.UsageError("--for-readers needs --with")
    if note is not None and onward is False:
        raise click.UsageError("--with sends the note to the asker, so it cannot be used with --no-onward")
    if note is not None and tell_author:
        raise click.UsageError("--with and --tell-author cannot be used together")
    if note is None:
        write_comment(app, question, text, answer=True, onward=onward, tell_author=tell_author)
    else:
        answer_with_note(
            app, question, text, PreviewRequest(note, section), edit=edit, for_readers=for_readers, yes=yes
        )
