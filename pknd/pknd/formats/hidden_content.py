"""Kinds of content that a file holds and pkn does not show, although every reader gets them with the file."""

from collections.abc import Collection, Sequence
from enum import StrEnum

from pkn_protocol.amounts import summarise_names
from pkn_protocol.file_formats import PAGE_BREAK

_MAX_NAMED_FILES = 3


class HiddenContent(StrEnum):
    """A kind of content that pkn does not show. Each value completes the words "the file holds"."""

    SHEETS = "hidden sheets"
    ROWS = "hidden rows"
    COLUMNS = "hidden columns"
    CELLS = "hidden cells"
    SLIDES = "hidden slides"
    TEXT = "hidden text"
    UNRENDERED_TEXT = "words that its page does not show"
    COVERED_TEXT = "text under a box"
    COVERED_PICTURES = "parts of pictures that a shape may cover"
    OFF_PAGE_TEXT = "text outside the page"
    DELETIONS = "deleted text hidden in tracked changes"
    CROPS = "the parts that were cropped from pictures"
    COMMENTS = "comments"
    ANNOTATIONS = "annotations"
    EMBEDDED_DATA = "embedded data"
    ATTACHED_FILES = "attached files"
    BLIND_COPIES = "the recipients of blind copies"
    BCC_LINE = 'a "Bcc" line, which names the recipients of blind copies'
    MAIL_SOURCE = "a mail's source, with all its headers, link addresses and versions of its text"
    FURTHER_MAILS = "several mails with all their headers"
    CAMERA_DATA = "the camera data of photos, such as their location"
    UNCLEANED = "camera data that pkn cannot remove, which may include a location"
    SOURCE_COMMENTS = "comments in its source"
    RAW_DATA = "raw data"
    UNKNOWN_FORMAT = "content in a format that pkn cannot read"
    UNREAD_PARTS = "parts that pkn could not read"
    UNCHECKED_PAGES = "pages that pkn had no time to check"
    MAYBE_RESTRICTED = "text that Confluence may have restricted"


SEARCHED_KINDS = frozenset(
    {
        HiddenContent.UNRENDERED_TEXT,
        HiddenContent.BCC_LINE,
        HiddenContent.COVERED_TEXT,
        HiddenContent.COVERED_PICTURES,
        HiddenContent.OFF_PAGE_TEXT,
        HiddenContent.UNCHECKED_PAGES,
        HiddenContent.MAYBE_RESTRICTED,
    }
)
"""The kinds that only the author overlooks: they are part of the text that readers search."""


class Aside(StrEnum):
    """A part of a document that pkn shows, but that its author may not think of as its text."""

    SPEAKER_NOTES = "speaker's notes"
    COMMENTS = "comments"
    BESIDE_SLIDES = "text beside the slides"


ASIDE_LABELS = {
    Aside.SPEAKER_NOTES: "Speaker's notes",
    Aside.COMMENTS: "Comment",
    Aside.BESIDE_SLIDES: "Beside the slide",
}
"""The words that open an aside, before a colon. In a document's text each aside is one paragraph."""


def aside_label_at(text: str, position: int) -> str | None:
    """Return the label of the aside in which a position of a document's text lies, or None."""
    gap = text.rfind("\n\n", 0, position)
    start = 0 if gap < 0 else gap + 2
    while text.startswith(PAGE_BREAK, start):
        start += 1
    return next((label for label in ASIDE_LABELS.values() if text.startswith(f"{label}: ", start)), None)


def describe_asides(files: Sequence[tuple[str, Collection[Aside]]]) -> tuple[str, ...]:
    """Say in one line which of some files have asides, if any has. Each file comes with its name."""
    names = [name for name, asides in files if asides]
    if not names:
        return ()
    kinds = [kind for kind in Aside if any(kind in asides for _, asides in files)]
    listed = " and ".join(filter(None, [", ".join(kinds[:-1]), kinds[-1]]))
    text = f"readers also get the {listed} in {names[0]}"
    return (f"{text}, and in {summarise_names(names[1:], _MAX_NAMED_FILES)}" if names[1:] else text,)


def in_order(kinds: Collection[HiddenContent]) -> tuple[HiddenContent, ...]:
    """Sort kinds of hidden content as messages list them."""
    return tuple(kind for kind in HiddenContent if kind in kinds)


def hidden_content_warning(kinds: Collection[HiddenContent]) -> str:
    """Word the warning that anybody who has a file can uncover this content."""
    if not SEARCHED_KINDS.isdisjoint(kinds):
        return f"the file still holds {', '.join(in_order(kinds))}; each reader gets that too"
    return (
        f"the file still holds {', '.join(in_order(kinds))}; pkn leaves that out of pages and search,"
        " but each reader can save the file and see it"
    )
