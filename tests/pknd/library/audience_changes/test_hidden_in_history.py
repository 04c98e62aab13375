"""A "History of" note can be shared like any other, so the hidden comments of old versions stay hidden."""

from __future__ import annotations

import pytest

from pkn_protocol.control.items import EditRequest
from pknd.formats.capture.syntax.code_quotes import quote_as_code
from pknd.formats.capture.syntax.comments import MARKDOWN, without_comments
from pknd.formats.capture.syntax.org import ORG
from tests.support.audience_changes import change_audience, write
from tests.support.authoring import friends, text_of
from tests.support.settling import settle


@pytest.mark.slow
async def test_a_shared_history_lacks_the_hidden_comments(tmp_path):
    async with friends(tmp_path) as (ann, ben):
        note = await write(ann, "# Offer\n\nUntil Friday. %% We could go lower. %%\n", "trusted")
        await ann.library.items.edit(note.id, EditRequest(text="# Offer\n\nUntil Monday.\n"))
        await change_audience(ann, note.id, "private")
        shared = await change_audience(ann, "History of Offer", "trusted")
        await settle()

        text = str(await text_of(ben, shared.id))
        assert "Until Friday." in text and "lower" not in text
        own = await ann.library.items.show(shared.id, fetch=False, timeout_s=1, hidden=True)
        assert "We could go lower." in str(own.text)


@pytest.mark.parametrize(
    ("text", "syntax"),
    [
        ("Open %% secret %% end", MARKDOWN),
        ("Open\n\n<!-- secret", MARKDOWN),
        ("Open\n\n%%\nsecret\n\n```\nsecret", MARKDOWN),
        ("Open\n# secret --> secret\n", ORG),
        ("Open\n* Plan :noexport:\n\nsecret\n", ORG),
        ("<p>Open</p><!-- secret -->", "text/html"),
    ],
)
def test_a_quoted_text_hides_what_it_hid_before_and_no_more(text, syntax):
    note = f"{quote_as_code(text, syntax)}\n\nThe next section"
    shared = without_comments(note)
    assert note.count("secret") == text.count("secret")
    assert "secret" not in shared and "Open" in shared and shared.endswith("The next section")
