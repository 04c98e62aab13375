"""The figures that README and docs/performance.md show, in the words of a user."""

from collections.abc import Iterable
from typing import NamedTuple

from bench.report import Figure


class Headline(NamedTuple):
    """A row of a table. `figure` is the start of a figure's name, and `beside` that of its comparison."""

    label: str
    benchmark: str
    figure: str
    beside: str = ""

    def find_in(self, figures: Iterable[Figure]) -> Figure | None:
        """Return the first figure that fits."""
        for figure in figures:
            if figure.name.startswith(self.figure) and figure.comparison.startswith(self.beside):
                return figure
        return None


_QUALITY = Headline(
    "Relevance of the first ten results from twelve computers, where 1 is perfect",
    "organisations",
    "cran, nDCG@10",
    "a central",
)
_SHELF = Headline(
    "The right text comes first among a book, papers and notes, beside SQLite's search",
    "shelves",
    "the right text",
    "FTS5",
)
_QUERY = Headline(
    "`pkn query` among 10,000 notes, beside Recoll's command", "answers", "`pkn query`", "recollq"
)
_PAGE = Headline(
    "CPU time to show a page again, in a wiki of 1,000 pages", "wiki", "text of 3 kB", "MediaWiki"
)
_MODELS = Headline(
    "Reworded questions that the first result answers, with the optional models (model-labelled)",
    "meaning",
    "handbook, answered up to rank 1",
)
_HELPED = "fixed hours, with helpers:"

