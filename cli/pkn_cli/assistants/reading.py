"""The tools that read one item: its text, sections or picture, and its changes."""

from typing import Annotated, NamedTuple

from pydantic import Field

from pkn_cli.assistants.arguments import MAX_NAME_CHARS, MAX_SKIP, Brief, Note
from pkn_cli.assistants.permissions import Permissions
from pkn_cli.assistants.replies import (
    ReplyBuilder,
    name_in_words,
    person_json,
    possible_answers_json,
    present_fields,
    remark_json,
)
from pkn_cli.assistants.text_parts import MAX_TEXT_CHARS, find_section, outline_json, text_part_json
from pkn_cli.client import JsonObject
from pkn_cli.failures import Failure
from pkn_cli.output.amounts import format_date
from pkn_client.calls import Caller
from pkn_protocol.amounts import format_duration
from pkn_protocol.control.assistants import PICTURE, SECTIONS, ReadOptions
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import (
    HISTORY,
    ITEM,
    HistoryOptions,
    ItemDetail,
    ShowOptions,
    TextState,
    TimedParagraph,
    Version,
)
from pkn_protocol.control.kinds import Trust
from pkn_protocol.control.pages import CHANGES, Comparison
from pkn_protocol.naming import name_author, name_signer

JPEG_KEY = "jpeg"
"""The key under which a tool returns a picture in base64. The server makes image content of it."""
_MAX_LISTED_VERSIONS = 10
_MAX_VERSION = 999_999
_SKIP = Field(
    description="Read 20,000 characters from this offset, such as 0 or `next_skip`.", ge=0, le=MAX_SKIP
)
_PASSAGE = Field(
    description="Read 20,000 characters from this `passage` of a search result.", max_length=20_000
)
_OUTLINE = Field(description="List the headings or pages with their lengths, instead of the text.")
_SECTION = Field(
    description='Read only this section: a heading, "Page 3", or a number of the outline such as "#12".',
    max_length=MAX_NAME_CHARS,
)
_VERSION = Field(description="The number of the version to look at; 0 is the newest.", ge=0, le=_MAX_VERSION)
_SINCE = Field(
    description="The number of the version to compare with; 0 is the one before.", ge=0, le=_MAX_VERSION
)


class _Text(NamedTuple):
    words: str
    is_complete: bool
    problem: str | None


class ReadingTools:
    def __init__(self, client: Caller, permissions: Permissions) -> None:
        self._client = client
        self._permissions = permissions
        self._read_options = ReadOptions(permissions.people, permissions.private_items)

    def read(
        self,
        note: Note,
        skip: Annotated[int | None, _SKIP] = None,
        passage: Annotated[str, _PASSAGE] = "",
        outline: Annotated[bool, _OUTLINE] = False,
        section: Annotated[str, _SECTION] = "",
        brief: Brief = False,
    ) -> JsonObject:
        """Read a note with its comments, a document's text, or a picture. "Title@2" is its second version.

        Of a long text, get the outline and then a section, or read in parts. The part at 0 has the comments.
        With only `note`, the answer has up to 100,000 characters, too many for some clients.
        """
        item = self._fetch_item(note)
        builder = ReplyBuilder(self._client, [item], brief=brief)
        reply = builder.summary(item) | _caveats_json(item) | possible_answers_json(item.passing)
        is_divided = outline or bool(section.strip())
        if brief or is_divided:
            del reply["passage"]
        if is_divided:
            reply |= self._read_section(note, section.strip(), skip, passage, is_outline=outline)
            reply["address"] += reply.pop("fragment", "")
        else:
            reply |= _text_json(item, skip, passage)
            reply |= present_fields({"properties": {field.name: field.value for field in item.properties}})
            reply["linked_from"] = [backlink.id for backlink in item.backlinks]
        if is_divided or reply.get("skip"):
            reply["comments_in_first_part"] = len(item.comments)
        else:
            reply["comments"] = list(map(remark_json, item.comments))
            reply |= _bookmark_note_json(item, has_other_writers=bool(builder.authorship[item.item].others))
            reply |= self._pictures_json(note, item)
        return builder.finish(reply)

    def _read_section(
        self, note: str, name: str, skip: int | None, passage: str, *, is_outline: bool
    ) -> JsonObject:
        divided = self._client.call(SECTIONS.of(note), self._read_options)
        section = find_section(divided.sections, name) if name else None
        if is_outline or section is None:
            return outline_json(divided.sections, section, skip or 0) | {"characters": len(divided.text)}
        part = text_part_json(
            divided.text[section.start : section.end], skip if passage else skip or 0, passage
        )
        fragment = f"#{section.fragment}" if section.fragment else ""
        return {"section": section.title, **part, "whole": False, "fragment": fragment}

    def _pictures_json(self, note: str, item: ItemDetail) -> JsonObject:
        """Return the picture that an item is, or list those that it shows."""
        if _is_picture(item.media_type):
            picture = self._client.call(PICTURE.of(note), self._read_options)
            return present_fields(
                {JPEG_KEY: picture.jpeg, "whole": bool(picture.jpeg), "missing_picture": picture.problem}
            )
        pictures = (target for target in item.linked if _is_picture(target.media_type))
        entries = [{"id": picture.id, "name": picture.name or picture.title} for picture in pictures]
        return present_fields({"pictures": entries})

    def changes(
        self,
        note: Note,
        version: Annotated[int, _VERSION] = 0,
        since_version: Annotated[int, _SINCE] = 0,
        skip: Annotated[int, _SKIP] = 0,
    ) -> JsonObject:
        """Show what a version of a note changed, as a unified diff, and who wrote its latest versions."""
        item = self._fetch_item(note)
        builder = ReplyBuilder(self._client, [item], brief=True)
        history = self._client.call(HISTORY.of(item.item), HistoryOptions(1, self._permissions.people))
        versions = [entry for entry in history.versions if entry.hidden is None][:_MAX_LISTED_VERSIONS]
        reply = builder.summary(item) | {"passage": "", "versions": list(map(_version_json, versions))}
        is_first = version == 1 or not (version or item.replaces)
        if is_first and not since_version:
            return builder.finish(reply | {"hint": "this is its first version, so nothing was changed"})
        if item.versions == 1 and not (version or since_version):
            return builder.finish(reply | {"hint": "this computer has no earlier version to compare with"})
        comparison = Comparison(
            before=str(since_version) if since_version else None,
            after=str(version) if version else None,
            fetch=self._permissions.people,
        )
        changes = self._client.call(CHANGES.of(item.id), comparison)
        part = text_part_json(changes.diff, skip)
        differences = {
            "from_version": _version_json(changes.before),
            "to_version": _version_json(changes.after),
            "old_title": changes.before.title if changes.before.title != changes.after.title else "",
            "tags_added": changes.tags_added,
            "tags_removed": changes.tags_removed,
            "moved_to": changes.moved_to,
            "diff": part["text"],
            "next_skip": part.get("next_skip"),
            "hint": "" if changes.diff else "the text is the same",
        }
        return builder.finish(reply | present_fields(differences))

    def _fetch_item(self, note: str) -> ItemDetail:
        permissions = self._permissions
        options = ShowOptions(
            fetch=permissions.people, hidden=permissions.private, private_items=permissions.private_items
        )
        item = self._client.call(ITEM.of(note), options)
        if item.trashed is not None or item.in_own_trash:
            raise Failure(ErrorCode.NO_SUCH_ITEM, f"{note!r} is in the trash")
        return item


