"""Many readers are counted, and listed on request."""

from pkn_protocol.control.readership import Holder, Holders, Reader, Readership
from pkn_protocol.readership_words import ReaderWords

WORDS = ReaderWords(str, lambda time: "yesterday")
ANNA = Reader("did:key:a", "Anna", confirmed=True)
BEN = Reader("did:key:b", "Ben", last_connected=1)
EVE = Reader("did:key:e", "Eve", author_claimed=True, online=True)


def test_a_few_readers_are_named() -> None:
    assert WORDS.describe(Readership((ANNA, BEN)), is_edited=False) == (
        "Anna has it. pkn cannot tell yet whether it has reached Ben (last connected yesterday)."
    )
    assert WORDS.describe(Readership((BEN, EVE)), is_edited=False) == (
        "pkn cannot tell yet whether it has reached Ben (last connected yesterday) and “Eve” (online now)."
    )
    assert WORDS.describe(Readership((ANNA, EVE)), is_edited=False) == (
        "Anna has it. It is on its way to “Eve” (online now)."
    )


def test_many_readers_are_counted_unless_all_are_asked_for() -> None:
    readership = Readership((ANNA,) * 7 + (BEN,) * 5)
    assert WORDS.describe(readership, is_edited=True) == (
        "7 of 12 known readers have this version. pkn cannot tell yet whether it has reached the other 5."
    )
    whole = WORDS.describe(readership, is_edited=True, in_full=True)
    assert (whole.count("Anna"), whole.count("Ben")) == (7, 5)


def test_a_deleted_public_item_also_has_unknown_holders() -> None:
    assert WORDS.describe_holders(Holders((Holder(BEN, 56),), public=True)) == (
        "Ben (last connected yesterday) may still have 56 deleted items,"
        " and so may unknown readers of what was public"
    )
