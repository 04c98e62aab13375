"""Vectors of an item's state, of its fields, and of merges. The answers are stated here, not computed."""

from typing import Any

from pkn_protocol.records.cbor import CidLink, Value
from pkn_protocol.records.codec import sign_record
from pkn_protocol.records.ids import AuthorId, Cid, cid_text, dag_cbor_cid, raw_cid
from pkn_protocol.records.model import Body, Item, Payload, Record, Retraction, Unknown
from pkn_protocol.records.rosters import named_circle
from pkn_protocol.records.signing import Ed25519Key
from pkn_protocol.records.sources import source_hash, source_hash_of_copy
from pkn_protocol.records.targets import hash_former_name, name_key
from tests.vectors.relayed import TIME

ANNA, BEN, CLEO = range(1, 4)
"""The people, by the byte of their seeds. Anna is the admin."""
_BASE = "one\ntwo\nthree\n"
_LINKS: list[Value] = [CidLink(dag_cbor_cid(bytes([number]))) for number in range(65)]


def _author(person: int) -> AuthorId:
    return AuthorId(Ed25519Key.from_seed(bytes([person]) * 32).public)


CIRCLE = named_circle(_author(ANNA), "aero")


def _signed(person: int, kind: str, body: Body, audience: str = CIRCLE, **fields: Any) -> Record:
    device = Ed25519Key.from_seed(bytes([person + 16]) * 32)
    return sign_record(author=_author(person), key=device, kind=kind, body=body, audience=audience, **fields)


class _Story:
    """The records of an item that Ben begins. A record's number is its place here, and dates it."""

    def __init__(self, kind: str = "page", audience: str = CIRCLE) -> None:
        self.kind, self.audience = kind, audience
        self.records: list[Record] = []
        self.texts: dict[int, str] = {}
        self.edit(BEN, _BASE, path="/", tags=("old",))

    def edit(self, person: int, text: str, *replaces: int, title: str = "Handbook", **fields: Any) -> _Story:
        self.texts[len(self.records)] = text
        payload = Payload("text/markdown", len(text), raw_cid(text.encode()), bytes(32))
        fields = {"owner": _author(BEN) if replaces else None} | fields
        return self._add(person, self.kind, Item(title, payload=payload, **fields), replaces, {})

    def drop(
        self, person: int, *named: int, about: int, over: tuple[int, ...] = (), **marks: Value
    ) -> _Story:
        extra: dict[str, Value] = {"about": CidLink(self.records[about].id), "owner": _author(BEN)}
        return self._add(
            person, "drop", Unknown(), named, extra | marks | ({"over": self._links(over)} if over else {})
        )

    def move(self, person: int, path: str, rank: str) -> _Story:
        return self._add(person, "place", Unknown(), (), {"path": path, "rank": rank})

    def trash(self, person: int, *heads: int, **marks: Value) -> _Story:
        return self._add(person, "place", Unknown(), (), {"trash": self._links(heads) or False} | marks)

    def case(
        self, name: str, *heads: int, gone: tuple[int, ...] = (), late: tuple[int, ...] = (), **answers: Any
    ) -> dict[str, Any]:
        """State the answers. The records in `gone` are not held, and those in `late` lack their texts."""
        ids = [cid_text(one.id) for one in self.records]
        merged = answers.pop("merged", heads)
        usual = {
            "owner": _author(BEN).hex(),
            "title": "Handbook",
            "path": "/",
            "rank": None,
            "trashed": False,
            "hidden": False,
            "level": 0,
            "late": [ids[number] for number in answers.pop("missed", ())],
            "ended": None,
        }
        return {
            "name": name,
            "blocks": [one.block.hex() for number, one in enumerate(self.records) if number not in gone],
            "texts": {ids[number]: text for number, text in self.texts.items() if number not in gone + late},
            "heads": [ids[number] for number in heads],
            "merged": [ids[number] for number in merged],
            "beside": [ids[number] for number in heads if number not in (*merged, *late)],
            **({"text": self.texts[merged[0]], "tags": []} | usual | answers),
        }

    def _links(self, numbers: tuple[int, ...]) -> list[Value]:
        return [CidLink(self.records[number].id) for number in numbers]

    def _add(
        self, person: int, kind: str, body: Body, named: tuple[int, ...], extra: dict[str, Value]
    ) -> _Story:
        item = self.records[0].id if self.records else None
        replaces, time = tuple(self.records[number].id for number in named), TIME + len(self.records)
        self.records.append(
            _signed(person, kind, body, self.audience, time=time, item=item, replaces=replaces, extra=extra)
        )
        return self


