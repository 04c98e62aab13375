"""The finding subsystem: search, cached copies of remote items, news, and forwarded questions.

A newcomer should start with `search/service.py`.
"""
