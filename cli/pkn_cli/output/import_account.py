"""The closing account of an import: what works, and what was left out."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import sanitized
from pkn_protocol.amounts import pages_and_files
from pkn_protocol.control.work import ImportAccount, Omission

_MAX_NAMES = 5


def account_lines(account: ImportAccount | None, *, pages: bool) -> Iterator[str]:
    """Yield a line on the texts if they have links or pictures, and one for each kind of omission."""
    if account is None:
        return
    parts = [
        f"{count(alive + dead, word)}, {f'{alive:,} of them' if dead else 'all'} working"
        for word, alive, dead in (
            ("link", account.links, account.dead_links),
            ("picture", account.pictures, account.dead_pictures),
        )
        if alive or dead
    ]
    if parts or (pages and account.pages):
        yield "; ".join((pages_and_files(account.pages, account.files, "page" if pages else "text"), *parts))
    yield from map(_omitted, account.omissions)


def _omitted(one: Omission) -> str:
    names = ", ".join(f'"{name}"' for name in one.names[:_MAX_NAMES])
    if len(one.names) > _MAX_NAMES:
        names += ", more with --json"
    named = f" ({names})" if names else ""
    return sanitized(f"{one.count:,} {one.what}{named}: {'; '.join(filter(None, (one.outcome, one.cure)))}")
