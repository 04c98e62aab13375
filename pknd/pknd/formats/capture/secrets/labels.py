"""Detection of values that a label calls secret: a file's name, a column, an assignment or an address.

`passwords.py` knows how a password follows its label, and `settings.py` the weaker labels of pasted settings.
`values.py` tells real values from placeholders.
"""

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.secrets.passwords import (
    COMMAND_MARKERS,
    LABEL_MARKERS,
    PASSWORD_LABEL,
    find_below,
    find_in_line,
)
from pknd.formats.capture.secrets.settings import find_settings, is_in_harmless_link
from pknd.formats.capture.secrets.values import MARKUP_CHARS, is_identifier, is_key, is_mixed, is_real, trim
from pknd.formats.table_marks import CELL_LINE_BREAK, without_table_marks


class LabelledSecret(NamedTuple):
    line: int
    kind: str
    value: str


_PASSWORD = "a password"  # noqa: S105
_KEY = "a secret key"
_KEY_MARKERS = ("secret", "token", "key")
_MARKERS = (*_KEY_MARKERS, "bearer", *LABEL_MARKERS, *COMMAND_MARKERS)
_KEY_LABEL = (
    r"(?:api|private|secret|access|encryption|pre-?shared|master|auth|app|recovery)[ _-]?key"
    # In git's settings, `signingkey` names a public key.
    r"|(?!(?-i:signingkey))signing[ _-]?key"
    r"|secret|(?:(?<![a-z])|api|access|auth|bot|refresh|session)token"
)
_LABEL = rf"(?:(?P<password>{PASSWORD_LABEL})|{_KEY_LABEL})"
_KEY_ASSIGNMENT = lazy_pattern(
    rf"(?:{_KEY_LABEL})"
    r"""(?: (?:for|of|für) [\w .'-]{1,30}?| \([^()]{1,30}+\))?[\\"'*_`\]]{0,3}+"""
    r"(?P<sign>[ \t\xa0]{0,20}+(?:=>|:=|::(?= )|[=:：])| (?:is|ist|lautet):?(?= ))"
    r"(?:\*\*|__)?[ \t\xa0]{0,20}+"
    r"""(?:\\?(?P<quote>["'`])(?P<quoted>[^"'`]{1,500}?)\\?(?P=quote)|(?P<bare>[^\s"'`;,]{1,500}+))""",
    re.IGNORECASE,
)
_ADDRESS = lazy_pattern(r"://(?P<user>[^\s:/@]{0,100}+):(?P<value>[^\s/@]{1,200}+)@[\w\[]")
_ACCOUNT_SETTING = lazy_pattern(r"_(?:USER|USERNAME|DATABASE|DB)(?:=|: )([a-z]++)\b")
_BEARER = lazy_pattern(r"""(?i)authorization["']?: ["']?bearer ([\w.~+/=-]{1,2000}+)""")
_COLUMN = lazy_pattern(rf"(?:[\w-]{{1,20}}[ _-])?{_LABEL}s?:?", re.IGNORECASE)
_CELL_SEPARATORS = "|\t;,"
_CELL_OR_LINE_END = lazy_pattern(
    rf"(?i)(?<![:：])\t|{CELL_LINE_BREAK}|</?(?:br|td|th|tr|table|p|div|li)\b[^<>]*+>"
    # In code, a bar may make a type optional.
    r"|(?<=\s)\|(?!\|| (?:none|null|undefined)\b(?! \|))"
)
_BAR_WITHOUT_SPACE = lazy_pattern(r"(?<![\s\\])\|")
_INLINE_TAG = lazy_pattern(r"(?i)</?(?:b|i|u|em|strong|span|code)(?:\s[^<>]*+)?>")
_LINK_TOKENS = ("&token", "&amp;token", "?auth_key")
_MAX_HEADER_WORDS = 4
_MAX_COMPARED_VALUES = 20
_MAX_NAME_LINE_CHARS = 120
_VALUE_FOLLOWS = lazy_pattern(r"[*_]{0,2} ?[:=][*_]{0,2}(?: [|>]-?| ?\\)?$")
_VALUE_FIELD = lazy_pattern(r"""["']?[Vv]alue["']? ?[:=]|<string>""")
_NO_SECRET_BEFORE = lazy_pattern(
    r"(?i)(?:next|page|starting|continuation|client|request|change|task|sync|csrf|idempotency)[ _-]token"
)

