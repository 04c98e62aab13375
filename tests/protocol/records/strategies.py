"""Hypothesis strategies that the tests of records share."""

from hypothesis import strategies as st

record_chars = st.characters(exclude_characters="\0", exclude_categories=["Cs"])
"""The characters that a record's text can hold."""
