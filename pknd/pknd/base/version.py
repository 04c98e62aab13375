"""The version of the running program. It is read once, since an upgrade changes what is installed."""

from importlib.metadata import version

VERSION = version("pknd")
AGENT = f"pkn/{VERSION}"
"""The name of this program among peers."""