def _edited() -> _Story:
    return _Story().edit(CLEO, _BASE + "four\n", 0)


def _forked() -> _Story:
    return _edited().edit(BEN, _BASE + "five\n", 0)


def _leaked() -> _Story:
    return _Story().edit(CLEO, _BASE + "secret\n", 0).edit(ANNA, _BASE, 1).drop(ANNA, 1, about=2, over=(0,))


def _cleaned() -> _Story:
    story = _Story().edit(CLEO, _BASE + "secret\n", 0).edit(ANNA, _BASE, 1, cleaned=7)
    return story.drop(ANNA, 1, about=2, over=(0,), cleaned=7)


def _ended(person: int = ANNA, **marks: Any) -> _Story:
    text = "An admin erased this item, with its history and comments.\n"
    return _Story().edit(person, text, 0, title="Erased", path="/", **marks).drop(person, 0, about=1, **marks)


def _erasures() -> list[dict[str, Any]]:
    clean: dict[str, Any] = {"gone": (1,), "level": 7}
    ended: dict[str, Any] = {"gone": (0,), "title": "Erased", "trashed": True}
    return [
        _cleaned()
        .edit(BEN, "secret\n", 1, 0)
        .case("an edit that missed an erasure", 2, missed=(4,), **clean),
        _cleaned().edit(BEN, "later\n", 2).case("a level is inherited", 4, **clean),
        _cleaned()
        .edit(BEN, "secret\n", 1)
        .case(
            "a late version stands in for no text",
            2,
            missed=(4,),
            late=(2,),
            merged=(0,),
            tags=["old"],
            **clean,
        ),
        _cleaned()
        .edit(ANNA, "other\n", 1, 0, cleaned=8)
        .case("two erasures at once", 4, gone=(1,), missed=(2,), level=8),
        _forked().drop(ANNA, about=1, cleaned=7).case("a level by a drop", 1, missed=(2,), level=7),
        _edited().drop(CLEO, about=1, cleaned=7).case("a writer's drop sets no level", 1),
        _Story()
        .edit(CLEO, "high\n", 0, cleaned=2**48)
        .case("a level far ahead", 1, level=TIME + 1 + 365 * 86_400_000),
        _ended(ended="moved")
        .edit(BEN, "back\n", 0, 1)
        .trash(BEN)
        .case("an ended item never returns", 1, ended="moved", **ended),
        _ended(BEN, ended="erased").trash(BEN, 1).case("a writer ends no item", 1, **ended),
        _ended().trash(ANNA, 1).case("a placeholder of release 0.4", 1, ended="erased", **ended),
        _Story()
        .edit(ANNA, "a film\n", 0, title="Erased", path="/")
        .drop(ANNA, 0, about=1)
        .trash(ANNA, 1)
        .case("a page with the placeholder's title", 1, **ended),
    ]


def _states() -> list[dict[str, Any]]:
    both = _BASE + "four\nfive\n"
    crossed = _forked().edit(CLEO, both, 1, 2, title="Manual", tags=("new",)).edit(BEN, both, 1, 2)
    return [
        _Story().case("a first version", 0, tags=["old"]),
        _forked().case("two insertions at one place", 2, 1, text=both),
        crossed.case("a new title outlasts two merges", 4, 3, title="Manual", tags=["new"]),
        _forked().case("a missing base", 2, 1, gone=(0,), merged=(2,), path=None),
        _edited().case("a head without its text", 1, late=(1,), merged=(0,), tags=["old"]),
        _edited().case("the owner by a claim", 1, gone=(0,), path=None),
        _edited()
        .edit(CLEO, "mine\n", 1, owner=_author(CLEO))
        .case("claims that differ", 2, gone=(0,), owner=None, path=None),
        _Story("note")
        .edit(CLEO, "no\n", 0)
        .trash(CLEO, 0)
        .case("a member on another's note", 0, tags=["old"]),
        _Story("note").edit(ANNA, "yes\n", 0).case("an admin on another's note", 1),
        _leaked().case("over bridges a dropped version", 2, gone=(1,)),
        _leaked().edit(BEN, "secret\n", 1).case("an edit of a dropped version", 4, 2, gone=(1,), merged=(2,)),
        _edited().drop(CLEO, about=0, over=(1,)).case("a drop's link on a cycle is ignored", 1),
        _Story()
        .move(CLEO, "/hr", "i")
        .edit(BEN, "later\n", 0, path="/", placed=0)
        .case("an edit does not undo a move", 2, path="/hr", rank="i"),
        _Story()
        .move(CLEO, "/hr", "i")
        .edit(BEN, "later\n", 0, path="/it")
        .case("a move by release 0.3", 2, path="/it"),
        _Story()
        .edit(BEN, "later\n", 0, path="/it", placed=TIME + 9)
        .move(CLEO, "/hr", "i")
        .case("placed is at most the version's time", 1, path="/hr", rank="i"),
        _edited().trash(BEN, 1).case("in the trash", 1, trashed=True),
        _edited().trash(BEN, 0).case("a concurrent edit leaves the trash", 1),
        _Story("note").trash(BEN, 0).trash(CLEO).case("any member restores", 0, tags=["old"]),
    ]


