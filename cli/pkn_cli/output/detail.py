"""Layout of one item for `pkn show`: its text, then comments, then ratings and related items.

Threads of comments and answers are sorted by how close their authors are to the user in the web of trust.
Comments by strangers are collapsed.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence

from pkn_cli.output.amounts import ago, count, format_date, format_time, size
from pkn_cli.output.command_hints import typed
from pkn_cli.output.conflicts import conflict_lines
from pkn_cli.output.diffs import suggestion_lines
from pkn_cli.output.items import describe_verdict, title_of, writers_of
from pkn_cli.output.readership import describe_readership
from pkn_cli.output.references import (
    distance_label,
    item_ref,
    key_ref,
    name_of,
    readers_label,
    relationship_labels,
    version_ref,
    worded,
)
from pkn_cli.output.referrals import (
    conversation_lines,
    origin_lines,
    passing_lines,
    question_state_lines,
    sent_copy_lines,
)
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.sign_offs import sign_off_lines
from pkn_cli.output.tables import field_lines
from pkn_cli.output.terminal import bold, clip, dim, display_width, is_piped, terminal_width
from pkn_cli.output.texts import text_lines
from pkn_cli.output.wrapping import wrap
from pkn_protocol.amounts import format_duration
from pkn_protocol.control.comments import CHANGED, GONE, AnswerNote
from pkn_protocol.control.items import Comment, Cutting, ItemDetail, Reference, TextState, TimedParagraph
from pkn_protocol.control.kinds import Kind, Trust
from pkn_protocol.control.references import is_reference_to, item_link
from pkn_protocol.control.threads import in_threads, is_by_stranger, standing, unfolded, without_decisions
from pkn_protocol.control.verdicts import Verdict
from pkn_protocol.file_formats import STRUCTURED_SUFFIXES, suffix_of
from pkn_protocol.naming import name_commenter

_INDENT = 2
_HEADING_DOTS = frozenset("·•∙‧⋅・･᛫․·⸱")
_MAX_REPLY_DEPTH = 5
_MAX_FIELD_ENTRIES = 5
"""Maximum number of people or items that a field lists without --all."""
_MAX_NOTE_LINES = 20
_FIELD_NAME_WIDTH = 11
_MARKDOWN_TYPE = "text/markdown"

Field = tuple[str, str]


def detail_lines(
    item: ItemDetail,
    *,
    show_all: bool = False,
    show_ids: bool = False,
    all_links: bool = False,
    notes: Mapping[str, str] | None = None,
) -> Iterator[str]:
    """Yield the lines that show an item. If its text is not on this computer, show its excerpt.

    `show_all` adds the parts that are otherwise collapsed. `show_ids` adds the fields of the item's record
    and its link, which a pipe always gets.

    An answer to a question may come with a note. `notes` maps the id of each such note to its text.
    """
    title = title_of(item.title)
    yield from map(bold, _wrap_to_terminal(title))
    yield from map(dim, _wrap_to_terminal(_describe_origin(item)))
    yield from _state_lines(item)
    readers_field = ("readers", describe_readership(item, show_all=show_all))
    if is_piped():
        # Scripts look for the fields of the record.
        yield from field_lines(
            [*_record_fields(item), ("link", item_link(sanitized(item.item))), readers_field], style_name=dim
        )
    text = item.excerpt if item.text is None and not (item.has_page or item.spoken) else item.text
    if text:
        for number, line in enumerate(_lay_out_text(item, text, title)):
            if number == 0:
                yield ""
            yield line
    yield from _transcript_lines(item.spoken)
    if item.heard:
        yield from ("", dim("Recognised words:"), *_transcript_lines(item.heard))
    if item.recognised:
        yield from ("", dim("(a program recognised words in this file, so some may be wrong)"))
    if (outcome := item.recognition) and outcome.reason:
        problem = (
            "has no words"
            if outcome.result == "no-words"
            else "could not be read" + " whole" * item.recognised
        )
        yield from ("", dim(f"(this file {problem}: {sanitized(outcome.reason)})"))
    if item.text_state is TextState.CUT:
        yield ""
        yield f"(cut here; to get the whole text: {typed('get {} -o FILE', shown_version_ref(item))})"
    if item.has_page:
        yield ""
        yield dim("From the page:" if item.page_text is None else "The page, as you saved it:")
        page = item.page_markdown or item.page_text or item.excerpt
        yield from text_lines(page, markdown=bool(item.page_markdown), title=title)
    noun = "answer" if item.kind == Kind.QUESTION else "comment"
    yield from _thread_lines(
        item.comments,
        noun,
        show_all=show_all,
        verdicts=item.verdicts,
        can_decide=item.decides,
        notes=notes or {},
    )
    if item.comments_before_trash:
        yield from ("", dim("Earlier comments, which later readers do not get:"))
        yield from _thread_lines(
            item.comments_before_trash, noun, show_all=show_all, verdicts=(), can_decide=False, notes={}
        )
    fields = [
        *([] if is_piped() else [readers_field]),
        *_related_fields(item, show_all=show_all, all_links=show_all or all_links),
        *(_record_fields(item) if show_ids and not is_piped() else ()),
    ]
    if lines := field_lines(fields, style_name=dim):
        yield ""
        yield from lines
    if show_ids and not is_piped():
        # In one piece, so that it can be clicked and copied.
        yield ""
        yield dim(f"in the browser, after {typed('web')}:")
        yield dim(item_link(sanitized(item.item)))


def shown_version_ref(item: ItemDetail) -> str:
    """Return the reference of the version that is shown."""
    return version_ref(item.id, item.item, current=item.id in item.heads)


def _describe_origin(item: ItemDetail) -> str:
    """Return the line with author, age, readers and tags. A pipe also gets the short ids."""
    is_own = item.trust is Trust.SELF
    shows_key = is_piped() and item.author_claimed and not is_own
    relation = "" if is_own else relationship_labels(item)[0]
    readers = "" if item.in_own_trash else readers_label(item)
    parts = [
        shown_version_ref(item) if is_piped() else "",
        writers_of(item) + (f", {key_ref(item.author)}" if shows_key else ""),
        "" if relation == readers else relation,
        ago(item.time) if item.dated is None else format_date(item.dated),
        "" if item.expires is None else f"expires {ago(item.expires)}",
        "" if item.kind == Kind.NOTE else sanitized(item.kind),
        f"{sanitized(item.media_type or '')} {size(item.size)}"
        if item.text_state is TextState.NONE and item.size
        else "",
        f"{item.width} × {item.height} pixels" if item.width and item.height else "",
        "" if item.duration_ms is None else format_play_time(item.duration_ms),
        "" if item.pages is None else count(item.pages, "page"),
        readers,
        sanitized(item.other_readers),
        "" if item.folder == "/" else sanitized(item.folder[1:]) + "/",
        "" if item.attached_to is None else f"attached to {title_of(item.attached_to.title)}",
        *(f"#{sanitized(tag)}" for tag in item.tags),
    ]
    return " · ".join(filter(None, parts))


def _state_lines(item: ItemDetail) -> Iterator[str]:
    """Yield a line for each thing that a reader must know before the text, such as a conflict."""
    reference = shown_version_ref(item)
    is_own = item.trust is Trust.SELF
    if item.changed_original:
        command = typed("show {}", item_ref(item.changed_original))
        yield from _wrap_to_terminal(f"the original has changed since you copied it: {command}")
    if item.missed_move:
        new_ref = item_ref(item.missed_move)
        yield from _wrap_to_terminal(f"this edit missed the page's move: {typed('show {}', new_ref)}")
        if item.may_carry_over:
            command = typed("merge {} {}", new_ref, item_ref(item.id))
            yield from _wrap_to_terminal(f"to give the edit to the new page's readers: {command}")
    for verdict in item.verdicts:
        yield from _wrap_to_terminal(
            describe_verdict(verdict) + (f" · {item_ref(verdict.id)}" if verdict.own else "")
        )
    is_solved_or_closed = item.conversation is not None and item.conversation.state in ("solved", "closed")
    forwarding_lines = () if is_solved_or_closed else passing_lines(item.passing, reference, own=is_own)
    undelivered_referrals = item.conversation.undelivered if item.conversation else ()
    for line in (
        *sign_off_lines(item),
        *question_state_lines(item.conversation),
        *forwarding_lines,
        *(sanitized(f"for {referral.recipient}: {referral.mark}") for referral in undelivered_referrals),
        *origin_lines(item.origin),
        *sent_copy_lines(item.sent_copies),
    ):
        yield from _wrap_to_terminal(line)
    if item.url:
        yield sanitized(item.url)
    current_version_refs = ", ".join(map(item_ref, item.heads))
    if item.heads and item.id not in item.heads:
        yield from _wrap_to_terminal(f"this is an earlier version; the current one is {current_version_refs}")
    else:
        for line in conflict_lines(item):
            yield from _wrap_to_terminal(line)
    if item.ended:
        yield from _wrap_to_terminal("moved to other readers" if item.ended == "moved" else "erased for good")
    elif item.trashed is not None:
        trashed_by_text = "" if item.trashed_by is None else f" by {name_of(item.trashed_by)}"
        fate = "; only you can read it" if item.in_own_trash else ""
        fate += f", and it is erased after {format_date(item.erased_after)}" if item.erased_after else ""
        fate = "; it left with its file, and can return with it" if item.waits_for_file else fate
        yield from _wrap_to_terminal(f"moved to the trash{trashed_by_text}, {ago(item.trashed)}{fate}")
    if item.size and not item.have_payload:
        yield from _wrap_to_terminal(_describe_content_location(item))


def format_play_time(duration_ms: int) -> str:
    """Return `3:05 min` or `1:02:09 h`."""
    seconds = round(duration_ms / 1000)
    return f"{format_duration(seconds)} {'min' if seconds < 3600 else 'h'}"


def _lay_out_text(item: ItemDetail, text: str, title: str) -> Iterable[str]:
    if item.text_markdown is not None:
        return text_lines(item.text_markdown, markdown=True, title=title, targets=item.targets)
    width = terminal_width()
    suffix = suffix_of(item.name or "")
    is_csv = item.media_type == "text/csv" or suffix == ".tsv"
    if width and item.text and (is_csv or (suffix in STRUCTURED_SUFFIXES and ("|" in text or "](" in text))):
        from pkn_cli.output.sheets import csv_lines, office_lines

        return csv_lines(text, width) if is_csv else office_lines(text, width)
    is_markdown = item.text is not None and (item.media_type or "").startswith(_MARKDOWN_TYPE)
    targets = dict(item.targets)
    titles = {linked.id: f"[[{linked.title}]]" for linked in item.linked} if width else {}
    for href, target in item.targets.items():
        if target in titles and is_reference_to(href[2:-2], target) and titles[target] not in targets:
            text = text.replace(href, titles[target])
            targets[titles[target]] = target
    return text_lines(text, markdown=is_markdown, title=title, targets=targets)


def _transcript_lines(paragraphs: Sequence[TimedParagraph]) -> Iterator[str]:
    """Lay out the words of a recording, each paragraph after its time and speaker."""
    for paragraph in paragraphs:
        time = f"[{format_duration(paragraph.seconds)}]"
        speaker = f"{sanitized(paragraph.speaker)}: " if paragraph.speaker else ""
        first, *other_lines = _wrap_to_terminal(f"{time} {speaker}{sanitized(paragraph.text, prose=True)}")
        yield from ("", dim(time) + first.removeprefix(time), *other_lines)


def _wrap_to_terminal(text: str) -> list[str]:
    return wrap(text, terminal_width() or display_width(text))


def _related_fields(item: ItemDetail, *, show_all: bool, all_links: bool) -> Iterator[Field]:
    """Yield properties, versions, ratings, tags by others, and the items that are connected with this one."""
    properties = [sanitized(" ".join(f"{field.name}: {field.value}".split())) for field in item.properties]
    if properties and item.audience != "private":
        properties.append(dim("(only you see them)"))
    yield from _build_multiline_field("properties", properties, show_all=True)
    yield "file", sanitized(item.source_file or "")
    if item.versions > 1:
        people = [name_of(contributor) for contributor in item.contributors]
        yield "versions", f"{item.versions} by {_join_names(people, show_all)}"
    mentions = (*item.mentions, *(mention for comment in item.comments for mention in comment.mentions))
    renamed = {
        f"{mention.text} is now {mention.present_name}": 0 for mention in mentions if mention.present_name
    }
    yield "mentioned", sanitized(", ".join(renamed))
    yield "rated", _format_ratings(item, show_all)
    tags = defaultdict[str, list[str]](list)
    for tag in item.tags_by:
        tags[sanitized(tag.tag)].append(name_of(tag))
    yield (
        "tagged",
        _join_names([f"#{tag} ({_join_names(names, show_all)})" for tag, names in tags.items()], show_all),
    )
    shares = [
        f"{name_of(share)}, {ago(share.time)}{f': {sanitized(share.note)}' if share.note else ''}"
        for share in item.shares
    ]
    yield from _build_multiline_field("shared by", shares, show_all)
    if item.cut_from is not None:
        yield from _build_multiline_field("copy of", [_format_reference(item.cut_from)], show_all)
    elif item.speaker is None:
        yield "copy of", item_ref(item.derived_from) if item.derived_from else ""
    yield from _build_multiline_field(
        "copy or excerpt",
        [_format_reference(cutting) for cutting in item.cuttings],
        show_all,
    )
    yield from _build_multiline_field(
        "transcript",
        [_format_reference(transcript) for transcript in item.transcripts if transcript.id != item.item],
        show_all,
    )
    yield from _build_multiline_field(
        "attached", [_format_reference(annex) for annex in item.annexes], show_all
    )
    # Each item once.
    listed_ids = {cutting.id for cutting in item.cuttings}
    links = [link for link in item.backlinks if link.id not in listed_ids]
    link_rows = [_format_reference(link) for link in links if all_links or not link.stranger]
    yield from _build_multiline_field("linked by", link_rows, all_links, total=len(links))
    # A similar item has the id of its current version, which differs from a link's id after an edit.
    listed = {(link.title, link.author) for link in links}
    listed |= {(cutting.title, cutting.author) for cutting in item.cuttings}
    similar = [related for related in item.related if (related.title, related.author) not in listed]
    yield from _build_multiline_field(
        "similar", [_format_reference(related) for related in similar], show_all
    )


def _record_fields(item: ItemDetail) -> Iterator[Field]:
    """Yield the technical fields of the item's record, including the location of the item's content."""
    content = [sanitized(item.media_type or ""), size(item.size) if item.size else ""]
    yield "item", sanitized(item.id)
    yield "author", sanitized(item.author)
    yield "written", format_time(item.time)
    yield "dated", "" if item.dated is None else format_date(item.dated)
    yield "expires", "" if item.expires is None else format_time(item.expires)
    yield (
        "content",
        ", ".join([*filter(None, content), _describe_content_location(item)]) if item.size else "",
    )
    yield "language", sanitized(item.lang or "")
    yield "file", sanitized(item.name or "")
    yield "links to", ", ".join(map(item_ref, item.links))
    yield "earlier", ", ".join(map(item_ref, item.earlier))
    yield "moved to", item_ref(item.moved_to) if item.moved_to else ""
    yield "signature", "good" if item.verified else "not checked"


def _describe_content_location(item: ItemDetail) -> str:
    """Say whether the content is on this computer, or how many peers have it."""
    if item.have_payload:
        return "on this computer"
    holding_peers_text = count(len(item.sources), "other computer") if item.sources else "no known computer"
    return f"not on this computer, held by {holding_peers_text}"


def _format_ratings(item: ItemDetail, show_all: bool) -> str:
    """Format the mean rating and each person's rating.

    The daemon's reply lists only the newest ratings, so the others are only counted.
    """
    if item.ratings.mean is None:
        return ""
    ratings = [f"{name_of(rating)} {rating.value}" for rating in item.ratings.by]
    people = (
        _join_names(ratings, show_all, total=item.ratings.count)
        if ratings
        else count(item.ratings.count, "rating")
    )
    return f"{item.ratings.mean:.1f} of 5 ({people})"


def _join_names(names: Sequence[str], show_all: bool, *, total: int = 0) -> str:
    """Join the first few names, or all names with `show_all`, and append the number of the rest."""
    listed_names = names if show_all else names[:_MAX_FIELD_ENTRIES]
    hidden_count = max(total, len(names)) - len(listed_names)
    return ", ".join([*listed_names, *([f"{hidden_count} more"] if hidden_count else [])])


def _build_multiline_field(
    name: str, rows: Sequence[str], show_all: bool, *, total: int = 0
) -> Iterator[Field]:
    """Yield a field with one line for each row, cut to the terminal's width, and count the rows left out."""
    width = terminal_width()
    lines = [row if width is None else clip(row, width - _FIELD_NAME_WIDTH) for row in rows]
    if not show_all:
        lines = lines[:_MAX_FIELD_ENTRIES]
    if hidden_count := max(total, len(rows)) - len(lines):
        lines.append(f"{hidden_count} {'more' if lines else 'by strangers'}: --all")
    for number, row in enumerate(lines):
        yield "" if number else name, row


