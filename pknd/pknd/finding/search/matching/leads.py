"""View of the index without the summaries of leads, who are friends of friends (SPEC, Leads).

Everything but the user's queries uses this view.
"""

from __future__ import annotations

import sqlite3

from pknd.social.trust.view import PeopleView
from pknd.storage.store.index.catalogue import Catalogue, DocumentGroup
from pknd.storage.store.index.changes import index_change_count
from pknd.storage.store.index.index import IndexReader
from pknd.storage.store.index.restricted import Exclusion, ReducedIndex
from pknd.storage.store.records.lookup import OPENED_OR_SHARED
from pknd.storage.store.social.leads import hidden_leads

_VISIBLE_LEAD_DOCS_SQL = (
    "SELECT doc, length, lang FROM record INDEXED BY record_head CROSS JOIN document ON doc = record.rowid"  # noqa: S608
    f" WHERE head AND item IN ({OPENED_OR_SHARED}) AND +author IN lead AND public"
)


class HiddenLeadsCache:
    """Thread-safe cache of the documents of hidden leads, kept until people or documents change."""

    def __init__(self, catalogue: Catalogue) -> None:
        self._catalogue = catalogue
        self._cached: tuple[PeopleView, int, Exclusion] | None = None

    def index_without_leads(self, db: sqlite3.Connection, view: PeopleView) -> IndexReader:
        """Return the index without hidden leads' documents, except for opened or shared items."""
        if not view.leads:
            return IndexReader(db)
        mask, documents, length, languages = self._remainder(db, view)
        if visible_docs := db.execute(_VISIBLE_LEAD_DOCS_SQL).fetchall():
            mask = mask.copy()
            languages = languages.copy()
        for doc, doc_length, lang in visible_docs:
            if not mask[doc]:
                mask[doc] = True
                documents -= 1
                length -= doc_length
                languages.add(lang)
        if not documents:
            return IndexReader(db)
        return ReducedIndex(db, Exclusion(mask, documents, length, languages))

    def _remainder(self, db: sqlite3.Connection, view: PeopleView) -> Exclusion:
        change_count = index_change_count(db)
        cached = self._cached
        if cached is not None and cached[0] is view and cached[1] == change_count:
            return cached[2]
        hidden = hidden_leads(db)

        def is_hidden(group: DocumentGroup) -> bool:
            return group.author in hidden and not group.scope

        leads = self._catalogue.readable_subset(db, is_hidden)
        others = self._catalogue.readable_subset(db, lambda group: not is_hidden(group))
        remainder = Exclusion(~leads.mask, int(leads.mask.sum()), leads.length, others.languages)
        self._cached = view, change_count, remainder
        return remainder
