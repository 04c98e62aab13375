"""The tables of messages that early releases offered, such as `families.gossip.GOSSIP`. pkn uses none.

Each subject of `messages` gets a module here, whose table is built from the declarations.
"""

import sys
from importlib.machinery import ModuleSpec
from importlib.util import module_from_spec

from pkn_protocol.channel.declaration import ROW_BY_NAME

for name, row in ROW_BY_NAME.items():
    subject = row.kind.__module__.rpartition(".")[2]
    spec = ModuleSpec(f"{__name__}.{subject}", None)
    module = sys.modules.setdefault(spec.name, module_from_spec(spec))
    setattr(module, subject.upper(), (*getattr(module, subject.upper(), ()), (name, row)))
    globals()[subject] = module
