"""Notification of changes by topic. Loops subscribe to topics, so no writer has to know who waits."""

import asyncio
import sqlite3
from collections import Counter, deque
from collections.abc import Awaitable, Callable
from enum import IntEnum, auto
from weakref import WeakSet

from pkn_protocol.caches import clear_text_caches
from pkn_protocol.records.model import ITEM_KINDS
from pknd.base.wakeup import Wakeup
from pknd.storage.store.records.items.own_trash import IS_RESTORATION
from pknd.storage.store.settings import (
    CIRCLE_CHOICE,
    DEVICE_NAME,
    DEVICE_SQL,
    FORGOTTEN_CHANGE,
    GIVES_FRIENDS_TO_TEAM,
    KEEPS_PAST,
    OWNER_SQL,
    SENDS_QUERIES_TO_TEAM,
    SHARED_WATCH,
    SKIPPED_QUESTION,
    WORDS_FACT,
)


class Topic(IntEnum):
    """A kind of change that background loops can wait for."""

    COMMITS = auto()
    """Any commit."""
    ITEMS = auto()
    """A new version of any item."""
    OWN_ITEMS = auto()
    """A new version that the user wrote, on any device."""
    OTHER_DEVICES_ITEMS = auto()
    """A new item or a deletion that the user wrote on another device, or a drop in a named circle."""
    REMARKS = auto()
    """A new record that is no item, such as a comment or a retraction."""
    CIRCLE_RECORDS = auto()
    """A new record of any kind in a named circle."""
    STATES = auto()
    """The state of any item has changed, such as its title or folder."""
    RENAMINGS = auto()
    """A folder was renamed."""
    OWN_TRASH = auto()
    """An item outside teams has gone into the trash."""
    RESTORATIONS = auto()
    """A record may have left the past, as when its item is back from the trash."""
    REMOVALS = auto()
    """A record was deleted."""
    ERASURES = auto()
    """Text was deleted. All caches that may hold users' texts are emptied before any waiter is woken."""
    MISSING_CONTENTS = auto()
    FLOORS = auto()
    """A floor was set or removed. A floor is the point below which an author's records are not kept."""
    ARRIVALS = auto()
    """An item or comment that may be news."""
    UNMATCHED = auto()
    """A document waits for the searches that keep looking, or a lead's document for the saved ones."""
    NEWS = auto()
    UNINDEXED = auto()
    """A text or comment that the index has yet to read."""
    UNEMBEDDED = auto()
    """A document waits for its embedding vectors, which search by meaning needs."""
    FILE_USES = auto()
    """The first link to a scan or recording may have appeared, or the last link may have gone."""
    UNDELIVERED = auto()
    """The user has written a record whose receipt no peer has confirmed yet."""
    RECEIPTS = auto()
    MARKS = auto()
    """A peer's device is known to have more of the user's records or keys."""
    FEEDS = auto()
    RESCUED = auto()
    """There may be work for the service that saves the user's own erased text as a private copy.

    Either erased text waits to be saved, or a new private item may duplicate a copy that was already saved.
    """
    NOTICES = auto()
    """Another machine has moved an item that was edited on this machine."""
    ANCESTRY_DUE = auto()
    """An item may need an ancestry record, a record that names what is past."""
    MERGE_DUE = auto()
    """An item outside teams has several present versions, and one of them is new."""
    DRAFTS = auto()
    """A draft was created or deleted, or an erasure has removed text from a draft."""
    CONVERSATIONS = auto()
    """A record in the conversation about a question may have been added or deleted.

    `ChangeNotifier.conversation_items` has the id of the affected item.
    """
    OWN_STATE = auto()
    """A change in the state that the user's devices share: trust, keys, names or addresses."""
    INVITATIONS = auto()
    """An invitation was made, accepted, used, ended or removed."""
    STALE_LINKS = auto()
    """A followed note mentions a name that has come, gone or moved, or it has left the trash."""

    # No table backs the following topics. The service that owns each one calls `notify`.
    PEOPLE = auto()
    """The view of people and circles was read again."""
    SETTINGS = auto()
    CONNECTIONS = auto()
    """A peer has connected."""
    CLOCKS = auto()
    """A connected peer has reported the time on its clock."""
    WRITING = auto()
    """A person has opened or closed the editor of a circle's page."""
    EMBEDDED = auto()
    """The embedding model has computed the vectors of all documents."""
    PORT = auto()
    """The router has opened or closed the port."""
    ONGOING_SEARCHES = auto()
    """A search has begun to keep looking."""
    LATE_RESULTS = auto()
    """A search that keeps looking has stored a result."""
    ROOM = auto()
    """The volume may have room again for contents that did not fit."""
    BACKUPS = auto()
    """A backup has begun, ended or been downloaded."""
    SYNC = auto()
    """Synchronisation with peers has made progress, and may now be complete."""


