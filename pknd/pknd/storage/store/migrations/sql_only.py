"""Statements of the migrations that need no code. `schema.py` gives their names and their order."""

IMPORTS = (
    # content: a digest that identifies a renamed file. names: a JSON list of aliases and titles for links.
    # Both are NULL until the next import.
    "ALTER TABLE source ADD COLUMN content BLOB",
    "ALTER TABLE source ADD COLUMN names TEXT",
    "CREATE INDEX source_content ON source(content) WHERE content IS NOT NULL",
    "CREATE INDEX source_item ON source(item)",
    # Recent imports that added items. paths: a JSON list of their arguments.
    """CREATE TABLE import_run (
        number INTEGER PRIMARY KEY AUTOINCREMENT, began INTEGER NOT NULL, paths TEXT NOT NULL
    )""",
    """CREATE TABLE import_item (
        run INTEGER NOT NULL REFERENCES import_run(number) ON DELETE CASCADE, item BLOB NOT NULL,
        PRIMARY KEY (run, item)
    ) WITHOUT ROWID""",
)
"""The history of imports."""

PEOPLE = (
    # At most one row. began: when the loss was noticed. applied: the time of the recovered state.
    "CREATE TABLE recovery (one INTEGER PRIMARY KEY CHECK (one = 1), began INTEGER NOT NULL,"
    " applied INTEGER NOT NULL DEFAULT 0)",
)
"""The mark of a new or restored database whose friends have more records."""

_COMMENT_GONE = """BEGIN
        INSERT OR IGNORE INTO forgotten_document (doc)
            SELECT old.rowid WHERE NOT EXISTS (SELECT 1 FROM unread_comment WHERE record = old.rowid);
        DELETE FROM unread_comment WHERE record = old.rowid;
    END"""
COMMENT_WORDS = (
    # Shown comments whose words are not in the index yet.
    "CREATE TABLE unread_comment (record INTEGER PRIMARY KEY)",
    "INSERT INTO unread_comment SELECT rowid FROM record WHERE kind = 'comment' AND shown",
    # Triggers keep the code that shows comments independent of the index.
    """CREATE TRIGGER comment_came AFTER UPDATE OF shown ON record
        WHEN new.kind = 'comment' AND new.shown AND NOT old.shown
    BEGIN INSERT OR IGNORE INTO unread_comment (record) VALUES (new.rowid); END""",
    f"""CREATE TRIGGER comment_was_hidden AFTER UPDATE OF shown ON record
        WHEN new.kind = 'comment' AND old.shown AND NOT new.shown {_COMMENT_GONE}""",
    f"""CREATE TRIGGER comment_went AFTER DELETE ON record
        WHEN old.kind = 'comment' AND old.shown {_COMMENT_GONE}""",
)
"""Comments in the search index. All are marked as unread, for the background reader."""

INVITATIONS = (
    # text: as sent, with the secret. own: made here. petname: the user's name for the other person. person,
    # name, joined: that person, their claimed name, and the time of joining. ended: why a received invitation
    # was given up. proved: its secret was sent to the inviter.
    """CREATE TABLE invitation (
            number INTEGER PRIMARY KEY AUTOINCREMENT, text TEXT NOT NULL UNIQUE, own INTEGER NOT NULL,
            made INTEGER NOT NULL, petname TEXT, person BLOB, name TEXT, joined INTEGER, ended TEXT,
            proved INTEGER NOT NULL DEFAULT 0
        )""",
)
"""Invitations, both sent and received."""

FEEDS = (
    # site: its home page. tags: a JSON list for all entries. due: the next refresh, NULL if the feed ended.
    # not_before: the earliest next request. problem: the last attempt's error.
    """CREATE TABLE feed (
        number INTEGER PRIMARY KEY AUTOINCREMENT, url TEXT NOT NULL UNIQUE, title TEXT NOT NULL,
        site TEXT NOT NULL DEFAULT '', tags TEXT NOT NULL DEFAULT '[]', every INTEGER, etag TEXT,
        modified TEXT, added INTEGER NOT NULL, looked INTEGER, due INTEGER,
        not_before INTEGER NOT NULL DEFAULT 0, failures INTEGER NOT NULL DEFAULT 0, problem TEXT
    )""",
    # guid, address, digest: digests of the entry's id, URL and whole content. record, written: the resulting
    # version and its time. listed: the feed still has it.
    """CREATE TABLE feed_entry (
        feed INTEGER NOT NULL REFERENCES feed(number) ON DELETE CASCADE, guid BLOB NOT NULL, address BLOB,
        digest BLOB NOT NULL, item BLOB NOT NULL, record BLOB NOT NULL, written INTEGER NOT NULL,
        expires INTEGER, listed INTEGER NOT NULL DEFAULT 1, PRIMARY KEY (feed, guid)
    ) WITHOUT ROWID""",
    "CREATE INDEX feed_entry_item ON feed_entry(item)",
    "CREATE INDEX feed_entry_address ON feed_entry(address) WHERE address IS NOT NULL",
    # Media of entries. size: as the feed claims.
    """CREATE TABLE enclosure (
        item BLOB NOT NULL, position INTEGER NOT NULL, url TEXT NOT NULL, type TEXT NOT NULL,
        size INTEGER NOT NULL, PRIMARY KEY (item, position)
    ) WITHOUT ROWID""",
)
"""Feeds that the user follows."""

