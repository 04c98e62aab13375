"""Whether a comment repeats what an edit took out of a paragraph."""

import pytest

from pkn_protocol.records.ids import Cid
from pkn_protocol.records.model import Comment
from pkn_protocol.text.replaced_lines import ReplacedLines

EARLIER = "1. Fire it. Carl broke the “last” one! He lied. Then let it cool.\n窑很热。卡尔打碎了上一个。"
PRESENT = "- Fire it. Then let it cool.\n窑很热。"


@pytest.mark.parametrize(
    ("text", "is_repeated"),
    [
        ("Is it true that carl broke the last one?", True),
        ("He lied. Really?", True),
        ("卡尔打碎了上一个。真的吗？", True),
        ("Fire it. Then let it cool. Why?", False),
        ("Carl is fine.", False),
        ("She lied about the glaze.", False),
        ("1. Thanks.", False),
    ],
)
def test_a_retyped_sentence_counts(text: str, is_repeated: bool) -> None:
    comment = Comment(Cid(b""), text)
    assert ReplacedLines([EARLIER], PRESENT).are_repeated_by(comment) == is_repeated