def _format_reference(item: Reference | Cutting) -> str:
    author_suffix = f", by {name_of(item)}" if isinstance(item, Cutting) else ""
    return f"{item_ref(item.id)}  {title_of(item.title)}{author_suffix}"


def _thread_lines(
    comments: Sequence[Comment],
    noun: str,
    *,
    show_all: bool,
    notes: Mapping[str, str],
    verdicts: Sequence[Verdict] = (),
    can_decide: bool = False,
) -> Iterator[str]:
    """Lay out comments with author, age and reference, and replies below them.

    `noun` is the word for them: "comment" or "answer".
    """
    comments_in_thread_order = list(in_threads(without_decisions(comments), verdicts))
    if not (comments := [comment for _, comment in comments_in_thread_order]):
        return
    yield ""
    yield dim(f"── {count(len(comments), noun)}")
    visible_ids = {comment.id for comment in comments} if show_all else unfolded(comments)
    visible_ids.update(verdict.answer for verdict in verdicts if verdict.answer)
    for depth, comment in comments_in_thread_order:
        if comment.id in visible_ids:
            yield ""
            indent = min(depth, _MAX_REPLY_DEPTH) * _INDENT
            yield from _comment_lines(comment, indent, standing(comment, verdicts))
            yield from _note_lines(comment.note, notes, indent, show_all=show_all)
            yield from (" " * indent + dim(line) for line in conversation_lines(comment))
            if can_decide and comment.suggestion is not None and comment.suggestion.state == "open":
                yield dim(f"to accept it: {typed('merge {}', item_ref(comment.id))}; or add --decline")
    if folded := [comment for comment in comments if comment.id not in visible_ids]:
        stranger_comment_count = sum(map(is_by_stranger, folded))
        count_text = f", {stranger_comment_count}" if stranger_comment_count < len(folded) else ""
        strangers_text = f"{count_text} by strangers" if stranger_comment_count else ""
        yield ""
        yield dim(f"{count(len(folded), f'more {noun}' if visible_ids else noun)}{strangers_text}: --all")


