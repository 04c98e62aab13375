"""The tables of messages that early releases offered, such as `families.gossip.GOSSIP`. pkn uses none.

Each subject of `messages` gets a module here, whose table is built from the declarations.
"""

import sys
from types import ModuleType

from pkn_protocol.channel.declaration import ROW_BY_NAME

for name, row in ROW_BY_NAME.items():
    subject = row.kind.__module__.rpartition(".")[2]
    module = sys.modules.setdefault(f"{__name__}.{subject}", ModuleType(f"{__name__}.{subject}"))
    setattr(module, subject.upper(), (*getattr(module, subject.upper(), ()), (name, row)))
    globals()[subject] = module
