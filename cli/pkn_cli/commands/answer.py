"""The command `pkn answer`."""

import click

from pkn_cli import options
from pkn_cli.command import command
from pkn_cli.commenting import onward_option, send_remark, tell_author_option, write_comment
from pkn_cli.context import App
from pkn_cli.enclosing import answer_with_note
from pkn_cli.output.published import print_remark
from pkn_cli.text_input import text_from_arguments
from pkn_protocol.control.enclosures import PreviewRequest
from pkn_protocol.control.remarks import ADD_COMMENT, CommentRequest


@command(
    "answer",
    prints="the answer's reference, the question's title, and who may read it.",
    examples=[
        "pkn answer h2kq7xmv3a 'They keep the air close to the ball.'",
        "pkn answer h2kq7xmv3a 'This helped me.' --with 'Repair log' --section Kettle",
        "pkn answer h2kq7xmv3a --link 'Travel expenses'",
    ],
)
@click.argument("question")
@click.argument("text", nargs=-1)
@onward_option
@tell_author_option
@click.option(
    "--link", "page", metavar="PAGE", help="Link to this page, if all readers of the answer can open it."
)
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
    page: str | None,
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

    A link needs no TEXT, and is refused if a reader of the answer may be unable to open the page.

    A note goes with its pictures, even a private one, and needs no TEXT. A team's page that you alone
    wrote goes without the team's pictures. Only the asker can read the copy, and the friend who passed the
    question on, unless you add --for-readers. Deleting your answer deletes the copy.
    """
    if note is None and (section or edit):
        raise click.UsageError("--section and --edit need --with")
    if note is None and for_readers:
        raise click.UsageError("--for-readers needs --with")
    if note is not None and onward is False:
        raise click.UsageError("--with sends the note to the asker, so it cannot be used with --no-onward")
    if note is not None and tell_author:
        raise click.UsageError("--with and --tell-author cannot be used together")
    if page is not None and (note is not None or onward or tell_author):
        raise click.UsageError("--link cannot be used with --with, --onward or --tell-author")
    if page is not None:
        request = CommentRequest(text_from_arguments(text, "text") if text else "", answer=True, link=page)
        print_remark(app, send_remark(app, ADD_COMMENT, question, request), "answer")
    elif note is None:
        write_comment(app, question, text, answer=True, onward=onward, tell_author=tell_author)
    else:
        answer_with_note(
            app, question, text, PreviewRequest(note, section), edit=edit, for_readers=for_readers, yes=yes
        )