def _note_lines(
    note: AnswerNote | None, texts: Mapping[str, str], indent: int, *, show_all: bool
) -> Iterator[str]:
    """Lay out the note that came with an answer, or say why the note is missing."""
    if note is None:
        return
    margin = " " * indent
    if note.id is None:
        yield from (margin + dim(line) for line in _wrap_to_terminal(sanitized(note.notice)))
        return
    text = texts.get(note.id)
    lines = list(text_lines(text, markdown=True, indent=indent + _INDENT)) if text else [title_of(note.title)]
    visible_lines = lines if show_all else lines[:_MAX_NOTE_LINES]
    yield from (f"{margin}{dim('│')} {line}".rstrip(" ") for line in visible_lines)
    if hidden_count := len(lines) - len(visible_lines):
        yield margin + dim(f"│ {count(hidden_count, 'more line')}")
    for remark in filter(None, (sanitized(note.caption), *map(describe_verdict, note.verdicts))):
        yield from (margin + dim(line) for line in _wrap_to_terminal(remark))


def _comment_bar(comment: Comment) -> str:
    """Return the bar that sets a comment's text apart. A mere indent could pass for the heading of a reply.

    A pipe keeps the bare text, unless the text has a dot like those of a heading.
    """
    return "" if is_piped() and _HEADING_DOTS.isdisjoint(comment.text) else f"{dim('│')} "


