"""Old spellings of released names, which other programs may still import.

A module that has such names ends with `add_aliases(globals())`. mypy does not see the aliases, so pkn's own
code cannot use them.
"""

from __future__ import annotations

from typing import Any

ALIASES: dict[str, dict[str, str]] = {
    "pkn_client.calls": {"quoted": "quote_reference"},
    "pkn_client.process": {"daemon_process": "find_daemon_pid"},
    "pkn_client.transport": {"error_of": "parse_error"},
    "pkn_protocol.channel.handshake": {"LEAST_VERSION": "MIN_VERSION"},
    "pkn_protocol.channel.messages": {
        "MOST_ANNOUNCED": "MAX_ANNOUNCED_IDS",
        "MOST_ANNOUNCED_AUTHORS": "MAX_ANNOUNCED_AUTHORS",
        "MOST_COLLEAGUES": "MAX_COLLEAGUES",
        "MOST_DATA_BYTES": "MAX_DATA_BYTES",
        "MOST_FETCHED": "MAX_FETCHED_RECORDS",
        "MOST_GUESTS": "MAX_GUESTS",
        "MOST_HAVE": "MAX_IDS_PER_REQUEST",
        "MOST_HITS": "MAX_HITS",
        "MOST_HOPS": "MAX_HOPS",
        "MOST_LISTENERS": "MAX_LISTENERS",
        "MOST_PARTS": "MAX_PARTS",
        "MOST_PERIODS": "MAX_PERIODS",
        "MOST_PRESENT": "MAX_PRESENT_CONTACTS",
        "MOST_PROOFS": "MAX_PROOFS",
        "MOST_RECORD_BYTES": "MAX_RECORD_BYTES",
        "MOST_SEEN": "MAX_SEEN_DEVICES",
        "MOST_SOUGHT": "MAX_LOOKUP_HASHES",
        "MOST_TERMS": "MAX_TERMS",
        "MOST_WAIT_MS": "MAX_WAIT_MS",
        "MOST_WANTED": "MAX_WANTED_AUTHORS",
    },
    "pkn_protocol.control.bookmarks": {"MOST_BOOKMARKS": "MAX_BOOKMARKS"},
    "pkn_protocol.control.discovering": {"MOST_EXPERTS": "MAX_EXPERTS", "MOST_RELATED": "MAX_RELATED"},
    "pkn_protocol.control.feeds": {"MOST_ITEMS": "MAX_ITEMS"},
    "pkn_protocol.control.folders": {"MOST_FOLDERS": "MAX_FOLDERS", "MOST_REST_S": "MAX_REST_S"},
    "pkn_protocol.control.items": {
        "MOST_COPIED_BYTES": "MAX_COPIED_BYTES",
        "MOST_PAGES": "MAX_PAGES",
        "MOST_RATINGS_BY": "MAX_RATINGS_BY",
        "MOST_WAIT_MS": "MAX_WAIT_MS",
    },
    "pkn_protocol.control.news": {
        "MOST_LINES": "MAX_LINES",
        "MOST_WATCHED": "MAX_WATCHED",
        "MOST_WATCHES": "MAX_WATCHES",
    },
    "pkn_protocol.control.query": {
        "MOST_FOUND_COMMENTS": "MAX_FOUND_COMMENTS",
        "MOST_HITS": "MAX_HITS",
        "MOST_TIMEOUT_MS": "MAX_TIMEOUT_MS",
        "MOST_VARIANTS": "MAX_VARIANTS",
    },
    "pkn_protocol.control.steps": {"NoticeCode.marks": "matches"},
    "pkn_protocol.control.threads": {"MOST_VOUCHED": "MAX_VOUCHED"},
    "pkn_protocol.gossip.announcements": {"Parcels.told": "lazy_recipients"},
    "pkn_protocol.gossip.neighbourhood": {"MOST_STRETCH": "MAX_STRETCH"},
    "pkn_protocol.gossip.spreading": {"MOST_CHARGED": "MAX_CHARGED"},
    "pkn_protocol.invitations.invitation": {
        "LEAST_BYTES": "MIN_BYTES",
        "MOST_ADDRESSES": "MAX_ADDRESSES",
        "MOST_BYTES": "MAX_BYTES",
        "MOST_INTRODUCERS": "MAX_INTRODUCERS",
    },
    "pkn_protocol.invitations.text": {"MOST_READ": "MAX_READ"},
    "pkn_protocol.reach.hashes": {"sought_hash": "lookup_hash"},
    "pkn_protocol.reconciliation.compare": {"MOST_LISTED_IDS": "MAX_LISTED_IDS"},
    "pkn_protocol.reconciliation.pace": {
        "LEAST_FIRST_SYMBOLS": "MIN_FIRST_SYMBOLS",
        "MOST_ASKS": "MAX_REQUESTS_PER_SET",
    },
    "pkn_protocol.reconciliation.rateless": {
        "MOST_PEELINGS": "MAX_PEELING_ROUNDS",
        "Encoder.made": "symbol_counts",
    },
    "pkn_protocol.reconciliation.rows": {"MOST_COMPARED_ROWS": "MAX_COMPARED_ROWS"},
    "pkn_protocol.reconciliation.sums": {"MOST_AHEAD_MS": "MAX_AHEAD_MS"},
    "pkn_protocol.reconciliation.symbols": {"MOST_SYMBOLS": "MAX_SYMBOLS"},
    "pkn_protocol.records.cbor": {"MOST_LEVELS": "MAX_NESTING_DEPTH"},
    "pkn_protocol.records.circles": {"LEAST_BOXES": "MIN_GRANT_BOXES"},
    "pkn_protocol.records.membership": {"MOST_MEMBERS": "MAX_MEMBERS"},
    "pkn_protocol.records.paths": {"MOST_LEVELS": "MAX_FOLDER_DEPTH"},
    "pkn_protocol.records.recovery": {
        "LEAST_BYTES": "MIN_CONTENT_BYTES",
        "MOST_BYTES": "MAX_CONTENT_BYTES",
        "MOST_PARTS": "MAX_PARTS",
        "MOST_READERS": "MAX_READERS",
    },
    "pkn_protocol.records.relayed": {
        "MOST_CARRIED": "MAX_CARRIED_RECORDS",
        "SAID_KINDS": "ABOUT_OR_RELAYED_KINDS",
    },
    "pkn_protocol.records.rosters": {"MOST_EPOCHS": "MAX_EPOCHS"},
    "pkn_protocol.search.budget": {
        "MOST_BYTES": "MAX_BYTES",
        "MOST_HOPS": "MAX_HOPS",
        "MOST_NODES": "MAX_NODES",
    },
    "pkn_protocol.search.comments": {
        "LEAST_SHARE": "MIN_COMMENT_SHARE",
        "MOST_BROUGHT_UP": "MAX_ITEMS_FROM_COMMENTS",
    },
    "pkn_protocol.search.experts": {"LEAST_SHARE": "MIN_SHARE_OF_BEST"},
    "pkn_protocol.search.fanout": {"MOST_PARTS": "MAX_ANSWER_PARTS"},
    "pkn_protocol.search.meaning": {"LEAST_COSINE": "MIN_COSINE", "MOST_KEYWORDS": "MAX_KEYWORDS"},
    "pkn_protocol.search.names": {"MOST_WORDS": "MAX_QUERY_WORDS", "WEIGHTS": "NAME_WEIGHTS"},
    "pkn_protocol.search.news": {"Told": "NewsDigest"},
    "pkn_protocol.search.patience": {"LEAST_PATIENCE_MS": "MIN_TIMEOUT_MS"},
    "pkn_protocol.search.query": {
        "MOST_CHARS": "MAX_QUERY_CHARS",
        "MOST_SENT_CHARS": "MAX_SENT_CHARS",
        "MOST_SENT_TERMS": "MAX_SENT_TERMS",
        "MOST_TERMS": "MAX_QUERY_TERMS",
    },
    "pkn_protocol.search.related": {"MOST_TELLING": "MAX_DISTINCTIVE_STEMS"},
    "pkn_protocol.search.spelling": {
        "LEAST_CHARS": "MIN_WORD_CHARS",
        "MOST_CHARS": "MAX_WORD_CHARS",
        "slips": "typo_variants",
        "stems_of_slips": "stems_of_typo_variants",
    },
    "pkn_protocol.search.variants": {"LEAST_STEMS": "MIN_COMPARED_STEMS"},
    "pkn_protocol.sync.agreement": {
        "MOST_INSTANTS": "MAX_CACHED_INSTANTS",
        "MOST_REFUSED": "MAX_REFUSED_RECORDS",
        "Agreement.number": "want_number",
        "Agreement.peer": "peer_want",
        "Agreement.proven": "proven_scopes",
    },
    "pkn_protocol.sync.arrivals": {
        "MOST_BATCHES": "MAX_BATCHES",
        "MOST_ORPHANS": "MAX_ORPHANS",
        "MOST_STRAYS": "MAX_ORPHAN_IDS",
        "Arrivals.count": "unstored_count",
    },
    "pkn_protocol.sync.comparisons": {
        "LEAST_INTERVAL_MS": "MIN_INTERVAL_MS",
        "MOST_AT_DISTANCE_MS": "MAX_INSTANT_SKEW_MS",
        "MOST_HELD": "MAX_QUEUED_MESSAGES",
        "Comparisons.is_owed": "is_pending",
    },
    "pkn_protocol.sync.download": {
        "MOST_FRUITLESS": "MAX_BACKOFF_DOUBLINGS",
        "MOST_NOT_STORED_MS": "MAX_STORE_RETRY_MS",
        "MOST_UNSTORED": "MAX_UNSTORED_RECORDS",
        "Download.records": "received_count",
    },
    "pkn_protocol.sync.facts": {"Meeting": "ConnectionInfo"},
    "pkn_protocol.sync.fetch_queue": {
        "MOST_ASKED": "MAX_GRAFTED_RECORDS",
        "MOST_COME": "MAX_RECENT_RECORDS",
        "MOST_REQUESTS": "MAX_CONCURRENT_FETCHES",
        "FetchQueue.came": "received_since_comparison",
        "FetchQueue.passed_over": "left_to_other_peer",
        "FetchQueue.was_asked": "left_to_graft",
    },
    "pkn_protocol.sync.kept_root": {"MOST_LATE_CHANGES": "MAX_BUFFERED_CHANGES"},
    "pkn_protocol.sync.session": {
        "MOST_ASKED": "MAX_PENDING_JOBS",
        "Session.joined": "has_joined",
        "Session.out": "outbox",
        "Session.pushed": "new_pushes",
    },
    "pkn_protocol.sync.spreading": {"How": "ArrivalMode"},
    "pkn_protocol.sync.upload": {"Upload.records": "sent_count"},
    "pkn_protocol.sync.wants": {"MOST_AUTHORS": "MAX_AUTHORS"},
    "pkn_protocol.teams.log": {
        "MOST_BROUGHT": "MAX_PLAIN_PER_SENDER",
        "MOST_CHANGES": "MAX_CHANGES",
        "MOST_GUESTS": "MAX_LINK_GUESTS",
        "MOST_NAMED": "MAX_SUMMARY_IDS",
        "MOST_PEOPLE": "MAX_PEOPLE",
        "MOST_PLAIN": "MAX_PLAIN_CHANGES",
    },
    "pkn_protocol.teams.team": {"MOST_RETURNS": "MAX_RETURNS"},
    "pkn_protocol.text.ancestry": {"MOST_BASES": "MAX_BASES"},
    "pkn_protocol.text.forms": {"TOLD_APART": "AMBIGUOUS_WORDS"},
    "pkn_protocol.text.matching": {"MOST_STEPS": "MAX_STEPS"},
    "pkn_protocol.text.normal": {"MOST_MARKS": "MAX_COMBINING_MARKS"},
    "pkn_protocol.text.sketch": {
        "LEAST_COUNT": "MIN_COUNT",
        "MOST_BYTES": "MAX_BYTES",
        "MOST_STEMS": "MAX_STEMS",
    },
    "pkn_protocol.text.sketch_making": {"MOST_TOGETHER": "MAX_BATCH_STEMS"},
    "pkn_protocol.text.sketches": {"MOST_TOGETHER": "MAX_BATCH_SKETCHES"},
    "pkn_protocol.text.telltales": {"told_language": "guess_by_telltale_words"},
    "pkn_protocol.text.vocabulary": {"LEAST_CHARS": "MIN_WORD_CHARS", "MOST_CHARS": "MAX_WORD_CHARS"},
    "pkn_protocol.trust.quotas": {"LEAST_CAP_BYTES": "MIN_CAP_BYTES"},
}
"""The current name of each old one, by module. `Class.name` is a method or an attribute."""


def add_aliases(namespace: dict[str, Any]) -> None:
    """Define the old names of the module whose global variables are `namespace`."""
    for old_name, current_name in ALIASES[namespace["__name__"]].items():
        class_name, _, member = old_name.rpartition(".")
        if class_name:
            setattr(namespace[class_name], member, _member_alias(namespace[class_name], current_name))
        else:
            namespace[old_name] = namespace[current_name]


def _member_alias(owner: type, name: str) -> object:
    """Return the class's method of this name, or else a property for the attribute of its instances."""
    if hasattr(owner, name):
        return getattr(owner, name)
    return property(lambda self: getattr(self, name), lambda self, value: setattr(self, name, value))
