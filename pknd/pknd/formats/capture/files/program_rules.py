"""Table of the note programs whose settings say which files they do not publish.

To honour another program's settings, add a row to `_PROGRAMS`.
"""

import re
from collections.abc import Callable, Container, Iterator, Sequence
from itertools import pairwise
from pathlib import Path

from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.values import value_class
from pkn_system import presence
from pknd.formats.capture.fields.yaml_loading import BadYaml, load_yaml
from pknd.formats.capture.files.clutter import cloud_placeholder_names
from pknd.formats.capture.files.rule_files import read_rule_file
from pknd.formats.capture.files.unreadable import check_downloaded, read_error

# An unclosed string ends with its line or file. Otherwise each of its quotes would start a search for an end.
_SCRIPT_TOKEN = lazy_pattern(
    r"""//[^\n]*|/\*.*?(?:\*/|\Z)|("(?>[^"\\\n]|\\.)*+"?|'(?>[^'\\\n]|\\.)*+'?|`[^`]*+`?|[\w$]+|\S)""",
    re.DOTALL,
)
_EDN_TOKEN = lazy_pattern(r""";[^\n]*|("(?>[^"\\]|\\.)*+"?|[^\s,;"()\[\]{}]+|[^\s,])""", re.DOTALL)
_OPENING_BRACKETS = ("{", "[", "(")
_CLOSING_BRACKETS = ("}", "]", ")")
_STATEMENT_STARTS = ("const", "let", "var", "export", "import", "function")
_GLOB_CHAR = lazy_pattern(r"[^\w/ ]")
_QUARTZ_CONTENT_FOLDER = "content"


@value_class
class PublishingRules:
    """The part of a note program's settings that says which files the program publishes."""

    hidden: Sequence[str] = ()
    """Glob patterns of the hidden paths, relative to the program's folder."""
    needs_mark: bool = False
    """Whether the program publishes only the notes that have its mark."""


@value_class
class NoteProgram:
    """Program that publishes a folder of notes, but not all of them."""

    name: str
    settings_file: str  # Its path in the program's folder.
    parse: Callable[[str, Path], PublishingRules]  # Takes the file's text and path.
    mark: str  # The field by which a note asks to be published.


def _parse_logseq(text: str, _: Path) -> PublishingRules:
    tokens = list(filter(None, _EDN_TOKEN.findall(text)))
    prefixes = [
        _unquote(token).lstrip("/")
        for position, key in enumerate(tokens)
        if key == ":hidden"
        for token in _bracketed(tokens, position + 1)
        if _is_string(token)
    ]
    is_all_public = any(
        key in (":publishing/all-pages-public?", ":all-pages-public?") and value == "true"
        for key, value in pairwise(tokens)
    )
    hidden = [_prefix_to_glob(prefix) for prefix in prefixes if prefix]
    return PublishingRules(hidden, needs_mark=not is_all_public)


def _prefix_to_glob(prefix: str) -> str:
    """Match each path that begins so, as Logseq does: "diary" hides "diary-2020.md" too."""
    escaped = _GLOB_CHAR.sub(r"\\\g<0>", prefix)
    return escaped if prefix.endswith("/") else f"{escaped}*"


def _bracketed(tokens: Sequence[str], start: int) -> Iterator[str]:
    """Yield the tokens of the flat list or set that begins at `start`."""
    if tokens[start : start + 1] not in (["["], ["("], ["#"]):
        return
    for position in range(start, len(tokens)):
        if tokens[position] in (*_CLOSING_BRACKETS, ":hidden"):
            return
        yield tokens[position]


def _parse_quartz_script(text: str, path: Path) -> PublishingRules:
    """Read `quartz.config.ts` without running it. Every string that may reach the list counts."""
    tokens = list(filter(None, _SCRIPT_TOKEN.findall(text)))
    starts: dict[str, list[int]] = {}
    for position, token in enumerate(tokens[:-1]):
        if position and tokens[position - 1] in _STATEMENT_STARTS:
            # A type may stand between a variable and its value.
            declaration = tokens[position : position + 8]
            if "=" in declaration:
                starts.setdefault(token, []).append(position + declaration.index("=") + 1)
        elif _unquote(token) == "ignorePatterns" and tokens[position + 1] == ":":
            starts.setdefault("ignorePatterns", []).append(position + 2)
    # An outer list is read before those that it holds.
    pending = starts.pop("ignorePatterns", [])[::-1]
    values = []
    has_setting = bool(pending)
    read_positions = set[int]()
    while pending:
        expression = list(_expression(tokens, pending.pop(), read_positions))
        values += expression
        for token in expression:
            pending += starts.pop(token, [])
    patterns = [_unquote(token) for token in values if _is_string(token)]
    if has_setting and "[" not in values:
        raise read_error(path, "its ignorePatterns are not a list in that file")
    return PublishingRules(_in_quartz_content(patterns, path), needs_mark="ExplicitPublish" in tokens)