FOLDERS = (
    # audience: the user's choice. usual: the default for files without one. mount: it was a mount point, so
    # it counts as missing while unmounted.
    """CREATE TABLE followed_folder (
        number INTEGER PRIMARY KEY AUTOINCREMENT, path BLOB NOT NULL UNIQUE, audience TEXT,
        usual TEXT NOT NULL, rest REAL NOT NULL, mount INTEGER NOT NULL
    )""",
    # Files that were imported or left out, each as a hash of its path and state.
    """CREATE TABLE followed_file (
        folder INTEGER NOT NULL REFERENCES followed_folder(number) ON DELETE CASCADE, stamp BLOB NOT NULL,
        PRIMARY KEY (folder, stamp)
    ) WITHOUT ROWID""",
)
"""Followed folders."""

SERVED_FEEDS = (
    """CREATE TABLE served_feed (
    number INTEGER PRIMARY KEY AUTOINCREMENT, secret TEXT NOT NULL UNIQUE, choice TEXT NOT NULL UNIQUE,
    made INTEGER NOT NULL
)""",
)
"""The user's own feeds that are served. `choice` says in JSON which items."""

REMOVED_DEVICES = (
    # parts: NULL if its list is invalid. renewed: when the user's circles got new keys, or 0.
    """CREATE TABLE device_retraction (
        record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE, author BLOB NOT NULL,
        device BLOB NOT NULL, time INTEGER NOT NULL, parts INTEGER, renewed INTEGER NOT NULL DEFAULT 0
    )""",
    "CREATE INDEX device_retraction_device ON device_retraction(author, device, time, parts)",
    """CREATE TABLE remaining_record (
        id BLOB NOT NULL, retraction INTEGER NOT NULL REFERENCES record(rowid) ON DELETE CASCADE,
        PRIMARY KEY (id, retraction)
    ) WITHOUT ROWID""",
    "CREATE INDEX remaining_record_retraction ON remaining_record(retraction)",
    "CREATE INDEX retracted_record_retraction ON retracted_record(retraction)",
    # The user's records that their signing device retracted, perhaps in a thief's hands.
    """CREATE TABLE erased_record (
        id BLOB PRIMARY KEY, retraction BLOB NOT NULL, time INTEGER NOT NULL, received INTEGER NOT NULL
    ) WITHOUT ROWID""",
)
"""Removed devices. Retractions that an earlier release kept take effect when the daemon starts."""

OWN_SETTINGS = (
    # block: a key's last `setting` record. seen: the local value at the last check. received: when it came
    # from another device.
    "CREATE TABLE own_setting (key TEXT PRIMARY KEY, block BLOB NOT NULL, seen BLOB NOT NULL,"
    " received INTEGER) WITHOUT ROWID",
)
"""The state that the user's devices share."""

LARGE_HOMES = (
    # Without the time SQLite prefers `record_author` for a person's newest profile or grant, and reads all
    # their records. The last two columns let it count items without reading any.
    "DROP INDEX record_kind",
    "CREATE INDEX record_kind ON record(kind, author, time, head, shown)",
    "CREATE INDEX block_file ON block(place, size) WHERE place = 1",
)
"""Indexes that keep everyday reads from scanning all records or blocks."""

CIRCLE_INVITATIONS = (
    # circle: the audience of an own invitation link. basis: a digest of the removals and restores before it.
    "ALTER TABLE invitation ADD COLUMN circle TEXT",
    "ALTER TABLE invitation ADD COLUMN basis BLOB",
    # time: when this machine learnt of the last change; 0 for those who were there before the user.
    """CREATE TABLE circle_member (
            circle TEXT NOT NULL, person BLOB NOT NULL, present INTEGER NOT NULL, time INTEGER NOT NULL,
            PRIMARY KEY (circle, person)
        )""",
)
"""The circle of an invitation link, and who has joined or left a circle."""

