"""`pkn answer`."""

from __future__ import annotations

import click

from pkn_cli.command import command
from pkn_cli.commenting import onward_option, write_comment
from pkn_cli.context import App


@command(
    "answer",
    prints="the answer's reference, the question's title, and who may read it.",
    examples=["pkn answer h2kq7xmv3a 'They keep the air close to the ball.'"],
)
@click.argument("question")
@click.argument("text", nargs=-1)
@onward_option
def answer(app: App, question: str, text: tuple[str, ...], onward: bool | None) -> None:
    """Answer a question.

    An answer is a comment on a question. Everybody who can read the question can read your answer and see
    your name. The person who asked finds it in their news.

    TEXT is the answer, or - for standard input. Without TEXT your editor opens.
    """
    write_comment(app, question, text, answer=True, onward=onward)
