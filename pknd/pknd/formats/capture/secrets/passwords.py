"""The ways in which people join a password to its label: in a line, a sentence, a setting or a command."""

import re
from collections.abc import Iterator, Sequence

from pkn_protocol.patterns import lazy_pattern
from pknd.formats.capture.secrets.values import (
    MARKUP_CHARS,
    is_identifier,
    is_mixed,
    is_phrase,
    is_real,
    is_unlike_prose,
    looks_random,
    trim,
)

PASSWORD_LABEL = (
    r"pass(?:word|wort|wd|phrase|code)|(?<![a-z$])pwd?|(?<=_)pass|requirepass|kennwort|mot de passe"  # noqa: S105
    r"|contraseña|senha|wachtwoord|hasło|lösenord|пароль|密[码碼]|パスワード|비밀번호"
    r"|(?<![a-z!:-])psk|(?:wi-?fi|wlan|wpa2?)[ _-](?:key|schlüssel)"
)
LABEL_MARKERS = (
    *(
        "pass",
        "pw",
        "psk",
        "kennw",
        "contrase",
        "senha",
        "wachtw",
        "hasło",
        "lösenord",
        "парол",
        "密码",
        "密碼",
    ),
    *("パスワード", "비밀번호", "wifi", "wi-fi", "wlan", "wpa"),
)
"""Each label has one of these. They spare most lines the patterns."""
COMMAND_MARKERS = ("curl", "mysql", "mariadb", "redis-cli", " login ", "identified", "securestring")
"""Words of the commands that take a password without calling it so."""

