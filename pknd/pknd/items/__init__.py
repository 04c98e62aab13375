"""Writing and reading items: pages, notes, questions, bookmarks and files.

Each subpackage covers one subject, such as links. The module `service.py` is the entry point for the front
ends. A newcomer should start with `publishing/publisher.py`.
"""
