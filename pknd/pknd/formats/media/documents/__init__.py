"""Readers of the documents in `pkn_protocol.file_formats`, for the confined process. Start at `extraction`."""
