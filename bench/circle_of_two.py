"""A collection as the items of a circle, searched by another member. Both run real daemons."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.daemons import ask, client_of, import_folder, wait_until_idle
from bench.documents import Collection, questions, write_folder
from bench.newcomer import first_day
from pkn_protocol.records.ids import cid_text
from tests.support.harness import Node, running


class Member:
    """The one who asks. `names`: of the collection's documents, by their items."""

    def __init__(self, node: Node, names: dict[str, str]) -> None:
        self.node = node
        self.client = client_of(node)
        self._names = names

    def found(self, words: str) -> list[str]:
        """Name the documents that a query finds, best first."""
        return [self._names[hit["item"]] for hit in ask(self.client, words, each=True)["hits"]]


@contextmanager
def member_with(held: Collection) -> Iterator[Member]:
    with TemporaryDirectory(prefix="pkn-bench-") as temporary:
        folder = Path(temporary)
        write_folder(folder / "notes", held.documents)
        anna, bruno = Node("Anna", folder), Node("Bruno", folder)
        with running(anna), running(bruno):
            anna.pkn("circle", "new", "team")
            import_folder(anna, folder / "notes", "team")
            sources = anna.asked_of_disk("SELECT item, path FROM source")
            names = {cid_text(item): Path(path.decode()).stem for item, path in sources}
            link = anna.pkn("invite", "--circle", "team")["invitation"]
            first_day(bruno, link, len(names), questions(held.documents, 10))
            wait_until_idle(bruno)
            yield Member(bruno, names)
