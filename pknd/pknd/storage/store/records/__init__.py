"""Signed records: ingestion, versions, retraction, sums and quotas. Read `admission/ingest.py` first."""
