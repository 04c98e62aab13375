"""The maximum sizes and counts of record fields (SPEC, Records). Lengths of text are in bytes of UTF-8.

They are part of the format: a record beyond one is invalid everywhere, so they can grow only with `v`.
"""

from __future__ import annotations

RECORD_BYTES = 16 * 1024
"""The limit for a signed block: small enough to gossip, to store in bulk, and for one WAL page run."""
INNER_BYTES = 15 * 1024
"""The limit for a record to be sealed, since the sealed record around it must fit into `RECORD_BYTES`."""

TITLE_BYTES = 512
NAME_BYTES = 512
"""File names have up to 255 bytes, or characters; titles and names of people fit as well."""
EXCERPT_BYTES = 1024
TAGS = 32
TAG_BYTES = 128
LANG_BYTES = 35
"""The longest tag of RFC 5646 that need be supported (section 4.4.1)."""
MEDIA_TYPE_BYTES = 255
"""Type and subtype of at most 127 characters each (RFC 6838, section 4.2)."""
URL_BYTES = 2048
SKETCH_BYTES = 6 * 1024
"""1,024 stems of 24 bits take less than 4 KiB; the rest is room for later analysers."""
PATH_BYTES = 1024
MAX_RANK_BYTES = 64
EARLIER_ITEMS = 16
"""The limit for the ids of superseded items in the field `was`."""
MAX_FORMER_NAMES = 8
MAX_TRASHED_HEADS = 64
MENTIONS = 32
LINKS = 64
REPLACES = 16
"""The limit for the record ids in the field `replaces`."""
VECTORS = 2
VECTOR_BYTES = 1024
MODEL_BYTES = 64
TEXT_BYTES = 8 * 1024
"""The limit for a comment, or the note of a share. Longer texts are items."""
MAX_REFERRAL_NAME_BYTES = 64
"""The limit for a person's name beside a passed-on question or answer. It fits on a button."""
MAX_QUOTE_BYTES = 1024
MAX_QUOTE_CONTEXT_BYTES = 64
"""The limit for the context on each side of a quoted passage, about ten words."""
DESCRIPTION_BYTES = 2048
KIND_BYTES = 32
AUDIENCE_BYTES = 64
SETTING_KEY_BYTES = 256
SETTING_VALUE_BYTES = 8 * 1024
PAYLOAD_BYTES = 2**40
"""One tebibyte: four levels of manifests, and integers exact everywhere."""
GRANT_BOXES = 128
"""Sealed boxes in one grant (80 bytes each); larger circles use several grants of one epoch."""
EARLIER_KEYS = 64
"""Earlier epoch keys in one grant; older ones are found through the grants of those epochs."""
TIME_MOST = 2**48
"""The greatest time in milliseconds, some 8,900 years."""
MAX_CO_WRITERS = 32
"""The limit for the co-writers that one version names."""
DRAFT_FIELD_SIZES = range(8, 8 + 12 * 64 + 1, 12)
"""The valid sizes of the field `draft`, which has a key and the last batches of up to 64 tabs."""