_LIST_NAME = lazy_pattern(
    r"(?:\w+ ){0,2}(?:(?P<plain>passwords?|passw(?:ö|oe|o)rter|passwort|kennwörter|zugangsdaten|mots de passe"
    r"|contraseñas|senhas|wachtwoorden|пароли|密码|パスワード"
    r"|(?:recovery|backup|fa) ?(?:codes?|keys?|phrase))"
    r"|logins|credentials|secrets|pins|pw|api ?keys?|tokens?)"
    r"(?: (?:list|liste|old|new|copy|backup|work|home))?"
    r"|backup codes \w+"
)
_TOPIC_NAME = lazy_pattern(r"(?:\w+ing|reset|change|forgot\w*|how|about|on|strong|generate|hash|set) ")
_MAX_ENTRY_WORDS = 6


def find_labelled_secrets(text: str, name: str) -> Iterator[LabelledSecret]:
    """Yield the passwords and keys that a label points out in a text. `name` is that of its file."""
    if name:
        yield from _in_named_list(text, name)
    folded = text.lower()
    markers = [marker for marker in _MARKERS if marker in folded]
    if "@" in text and "://" in text:
        markers.append("://")
    if not markers:
        return
    marked_lines = text.split("\n")
    lines = without_table_marks(text).split("\n")
    # A container's manual gives its database, its user and their password the program's name.
    program_names = set(_ACCOUNT_SETTING.findall(text)) if "_PASS" in text else set()
    table_end = 0
    for index in _lines_with(folded, markers):
        for kind, value in _in_line_and_cells(marked_lines[index]):
            if value not in program_names:
                yield LabelledSecret(index + 1, kind, value)
        if below := find_below(lines, index):
            yield LabelledSecret(below[0] + 1, _PASSWORD, below[1])
        for kind, value in _in_setting_below(lines, index):
            yield LabelledSecret(index + 2, kind, value)
        if index >= table_end:
            secrets, table_end = _in_table(lines, index)
            yield from secrets


def _lines_with(text: str, markers: Sequence[str]) -> list[int]:
    indexes = set()
    for marker in markers:
        index = position = 0
        while position >= 0 and (offset := text.find(marker, position)) >= 0:
            index += text.count("\n", position, offset)
            indexes.add(index)
            position = text.find("\n", offset)
    return sorted(indexes)


def _in_line_and_cells(line: str) -> Iterable[tuple[str, str]]:
    """Read each line of each cell by itself too, since a plain word is a password only at a line's end."""
    cells = _CELL_OR_LINE_END.split(_INLINE_TAG.sub("", line))
    if line.lstrip(" \t>").startswith("|"):
        # The cells also stay whole, since such a bar may belong to a password.
        cells += [part for cell in cells for part in _BAR_WITHOUT_SPACE.split(cell)]
    parts = dict.fromkeys([without_table_marks(line), *cells])
    secrets = dict.fromkeys(secret for part in parts for secret in _in_line(part))
    # A label may have found the same value, with other characters at its ends.
    labelled_values = "\n".join(value for _, value in islice(secrets, _MAX_COMPARED_VALUES))
    settings = (secret for part in parts for secret in _in_settings(part))
    secrets |= dict.fromkeys(secret for secret in settings if secret[1] not in labelled_values)
    # In the whole line, a value runs on into the next cell.
    first_words = {value for _, value in secrets if " " not in value}
    return [
        (kind, value) for kind, value in secrets if " " not in value or value.split()[0] not in first_words
    ]


def _in_line(line: str) -> Iterator[tuple[str, str]]:
    line = line.rstrip(" \t\r")
    for match in _ADDRESS.finditer(line):
        value = match["value"]
        if value != match["user"] and is_real(value) and not is_identifier(value):
            yield _PASSWORD, value
    for match in _BEARER.finditer(line):
        if is_key(match[1]):
            yield _KEY, match[1]
    folded = line.lower()
    for match in _KEY_ASSIGNMENT.finditer(line) if any(marker in folded for marker in _KEY_MARKERS) else ():
        value = match["quoted"] or trim(match["bare"])
        is_cursor = _NO_SECRET_BEFORE.search(line, max(match.start() - 15, 0), match.start("sign"))
        sign = match.start("sign")
        is_link_token = line.endswith(_LINK_TOKENS, 0, sign) and is_in_harmless_link(line, sign)
        if is_key(value) and not (is_cursor or is_link_token):
            yield _KEY, value
    yield from ((_PASSWORD, value) for value in find_in_line(line))


