"""The user's unpublished texts in a terminal."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_cli.context import App
from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import moment
from pkn_cli.output.changes import diff_lines
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of
from pkn_cli.output.paging import print_lines
from pkn_cli.output.references import item_ref
from pkn_cli.output.terminal import bold
from pkn_protocol.control.drafts import DISCARD_DRAFT, DRAFTS, Draft

_CAUSES = {
    "late": "words of the page were erased before your edit arrived, so it is not published",
    "erased": "words of the page were erased while you wrote",
    "moved": "the page was moved while you wrote, and has other readers now",
}


def show_drafts(app: App) -> None:
    if not (drafts := app.answer(DRAFTS).drafts):
        app.note("you have no drafts")
        return
    print_lines([line for draft in drafts for line in _lines(draft)])
    app.note(
        f"to go on with one: {typed('web')}, then Drafts; to end one: {typed('edit DRAFT --discard-draft')}"
    )


def _lines(draft: Draft) -> Iterator[str]:
    facts = (item_ref(draft.item) if draft.item else "new", sanitized(draft.audience), moment(draft.time))
    yield "  ".join(filter(None, (bold(title_of(draft.title)), *facts)))
    yield f"draft: {sanitized(draft.id)}"
    if draft.cause in _CAUSES:
        yield _CAUSES[draft.cause]
    for label, names in (("written with", draft.writers), ("files", draft.files)):
        if names:
            yield f"{label}: {sanitized(', '.join(names))}"
    yield from ["the editor shows its changes"] if draft.text is None else diff_lines(draft.diff)
    yield ""


def discard(app: App, draft: str) -> None:
    discarded = app.answer(DISCARD_DRAFT.of(draft))
    app.say(f"discarded your draft of {title_of(discarded.title)}")
    if discarded.shared:
        app.note("colleagues who wrote with you may have a copy")