_MAX_READ_CHARS = 300
"""Characters that are read on each side of a label."""
_LABEL = rf"(?:{PASSWORD_LABEL})"
_ANY_LABEL = lazy_pattern(_LABEL)
_COMMAND_WORD = lazy_pattern(r"curl | -[pa]|identified (?:by|with)|-securestring|wifi:|-pass|chpasswd")
_QUALIFIER = r"(?: (?:for|of|to|on|at|für|vom|zum|fürs) [\w .'@-]{1,40}?| \([^()]{1,30}+\))?"
_LABELLED = lazy_pattern(
    rf"""{_LABEL}{_QUALIFIER}(?P<closer>[\\"'*_`\]]{{0,3}}+)"""
    r"(?:[ \t\xa0]{0,20}+(?:(?P<equals>=>|:=|=(?!=+ ))|(?P<colon>::(?= )|[:：]|(?<=\s)(?:[-–—](?= )|->|→)))"
    r"|(?P<verb>(?: (?:is|was|remains|will be|ist|war|lautet|est|es|é)|'s)(?: (?:now|still|jetzt|nun))?"
    r"|(?: (?:has been|was|is))? (?:changed |set |reset )?to):?(?= ))"
    r"(?:\*\*(?= )|__(?= ))?[ \t\xa0]{0,20}+",
    re.IGNORECASE,
)
_QUOTED = lazy_pattern(
    r"""\\?(?:"(.+?)\\?"|'(.+?)'|`(.+?)`|[“„‘«](.+?)[”“’»]|\*\*(.+?)\*\*)"""
    r"(?![^\s,;.:)\]}<>/\\!?])"
)
_REMARK = lazy_pattern(r"\s+(?:\(|#|//|[-–—] )|[,;.!] |\s{2}|\t")
_CONDITION = lazy_pattern(r"(?i)\b(?:if|when|whether|unless|once|that|a|an|no|each|wenn|ob|ein)\b[^.,;:]*+$")
_SHORT_OPENING = lazy_pattern(r"(?:^|[,;|.] )[\W\d]*+(?>[\w'’-]++[ /]){0,3}+[\w*-]*+$")
_DEFAULT = lazy_pattern(r"(?i)\b(?:default|standard)[ -]?$")
_ATTRIBUTE = lazy_pattern(r"[a-z_]++\d?(?>\.[a-z_]++(?>[A-Z][a-z]++)*+\d?)++")
_INSTRUCTION = lazy_pattern(r"(?i)\b(?:enter|your|reset|forgot|change|set|retype|confirm|with|without)\b")
_TOPIC_HEADING = lazy_pattern(
    r"(?i)^[\W\d]*+(?:[a-z]{2,}ing (?:the|an?|your)|how to \w++(?: \w++)?"
    r"|(?:reset|change|forgot)(?: \w++)?) $"
)
_COMMAND_EXPLANATION = lazy_pattern(
    r"(?i)(?:print|show|display|return|output|tell|get|change|update|set)s? |(?:files|compat) "
)
"""First words of a command's description, and of the line `passwd:` in nsswitch.conf."""
_ARGUMENT = r"""(?P<value>"[^"]{1,200}+"|'[^']{1,200}+'|`[^`]{1,200}+`|[^\s"'`]{1,200}+)"""
_COMMANDS = lazy_pattern(
    r"(?:(?<![\w-])--?(?!no-|ask-|disabled-)(?:[a-z]{1,12}-){0,2}(?i:password|passwd|passphrase|pass)"
    # A help text describes the option after several spaces.
    r"(?! {2,}+[A-Za-z][a-z]++ [a-z]) +(?:pass:)?(?!-|stdin\b|(?:env|file|fd):)"
    r"|\b(?:mysql\w*|mariadb)\b.{0,200}? -p(?!assword )"
    r"|\b(?:sshpass|(?:docker|podman|az|oc) login)\b.{0,200}? -p ?"
    r"|\bredis-cli\b.{0,200}? -a +"
    r"|\bnmcli +(?:-|[dc]\w*+ ).{0,200}? (?:password|wifi-sec\.psk) +"
    # A line of .netrc
    r"|(?:^\W*+machine +\S++|\bmachine +(?:\S++ +(?:login|port|account) +\S++|\w++[.:\d-]\S++))"
    r"(?> +(?:login|port|account) +\S++){0,2}+ +password +"
    r"|\b(?:htpasswd -\w*b\w* \S+ \S+|wpa_passphrase \S+|^\s*requirepass|-pass(?:in|out) pass:) *"
    r"|(?i:(?:(?<!(?-i:[a-z]) )\b|\b(?:user|grant|role)\b.{0,200}? |(?=(?-i:IDENT))"
    # Prose names a thing by which something is identified, and seldom has a digit in that name.
    r"|\b(?=identified by '[^'\d]{0,200}+\d))"
    r"identified (?:with \w+ )?by "
    r"""|(?:\bwith|\bencrypted|\blogin) password |-SecureString )(?=["'])"""
    rf"""|(?i:{_LABEL}["'] *(?:value=|, *(?=["'][^"']*+["']\);))))"""
    rf"{_ARGUMENT}"
)
_ENCLOSED = (
    lazy_pattern(r"""\bcurl\b.{0,300}? (?:-u|--user)[ =]?["']?[^\s:]{1,100}+:(?P<value>[^\s"']{1,200}+)"""),
    lazy_pattern(r"""\becho ["']?[\w.-]{1,40}+:(?P<value>[^\s"']{1,200}+)["']? *\| *(?:sudo )?chpasswd"""),
    lazy_pattern(rf"(?i)<\w{{0,20}}{_LABEL}>(?P<value>[^<>]{{1,200}}+)</\w{{0,20}}{_LABEL}>"),
    lazy_pattern(r"WIFI:.{0,200}?(?<=[:;])P:(?P<value>[^;]{1,200}+);"),
)
_BESIDE = (
    lazy_pattern(rf"(?i)(?<![\w/=-])(?!passwd){_LABEL}[*_]{{0,2}} +\(?(?!\^[(\[])(?P<value>\S{{1,200}}+)"),
    lazy_pattern(
        rf"(?i)(?<!\S)(?P<value>\S{{1,200}}+) (?:as|is|als|ist) "
        rf"(?:the |das |my |our )?(?:[\w-]+ )?{_LABEL}\b"
    ),
)
"""Patterns without a sign between label and value. Only a value that cannot be a word counts."""
_LABEL_ALONE = lazy_pattern(
    rf"""(?i){_LABEL}{_QUALIFIER}(?: is| ist| lautet)?[*_"']{{0,3}}"""
    r"""(?P<colon> ?[:：][*_]{0,2}(?: [|>]-?)?)?\s*+$"""
)
_VALUE_FIELD = lazy_pattern(r"""\s*+["']?value["']?:""")
_MAX_LINES_BELOW = 4
_MAX_LABEL_CHARS = 70


