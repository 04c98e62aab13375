"""The schema of comments in the search index."""

from __future__ import annotations

from sqlite_utils import Database

_GONE = """BEGIN
        INSERT OR IGNORE INTO forgotten_document (doc)
            SELECT old.rowid WHERE NOT EXISTS (SELECT 1 FROM unread_comment WHERE record = old.rowid);
        DELETE FROM unread_comment WHERE record = old.rowid;
    END"""
_STATEMENTS = (
    # Shown comments whose words are not in the index yet.
    "CREATE TABLE unread_comment (record INTEGER PRIMARY KEY)",
    "INSERT INTO unread_comment SELECT rowid FROM record WHERE kind = 'comment' AND shown",
    # Triggers keep the code that shows comments independent of the index.
    """CREATE TRIGGER comment_came AFTER UPDATE OF shown ON record
        WHEN new.kind = 'comment' AND new.shown AND NOT old.shown
    BEGIN INSERT OR IGNORE INTO unread_comment (record) VALUES (new.rowid); END""",
    f"""CREATE TRIGGER comment_was_hidden AFTER UPDATE OF shown ON record
        WHEN new.kind = 'comment' AND old.shown AND NOT new.shown {_GONE}""",
    f"""CREATE TRIGGER comment_went AFTER DELETE ON record
        WHEN old.kind = 'comment' AND old.shown {_GONE}""",
)


def comment_words(db: Database) -> None:
    """Mark all comments as unread, for the background reader."""
    for statement in _STATEMENTS:
        db.execute(statement)
