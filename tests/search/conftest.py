"""The same fixtures as in tests/pknd: a real database and three people."""

from tests.pknd.conftest import anna, bruno, chiara, db, env, store

__all__ = ["anna", "bruno", "chiara", "db", "env", "store"]
