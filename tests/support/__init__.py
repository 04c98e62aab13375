"""Helpers that several test files share. No module imports from a `test_*` file."""
