"""One item as people read it: its text first, then what others said, then what is near it.

Threads of comments and answers have the nearest people first. Comments by strangers are folded away.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from pkn_cli.output.advised import typed
from pkn_cli.output.amounts import ago, count, date, moment, size
from pkn_cli.output.changes import suggestion_lines
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of, verdict_words
from pkn_cli.output.references import (
    after_first_writer,
    distance_name,
    item_ref,
    key_ref,
    name_of,
    place_of_item,
    version_ref,
)
from pkn_cli.output.referrals import conversation_lines, origin_lines, passing_lines, state_lines, through
from pkn_cli.output.sign_offs import standing_lines
from pkn_cli.output.tables import field_lines
from pkn_cli.output.terminal import accent, bold, clip, columns, dim, display_width
from pkn_cli.output.texts import text_lines
from pkn_cli.output.unshown import unshown_lines
from pkn_cli.output.wrapping import wrap
from pkn_protocol.amounts import format_duration
from pkn_protocol.control.comments import CHANGED, GONE, AnswerNote
from pkn_protocol.control.items import Comment, Cutting, ItemDetail, Reference, TextState, TimedParagraph
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.people import Trust
from pkn_protocol.control.references import item_link
from pkn_protocol.control.threads import in_threads, is_by_stranger, standing, unfolded, without_decisions
from pkn_protocol.control.verdicts import Verdict

_INDENT = 2
_MAX_REPLY_DEPTH = 5
_MAX_FIELD_ENTRIES = 5
"""People or items that a field names, unless all are asked for."""
_MAX_NOTE_LINES = 20
_NAME_COLUMNS = 11
_MARKDOWN = "text/markdown"

Field = tuple[str, str]


def detail_lines(
    item: ItemDetail, *, every: bool = False, every_link: bool = False, notes: Mapping[str, str] | None = None
) -> Iterator[str]:
    """Lay out an item, with its excerpt where the text is not here. `every` adds what is folded away, and all
    fields of the item's record. `notes` has the texts of the answers' notes by id."""
    title = title_of(item.title)
    yield from map(bold, _wrapped(title))
    yield from _about(item)
    is_piped = columns() is None
    if is_piped:
        # Scripts look for the fields of the record.
        yield from field_lines([*_record_fields(item), ("link", item_link(sanitized(item.item)))], styled=dim)
    text = item.excerpt if item.text is None and not (item.has_page or item.spoken) else item.text
    if text:
        markdown = item.text is not None and (item.media_type or "").startswith(_MARKDOWN)
        for number, line in enumerate(text_lines(text, markdown=markdown, title=title, targets=item.targets)):
            if number == 0:
                yield ""
            yield line
    yield from _spoken_lines(item.spoken)
    if item.heard:
        yield from ("", dim("Recognised words:"), *_spoken_lines(item.heard))
    if item.recognised:
        yield from ("", dim("(a program recognised words in this file, so some may be wrong)"))
    if (outcome := item.recognition) and outcome.reason:
        what = (
            "has no words"
            if outcome.result == "no-words"
            else "could not be read" + " whole" * item.recognised
        )
        yield from ("", dim(f"(this file {what}: {sanitized(outcome.reason)})"))
    if item.text_state is TextState.CUT:
        yield ""
        yield f"(cut here; to get the whole text: {typed('get {} -o FILE', reference_of(item))})"
    if item.has_page:
        yield ""
        yield dim("From the page:" if item.page_text is None else "The page, as you saved it:")
        page = item.page_markdown or item.page_text or item.excerpt
        yield from text_lines(page, markdown=bool(item.page_markdown), title=title)
    one = "answer" if item.kind == Kind.QUESTION else "comment"
    yield from _thread_lines(
        item.comments, one, every=every, verdicts=item.verdicts, decides=item.decides, notes=notes or {}
    )
    fields = [
        *_near_fields(item, every=every, every_link=every or every_link),
        *(_record_fields(item) if every and not is_piped else ()),
    ]
    if lines := field_lines(fields, styled=dim):
        yield ""
        yield from lines
    if not is_piped:
        # In one piece, so that it can be clicked and copied.
        yield ""
        yield dim(f"in the browser, after {typed('web')}:")
        yield dim(item_link(sanitized(item.item)))


def reference_of(item: ItemDetail) -> str:
    """Return the reference of the version that is shown."""
    return version_ref(item.id, item.item, current=item.id in item.heads)


def _about(item: ItemDetail) -> Iterator[str]:
    """Yield a line with reference, author, age, readers and tags, then lines for anything unusual."""
    reference = reference_of(item)
    own = item.trust is Trust.SELF
    parts = [
        reference,
        after_first_writer(
            item.begun_by, sanitized(item.feed or "") or through(item.speaker, name_of(item, own=own))
        )
        + (f", {key_ref(item.author)}" if item.author_claimed and not own else ""),
        "" if own else place_of_item(item)[0],
        ago(item.time) if item.dated is None else date(item.dated),
        "" if item.expires is None else f"expires {ago(item.expires)}",
        "" if item.kind == Kind.NOTE else sanitized(item.kind),
        f"{sanitized(item.media_type or '')} {size(item.size)}"
        if item.text_state is TextState.NONE and item.size
        else "",
        f"{item.width} × {item.height} pixels" if item.width and item.height else "",
        "" if item.duration_ms is None else length_of(item.duration_ms),
        "" if item.pages is None else count(item.pages, "page"),
        sanitized(item.audience),
        "" if item.folder == "/" else sanitized(item.folder[1:]) + "/",
        "" if item.attached_to is None else f"attached to {title_of(item.attached_to.title)}",
        *(f"#{sanitized(tag)}" for tag in item.tags),
    ]
    first, *others = _wrapped(" · ".join(filter(None, parts)))
    yield accent(reference) + dim(first.removeprefix(reference))
    yield from map(dim, others)
    for verdict in item.verdicts:
        yield from _wrapped(verdict_words(verdict) + (f" · {item_ref(verdict.id)}" if verdict.own else ""))
    is_over = item.conversation is not None and item.conversation.state in ("solved", "closed")
    steps = () if is_over else passing_lines(item.passing, reference, own=own)
    for line in (*standing_lines(item), *state_lines(item.conversation), *steps, *origin_lines(item.origin)):
        yield from _wrapped(line)
    if item.url:
        yield sanitized(item.url)
    heads = ", ".join(map(item_ref, item.heads))
    if item.heads and item.id not in item.heads:
        yield from _wrapped(f"this is an earlier version; the current one is {heads}")
    else:
        for line in unshown_lines(item):
            yield from _wrapped(line)
    if item.ended:
        yield from _wrapped("moved to other readers" if item.ended == "moved" else "erased for good")
    elif item.trashed is not None:
        by = "" if item.trashed_by is None else f" by {name_of(item.trashed_by, own=item.trashed_by.own)}"
        yield from _wrapped(f"moved to the trash{by}, {ago(item.trashed)}")
    if item.size and not item.have_payload:
        yield from _wrapped(_whereabouts(item))


def length_of(duration_ms: int) -> str:
    """Return `3:05 min` or `1:02:09 h`."""
    seconds = round(duration_ms / 1000)
    return f"{format_duration(seconds)} {'min' if seconds < 3600 else 'h'}"


def _spoken_lines(paragraphs: Sequence[TimedParagraph]) -> Iterator[str]:
    """Lay out the words of a recording, each paragraph after its time and speaker."""
    for paragraph in paragraphs:
        time = f"[{format_duration(paragraph.seconds)}]"
        speaker = f"{sanitized(paragraph.speaker)}: " if paragraph.speaker else ""
        first, *others = _wrapped(f"{time} {speaker}{sanitized(paragraph.text, prose=True)}")
        yield from ("", dim(time) + first.removeprefix(time), *others)


def _wrapped(text: str) -> list[str]:
    return wrap(text, columns() or display_width(text))


def _near_fields(item: ItemDetail, *, every: bool, every_link: bool) -> Iterator[Field]:
    """Yield versions, ratings, tags by others, and the items that are connected with this one."""
    if item.versions > 1:
        people = [name_of(one, own=one.own) for one in item.contributors]
        yield "versions", f"{item.versions} by {_some(people, every)}"
    yield "rated", _rating(item, every)
    tags = defaultdict[str, list[str]](list)
    for tag in item.tags_by:
        tags[sanitized(tag.tag)].append(name_of(tag, own=tag.own))
    yield "tagged", _some([f"#{tag} ({_some(names, every)})" for tag, names in tags.items()], every)
    shares = [
        f"{name_of(one, own=one.own)}, {ago(one.time)}{f': {sanitized(one.note)}' if one.note else ''}"
        for one in item.shares
    ]
    yield from _rows("shared by", shares, every)
    if item.cut_from is not None:
        yield from _rows("cut from", [_named(item.cut_from)], every)
    elif item.speaker is None:
        yield "cut from", item_ref(item.derived_from) if item.derived_from else ""
    yield from _rows("cuttings", [_named(one) for one in item.cuttings], every)
    yield from _rows("transcript", [_named(one) for one in item.transcripts if one.id != item.item], every)
    yield from _rows("annexes", [_named(one) for one in item.annexes], every)
    # Each item once.
    named = {one.id for one in item.cuttings}
    links = [one for one in item.backlinks if one.id not in named]
    near = [_named(one) for one in links if every_link or not one.stranger]
    yield from _rows("linked by", near, every_link, of=len(links))
    named |= {one.id for one in links}
    yield from _rows("related", [_named(one) for one in item.related if one.id not in named], every)


def _record_fields(item: ItemDetail) -> Iterator[Field]:
    """Yield the fields of the item's record, and where its content is."""
    content = [sanitized(item.media_type or ""), size(item.size) if item.size else ""]
    yield "item", sanitized(item.id)
    yield "author", sanitized(item.author)
    yield "written", moment(item.time)
    yield "dated", "" if item.dated is None else date(item.dated)
    yield "expires", "" if item.expires is None else moment(item.expires)
    yield "content", ", ".join([*filter(None, content), _whereabouts(item)]) if item.size else ""
    yield "language", sanitized(item.lang or "")
    yield "file", sanitized(item.name or "")
    yield "links to", ", ".join(map(item_ref, item.links))
    yield "earlier", ", ".join(map(item_ref, item.earlier))
    yield "moved to", item_ref(item.moved_to) if item.moved_to else ""
    yield "signature", "good" if item.verified else "not checked"


