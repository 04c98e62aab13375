"""The smaller form of `bench.people_quality`: eight daemons, a part of a collection, dealt both ways."""

from __future__ import annotations

import pytest

from bench.documents import collection, judged_part
from bench.people_quality import measure

pytestmark = pytest.mark.slow


@pytest.mark.needs("collection:cran")
@pytest.mark.timeout(300)
@pytest.mark.parametrize("dealing", ["by chance", "by topic"])
def test_one_of_eight_answers_as_one_index_of_all_texts_would(dealing: str) -> None:
    held = judged_part(collection("cran"), documents=400, queries=40)
    found = measure(held, dealing)
    everything = list(held.queries)
    assert found.ratio(found.local, everything) >= 0.98
    assert found.ratio(found.asked, everything) >= 1.00
