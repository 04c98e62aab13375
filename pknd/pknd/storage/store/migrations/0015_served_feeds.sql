-- The user's own feeds that are served. `choice` says in JSON which items.

CREATE TABLE served_feed (
    number INTEGER PRIMARY KEY AUTOINCREMENT, secret TEXT NOT NULL UNIQUE, choice TEXT NOT NULL UNIQUE,
    made INTEGER NOT NULL
);
