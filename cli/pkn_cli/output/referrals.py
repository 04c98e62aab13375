"""The lines below a question that came through a friend, or may go on to one."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_cli.context import typed
from pkn_cli.output.foreign import harmless
from pkn_protocol.control.referrals import Passing


def passing_lines(passing: Passing | None, reference: str, *, own: bool = False) -> Iterator[str]:
    if passing is None:
        return
    if passing.asker is not None:
        way = f"; to answer {passing.readers_in_words}: {typed(f'answer {reference} --onward')}"
        yield harmless(f"asked for {passing.asker}{'' if own else way}")
    if passing.passed_to:
        yield harmless(f"you passed it on to {', '.join(one.author_name for one in passing.passed_to)}")
    elif passing.allowed and own:
        yield "its readers may pass it on to a friend"
    for one in passing.may_know:
        to = f"--to {one.author_name if one.author_name.isalpha() and not one.author_claimed else one.author}"
        if passing.allowed:
            way = f"to pass it on: {typed(f'share {reference} {to} --onward')}"
        else:
            way = f"you may not pass it on; to ask in your own words: {typed(f'ask {to}')}"
        yield harmless(f"{one.author_name} may know; {way}")
