"""Code that differs between Linux, macOS and Windows, for the command and the daemon.

The module `interface` describes the object `system`. No other package asks which system it runs on. Each
command loads this package, so its modules import the daemon's dependencies only where they use them.
"""

from __future__ import annotations

import sys

from pkn_system.interface import System

system: System
if sys.platform == "win32":
    from pkn_system.windows import Windows

    system = Windows()
elif sys.platform == "darwin":
    from pkn_system.macos import MacOS

    system = MacOS()
else:
    from pkn_system.linux import Linux

    system = Linux()
