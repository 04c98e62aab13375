from __future__ import annotations

import pytest

from tests.support.harness import running, trust_each_other
from tests.support.helpers import awake, new_helper
from tests.support.inside_node import InsideNode


@pytest.fixture
def friends(tmp_path):
    """A running helper, and two sleeping friends who will meet only the helper again."""
    server = new_helper(tmp_path)
    anna, ben = (InsideNode(name, tmp_path) for name in ("Anna", "Ben"))
    with running(server):
        with awake(anna, ben):
            for one, other in ((anna, server), (ben, server), (anna, ben)):
                one.connect(other)
            trust_each_other(server, anna, ben)
        yield server, anna, ben
