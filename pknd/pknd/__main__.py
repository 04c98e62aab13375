"""The entry point of `python -m pknd`, which starts the daemon."""

from __future__ import annotations

import sys

from pknd.main import main

if __name__ == "__main__":
    sys.exit(main())