def find_in_line(line: str) -> Iterator[str]:
    """Yield the passwords that a line or a table's cell labels."""
    folded = line.lower()
    has_label = any(marker in folded for marker in LABEL_MARKERS) and _ANY_LABEL.search(folded)
    if has_label:
        yield from _find_beside_label(line)
    if has_label or _COMMAND_WORD.search(folded):
        yield from _find_in_commands(line)


def _find_beside_label(line: str) -> Iterator[str]:
    for match in _LABELLED.finditer(line):
        before = line[max(match.start() - _MAX_READ_CHARS, 0) : match.start()]
        if value := _read_value(match, before, line[match.end() : match.end() + _MAX_READ_CHARS]):
            yield value
    for pattern in _BESIDE:
        values = (trim(match["value"]) for match in pattern.finditer(line))
        yield from filter(_is_unmistakable, values)


def _find_in_commands(line: str) -> Iterator[str]:
    for match in _COMMANDS.finditer(line):
        value = trim(match["value"])
        if is_real(value) and not (value.isupper() and value.isalpha()):
            yield value
    for pattern in _ENCLOSED:
        yield from (match["value"] for match in pattern.finditer(line) if is_real(match["value"]))


def find_below(lines: Sequence[str], index: int) -> tuple[int, str] | None:
    """Find the password below a label that ends `lines[index]`. Return the index of its line too."""
    line = lines[index][-_MAX_READ_CHARS:]
    label = _ANY_LABEL.search(line[-_MAX_LABEL_CHARS:].lower()) and _LABEL_ALONE.search(line)
    if not label:
        return None
    before = line[: label.start()]
    is_heading = _SHORT_OPENING.match(before) is not None and not _INSTRUCTION.search(before)
    for below in range(index + 1, min(index + 1 + _MAX_LINES_BELOW, len(lines))):
        text = lines[below].strip()
        if not text or text.startswith(("```", "~~~")):
            continue
        if field := _VALUE_FIELD.match(text):
            value = trim(text[field.end() :])
            return (below, value) if is_phrase(value) else None
        value = trim(re.sub(r"^[-*>:] +", "", text))
        if re.match(
            r"""#+ |[a-zA-Z_-]++:$|["']?[\w-]++["']?(?:: | ?= )|[A-Z_]++=|\w++=[a-z]*+$|!?\[.*\]\(""", text
        ):
            return None  # The next heading, setting or link.
        has_label_form = is_heading and bool(label["colon"] or not before.strip("#*_ "))
        if has_label_form and " " not in value and not text.endswith((",", ";", "{")):
            return (below, value) if is_phrase(value) else None
        if has_label_form and value.islower() and not text.endswith(".") and len(value.split()) > 2:
            return (below, value) if is_unlike_prose(value) else None
        return (below, value) if (label["colon"] or is_heading) and _is_unmistakable(value) else None
    return None


def _read_value(label: re.Match[str], before: str, rest: str) -> str | None:
    """Return the password at the start of `rest`, or None if a placeholder, code or a remark stands there."""
    if quoted := _QUOTED.match(rest):
        value = next(filter(None, quoted.groups()))
        if _DEFAULT.search(before) and not is_mixed(value):
            return None
        if len(value.split()) != 1 or is_real(value) or quoted.end() < len(rest) or not is_mixed(rest):
            return value if value == value.strip() and is_phrase(value) else None
    if not rest.strip():
        return None
    word = trim(rest.split()[0])
    if _is_list_of_fields(label, before, word) or _is_shell_setting(label, before, word):
        return None
    is_change = (label["verb"] or "").lower().endswith("to")
    if is_mixed(word):
        is_sure = _is_unmistakable(word) if is_change else is_real(word)
        return word if is_sure and not (label["equals"] and _ATTRIBUTE.fullmatch(word)) else None
    words = trim(_REMARK.split(rest, maxsplit=1)[0])
    if not words or is_change or _DEFAULT.search(before):
        return None
    if label["verb"]:
        is_value = not _CONDITION.search(before) and is_unlike_prose(words)
    elif label["equals"]:
        is_value = _is_setting(label, before, rest, words)
    else:
        is_value = _is_entry(label, before, rest, words)
    return words if is_value else None