def _own_trash() -> list[dict[str, Any]]:
    def trashed(person: int, batch: bytes = bytes(8)) -> _Story:
        return _Story("page", "trusted").edit(BEN, "mine\n", 0).trash(person, 1, batch=batch, below=0)

    def hidden() -> _Story:
        return _Story("page", "trusted").edit(BEN, "mine\n", 0).trash(BEN, 1, batch=bytes(8), restorable=True)

    return [
        hidden().case("the own trash hides a shared item", 1, trashed=True, hidden=True),
        hidden().edit(BEN, "late\n", 1).case("no edit ends the hiding", 3, trashed=True, hidden=True),
        hidden().edit(BEN, "late\n", 1).trash(BEN).case("a late edit counts after the restore", 3),
        hidden().trash(CLEO).case("only the owner ends the hiding", 1, trashed=True, hidden=True),
        _edited().trash(BEN, 1, batch=bytes(8), restorable=True).case("no circle hides", 1, trashed=True),
        trashed(BEN).case("an owner's trash outside circles", 1, trashed=True),
        trashed(BEN, bytes(7)).case("outside circles the trash needs a batch", 1),
        trashed(ANNA).case("outside circles only the owner trashes", 1),
        trashed(BEN).trash(CLEO).case("outside circles only the owner restores", 1, trashed=True),
        trashed(BEN).trash(BEN).case("restoring needs no batch", 1),
    ]


FIELDS: list[tuple[str, str, list[Value], list[Value]]] = [
    ("page", "owner", [bytes(32)], [bytes(31), "Ben"]),
    ("page", "formerly", [bytes(8), bytes(64)], [b"", bytes(9), bytes(72), ["Handbook"]]),
    ("page", "rank", ["01", "z" * 64], ["", "10", "A", "z" * 65, 1]),
    ("page", "placed", [0, 2**48], [-1, 2**48 + 1, True]),
    ("page", "source", [bytes(8)], [bytes(7)]),
    ("page", "joined", [True], [False, 1]),
    ("page", "writers", [[bytes(32)]], [[], [bytes(31)], [bytes(32)] * 2]),
    ("page", "draft", [bytes(8), bytes(20)], [bytes(7), bytes(21), bytes(788)]),
    ("page", "cleaned", [1, 2**48], [-1, 2**48 + 1, True]),
    ("page", "ended", ["erased", "moved"], ["gone", True]),
    ("page", "annex", [_LINKS[0]], [_LINKS[:1], bytes(36), CidLink(raw_cid(b""))]),
    ("page", "batch", [bytes(8)], [bytes(7), "8 chars."]),
    ("drop", "cleaned", [1], ["1"]),
    ("drop", "ended", ["erased", "moved"], [["moved"]]),
    ("drop", "owner", [bytes(32)], [bytes(33)]),
    ("drop", "over", [_LINKS[:16]], [[], _LINKS[:17], _LINKS[:1] * 2, [CidLink(raw_cid(b""))]]),
    ("place", "trash", [False, _LINKS[:64]], [True, [], _LINKS]),
    ("place", "batch", [bytes(8)], [bytes(9), True]),
    ("place", "path", ["/"], ["hr", "/hr/"]),
    ("place", "folder", ["/hr"], ["/.."]),
    ("place", "rank", ["i"], ["0"]),
    ("place", "title", ["", "People"], ["t" * 513, 1]),
    ("retraction", "seen", [_LINKS[:1]], [_LINKS[:17], _LINKS[0]]),
]
"""A kind and a field, with valid and malformed values."""


