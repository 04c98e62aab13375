"""Detection of values that a label calls secret: a file's name, a column, an assignment or an address.

Manuals are full of such labels, so most of this file tells real values from placeholders and code.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.table_marks import CELL_LINE_BREAK, without_table_marks


class LabelledSecret(NamedTuple):
    line: int
    kind: str
    value: str


_PASSWORD = "a password"  # noqa: S105
_KEY = "a secret key"
_MARKERS = (
    *("pass", "pw", "secret", "token", "key", "psk", "bearer", "kennw", "contrase", "senha", "wachtw"),
    *("hasło", "lösenord", "парол", "密码", "密碼", "パスワード", "비밀번호"),
)
"""Each label has one of these. They spare most lines the patterns."""
_PASSWORD_LABEL = (
    r"pass(?:word|wort|wd|phrase|code)|(?<![a-z])pwd?|(?<=_)pass|kennwort|mot de passe|contraseña|senha"  # noqa: S105
    r"|wachtwoord|hasło|lösenord|пароль|密[码碼]|パスワード|비밀번호"
    r"|(?<![a-z!:-])psk|(?:wi-?fi|wlan|wpa2?)[ _-]key"
)
_KEY_LABEL = (
    r"(?:api|private|secret|access|encryption|pre-?shared|signing|master|auth|app|recovery)[ _-]?key"
    r"|secret|(?:(?<![a-z])|api|access|auth|bot|refresh|session)token"
)
_LABEL = rf"(?:(?P<password>{_PASSWORD_LABEL})|{_KEY_LABEL})"
_ASSIGNMENT = lazy_pattern(
    _LABEL + r"""(?: (?:for|of|für) [\w .'-]{1,30}?| \([^()]{1,30}+\))?[\\"'*_`\]]{0,3}+"""
    r"(?P<sign>[ \t\xa0]{0,20}+(?:=>|:=|::(?= )|[=:：])| (?:is|ist|lautet):?(?= ))"
    r"(?:\*\*|__)?[ \t\xa0]{0,20}+"
    r"""(?:\\?(?P<quote>["'`])(?P<quoted>[^"'`]{1,500}?)\\?(?P=quote)|(?P<bare>[^\s"'`;,]{1,500}+))""",
    re.IGNORECASE,
)
_ADDRESS = lazy_pattern(r"://(?P<user>[^\s:/@]{0,100}+):(?P<value>[^\s/@]{1,200}+)@[\w\[]")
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
_MAX_HEADER_WORDS = 4
_PICTURE_OR_NEWSLETTER = lazy_pattern(
    r"(?i)\.(?:png|jpe?g|gif|webp|avif|svg)\?|[?&;](?:alt=media|utm_)|unsubscribe"
)
_ADDRESS_END = lazy_pattern(r"""[\s"'<>()\[\]]""")
_MAX_ADDRESS_CHARS = 500
"""Characters of an address that are read on each side of its token."""
_NO_SECRET_BEFORE = lazy_pattern(
    r"(?i)(?:next|page|starting|continuation|client|request|change|task|sync|csrf|idempotency)[ _-]token"
)
_PLACEHOLDER = lazy_pattern(
    r"p[a@][s$]{2}(?:w|phrase)|pwd|s[e3]cr[e3]t|token|example|sample|dummy|fake|your|placeholder|redacted"
    r"|change.?(?:me|it|this)|replace|x{3}|\*{3}|\.\.\.|…|•|12345|abcd|abc123|pass.word|a1b2c3|qwert|(.)\1{5}"
    r"|^(?:my|test|some|new|old|enter|insert)[_-]|[_-](?:here|key|pass|name|id)$|^(?:my|test|db|user)pass"
    # Variables, templates, paths, addresses and calls
    r"|^[<{\[(\\~=:|>]|^--|^/(?![a-z\d+/]{20,}=)"
    r"|^\./|^\$(?:[{(]|\w+\$|(?-i:[A-Z_\d]+|[A-Za-z_:.]+)$)"
    r"|^%.*[%s]$|^[!@&][a-z_]+$"
    r"|\{\{|[$#]\{|://|^arn:|^(?-i:[a-z_][a-z\d_.:]*+|[A-Za-z_.:]++)[(\[<]"
    r"|^[a-z_]++(?:\.[a-z_]\w*+)+$",
    re.IGNORECASE,
)
_ORDINARY_VALUES = frozenset(
    """admin administrator root toor guest user username test testing demo default pass postgres mysql redis
    oracle tiger raspberry ubuntu vagrant alpine cisco ubnt minioadmin elastic grafana neo4j hunter letmein
    foobar insecure
    public private anonymous welcome true false null none empty blank unset unknown required optional
    enabled disabled string text varchar boolean bool integer number object value bytes same above below
    hidden encrypted hashed changed unchanged forgotten reset expired incorrect invalid wrong correct todo
    never always prompt done type description write read keins keines leer unbekannt""".split()  # noqa: SIM905
)
"""Well-known defaults, and words that say something about a password."""
_IDENTIFIER = lazy_pattern(r"[A-Za-z]*+_[A-Za-z_]*+|[a-z]++(?:[A-Z][a-z]++)+|[A-Z]++")
_MEASURE = lazy_pattern(
    r"(?i)\d+[+-]?(?:bit|byte|char|digit|day)\w*|(?:sha|aes|base|utf|argon)-?\d.*|\d{4}-\d\d-\d\d"
)
_MIN_PASSWORD_CHARS = 4
_MIN_MIXED_CHARS = 6
_MIN_KEY_CHARS = 12
_MARKUP_CHARS = " \t\r*_`\"'“”„"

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
    table_end = 0
    for index in _lines_with(folded, markers):
        for kind, value in _in_line_and_cells(marked_lines[index]):
            yield LabelledSecret(index + 1, kind, value)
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
    return dict.fromkeys(secret for part in parts for secret in _in_line(part))


def _in_line(line: str) -> Iterator[tuple[str, str]]:
    line = line.rstrip(" \t\r,;")
    for match in _ADDRESS.finditer(line):
        value = match["value"]
        if value != match["user"] and _is_real(value) and not _IDENTIFIER.fullmatch(value):
            yield _PASSWORD, value
    for match in _BEARER.finditer(line):
        if _is_key(match[1]):
            yield _KEY, match[1]
    for match in _ASSIGNMENT.finditer(line):
        value = match["quoted"] or _trim(match["bare"])
        if not match["password"]:
            is_cursor = _NO_SECRET_BEFORE.search(line, max(match.start() - 15, 0), match.start("sign"))
            if _is_key(value) and not (is_cursor or _is_link_token(match)):
                yield _KEY, value
        elif _is_real(value) and (_is_mixed(value) or _is_literal(match, value)):
            yield _PASSWORD, value


def _is_link_token(assignment: re.Match[str]) -> bool:
    """Tell whether this is the `&token=` that image hosts and newsletters add to their links."""
    line = assignment.string
    sign = assignment.start("sign")
    if not line.endswith(("&token", "&amp;token"), 0, sign):
        return False
    before = _ADDRESS_END.split(line[max(sign - _MAX_ADDRESS_CHARS, 0) : sign])[-1]
    after = _ADDRESS_END.split(line[sign : sign + _MAX_ADDRESS_CHARS])[0]
    return _PICTURE_OR_NEWSLETTER.search(before + after) is not None


def _trim(word: str) -> str:
    """Take from a value the markup and punctuation around it, and the next parameter of an address."""
    word = re.sub(r"&\w+=.*|</\w.*", "", word)
    return word if word.endswith("...") else word.rstrip(".)\\").strip(_MARKUP_CHARS)


def _is_literal(assignment: re.Match[str], value: str) -> bool:
    """Tell whether plain words after a label are its value, rather than a variable or a sentence."""
    sign = assignment["sign"]
    if _IDENTIFIER.fullmatch(value) or not value.isascii():
        return False
    if assignment["quoted"]:
        return value == value.strip() and (" " not in value or value.islower())
    ends_line = assignment.end() == len(assignment.string) and not assignment["bare"].endswith(
        (".", ")", ":")
    )
    return ends_line and (sign == "=" or sign.endswith((":", "：")))


def _is_real(value: str) -> bool:
    if len(value) < _MIN_PASSWORD_CHARS or value in ("1234", "0000") or not any(map(str.isalnum, value)):
        return False
    is_ordinary = value.lower().rstrip("1234!?") in _ORDINARY_VALUES
    return not (is_ordinary or _PLACEHOLDER.search(value) or _MEASURE.fullmatch(value))


def _is_mixed(value: str) -> bool:
    """Tell whether a value cannot be a word: it has digits or symbols in it, or capitals at random."""
    if len(value) < _MIN_MIXED_CHARS or " " in value or re.search("[\u3000-\u9fff]", value):
        return False
    capitals = sum(map(str.isupper, value[1:]))
    has_random_case = len(value) <= 4 * capitals and not value.isupper()
    return has_random_case or re.search(r"\d|[!#$%&*+?^]\w", value) is not None


def _is_key(value: str) -> bool:
    return len(value) >= _MIN_KEY_CHARS and _is_mixed(value) and _is_real(value)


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
    if len(others) == 1 and _COLUMN.fullmatch(first) and _is_mixed(others[0]) and _is_real(others[0]):
        return [LabelledSecret(start + 1, _PASSWORD, others[0])], start
    # In the first column, the label may be one of a list of settings.
    takes_words = not _COLUMN.fullmatch(first) and not (start and separator in lines[start - 1])
    secrets = []
    end = start + 1
    while end < len(lines) and (separator in lines[end] or not lines[end].strip()):
        row = _split_row(lines[end], separator)
        if not lines[end - 1].strip() and any(map(_COLUMN.fullmatch, row)):
            break  # The next table begins.
        for column, value in enumerate(row):
            if column not in labels or " " in value or not _is_real(value):
                continue
            if not labels[column]["password"]:
                secrets += [LabelledSecret(end + 1, _KEY, value)] if _is_key(value) else []
            elif _is_mixed(value) or (takes_words and not _IDENTIFIER.fullmatch(value)):
                secrets.append(LabelledSecret(end + 1, _PASSWORD, value))
        end += 1
    return secrets, end


def _split_row(line: str, separator: str) -> list[str]:
    return [cell.strip(_MARKUP_CHARS) for cell in line.split(separator)]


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
        for value in map(_trim, words)
        if _is_mixed(value) and _is_real(value)
    ]
    yield from secrets
    if is_list and label["plain"] and not secrets:
        for number, words in entries.items():
            if _is_real(_trim(words[-1])):
                yield LabelledSecret(number, _PASSWORD, " ".join(words))
