"""Readers of the formats in `pkn_protocol.file_formats`, for the sandboxed process. Start at `extraction`."""
