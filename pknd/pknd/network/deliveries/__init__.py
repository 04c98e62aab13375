"""Delivery status of the user's records: receipts from peers, and reports for the API and web interface."""
