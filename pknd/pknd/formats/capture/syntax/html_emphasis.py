"""Output of bold, italic and strikethrough when converting HTML to Markdown.

`<b>Note:</b>text` cannot become `**Note:**text`, because Markdown does not read that as bold. So the
converter first writes placeholders. Once the characters around them are known, each becomes `**` or an HTML
tag such as `<strong>`.
"""

from __future__ import annotations

import re

PLACEHOLDERS = {"**": ("\x01", "\x02"), "*": ("\x03", "\x04"), "~~": ("\x05", "\x06")}
_KINDS = {"\x01": ("**", "strong"), "\x03": ("*", "em"), "\x05": ("~~", "del")}
_ENDS = "\x02\x04\x06"
_ANY = re.compile("[\x01-\x06]")
_SEAM = re.compile("\x02( *)\x01|\x04( *)\x03|\x06( *)\x05")


def with_emphasis(text: str) -> str:
    """Replace the converter's placeholders for bold, italic and strikethrough with `**`, `*` and `~~`.

    Write HTML tags instead where Markdown would not see emphasis, as in `**Note:**text`.
    """
    if not _ANY.search(text):
        return text
    for _ in PLACEHOLDERS:
        text = _SEAM.sub(lambda seam: seam[seam.lastindex or 1], text)
    text = f" {text} "
    opened: list[int] = []
    written: dict[int, str] = {}
    for found in _ANY.finditer(text):
        end = found.start()
        if found[0] in _KINDS:
            opened.append(end)
        elif opened:
            begin = opened.pop()
            sign, tag = _KINDS[text[begin]]
            is_read = (
                (text[begin + 1].isalnum() or not text[begin - 1].isalnum())
                and (text[end - 1].isalnum() or not text[end + 1].isalnum())
                and text[begin - 1] not in _ENDS
                and text[end + 1] not in _KINDS
            )
            written[begin], written[end] = (sign, sign) if is_read else (f"<{tag}>", f"</{tag}>")
    return _ANY.sub(lambda found: written.get(found.start(), ""), text)[1:-1]
