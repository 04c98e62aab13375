"""Signed records: ingestion, versions, retraction, sums and quotas. Read `ingest.py` first."""
