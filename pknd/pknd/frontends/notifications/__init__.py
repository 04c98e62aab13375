"""Notifications about new inbox entries, shown by the operating system or by a browser."""