def _whereabouts(item: ItemDetail) -> str:
    """Say where the content is."""
    if item.have_payload:
        return "on this machine"
    held = count(len(item.sources), "peer") if item.sources else "no known peer"
    return f"not on this machine, held by {held}"


def _rating(item: ItemDetail, every: bool) -> str:
    """Write the mean and each person's rating. A reply names the newest ratings alone."""
    if item.ratings.mean is None:
        return ""
    by = [f"{name_of(one, own=one.own)} {one.value}" for one in item.ratings.by]
    people = _some(by, every, of=item.ratings.count) if by else count(item.ratings.count, "rating")
    return f"{item.ratings.mean:.1f} of 5 ({people})"


def _some(names: Sequence[str], every: bool, *, of: int = 0) -> str:
    """Join the first names, and count the others."""
    named = names if every else names[:_MAX_FIELD_ENTRIES]
    more = max(of, len(names)) - len(named)
    return ", ".join([*named, *([f"{more} more"] if more else [])])


def _rows(name: str, rows: Sequence[str], every: bool, *, of: int = 0) -> Iterator[Field]:
    """Yield a line for each item, cut to the terminal's width, and count the others."""
    room = columns()
    shown = [row if room is None else clip(row, room - _NAME_COLUMNS) for row in rows]
    if not every:
        shown = shown[:_MAX_FIELD_ENTRIES]
    if more := max(of, len(rows)) - len(shown):
        shown.append(f"{more} {'more' if shown else 'by strangers'}: --all")
    for number, row in enumerate(shown):
        yield "" if number else name, row