def _expression(tokens: Sequence[str], start: int, read_positions: set[int]) -> Iterator[str]:
    """Yield the tokens of the JavaScript expression that begins at `start`, and add to `read_positions`.

    It ends where another one was read before, so that nested or unclosed lists are read only once.
    """
    depth = 0
    for position in range(start, len(tokens)):
        token = tokens[position]
        is_end = not depth and token in (",", ";", *_CLOSING_BRACKETS, *_STATEMENT_STARTS)
        if is_end or position in read_positions:
            return
        read_positions.add(position)
        depth += (token in _OPENING_BRACKETS) - (token in _CLOSING_BRACKETS)
        yield token


def _parse_quartz_yaml(text: str, path: Path) -> PublishingRules:
    try:
        settings = load_yaml(text)
    except BadYaml as error:
        raise read_error(path, str(error)) from None
    patterns = _as_list(_field(_field(settings, "configuration"), "ignorePatterns"))
    needs_mark = any(
        isinstance(source := _field(plugin, "source"), str)
        and "explicit-publish" in source
        and _field(plugin, "enabled") != "false"
        for plugin in _as_list(_field(settings, "plugins"))
    )
    texts = [pattern for pattern in patterns if isinstance(pattern, str)]
    return PublishingRules(_in_quartz_content(texts, path), needs_mark)


def _in_quartz_content(patterns: Sequence[str], settings_path: Path) -> list[str]:
    """Make Quartz's patterns relative to the site's folder. They count from its folder of notes."""
    # The command that builds the site can name any other folder.
    has_usual_folder = presence.is_dir(settings_path.parent / _QUARTZ_CONTENT_FOLDER)
    folders = (f"{_QUARTZ_CONTENT_FOLDER}/",) if has_usual_folder else ("", "*/")
    relative_patterns = (pattern.removeprefix("./").strip("/") for pattern in patterns)
    return [folder + pattern for pattern in relative_patterns if pattern for folder in folders]


def _field(mapping: object, name: str) -> object:
    return mapping.get(name) if isinstance(mapping, dict) else None


def _as_list(value: object) -> list[object]:
    return value if isinstance(value, list) else [value]


def _is_string(token: str) -> bool:
    return len(token) > 1 and token[0] in "\"'`"


def _unquote(token: str) -> str:
    return re.sub(r"\\(.)", r"\1", token[1:].removesuffix(token[0])) if _is_string(token) else token


_PROGRAMS = (
    NoteProgram("Logseq", "logseq/config.edn", _parse_logseq, "public:: true"),
    NoteProgram("Quartz", "quartz.config.ts", _parse_quartz_script, "publish: true"),
    NoteProgram("Quartz", "quartz.config.yaml", _parse_quartz_yaml, "publish: true"),
)
_PROGRAM_BY_ENTRY = {
    name: program
    for program in _PROGRAMS
    for entry in [program.settings_file.partition("/")[0]]
    for name in (entry, *cloud_placeholder_names(entry))
}
SETTINGS_ENTRIES = tuple(_PROGRAM_BY_ENTRY)
"""The names that show that a folder may have a note program's settings."""


def read_program_rules(folder: str, names: Container[str]) -> list[tuple[NoteProgram, PublishingRules]]:
    """Read the settings of the note programs in a folder that has the entries `names`.

    Raises:
        OSError: settings exist, but cannot be read or understood.
    """
    rules = []
    for program in dict.fromkeys(program for name, program in _PROGRAM_BY_ENTRY.items() if name in names):
        path = Path(folder, program.settings_file)
        check_downloaded(path)
        if (text := read_rule_file(path)) is not None:
            rules.append((program, program.parse(text, path)))
    return rules