def _is_picture(media_type: str | None) -> bool:
    return (media_type or "").startswith("image/")


def _text_json(item: ItemDetail, skip: int | None, passage: str) -> JsonObject:
    text = _readable_text(item)
    part = text_part_json(text.words, skip, passage)
    is_whole = text.is_complete and len(part["text"]) == len(text.words)
    return part | {"whole": is_whole} | present_fields({"missing_text": text.problem})


def _readable_text(item: ItemDetail) -> _Text:
    """Choose the text that the terminal shows: a document's, a saved page's, a recording's, or a note's."""
    problem = item.missing_text or item.content_problem
    if item.rows_left_out:
        problem = problem or "hidden or filtered rows are left out"
    if item.earlier_text is not None:
        problem = "this is the text from before an edit; the new one has not arrived"
    text = _own_text(item)
    is_complete = not problem if item.document_text else item.text_state is TextState.WHOLE
    if item.has_page:
        text = item.page_markdown or item.page_text or item.excerpt
        is_complete = bool(item.page_text)
    if item.spoken:
        # An episode has notes too. The text of a transcript is only its source.
        notes = text if item.from_feed else ""
        text = "\n\n".join(filter(None, (notes, *map(_transcript_line, (*item.spoken, *item.heard)))))
        is_complete = is_complete if notes else not problem
    if item.size and not (text or problem or _is_picture(item.media_type)):
        problem = (
            f"pkn has no text of this {item.media_type} file"
            if item.have_payload
            else "it is not on this computer"
        )
    return _Text(text, is_complete, problem)


def _own_text(item: ItemDetail) -> str:
    return item.document_text or item.text or item.earlier_text or ""


def _transcript_line(paragraph: TimedParagraph) -> str:
    speaker = f"{paragraph.speaker}: " if paragraph.speaker else ""
    return f"[{format_duration(paragraph.seconds)}] {speaker}{paragraph.text}"


def _bookmark_note_json(item: ItemDetail, *, has_other_writers: bool) -> JsonObject:
    """Return the words that a person saved with a web page."""
    text = _own_text(item)
    if not item.has_page or item.from_feed or not text:
        return {}
    is_by_user = item.trust is Trust.SELF and not has_other_writers
    return {"note": {**person_json(name_signer(item)), "by_user": is_by_user, "text": text[:MAX_TEXT_CHARS]}}


def _caveats_json(item: ItemDetail) -> JsonObject:
    """Return the JSON fields that give a text's source, and mark it as disputed or incomplete."""
    return present_fields(
        {
            "url": item.url,
            "recognised_by_a_program": item.recognised,
            "conflicts": item.conflicts,
            "other_versions": [head for head in item.heads if head not in (item.shown or (item.id,))],
            "awaits_change_by": list(map(name_in_words, item.awaited)),
        }
    )


def _version_json(version: Version) -> JsonObject:
    details = {
        "suggested_by": version.suggested_by and name_in_words(version.suggested_by),
        "other_writers": list(map(name_in_words, version.writers)),
    }
    fields = {
        "number": version.number,
        **person_json(name_author(version)),
        "date": format_date(version.time),
    }
    return fields | present_fields(details)
