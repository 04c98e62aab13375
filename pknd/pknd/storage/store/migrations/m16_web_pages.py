"""The texts of the web pages behind bookmarks."""

from __future__ import annotations

from sqlite_utils import Database

from pknd.storage.store.sources.web_pages import reindex_web_pages

_SCHEMA = (
    "CREATE TABLE web_page (item BLOB PRIMARY KEY, text TEXT NOT NULL)",
    """CREATE TRIGGER bookmark_went AFTER DELETE ON record WHEN old.kind = 'bookmark' BEGIN
        DELETE FROM web_page WHERE item = old.item AND NOT EXISTS (
            SELECT 1 FROM record WHERE item = old.item AND +kind = 'bookmark'
        );
    END""",
)


def web_pages(db: Database) -> None:
    """Prepare the table. Earlier programs kept the words of others' web pages without indexing them."""
    for statement in _SCHEMA:
        db.execute(statement)
    reindex_web_pages(db.conn, [author for (author,) in db.execute("SELECT author FROM near")])
