"""The matcher as it serves a peer, on a bare database."""

from pknd.search.matching.matcher import MatcherFactory
from pknd.search.matching.reading.texts import no_text
from pknd.storage.store.index.catalogue import Catalogue
from pknd.storage.store.records.lookup import ItemFilter
from tests.support.people import NOW


def answered(db, words, *, limit=10, may_read=lambda group: True, withheld=None):
    matcher = MatcherFactory(lambda: withheld or {}).for_subset(
        db, Catalogue().readable_subset(db, may_read), no_text
    )
    wanted = ItemFilter(now=NOW)
    return matcher.match(matcher.parse_query(words, wanted, limit, as_typed=False), wanted, limit).hits[
        :limit
    ]
