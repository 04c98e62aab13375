"""Build of the setup for Windows, on Linux."""