_RECORD_TAKES_EFFECT_TRIGGERS = ("INSERT ON record", "UPDATE OF understood ON record")
"""The SQL trigger events at which a record takes effect.

Most records take effect when they are inserted. A pending record, which waits for an admin to accept it,
takes effect by a later update.
"""
_IS_ITEM_SQL = f"new.kind IN {tuple(sorted(ITEM_KINDS))}"
_IS_NEAR_AUTHOR_SQL = "new.author IN (SELECT author FROM near)"
_TRIGGER_EVENTS_BY_TOPIC: dict[Topic, tuple[str, ...]] = {
    Topic.ITEMS: tuple(f"{event} WHEN {_IS_ITEM_SQL}" for event in _RECORD_TAKES_EFFECT_TRIGGERS),
    Topic.OWN_ITEMS: tuple(
        f"{event} WHEN {_IS_ITEM_SQL} AND new.author = {OWNER_SQL}" for event in _RECORD_TAKES_EFFECT_TRIGGERS
    ),
    Topic.OTHER_DEVICES_ITEMS: (
        f"INSERT ON record WHEN (new.item = new.id OR new.is_deletion) AND new.author = {OWNER_SQL}"
        f" AND new.signer <> {DEVICE_SQL} OR new.kind = 'drop' AND instr(new.audience, '/')",
    ),
    Topic.REMARKS: tuple(
        f"{event} WHEN NOT (new.kind = 'sealed' OR {_IS_ITEM_SQL})" for event in _RECORD_TAKES_EFFECT_TRIGGERS
    ),
    Topic.CIRCLE_RECORDS: tuple(
        f"{event} WHEN instr(new.audience, '/')" for event in _RECORD_TAKES_EFFECT_TRIGGERS
    ),
    Topic.STATES: ("INSERT ON item_state", "UPDATE ON item_state", "INSERT ON retracted", "INSERT ON moved"),
    Topic.RENAMINGS: ("INSERT ON folder_setting WHEN new.title IS NULL AND new.rank IS NULL",),
    Topic.OWN_TRASH: ("INSERT ON item_state WHEN new.trashed NOT NULL AND new.circle IS NULL",),
    Topic.RESTORATIONS: (
        "UPDATE OF past ON record WHEN old.past AND NOT new.past",
        f"INSERT ON record WHEN {IS_RESTORATION.format('new')}",
    ),
    Topic.REMOVALS: ("DELETE ON record",),
    Topic.ERASURES: ("DELETE ON record WHEN old.item NOT NULL", "INSERT ON erasure WHEN new.cid = x''"),
    Topic.MISSING_CONTENTS: ("INSERT ON missed",),
    Topic.FLOORS: ("INSERT ON floor", "DELETE ON floor"),
    Topic.ARRIVALS: ("INSERT ON arrival",),
    Topic.UNMATCHED: ("INSERT ON unmatched_document",),
    Topic.NEWS: (
        "INSERT ON news",
        "INSERT ON watch_match",
        "INSERT ON ongoing_news",
        "UPDATE OF fate ON source WHEN new.gone",
    ),
    Topic.STALE_LINKS: ("UPDATE OF link_state ON source WHEN new.link_state IN ('stale', 'restored')",),
    Topic.UNINDEXED: ("INSERT ON unread_document", "UPDATE ON unread_document", "INSERT ON unread_comment"),
    Topic.UNEMBEDDED: ("INSERT ON unembedded_document", "UPDATE ON unembedded_document"),
    Topic.FILE_USES: ("INSERT ON file_use", "UPDATE ON file_use"),
    Topic.RESCUED: (
        "INSERT ON kept_record",
        "UPDATE ON kept_record",
        "INSERT ON late_version",
        "INSERT ON record WHEN new.audience = 'private' AND new.item = new.id"
        " AND EXISTS (SELECT 1 FROM kept_copy)",
    ),
    Topic.NOTICES: ("INSERT ON unchecked_notice",),
    Topic.ANCESTRY_DUE: ("INSERT ON unbridged_item",),
    Topic.MERGE_DUE: (
        "INSERT ON unjoined_item",
        "INSERT ON record WHEN new.item IN (SELECT item FROM unjoined_item)",
    ),
    Topic.DRAFTS: (
        "INSERT ON private_draft",
        "DELETE ON private_draft",
        "INSERT ON live_draft",
        "UPDATE ON private_draft WHEN new.stamp GLOB 'cleaned.*'",
    ),
    Topic.UNDELIVERED: ("INSERT ON undelivered",),
    Topic.RECEIPTS: (
        "UPDATE ON undelivered",
        "DELETE ON undelivered",
        "INSERT ON left_record",
        "DELETE ON left_record",
    ),
    Topic.MARKS: ("INSERT ON sync_mark", "INSERT ON record_receipt", "INSERT ON key_receipt"),
    Topic.FEEDS: (
        "INSERT ON feed",
        "INSERT ON feed_twin",
        "INSERT ON record WHEN new.audience = 'private' AND new.item IN (SELECT twin FROM feed_twin)",
    ),
    Topic.CONVERSATIONS: ("INSERT ON touched",),
    Topic.INVITATIONS: tuple(f"{event} ON invitation" for event in ("INSERT", "UPDATE", "DELETE")),
    Topic.OWN_STATE: (
        *(f"{event} ON {table}" for event in ("INSERT", "UPDATE", "DELETE") for table in ("person", "watch")),
        "INSERT ON feed",
        "DELETE ON feed",
        "UPDATE ON feed WHEN (new.url, new.title, new.tags, new.every)"
        " IS NOT (old.url, old.title, old.tags, old.every)",
        "INSERT ON epoch",
        "INSERT ON device_retraction",
        f"INSERT ON circle_member WHEN new.person = {OWNER_SQL}",
        *(
            f"INSERT ON setting WHEN new.key GLOB '{family}*'"
            for family in (
                SENDS_QUERIES_TO_TEAM.key,
                GIVES_FRIENDS_TO_TEAM.key,
                CIRCLE_CHOICE.key,
                DEVICE_NAME.key,
                FORGOTTEN_CHANGE.key,
                KEEPS_PAST.key,
                SKIPPED_QUESTION.key,
                SHARED_WATCH.key,
                WORDS_FACT.key,
            )
        ),
        f"DELETE ON setting WHEN old.key GLOB '{SHARED_WATCH.key}*' OR old.key GLOB "
        f"'{SKIPPED_QUESTION.key}*'",
        f"INSERT ON peer WHEN {_IS_NEAR_AUTHOR_SQL}",
        f"UPDATE ON peer WHEN new.addresses <> old.addresses AND {_IS_NEAR_AUTHOR_SQL}",
    ),
}
"""The SQL trigger events of each topic.

A trigger sets its topic's flag inside the transaction, so a rollback also resets the flag.
"""
_MISSING_CONTENT_EVENTS = (
    "INSERT ON payload WHEN NOT new.complete",
    "UPDATE OF complete ON payload WHEN NOT new.complete",
    "UPDATE OF head, shown ON record WHEN new.head AND new.shown AND NOT (old.head AND old.shown)"
    " AND (SELECT NOT complete FROM payload WHERE record = new.rowid)",
)
"""The SQL trigger events after which a record's content may need fetching.

A row of `payload` has the same rowid as its record, so `new.rowid` names the record in each of these events.
"""
_IN_CONVERSATION_SQL = (
    "{0}.item NOT NULL AND ({0}.kind IN ('question', 'comment', 'retraction', 'drop', 'place')"
    " OR ({0}.kind IN ('note', 'file') AND {0}.audience IS NOT 'private'"
    " AND ({0}.is_derived OR ({0}.audience GLOB 'did:*' AND NOT instr({0}.audience, '/')))))"
)
_CONVERSATION_EVENTS = {
    **{
        f"{event} WHEN {_IN_CONVERSATION_SQL.format('new')}": "new.item"
        for event in _RECORD_TAKES_EFFECT_TRIGGERS
    },
    f"DELETE ON record WHEN {_IN_CONVERSATION_SQL.format('old')}": "old.item",
    "INSERT ON moved": "new.old",
}
"""The SQL trigger events that may change a conversation (a question with its answers and comments).

Each event maps to the SQL expression for the id of the affected item.
"""
MAX_CONVERSATION_ITEMS = 4096
"""Maximum length of the queue `ChangeNotifier.conversation_items`.

A consumer that finds the queue full must assume that it has missed some items.
"""
RECLEAR_CACHES_SECONDS = 60.0
"""Delay after an erasure until the caches of text are emptied a second time.

A task may have read a text just before the erasure, and put it into a cache just afterwards.
"""


