"""Resolution of `@Name` to people (SPEC, Records, Mentions)."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator
from difflib import get_close_matches
from itertools import pairwise

from pkn_protocol.control.comments import Mention
from pkn_protocol.patterns import lazy_pattern
from pkn_protocol.records.ids import AuthorId, did_key
from pkn_protocol.values import value_class
from pknd.formats.capture.syntax.at_signs import NAME_END, at_signs
from pknd.social.trust.member_names import folded
from pknd.social.trust.view import PeopleView

KEY_CHARS = 6
"""Length of the key suffix that tells two people of one name apart: `@Anna#x7Kq2b`."""
_NAME_CHARS = 128
_KEY = re.compile(rf"#([^\W_]{{{KEY_CHARS}}})\b")
_END = lazy_pattern(NAME_END)
_WORD = re.compile(r"\w+")
_ALIKE = 0.85


@value_class
class Named:
    """One `@Name` in a text, with the people it can mean."""

    start: int
    written: str
    people: tuple[AuthorId, ...]
    private: bool = False  # The name is a nickname that only the user knows.


class MentionIndex:
    """Index that finds the person whom an `@Name` means."""

    def __init__(
        self,
        view: PeopleView,
        people: Collection[AuthorId],
        audience: str,
        readers: Collection[AuthorId] = (),
    ) -> None:
        # If two people share a name, the one who can read the text is preferred.
        self._view, self._readers = view, readers
        self._in_circle = view.circles[audience].names if audience in view.circles else {}
        self._keys = {did_key(one)[-KEY_CHARS:]: one for one in people}
        self._whole, self._first, self._private = (defaultdict[str, set[AuthorId]](set) for _ in range(3))
        for one in people:
            for name in (self.public(one), view.names.get(one)):
                if words := folded(name or ""):
                    self._whole[words].add(one)
                    self._first[words.partition(" ")[0]].add(one)
            self._private[folded(view.name(one)[0])].add(one)

    def public(self, person: AuthorId) -> str:
        """Return the name by which others know a person, never the user's private nickname for them."""
        name = self._in_circle.get(person) or self._view.names.get(person) or ""
        return " ".join(re.sub(r"^\W+|[][<>`*\\]", "", name).split()) or "somebody"

    def to_write(self, person: AuthorId) -> str:
        """Return the `@Name` that mentions this person. A shared name gets a suffix: `@Anna#x7Kq2b`."""
        name = self.public(person)
        is_plain = self._meant(folded(name)) == (person,)
        return f"@{name}" if is_plain else f"@{name}#{did_key(person)[-KEY_CHARS:]}"

    def like(self, written: str) -> AuthorId | None:
        """Find the person whom a mistyped name may mean."""
        alike = get_close_matches(folded(written[1:]), self._first, 1, _ALIKE)
        return self._meant(alike[0])[0] if alike else None

    def in_text(self, text: str) -> Iterator[Named]:
        """Yield each `@Name` in a text: the longest known name after the `@`, or else one word."""
        for start, following in pairwise([*at_signs(text), len(text)]):
            # Ending near the next sign keeps the work linear.
            rest = text[start + 1 : min(start + _NAME_CHARS, following + 2)].partition("\n\n")[0]
            if named := self._longest(start, rest):
                yield named
            elif (word := _WORD.match(rest)) and _END.match(rest, word.end()):
                yield Named(start, f"@{word[0]}", ())

    def _longest(self, start: int, rest: str) -> Named | None:
        for end in reversed([found.start() for found in _END.finditer(rest)]):
            name = folded(rest[:end])
            people = self._meant(name)
            if people and (key := _KEY.match(rest, end)):
                person = self._keys.get(key[1])
                return Named(start, f"@{rest[: key.end()]}", () if person is None else (person,))
            if people or name in self._private:
                return Named(start, f"@{rest[:end]}", people or (*self._private[name],), not people)
        return None

    def _meant(self, name: str) -> tuple[AuthorId, ...]:
        view, whole = self._view, self._whole.get(name, set())
        ranks = {
            one: (
                one in self._readers,
                one in view.trusted or one in view.writers or one == view.me,
                one in whole,
                one != view.me,
            )
            for one in whole | self._first.get(name, set())
        }
        return tuple(sorted(one for one in ranks if ranks[one] == max(ranks.values())))


def mentions_in(
    view: PeopleView, text: str | None, keys: Collection[AuthorId], audience: str | None
) -> tuple[Mention, ...]:
    """Work out which person each `@Name` in a received text means. `keys` are the candidates' public keys."""
    if not (keys and text):
        return ()
    # The only candidates are `keys`: the people whom the sender listed as mentioned.
    found = MentionIndex(view, keys, audience or "").in_text(text)
    return tuple({Mention(one.written, did_key(one.people[0])): 0 for one in found if len(one.people) == 1})
