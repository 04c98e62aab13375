"""Finding knowledge: search, far copies, news, and questions that are passed on.

A newcomer should start with `search/service.py`.
"""
