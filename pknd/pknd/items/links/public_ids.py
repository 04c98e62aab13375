"""Rewriting of a comment's links to other people's public items, from titles to ids.

A reader who does not have such an item needs its id.
"""

import sqlite3
from urllib.parse import quote

from pkn_protocol.records.ids import AuthorId, Cid, cid_text
from pkn_protocol.records.model import Record
from pkn_protocol.records.referrals import MAX_ANSWER_BYTES
from pknd.formats.capture.syntax.links import FoundLink, LinkForm, find_links
from pknd.items.links.tables import comment_targets
from pknd.items.links.titles import name_in_link, without_label
from pknd.storage.store.records.items.states import state_of


def with_public_ids(
    db: sqlite3.Connection, commented: Record, text: str, writer: AuthorId, signer: AuthorId
) -> str:
    """Turn `[[Title]]` into `[Title](pkn:ID)` in a comment, while the comment stays within its size limit.

    Only links to public items change. Links to items of `signer`, the person who signs the comment, stay as
    they are, because the comment's readers already have those items.
    """
    targets, _ = comment_targets(db, commented, writer, text)
    for link in reversed(find_links(text)):
        if link.form is not LinkForm.WIKI or link.target not in targets:
            continue
        state = state_of(db, targets[link.target])
        name, _, label = link.target[2:-2].partition("|")
        rewritten_text = with_id_link(text, link, state.item, label or name)
        is_others_public_item = state.heads and state.audience is None and state.owner != signer
        if is_others_public_item and len(rewritten_text.encode()) <= MAX_ANSWER_BYTES:
            text = rewritten_text
    return text


def with_id_link(text: str, link: FoundLink, item: Cid, words: str) -> str:
    """Turn one `[[Title#Heading]]` into `[words](pkn:ID#Heading)`. Org's `[[Title][label]]` stays."""
    if not text.startswith("]]", link.end):
        return text
    heading = without_label(link.target).removeprefix(name_in_link(link.target)).partition("#")[2]
    address = f"pkn:{cid_text(item)}" + (f"#{quote(heading)}" if heading else "")
    return f"{text[: link.link_start]}[{words}]({address}){text[link.end + 2 :]}"