def _is_list_of_fields(label: re.Match[str], before: str, word: str) -> bool:
    """Tell whether the label is one of several parts between colons, as in `name:password:uid:gid`."""
    is_between_colons = (before.endswith(":") or label[0] == "pwd:") and label[0].endswith(":")
    return is_between_colons and ":" in word and not re.search(r"[\d!#$%&*+?^]", word)


def _is_shell_setting(label: re.Match[str], before: str, word: str) -> bool:
    """Tell whether this is the shell's current folder, a container's volume, or a rule of sudo."""
    is_folder = label[0] in ("pwd`:", "PWD=") and word.startswith("/") and not before.endswith(("_", ";"))
    is_sudo_rule = label[0].startswith("PASSWD:") and before.endswith("NO") and not before[-3:-2].isalpha()
    is_generated = word.count("/") == 1 and looks_random(word)
    return is_sudo_rule or (is_folder and not is_generated)


def _is_setting(label: re.Match[str], before: str, rest: str, words: str) -> bool:
    """Tell whether plain words behind an equals sign are a setting's value, rather than a variable."""
    is_code = rest.rstrip().endswith((",", ")", "{", ":")) or re.search(
        r"[(,] ?\w*+$|(?:self|this)\.\w*+$", before
    )
    is_spaced = label[0].endswith(" ")
    if is_code or (
        is_spaced and (rest.rstrip().endswith(";") or (is_identifier(words) and words[0].islower()))
    ):
        return False
    return is_phrase(words) and (" " not in words or is_unlike_prose(words))


def _is_entry(label: re.Match[str], before: str, rest: str, words: str) -> bool:
    """Tell whether plain words behind a colon or dash are the password, rather than code or a sentence."""
    is_lower_case = label[0][0].islower()
    is_like_code = before[:1].isspace() or is_identifier(words)
    endings = (",", ";", ")", "}", "{", ":") if is_like_code else (")", "}", "{", ":")
    is_in_object = rest.rstrip().endswith(endings) and "(" not in rest
    is_method = re.fullmatch(r"(?>[A-Z][a-z]++)++\.[a-z_]++", words)
    if is_lower_case and (is_in_object or is_method or re.search(r"[({][^)}]*+$", before)):
        return False
    if _is_explanation(label, before, words):
        return False
    if " " not in words:
        return is_phrase(words) if words == trim(rest) else is_unlike_prose(words)
    is_plain_label = _SHORT_OPENING.search(before) and not _INSTRUCTION.search(before)
    if is_plain_label and label["colon"] in (":", "：") and not rest.rstrip().endswith(":"):
        return is_phrase(words)
    return words.islower() and len(words.split()) > 2 and is_unlike_prose(words)


def _is_explanation(label: re.Match[str], before: str, words: str) -> bool:
    """Tell whether words explain the command `pwd` or `passwd`, or end a heading about passwords."""
    if before.endswith("/etc/"):
        return True
    if label[0].startswith(("pwd", "passwd")) and " " in words:
        return before.endswith("`") or _COMMAND_EXPLANATION.match(words) is not None
    return label["colon"] in ("-", "–", "—") and _TOPIC_HEADING.search(before) is not None


def _is_unmistakable(value: str) -> bool:
    """Tell whether a value is a password although its label is weak: it has letters, and digits or signs."""
    is_other_thing = re.search(
        r"^[\[(<-]|[/=(]|\]\(|\.[a-z]{2,4}$|^v?\d+\.\d|^[A-Z\d-]++$", value.strip(MARKUP_CHARS)
    )
    has_both = re.search(r"[^\W\d]", value) and re.search(r"\d|[!#$%&*+?^]\w", value)
    return bool(has_both) and not is_other_thing and is_mixed(value) and is_real(value)
