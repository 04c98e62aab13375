"""The JSON that describes items, people and comments to an assistant."""

from collections.abc import Iterable
from itertools import batched
from typing import Any

from pkn_cli.client import JsonObject
from pkn_cli.output.amounts import format_date
from pkn_client.calls import Caller
from pkn_protocol.amounts import format_duration
from pkn_protocol.control.assistants import AUTHORSHIP, MAX_AUTHORSHIP_ITEMS, WEB_ADDRESS, AuthorshipRequest
from pkn_protocol.control.comments import Comment
from pkn_protocol.control.items import ItemDetail, ShareBy
from pkn_protocol.control.kinds import Trust
from pkn_protocol.control.query import FoundComment, FurtherPassage, Hit
from pkn_protocol.control.referrals import Passing
from pkn_protocol.control.summaries import ItemSummary
from pkn_protocol.control.verdicts import Verdict
from pkn_protocol.naming import Authored, PersonName, name_author, name_commenter, name_signer, name_writer
from pkn_protocol.search.passage_lines import shown_lines

WEB_IS_OFF_KEY = "web_is_off"
"""Key of a reply that the server replaces by a hint for the user."""
_MAX_SHORT_ITEM_BYTES = 4000
"""Size up to which a view shows all of an item, so that an address needs no position."""


class ReplyBuilder:
    """Builder of one reply. It asks the daemon who wrote the reply's `items`, and where they open."""

    def __init__(
        self, client: Caller, items: Iterable[ItemSummary | ItemDetail] = (), *, brief: bool = False
    ) -> None:
        self._brief = brief
        self._web = client.call(WEB_ADDRESS)
        self._has_addresses = False
        ids = dict.fromkeys(item.item for item in items)
        self.authorship = {
            authorship.item: authorship
            for batch in batched(ids, MAX_AUTHORSHIP_ITEMS)
            for authorship in client.call(AUTHORSHIP, AuthorshipRequest(batch)).items
        }

    def finish(self, reply: JsonObject) -> JsonObject:
        """Complete a reply: say if its addresses do not open, and shorten it if it is to be brief."""
        if self._has_addresses and not self._web.running:
            reply[WEB_IS_OFF_KEY] = True
        return dict(_without_empty_fields(reply)) if self._brief else reply

    def address(self, path: str) -> str:
        self._has_addresses = True
        return self._web.url + path

    def citation(self, item: str, time: int, audience: str) -> JsonObject:
        return {"date": format_date(time), "audience": audience, "address": self.address(f"/items/{item}")}

    def summary(self, item: ItemSummary | ItemDetail) -> JsonObject:
        """Describe an item, which must be among the reply's `items`."""
        # Only an earlier version that was asked for keeps its own id.
        is_earlier = isinstance(item, ItemDetail) and item.id not in item.heads
        fields = {
            "id": item.id if is_earlier else item.item,
            "title": item.title,
            **self._writers(item),
            "kind": item.kind,
        }
        fields |= {"tags": item.tags, "passage": item.excerpt}
        fields |= self.citation(item.item, item.time, item.audience)
        if item.dated is not None:
            fields["dated"] = format_date(item.dated)
        if item.unconfirmed_since:
            fields["unconfirmed_since"] = format_date(item.unconfirmed_since)
        if item.verdicts:
            fields["verdicts"] = list(map(_verdict_json, item.verdicts))
        return fields

    def hit(self, hit: Hit) -> JsonObject:
        """Describe a search result with its passages, and the comments that match."""
        details = {
            **self._passage(hit, hit),
            "further_passages": [self._passage(hit, further) for further in hit.further_passages],
            "comments": [self._found_comment(hit, comment) for comment in hit.remarks],
            "by_meaning": hit.by_meaning,
            "weak": hit.weak,
            "mail_from": hit.mail_from,
            "mail_address": hit.mail_address,
        }
        return self.summary(hit) | present_fields(details)

    def _writers(self, item: ItemSummary | ItemDetail) -> JsonObject:
        authorship = self.authorship[item.item]
        is_signed_by_user = item.trust is Trust.SELF
        is_from_web = item.has_page or item.feed is not None
        fields = person_json(name_signer(item), "saved_by" if is_from_web else "by")
        if is_from_web:
            fields |= {"by": item.feed or "a web page", "from_web": True}
        fields["by_user"] = authorship.own and is_signed_by_user and not is_from_web
        writer = name_writer(item)
        others = (person for person in authorship.others if person.author != item.author)
        details = {
            "other_writers": list(map(name_in_words, others)),
            "by_assistant": authorship.by_assistant,
            # Of other texts, the reply says already that they are not the user's.
            "unknown_writers": authorship.uncertain and is_signed_by_user and not is_from_web,
            "original_writer": writer.label() if writer.passed_on else "",
            "begun_by": name_in_words(item.begun_by) if item.begun_by else "",
        }
        return fields | present_fields(details)

    def _passage(self, hit: Hit, passage: Hit | FurtherPassage) -> JsonObject:
        """Describe a passage: its words, its section, page or time, and the address that opens it."""
        fields: JsonObject = {"passage": passage.passage}
        lines = shown_lines(passage) if passage.passage_lines else []
        if not self._brief:
            fields["passage_lines"] = [{"code" if line.is_code else "text": line.text} for line in lines]
        elif lines:
            fields["passage"] = "\n".join(line.text for line in lines)
        if passage.seconds is None:
            fields["section"] = passage.section
        else:
            fields["at"] = format_duration(passage.seconds)
        path = f"/items/{hit.item}"
        if passage.span and hit.size > _MAX_SHORT_ITEM_BYTES:
            path += f"?span={passage.span.start}-{passage.span.end}"
        if passage.fragment:
            path += f"#{passage.fragment}"
        return present_fields(fields | {"address": self.address(path)})

    def _found_comment(self, hit: Hit, comment: FoundComment) -> JsonObject:
        address = self.address(f"/items/{hit.item}?comment={comment.id}#c-{comment.id}")
        return remark_json(comment) | {"text": comment.passage or comment.own_words, "address": address}


