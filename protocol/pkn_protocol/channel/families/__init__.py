"""The tables of messages that early releases offered, such as `families.gossip.GOSSIP`. pkn uses none.

Each subject of `messages` gets a module here, whose table is built from the declarations.
"""

import sys
from types import ModuleType

from pkn_protocol.channel.declaration import MESSAGE_TYPES
from pkn_protocol.channel.families.table import Row

for name, cls, most_bytes, stage in MESSAGE_TYPES:
    subject = cls.__module__.rpartition(".")[2]
    module = sys.modules.setdefault(f"{__name__}.{subject}", ModuleType(f"{__name__}.{subject}"))
    row = Row(cls, most_bytes, stage, cls.from_fields, cls.to_fields)
    setattr(module, subject.upper(), (*getattr(module, subject.upper(), ()), (name, row)))
    globals()[subject] = module
