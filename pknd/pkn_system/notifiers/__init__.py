"""Notifications on the desktop. `interface` describes them, and each system has a module."""
