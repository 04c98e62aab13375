"""Readers of documents in `pkn_protocol.file_formats`, for the confined process. Start at `extraction`."""
