"""The user's and the device's keys on disk, recovery words, and stored logins."""
