"""Matching of files and entries to the items that exist already."""