def _comment_lines(comment: Comment, indent: int, label: str) -> Iterator[str]:
    name = worded(name_commenter(comment).credit)
    relationship_text = (
        f"through {sanitized(comment.through)}" if comment.through else distance_label(comment.distance)
    )
    is_near = (
        comment.own or comment.distance == 1 or comment.in_circle or (comment.speaker and comment.through)
    )
    detail_parts = [
        "",
        *([] if is_near else [relationship_text]),
        ago(comment.time),
        *([] if comment.edited is None else ["edited"]),
        *filter(None, [sanitized(label)]),
        item_ref(comment.id),
    ]
    details_text = " · ".join(detail_parts)
    width = terminal_width()
    if width is not None:
        name = clip(name, max(width - indent - len(details_text), _INDENT))
    yield f"{'':{indent}}{bold(name)}{dim(details_text)}"
    margin = " " * indent + _comment_bar(comment)
    text_indent = indent + _INDENT
    if (quote := comment.quote) is not None:
        quote_text = f"on “{quote.exact}”"
        quote_text += {GONE: " (the passage is gone)", CHANGED: f", now “{quote.now}”"}.get(
            quote.state or "", ""
        )
        passage = sanitized(" ".join(quote_text.split()), prose=True)
        for line in wrap(passage, width - text_indent if width else display_width(passage)):
            yield f"{margin}{dim(line)}"
    change = comment.suggestion
    for line in (
        text_lines(comment.own_words, markdown=True, indent=text_indent)
        if change is None
        else suggestion_lines(change, with_diff=change.state == "open")
    ):
        yield f"{margin}{line}".rstrip(" ")
