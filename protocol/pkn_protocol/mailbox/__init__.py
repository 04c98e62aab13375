"""A team's mailbox: encrypted files on shared storage, through which members sync (SPEC, Mailbox).

This package has the file formats, and the rules for a *round*, which is one pass of reading and writing.
"""