CIRCLE_WORK = (
    # parts: digest of the departure records that were applied. listed_from: absent until one is complete.
    """CREATE TABLE former_member (
        author BLOB, circle TEXT, parts BLOB NOT NULL, listed_from INTEGER, PRIMARY KEY (author, circle)
    ) WITHOUT ROWID""",
    """CREATE TABLE listed_record (
        author BLOB, id BLOB, circle TEXT, PRIMARY KEY (author, id, circle)
    ) WITHOUT ROWID""",
    "CREATE INDEX record_without_effect ON record(author) WHERE NOT understood",
    "CREATE TABLE copied_text (record INTEGER PRIMARY KEY REFERENCES record(rowid) ON DELETE CASCADE)",
)
"""Former members of circles, and texts that have a copy. The daemon fills the tables when it starts."""

TEAMS = (
    # device: the signer's `device` record. stamp tells a row from one that had its number before a rollback.
    # root: the first change of the continuation that the row belongs to.
    """CREATE TABLE circle_change (
        number INTEGER PRIMARY KEY,
        id BLOB NOT NULL UNIQUE, circle TEXT NOT NULL, block BLOB NOT NULL, device BLOB NOT NULL,
        received INTEGER NOT NULL, stamp INTEGER NOT NULL DEFAULT (random()), root BLOB NOT NULL DEFAULT x''
    )""",
    "CREATE INDEX circle_change_by_circle ON circle_change(circle, root)",
    "CREATE TABLE circle_key (change BLOB PRIMARY KEY, tag BLOB NOT NULL, secret BLOB NOT NULL)",
)
"""Circles with several admins. Their changes are not records, so no cleanup of records touches them."""

SEEN_NEWS = (
    """CREATE TABLE seen_news (
            seq INTEGER PRIMARY KEY,
            record INTEGER NOT NULL UNIQUE REFERENCES record(rowid) ON DELETE CASCADE,
            reason TEXT NOT NULL, seen INTEGER NOT NULL
        )""",
)
"""The inbox's history. It begins empty, since earlier releases deleted news once seen."""

EMBEDDINGS = (
    # At most one row. It is no setting, since a repair copies those without the vectors.
    "CREATE TABLE embedding_model (fingerprint TEXT NOT NULL)",
    # seq is never reused, so a copy in memory can read only what is new.
    """CREATE TABLE embedding (
        seq INTEGER PRIMARY KEY AUTOINCREMENT, doc INTEGER NOT NULL UNIQUE,
        vectors BLOB NOT NULL, sentences BLOB NOT NULL
    )""",
    "CREATE TABLE unembedded_document (doc INTEGER PRIMARY KEY, stage INTEGER NOT NULL)",
    "CREATE INDEX unembedded_stage ON unembedded_document(stage, doc DESC)",
    """CREATE TRIGGER summary_to_embed AFTER INSERT ON document WHEN EXISTS (SELECT 1 FROM embedding_model)
    BEGIN INSERT OR IGNORE INTO unembedded_document VALUES (new.doc, 0); END""",
    """CREATE TRIGGER text_to_embed AFTER INSERT ON whole_document
        WHEN EXISTS (SELECT 1 FROM embedding WHERE doc = new.doc)
    BEGIN INSERT OR IGNORE INTO unembedded_document VALUES (new.doc, 1); END""",
    """CREATE TRIGGER embedding_went AFTER DELETE ON document BEGIN
        DELETE FROM embedding WHERE doc = old.doc;
        DELETE FROM unembedded_document WHERE doc = old.doc;
    END""",
)
"""Vectors for search by meaning."""

THREADS = (
    # The bytes are the CBOR of the key `about` and of a link's head. No text can contain them.
    """CREATE INDEX record_about
        ON record(item, substr(block, instr(block, x'6561626f7574d82a582500') + 11, 36))
        WHERE kind = 'comment' AND shown""",
    """CREATE INDEX record_quote ON record(item, time)
        WHERE kind = 'comment' AND shown AND instr(block, CAST('equote' AS BLOB))""",
)

LIVE_DRAFTS = (
    """CREATE TABLE live_draft (
        number INTEGER PRIMARY KEY AUTOINCREMENT, item BLOB NOT NULL, versions BLOB NOT NULL,
        standing INTEGER NOT NULL, time INTEGER NOT NULL, clock BLOB NOT NULL, published BLOB NOT NULL
    )""",
    """CREATE TABLE live_entry (
        draft INTEGER NOT NULL REFERENCES live_draft ON DELETE CASCADE, position INTEGER NOT NULL,
        entry BLOB NOT NULL, PRIMARY KEY (draft, position)
    ) WITHOUT ROWID""",
)
"""Shared drafts of pages."""

MARKS_BY_AUTHOR = (
    "DROP INDEX record_marked",
    """CREATE INDEX record_marked ON record(item, author)
        WHERE kind = 'comment' AND instr(block, CAST('dmark' AS BLOB))""",
)
"""A view finds the user's own signature without reading their comments, or other people's signatures."""
