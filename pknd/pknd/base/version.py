"""The version of the running program. It is read once, since an upgrade changes what is installed."""

from importlib.metadata import version

VERSION = version("pknd")
