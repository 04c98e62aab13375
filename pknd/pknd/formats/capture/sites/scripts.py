"""Reader of the data in a JavaScript or TypeScript file, such as Docusaurus' sidebars. Nothing is run."""

from __future__ import annotations

import re

from pknd.formats.capture.fields.parsing import Value

_TOKEN = re.compile(
    r"""//[^\n]*|/\*.*?(?:\*/|\Z)"""
    r"""|("(?>[^"\\\n]|\\.)*+"|'(?>[^'\\\n]|\\.)*+'|`[^`]*+`|\.\.\.|[\w$]+|\S)""",
    re.DOTALL,
)
_OPENING, _CLOSING = ("{", "[", "("), ("}", "]", ")")
_MAX_DEPTH = 40


def exported_value(source: str) -> Value:
    """Parse the data that a JavaScript file exports, as in `module.exports = {docs: ["intro"]}`.

    Without an export, use the last object that the file assigns. Function calls are not run, and give None.
    """
    return _Script(source).exported()


class _Script:
    def __init__(self, source: str) -> None:
        self._tokens = [word for word in _TOKEN.findall(source) if word]
        self._at = 0
        self._named: dict[str, Value] = {}
        # Spreading a list into the next one twice, again and again, would fill the memory.
        self._room = len(self._tokens)

    def exported(self) -> Value:
        if self._peek() in ("{", "["):
            return self._value(0)
        name, last = "", None
        while word := self._take():
            if word in ("const", "let", "var"):
                name = self._take()
            elif word == "exports":
                name = word
            elif word in ("=", "default"):
                value = self._named[name if word == "=" else "exports"] = self._value(0)
                last = value if isinstance(value, dict) else last
        return self._named.get("exports") or last

    def _value(self, level: int) -> Value:
        if self._peek() in (*_CLOSING, ",", "") or level > _MAX_DEPTH:
            return None
        word = self._take()
        if word == "[":
            return self._list(level + 1)
        if word == "{":
            return self._object(level + 1)
        if word == "(":
            self._at -= 1
        return _text(word) if word[0] in "\"'`" else self._named.get(word)

    def _list(self, level: int) -> Value:
        found: list[Value] = []
        while self._peek() not in (*_CLOSING, ""):
            if self._peek() != "...":
                found.append(self._value(level))
            elif isinstance(more := self._spread(level), list):
                found += more
            self._end_entry()
        self._take()
        return found

    def _object(self, level: int) -> Value:
        found: dict[str, Value] = {}
        while self._peek() not in (*_CLOSING, ""):
            if self._peek() == "...":
                found |= more if isinstance(more := self._spread(level), dict) else {}
            elif self._peek() not in _OPENING:
                key = _text(self._take())
                has_value = self._peek() == ":" and self._take()
                found[key] = self._value(level) if has_value else self._named.get(key)
            self._end_entry()
        self._take()
        return found

    def _spread(self, level: int) -> Value:
        self._take()
        value = self._value(level)
        self._room -= len(value or ())
        return value if self._room >= 0 else None

    def _end_entry(self) -> None:
        """Skip the rest of the current JavaScript array item or object property, including its comma."""
        depth = 0
        while (word := self._peek()) and (depth or word not in _CLOSING):
            self._take()
            if word == "," and not depth:
                return
            depth += (word in _OPENING) - (word in _CLOSING)

    def _peek(self) -> str:
        return self._tokens[self._at] if self._at < len(self._tokens) else ""

    def _take(self) -> str:
        word = self._peek()
        self._at += 1
        return word


def _text(word: str) -> str:
    return re.sub(r"\\(.)", r"\1", word[1:-1]) if word[:1] in "\"'`" else word