TABLES = {
    "headlines": (_MODELS, _SHELF, _QUALITY, _QUERY, _PAGE),
    "organisations": (
        _QUALITY,
        Headline(
            "The same while two thirds of them are off", "organisations", "cran, nDCG@10 while", "a central"
        ),
        Headline("Public notes out of reach", "organisations", "cran, public notes out of reach"),
        Headline("Results that open", "organisations", "cran, results that open"),
        Headline("Until all computers have answered", "organisations", "cran, until a query is"),
        Headline("Opening a result through a friend", "organisations", "cran, opening a result"),
        Headline(
            "The first search after a friend's computer has frozen",
            "organisations",
            "cran, with a frozen friend: the first",
        ),
        Headline("Later searches", "organisations", "cran, with a frozen friend: later"),
    ),
    "asleep": (
        Headline(
            "Best notes found at once, among 500 simulated people of whom 70 % are offline",
            "asleep",
            "central first ten found",
        ),
        Headline(
            "The same after the search has kept looking for three days", "asleep", "found after three days"
        ),
        Headline("Best notes of friends found at once", "asleep", "of these at step 1"),
        Headline("Those of friends' friends", "asleep", "of these at step 2"),
        Headline("Those of people three steps away", "asleep", "of these at step 3"),
        Headline("Results that open at once", "asleep", "first ten that open"),
        Headline("Friends' answers that arrive within three days", "asleep", "friends whose answer"),
        Headline("Fixed hours and helpers: best notes found at once", "asleep", f"{_HELPED} found at once"),
        Headline("The same after three days of looking", "asleep", f"{_HELPED} found after three days"),
        Headline(
            "Fixed hours and helpers: answers that arrive within three days",
            "asleep",
            f"{_HELPED} friends whose answer has arrived after three days",
        ),
        Headline("Helpers for the 500 people", "asleep", "groups of friends"),
        Headline("People in a helper's group, in the mean", "asleep", "people in a group"),
    ),
    "shelves": (
        _SHELF,
        Headline("The same beside tantivy", "shelves", "the right text", "tantivy"),
        Headline("For questions about the book", "shelves", "book: the right text", "FTS5"),
        Headline("About the papers", "shelves", "papers: the right text", "FTS5"),
        Headline("About the articles", "shelves", "articles: the right text", "FTS5"),
        Headline("About the short notes", "shelves", "short: the right text", "FTS5"),
        Headline("The first passage has the answer", "shelves", "the first passage", "FTS5"),
    ),
    "meaning": (
        _MODELS,
        Headline("One of the first three", "meaning", "handbook, answered up to rank 3"),
        Headline("One of the first ten", "meaning", "handbook, answered up to rank 10"),
        Headline("Embedding the handbook, once", "meaning", "handbook, embedding"),
        Headline("Time of a question", "meaning", "handbook, time"),
        Headline("Memory of the embedding model's process", "meaning", "handbook, memory"),
        Headline("Memory of the reranker's process", "meaning", "handbook, the reranker's"),
    ),
    "answers": (
        _QUERY,
        Headline("The same beside ripgrep", "answers", "`pkn query`", "rg"),
        Headline("The same beside a start of Python", "answers", "`pkn query`", "Python"),
        Headline("The daemon's search for ten results", "answers", "10 results among 10,000", "tantivy"),
        Headline("For 200 results", "answers", "200 results among 10,000", "tantivy"),
        Headline("For ten results, newest first", "answers", "newest first", "a plain search"),
        Headline("Results after a typed letter", "answers", "results after a typed letter"),
    ),
    "wiki": (
        _PAGE,
        Headline("Showing a page of 172 kB again", "wiki", "text of 172 kB", "MediaWiki"),
        Headline("Showing a page of 20 kB for the first time", "wiki", "first view of 20 kB", "MediaWiki"),
        Headline("Showing the front page", "wiki", "front page", "MediaWiki"),
        Headline("Searching for two words", "wiki", "search for two words", "MediaWiki"),
        Headline("Searching for a phrase", "wiki", "search for a phrase", "MediaWiki"),
        Headline("Searching for a number", "wiki", "search for a number", "MediaWiki"),
        Headline("The same, 95th percentile", "wiki", "search for a number, 95th", "MediaWiki"),
        Headline("Opening a page of 18 kB in the editor", "wiki", "editor, 18 kB", "MediaWiki"),
        Headline("Previewing it", "wiki", "preview, 18 kB", "MediaWiki"),
        Headline("Saving and showing a page of 18 kB", "wiki", "saving and viewing 18 kB", "MediaWiki"),
        Headline("The same for a page of 748 links", "wiki", "saving and viewing 748 links", "MediaWiki"),
        Headline("From the daemon's start to the first page", "wiki", "from the daemon's start"),
    ),
    "browser": (
        Headline("Loading a search", "wiki", "Chromium loading a search", "MediaWiki"),
        Headline("Loading a page of 18 kB", "wiki", "Chromium loading a text of 18 kB", "MediaWiki"),
        Headline("Loading a page of 172 kB", "wiki", "Chromium loading a text of 172 kB", "MediaWiki"),
        Headline("Loading the editor", "wiki", "Chromium loading the editor", "MediaWiki"),
        Headline("Following a link in the sidebar", "wiki", "a click", "a whole load"),
    ),
    "newcomer": (
        Headline("Importing 1,000 notes", "newcomer", "importing 1,000"),
        Headline("Joining their team, until a search has a result", "newcomer", "joining: first answer"),
        Headline("Until all texts are searchable", "newcomer", "joining: all texts", "Syncthing"),
        Headline("Until the daemon rests", "newcomer", "joining: at rest", "Syncthing"),
        Headline("A new note, until a colleague finds it", "newcomer", "a new note"),
    ),
    "bulk": (
        Headline("Fetching an encrypted file of 256 MiB", "bulk", "256 MiB, encrypted", "aiohttp"),
        Headline("Fetching a public one", "bulk", "256 MiB, public", "aiohttp"),
        Headline("Most memory that this adds to a daemon", "bulk", "256 MiB, public: most added"),
        Headline("A new note during a transfer, until the friend finds it", "bulk", "a new note during"),
    ),
    "growth": (
        Headline("Importing 10,000 notes", "growth", "import, 10,000"),
        Headline("Starting the daemon with them", "growth", "start, 10,000"),
        Headline("A search", "growth", "query, 10,000"),
        Headline("Memory at rest", "growth", "idle memory, 10,000"),
        Headline("The database", "growth", "database, 10,000"),
        Headline("A friend's first sync of them", "growth", "sync, 10,000"),
        Headline("Receiving a note, among 10,000 notes of friends", "growth", "a new note, 10,000"),
        Headline("A friend erases a note, and its traces are overwritten", "growth", "deleting a note and"),
        Headline("An idle hour of two daemons", "growth", "an idle hour, 10,000"),
        Headline("Home among 50,000 notes, just after a write", "growth", "Home after a write, 50,000"),
        Headline("The inbox", "growth", "the inbox after a write, 50,000"),
        Headline("`pkn status`", "growth", "`pkn status` after a write, 50,000"),
    ),
}
"""The rows of each table, by the name of its block in a page."""


def list_headlines(benchmark: str) -> list[Headline]:
    """List the rows that the manual takes from a benchmark. Most benchmarks have none."""
    rows = dict.fromkeys(headline for table in TABLES.values() for headline in table)
    return [headline for headline in rows if headline.benchmark == benchmark]
