"""The field by which an author's other devices recognise a feed entry's bookmark (SPEC, Devices, Feeds)."""

from __future__ import annotations

from pkn_protocol.records.cbor import Value
from pkn_protocol.records.model import Record
from pkn_protocol.values import value_class

ENTRY_FIELD = "entry"
_MAX_ADDRESS_BYTES = 3 * 1024
"""Room for all addresses in the field, beside a bookmark's other fields."""


@value_class
class FeedEntryInfo:
    """The identity of the feed entry that a private bookmark was created from.

    `feed` is the feed's first address. Each enclosure has an address, a media type and a size.
    """

    feed: str
    guid: bytes
    address: bytes | None
    digest: bytes
    enclosures: tuple[tuple[str, str, int], ...] = ()

    def to_field(self) -> list[Value]:
        """Encode the field, without enclosures that do not fit. It is empty if `feed` is too long."""
        fields: list[Value] = [self.feed, self.guid, self.address or b"", self.digest]
        if (bytes_left := _MAX_ADDRESS_BYTES - len(self.feed.encode())) < 0:
            return []
        for url, media_type, size in self.enclosures:
            if (bytes_left := bytes_left - len(f"{url}{media_type}".encode())) >= 0:
                fields.append([url, media_type, size])
        return fields


def read_feed_entry(record: Record) -> FeedEntryInfo | None:
    match record.extra.get(ENTRY_FIELD) if record.audience == "private" else None:
        case [str(feed), bytes(guid), bytes(address), bytes(digest), *rest]:
            enclosures = []
            for enclosure in rest:
                match enclosure:
                    case [str(url), str(media_type), int(size)] if 0 <= size < 2**63:
                        enclosures.append((url, media_type, size))
            return FeedEntryInfo(feed, guid, address or None, digest, tuple(enclosures))
    return None
