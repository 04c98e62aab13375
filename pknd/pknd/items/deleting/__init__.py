"""Deletion of items: the trash, retractions by an author, and erasures in a team.

This package also saves a private copy of the user's writing when other people erase it.
"""