def with_field(kind: str, field: str, value: Value) -> Record:
    body = Item("Handbook") if kind == "page" else Retraction() if kind == "retraction" else Unknown()
    item = None if kind == "page" else dag_cbor_cid(b"")
    return _signed(BEN, kind, body, time=TIME, item=item, extra={field: value})


_ORIGINAL = Cid(bytes.fromhex("01711220") + bytes(range(32)))
_MERGES = [
    ("two paragraphs at one place", "A\n\nZ\n", "A\n\nB\n\nZ\n", "A\n\nC\n\nZ\n", "A\n\nB\n\nC\n\nZ\n"),
    ("one insertion has the other", "A\nZ\n", "A\nC\nZ\n", "A\nB\nC\nD\nZ\n", "A\nB\nC\nD\nZ\n"),
    ("a part of a line is not that line", "A\nZ\n", "A\nB\nZ\n", "A\nB C\nZ\n", "A\nB\nB C\nZ\n"),
    ("a shared entry of a list", "- a\n", "- a\n- b\n- c\n", "- a\n- d\n- b\n", "- a\n- b\n- c\n- d\n"),
    ("a line that both moved", "M\nA\nB\nC\nD\n", "A\nB\nM\nC\nD\n", "A\nB\nC\nD\nM\n", "A\nB\nC\nD\nM\n"),
    ("a conflict", "A\nB\nZ\n", "A\nC\nZ\n", "A\nD\nZ\n", "A\n<<<<<<<\nC\n=======\nD\n>>>>>>>\nZ\n"),
    (
        "a line goes with its section",
        "# A\n\na\n\n# B\n\nb\n",
        "# B\n\nb\n\n# A\n\na\n",
        "# A\n\na\n\nx\n\n# B\n\nb\n\ny\n",
        "# B\n\nb\n\ny\n\n# A\n\na\n\nx\n",
    ),
    (
        "a child of a deleted item",
        "- a\n- b\n",
        "- a\n",
        "- a\n- b\n  - c\n",
        "- a\n<<<<<<<\n=======\n- b\n  - c\n>>>>>>>\n",
    ),
    ("numbers", "1. a\n2. b\n", "1. x\n2. a\n3. b\n", "1. a\n2. y\n3. b\n", "1. x\n2. a\n3. y\n4. b\n"),
    (
        "a row and a moved column",
        "|a|b|\n|-|-|\n|x|10|\n",
        "|b|a|\n|-|-|\n|10|x|\n",
        "|a|b|\n|-|-|\n|x|10|\n|y|20|\n",
        "|b|a|\n|-|-|\n|10|x|\n| 20 | y |\n",
    ),
    (
        "two cells of a row without a name",
        "|n|b|c|\n|-|-|-|\n|17|x|1|\n",
        "|n|b|c|\n|-|-|-|\n|17|y|1|\n",
        "|n|b|c|\n|-|-|-|\n|17|x|2|\n",
        "|n|b|c|\n|-|-|-|\n| 17 | y | 2 |\n",
    ),
    (
        "two values for a cell of a row without a name",
        "|n|b|\n|-|-|\n|2026|120|\n",
        "|n|b|\n|-|-|\n|2026|125|\n",
        "|n|b|\n|-|-|\n|2026|130|\n",
        "|n|b|\n|-|-|\n<<<<<<<\n|2026|125|\n=======\n|2026|130|\n>>>>>>>\n",
    ),
    (
        "a deleted row that was moved and edited",
        "|n|b|\n|-|-|\n|17|x|\n|18|y|\n|19|z|\n",
        "|n|b|\n|-|-|\n|18|y|\n|19|z|\n",
        "|n|b|\n|-|-|\n|18|y|\n|19|z|\n|17|w|\n",
        "|n|b|\n|-|-|\n|18|y|\n|19|z|\n<<<<<<<\n=======\n|17|w|\n>>>>>>>\n",
    ),
    (
        "a cell of a row that may have been replaced",
        "|n|b|c|\n|-|-|-|\n|17|x|1|\n",
        "|n|b|c|\n|-|-|-|\n|18|y|1|\n",
        "|n|b|c|\n|-|-|-|\n|17|x|2|\n",
        "|n|b|c|\n|-|-|-|\n<<<<<<<\n|18|y|1|\n=======\n|17|x|2|\n>>>>>>>\n",
    ),
    (
        "a value in a deleted column",
        "|a|b|\n|-|-|\n|x|1|\n",
        "|a|\n|-|\n|x|\n",
        "|a|b|\n|-|-|\n|x|1|\n|y|2|\n",
        "<<<<<<<\n|a|\n|-|\n|x|\n=======\n|a|b|\n|-|-|\n|x|1|\n|y|2|\n>>>>>>>\n",
    ),
    (
        "a paragraph that both have written anew",
        "A\n\nopen\n",
        "A\n\ndone\n",
        "A\n\nrejected\n",
        "A\n\n<<<<<<<\ndone\n=======\nrejected\n>>>>>>>\n",
    ),
    ("a text that both have replaced", "# A\n\na\n", "x\n", "y\n", "<<<<<<<\nx\n=======\ny\n>>>>>>>\n"),
    (
        "a row and a replaced column",
        "|a|b|\n|-|-|\n|x|1|\n",
        "|a|c|\n|-|-|\n|x|5|\n",
        "|a|b|\n|-|-|\n|x|1|\n|y|2|\n",
        "<<<<<<<\n|a|c|\n|-|-|\n|x|5|\n=======\n|a|b|\n|-|-|\n|x|1|\n|y|2|\n>>>>>>>\n",
    ),
    (
        "a label within code",
        "A\n\nB\n",
        "A [1]\n\n[1]: /a\n\nB\n",
        "A\n\nB [1] ``v[1]``\n\n    v[1]\n\n[1]: /b\n",
        "A [1]\n\n[1]: /a\n\nB [1][2] ``v[1]``\n\n    v[1]\n\n[2]: /b\n",
    ),
    (
        "one label for two footnotes",
        "A\n\nB\n",
        "A[^1]\n\nB\n\n[^1]: a\n",
        "A\n\nB[^1]\n\n[^1]: b\n",
        "A[^1]\n\nB[^2]\n\n[^2]: b\n\n[^1]: a\n",
    ),
    (
        "one key twice",
        "---\na: 1\n---\n",
        "---\nb: 2\na: 1\n---\n",
        "---\na: 1\nb: 3\n---\n",
        "---\na: 1\n<<<<<<<\nb: 2\n=======\nb: 3\n>>>>>>>\n---\n",
    ),
    (
        "a deleted line that has moved to another section",
        "# A\n\nx\n\na\n\n# B\n\nb\n",
        "# A\n\na\n\n# B\n\nb\n",
        "# A\n\na\n\n# B\n\nb\n\nx\n",
        "# A\n\na\n\n# B\n\nb\n\n<<<<<<<\n=======\nx\n>>>>>>>\n",
    ),
    (
        "crossed fences",
        "Z\n\na\nb\nc\n",
        "Z\n\n```\na\nb\n```\nc\n",
        "Z\n\na\n```\nb\nc\n```\n",
        "Z\n\n<<<<<<<\n```\na\nb\n```\nc\n=======\na\n```\nb\nc\n```\n>>>>>>>\n",
    ),
]


def files() -> dict[str, Any]:
    return {
        "circle": CIRCLE,
        "admin": _author(ANNA).hex(),
        "states": [*_states(), *_erasures(), *_own_trash()],
        "fields": [
            {"field": field, "block": with_field(kind, field, value).block.hex(), "valid": values is valid}
            for kind, field, valid, malformed in FIELDS
            for values in (valid, malformed)
            for value in values
        ],
        "merges": [
            dict(zip(("name", "base", "older", "newer", "text"), one, strict=True)) for one in _MERGES
        ],
        "formerly": {
            "name": "On_Call.md",
            "key": "on call",
            "hash": hash_former_name(name_key("On_Call.md")).hex(),
        },
        "source": {"path": "/hr/cafe\u0301.md", "hash": source_hash("/hr", "cafe\u0301.md").hex()},
        "copy": {"item": cid_text(_ORIGINAL), "hash": source_hash_of_copy(_ORIGINAL).hex()},
    }
