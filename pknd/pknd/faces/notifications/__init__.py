"""Notifications of the inbox, by the system or by a browser."""
