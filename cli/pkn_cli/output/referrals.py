"""The lines below a question that came through a friend, or may go on to one."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_cli.context import typed
from pkn_cli.output.foreign import harmless
from pkn_cli.output.references import item_ref
from pkn_protocol.control.comments import Comment
from pkn_protocol.control.referrals import Passing


def passing_lines(passing: Passing | None, reference: str, *, own: bool = False) -> Iterator[str]:
    if passing is None:
        return
    if passing.asker is not None:
        way = f"; to answer {passing.readers_in_words}: {typed(f'answer {reference} --onward')}"
        yield harmless(f"asked for {passing.asker}{'' if own else way}")
    for note in passing.notes:
        way = f"; to see what would go: {typed(f'answer {reference} --with {item_ref(note.id)}')}"
        yield harmless(f'your note "{note.title}" may answer it{way if passing.takes_notes else ""}')
    if passing.recipients:
        yield harmless(f"you passed it on to {', '.join(passing.recipients)}")
    elif passing.allowed and own:
        yield f"its readers may pass it on to {passing.reach_in_words}"
    elif passing.allowed and not passing.may_know:
        yield f"to pass it on to {passing.reach_in_words}: {typed(f'share {reference} --to NAME --onward')}"
    for person in passing.may_know:
        name = person.author_name
        to = f"--to {name if name.isalpha() and not person.author_claimed else person.author}"
        if passing.allowed:
            way = f"to pass it on: {typed(f'share {reference} {to} --onward')}"
        else:
            way = f"you may not pass it on; to ask in your own words: {typed(f'ask {to}')}"
        why = "".join(f' (wrote "{note.title}")' for note in passing.because if note.author == person.author)
        yield harmless(f"{name} may know{why}; {way}")


def conversation_lines(comment: Comment) -> Iterator[str]:
    """Name the next steps below a comment that a friend passed on, or that brings a note."""
    command = typed(f"comment {item_ref(comment.id)}")
    if comment.introduces:
        yield f"to accept: {command} --introduce"
        return
    if comment.enclosure:
        yield f"to read the note: {typed(f'show {item_ref(comment.enclosure)}')}"
    if comment.reply_readers and not comment.own:
        yield harmless(
            f"to reply to {comment.speaker}: {command} TEXT --onward; to connect: {command} --introduce"
        )
