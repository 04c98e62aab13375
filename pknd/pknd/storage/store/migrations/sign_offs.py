"""The index of requests to read. Sign-offs that an earlier program took for comments leave the lists."""

from __future__ import annotations

from sqlite_utils import Database

from pknd.storage.store.records.sign_offs import ASKING, MARKED, is_sign_off


def sign_offs(db: Database) -> None:
    db.execute(f"CREATE INDEX IF NOT EXISTS record_asking ON record(item) WHERE {ASKING}")
    for rowid, block in db.execute(f"SELECT rowid, block FROM record WHERE {MARKED} AND shown").fetchall():  # noqa: S608
        if is_sign_off(block):
            db.execute("UPDATE record SET shown = 0 WHERE rowid = ?", (rowid,))
            db.execute("DELETE FROM news WHERE record = ?", (rowid,))