class ChangeNotifier:
    """Notifier that wakes the subscribers of each topic when a store changes.

    `collect` runs in the writer's thread, and all else in the event loop.
    """

    def __init__(self, connection: sqlite3.Connection) -> None:
        self._connection = connection
        self._unannounced_topics: deque[Topic] = deque()
        self._change_counts_by_topic: Counter[Topic] = Counter()
        self._wakeups: dict[Topic, WeakSet[Wakeup]] = {topic: WeakSet() for topic in Topic}
        self._cache_clear_timer: asyncio.TimerHandle | None = None
        self.missing_content_rows: deque[int] = deque()
        """Queue of the rowids of the records that caused `Topic.MISSING_CONTENTS`.

        The service that fetches contents empties this queue.
        """
        connection.execute("CREATE TEMP TABLE missed (record INTEGER)")
        for number, event in enumerate(_MISSING_CONTENT_EVENTS):
            connection.execute(
                f"CREATE TEMP TRIGGER missed_{number} AFTER {event}"  # noqa: S608
                " BEGIN INSERT INTO missed VALUES (new.rowid); END"
            )
        self.conversation_items: deque[bytes] = deque(maxlen=MAX_CONVERSATION_ITEMS)
        """Queue of the item ids that caused `Topic.CONVERSATIONS`.

        The relay, the service that forwards questions and their answers, empties this queue.
        """
        connection.execute("CREATE TEMP TABLE touched (item BLOB)")
        for number, (event, item) in enumerate(_CONVERSATION_EVENTS.items()):
            connection.execute(
                f"CREATE TEMP TRIGGER touched_{number} AFTER {event}"  # noqa: S608
                f" BEGIN INSERT INTO touched VALUES ({item}); END"
            )
        connection.execute("CREATE TEMP TABLE topic (number INTEGER PRIMARY KEY, is_changed)")
        for topic, events in _TRIGGER_EVENTS_BY_TOPIC.items():
            connection.execute("INSERT INTO topic VALUES (?, 0)", (topic,))
            for number, event in enumerate(events):
                connection.execute(
                    f"CREATE TEMP TRIGGER topic_{topic}_{number} AFTER {event} BEGIN"  # noqa: S608
                    f" UPDATE topic SET is_changed = 1 WHERE number = {topic} AND NOT is_changed; END"
                )

    def wakeup(self, *topics: Topic) -> Wakeup:
        """Return a `Wakeup` that is set whenever one of the topics changes.

        The subscription lasts only as long as the caller keeps a reference to the `Wakeup`.
        """
        wakeup = Wakeup()
        for topic in topics:
            self._wakeups[topic].add(wakeup)
        return wakeup

    def count(self, *topics: Topic) -> int:
        """Count the changes of these topics since the store was opened."""
        return sum(self._change_counts_by_topic[topic] for topic in topics)

    def notify(self, topic: Topic) -> None:
        """Wake the subscribers of a topic. For `Topic.ERASURES`, first empty all caches of users' texts."""
        if topic is Topic.ERASURES:
            clear_text_caches()
            self.cancel_timer()
            self._cache_clear_timer = asyncio.get_running_loop().call_later(
                RECLEAR_CACHES_SECONDS, clear_text_caches
            )
        self._change_counts_by_topic[topic] += 1
        for wakeup in self._wakeups[topic]:
            wakeup.set()

    def cancel_timer(self) -> None:
        if self._cache_clear_timer is not None:
            self._cache_clear_timer.cancel()

    async def wait_until(
        self,
        condition: Callable[[], Awaitable[bool] | bool],
        *topics: Topic,
        seconds: float,
        gather: float = 0,
    ) -> bool:
        """Wait up to `seconds` for a condition. Return whether the condition became true in time.

        The condition is tested at once, and again after each change of the topics. `gather` is a delay
        between a change and the test, so that a burst of changes causes only one test.
        """
        wakeup = self.wakeup(*topics)
        loop = asyncio.get_running_loop()
        deadline = loop.time() + seconds
        while not (answer if isinstance(answer := condition(), bool) else await answer):
            if loop.time() >= deadline:
                return False
            await wakeup.wait(deadline - loop.time(), debounce=gather)
        return True

    def collect(self, *, is_commit: bool) -> None:
        """Read and reset the flags that the triggers set during the writes that have just ended."""
        self.missing_content_rows.extend(
            [row for (row,) in self._connection.execute("DELETE FROM missed RETURNING record")]
        )
        rows = self._connection.execute("UPDATE topic SET is_changed = 0 WHERE is_changed RETURNING number")
        topics = [Topic(number) for (number,) in rows]
        if Topic.CONVERSATIONS in topics:
            touched_item_rows = self._connection.execute("DELETE FROM touched RETURNING item")
            self.conversation_items.extend({item for (item,) in touched_item_rows})
        self._unannounced_topics.extend(topics + [Topic.COMMITS] * is_commit)

    def announce(self) -> None:
        """Notify the subscribers of the changes that `collect` has found.

        This runs before the writes that made the changes return to their callers.
        """
        while self._unannounced_topics:
            self.notify(self._unannounced_topics.popleft())