def _named(item: Reference | Cutting) -> str:
    by = f", by {name_of(item, own=item.own)}" if isinstance(item, Cutting) else ""
    return f"{item_ref(item.id)}  {title_of(item.title)}{by}"


def _thread_lines(
    comments: Sequence[Comment],
    one: str,
    *,
    every: bool,
    notes: Mapping[str, str],
    verdicts: Sequence[Verdict] = (),
    decides: bool = False,
) -> Iterator[str]:
    """Lay out comments with author, age and reference, and replies below them; `one` is the word for them."""
    ordered = list(in_threads(without_decisions(comments), verdicts))
    if not (comments := [comment for _, comment in ordered]):
        return
    yield ""
    yield dim(f"── {count(len(comments), one)}")
    shown = {one.id for one in comments} if every else unfolded(comments)
    shown.update(verdict.answer for verdict in verdicts if verdict.answer)
    for depth, comment in ordered:
        if comment.id in shown:
            yield ""
            indent = min(depth, _MAX_REPLY_DEPTH) * _INDENT
            yield from _comment_lines(comment, indent, standing(comment, verdicts))
            yield from _note_lines(comment.note, notes, indent, every=every)
            yield from (" " * indent + dim(line) for line in conversation_lines(comment))
            if decides and comment.suggestion is not None and comment.suggestion.state == "open":
                yield dim(f"to accept it: {typed('merge {}', item_ref(comment.id))}; or add --decline")
    if folded := [comment for comment in comments if comment.id not in shown]:
        strangers = sum(map(is_by_stranger, folded))
        some = f", {strangers}" if strangers < len(folded) else ""
        by = f"{some} by strangers" if strangers else ""
        yield ""
        yield dim(f"{count(len(folded), f'more {one}' if shown else one)}{by}: --all")