def present_fields(fields: JsonObject) -> JsonObject:
    """Keep the fields that say something."""
    return {key: value for key, value in fields.items() if value}


def _without_empty_fields(value: Any) -> Any:
    if isinstance(value, dict):
        fields = {key: _without_empty_fields(field) for key, field in value.items()}
        # An empty list of results is the answer.
        return {
            key: field for key, field in fields.items() if field not in ("", []) or key in ("notes", "people")
        }
    return list(map(_without_empty_fields, value)) if isinstance(value, list | tuple) else value


def person_json(person: PersonName, key: str = "by") -> JsonObject:
    """Return the JSON fields for all parts of a person's name. The bare name stands under `key`."""
    fields: JsonObject = {key: person.name}
    if person.claimed or person.passed_on:
        fields["name_is_claimed"] = True
    if person.through:
        fields["through"] = str(person.through)
    return fields


def name_in_words(authored: Authored) -> str:
    """Name a person in a field that has no place beside it for the mark of a claimed name."""
    return str(name_author(authored, own=False))


def remark_json(remark: Comment | ShareBy) -> JsonObject:
    writer = name_commenter(remark) if isinstance(remark, Comment) else name_author(remark)
    carrier = writer.through if writer.passed_on else None
    fields = person_json(carrier or writer)
    if carrier:
        fields["original_writer"] = writer.label()
    is_by_user = remark.own and not writer.passed_on and not remark.other_writers
    fields |= {"by_user": is_by_user, "date": format_date(remark.time)}
    if not isinstance(remark, Comment):
        return fields | {"text": remark.note}
    fields["text"] = remark.text
    if remark.quote or remark.suggestion:
        # The comment repeats words of the page, which anybody may have written.
        fields |= {"by_user": False, "quotes_the_note": True}
    if remark.quote:
        fields["on_passage"] = remark.quote.exact
    if remark.resolved:
        fields["resolved"] = True
    return fields


def possible_answers_json(passing: Passing | None) -> JsonObject:
    """List the user's notes that may answer a question."""
    notes = (*passing.team_pages, *passing.notes) if passing else ()
    return present_fields({"may_answer": [{"id": note.id, "title": note.title} for note in notes]})


def _verdict_json(verdict: Verdict) -> JsonObject:
    return {"mark": verdict.mark, **person_json(name_author(verdict)), "date": format_date(verdict.time)}
