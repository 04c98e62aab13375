"""An import keeps the exports of chats private, and shares the texts that only speak of them."""

from pathlib import Path

import pytest

from pknd.formats.capture.exports.archive_privacy import make_private_if_archive
from pknd.formats.capture.files.reading import capture_file

RULE = "=" * 62
EXPORTS = {
    "meeting_saved_chat.txt": "10:02:11 From Ida to Everyone:\n\tHello\n"
    "10:03:40 From Ida to Tom(Direct Message):\n\tNo\n",
    "chat.txt": "14:41:48\t From  Ida Berg  to  Tom(Privately) : Not today\n",
    "dated.txt": "2026-03-02 10:02:11 Von Ida an Alle:\n\tHallo\n",
    "kiln.txt": f"{RULE}\nGuild: Direct Messages\nChannel: Ida\n{RULE}\n\n[3/2/2026 6:36 PM] ida\nHello\n",
    "kiln.csv": 'AuthorID,Author,Date,Content,Attachments,Reactions\n"1","ida","2026-03-02","Hello","",""\n',
    "kiln.html": "<!DOCTYPE html><html><head><style>.preamble__guild-icon{max-width:88px}</style></head>"
    "<body><div class=chatlog>Hello</div></body></html>",
}
OTHERS = {
    "agenda.txt": "10:00:00 Welcome: Ida\n10:15:00 From clay to kiln\n",
    "books.csv": "AuthorID,Author,Title\n1,Ida,Glazes\n",
    "styles.html": "<!DOCTYPE html><html><body><p>Change <code>.chatlog__message</code>.</p></body></html>",
    "zoom.md": "# Zoom's chats\n\n10:02:11 From Ida to Everyone:\n",
}


@pytest.mark.parametrize("name", EXPORTS | OTHERS)
@pytest.mark.parametrize(
    ("encoding", "newline"), [("utf-8", "\n"), ("utf-8-sig", "\r\n"), ("utf-16", "\r\n")]
)
def test_only_an_export_stays_private(tmp_path: Path, name: str, encoding: str, newline: str) -> None:
    path = tmp_path / name
    path.write_text((EXPORTS | OTHERS)[name], encoding, newline=newline)
    assert make_private_if_archive(capture_file(path), path).stays_private == (name in EXPORTS)