def _in_settings(text: str) -> Iterator[tuple[str, str]]:
    for value, is_password in find_settings(text):
        yield _PASSWORD if is_password else _KEY, value


def _in_setting_below(lines: Sequence[str], index: int) -> Iterator[tuple[str, str]]:
    """Find a setting whose value stands in the line below its name."""
    below = lines[index + 1].strip() if index + 1 < len(lines) else ""
    line = lines[index].rstrip()[-_MAX_NAME_LINE_CHARS:]
    if " " not in below and (opening := _VALUE_FOLLOWS.search(line)):
        line = line[: opening.start()] + ":"
    elif not _VALUE_FIELD.match(below):
        return
    yield from (secret for secret in _in_settings(f"{line} {below}") if secret[1] in below)


def _in_table(lines: Sequence[str], start: int) -> tuple[list[LabelledSecret], int]:
    """Find the values below or beside a label in a table. Also return the index of the first unread line."""
    separator = next((sign for sign in _CELL_SEPARATORS if sign in lines[start]), None)
    if separator is None:
        return [], start
    header = _split_row(lines[start], separator)
    labels = {column: label for column, cell in enumerate(header) if (label := _COLUMN.fullmatch(cell))}
    if not labels or any(len(cell.split()) > _MAX_HEADER_WORDS for cell in header):
        return [], start
    first, *others = filter(None, header)
    if not others:
        return [], start
    if len(others) == 1 and _COLUMN.fullmatch(first) and is_mixed(others[0]) and is_real(others[0]):
        return [LabelledSecret(start + 1, _PASSWORD, others[0])], start
    # In the first column, the label may be one of a list of settings.
    takes_words = not _COLUMN.fullmatch(first) and not (start and separator in lines[start - 1])
    end = _find_table_end(lines, start, separator)
    secrets = []
    for index in range(start + 1, end):
        for column, value in enumerate(_split_row(lines[index], separator)):
            if column in labels and (kind := _judge_cell(value, labels[column], takes_words=takes_words)):
                secrets.append(LabelledSecret(index + 1, kind, value))
    return secrets, end


def _find_table_end(lines: Sequence[str], start: int, separator: str) -> int:
    """Return the index of the first line after the table whose header is at `start`."""
    for index in range(start + 1, len(lines)):
        line = lines[index]
        is_row = separator in line or not line.strip()
        follows_gap = not lines[index - 1].strip()
        is_next_header = follows_gap and any(map(_COLUMN.fullmatch, _split_row(line, separator)))
        if is_next_header or not is_row:
            return index
    return len(lines)


def _judge_cell(value: str, label: re.Match[str], *, takes_words: bool) -> str | None:
    """Return the kind of secret that a cell below a label holds, if any."""
    if " " in value or not is_real(value):
        return None
    if not label["password"]:
        return _KEY if is_key(value) else None
    is_password = is_mixed(value) or (takes_words and not is_identifier(value))
    return _PASSWORD if is_password else None


def _split_row(line: str, separator: str) -> list[str]:
    return [cell.strip(MARKUP_CHARS) for cell in line.split(separator)]


def _in_named_list(text: str, name: str) -> Iterator[LabelledSecret]:
    """Yield the entries of a file such as `passwords.txt`, unless it is an article about passwords."""
    stem = " ".join(re.findall(r"[^\W\d_]+", (name.rpartition(".")[0] or name).lower()))
    label = _LIST_NAME.fullmatch(stem)
    if label is None or _TOPIC_NAME.match(stem):
        return
    lines = {
        number: words
        for number, line in enumerate(text.split("\n"), 1)
        if not line.startswith("#") and (words := re.findall(r"[^\s|,;]{2,}", line))
    }
    entries = {
        number: words
        for number, words in lines.items()
        if len(words) <= _MAX_ENTRY_WORDS and not words[-1].endswith((".", ":"))
    }
    is_list = 2 * len(entries) >= len(lines) and "```" not in text
    is_named_plainly = label["plain"] == stem
    secrets = [
        LabelledSecret(number, _PASSWORD, value)
        for number, words in lines.items()
        if is_list or is_named_plainly
        for value in map(trim, words)
        if is_mixed(value) and is_real(value)
    ]
    yield from secrets
    if is_list and label["plain"] and not secrets:
        for number, words in entries.items():
            if is_real(trim(words[-1])):
                yield LabelledSecret(number, _PASSWORD, " ".join(words))