def _note_lines(
    note: AnswerNote | None, texts: Mapping[str, str], indent: int, *, every: bool
) -> Iterator[str]:
    """Lay out an answer's note inside it, or say why it is missing."""
    if note is None:
        return
    margin = " " * indent
    if note.id is None:
        yield from (margin + dim(line) for line in _wrapped(sanitized(note.notice)))
        return
    text = texts.get(note.id)
    lines = list(text_lines(text, markdown=True, indent=indent + _INDENT)) if text else [title_of(note.title)]
    shown = lines if every else lines[:_MAX_NOTE_LINES]
    yield from (f"{margin}{dim('│')} {line}".rstrip(" ") for line in shown)
    if more := len(lines) - len(shown):
        yield margin + dim(f"│ {count(more, 'more line')}")


def _comment_lines(comment: Comment, indent: int, label: str) -> Iterator[str]:
    name = through(comment.speaker, name_of(comment, own=comment.own))
    way = f"through {sanitized(comment.through)}" if comment.through else distance_name(comment.distance)
    near = comment.own or comment.distance == 1 or comment.in_circle
    facts = [
        "",
        *([] if near else [way]),
        ago(comment.time),
        *([] if comment.edited is None else ["edited"]),
        *filter(None, [sanitized(label)]),
        item_ref(comment.id),
    ]
    about = " · ".join(facts)
    room = columns()
    if room is not None:
        name = clip(name, max(room - indent - len(about), _INDENT))
    yield f"{'':{indent}}{bold(name)}{dim(about)}"
    if (quote := comment.quote) is not None:
        said = f"on “{quote.exact}”"
        said += {GONE: " (the passage is gone)", CHANGED: f", now “{quote.now}”"}.get(quote.state or "", "")
        passage = sanitized(" ".join(said.split()), prose=True)
        for line in wrap(passage, room - indent if room else display_width(passage)):
            yield f"{'':{indent}}{dim(line)}"
    change = comment.suggestion
    for line in (
        text_lines(comment.own_words, markdown=True, indent=indent)
        if change is None
        else suggestion_lines(change, whole=change.state == "open")
    ):
        yield f"{'':{indent}}{line}".rstrip(" ")
