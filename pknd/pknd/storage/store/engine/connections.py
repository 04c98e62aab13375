"""What every connection that runs the store's queries needs."""

import sqlite3

from pkn_protocol.search.filter_functions import FILTER_FUNCTIONS


def configure_for_queries(connection: sqlite3.Connection) -> None:
    """Add pkn's SQL functions, and have SQLite compile each statement only once.

    Plans then ignore bound values. A query uses a partial index only if its SQL spells out the index's
    condition: `kind = 'grant'`, not `kind = ?`.
    """
    # Otherwise the partial indexes on `kind` make SQLite compile a query with `kind = ?` at every call.
    connection.setconfig(sqlite3.SQLITE_DBCONFIG_ENABLE_QPSG, True)
    for function in FILTER_FUNCTIONS:
        connection.create_function(function.__name__, -1, function, deterministic=True)
