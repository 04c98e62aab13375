"""Admission of records: which ones the store takes, from whom, and the rows that they get."""
