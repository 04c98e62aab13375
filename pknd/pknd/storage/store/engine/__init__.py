"""The SQLite file: opening, reading and writing threads, erasure, backups and damage."""
