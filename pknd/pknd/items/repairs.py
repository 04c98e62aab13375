"""The one loop of the background repairs, which sign records that the user did not ask for.

A repair derives its work from what is stored, so a restart neither repeats nor loses any.
"""

import math
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Protocol

from pkn_protocol.values import value_class
from pknd.base.tasks import Loop
from pknd.social.people.service import People
from pknd.social.people.writing_loops import writing_loop
from pknd.storage.store.changes import Topic
from pknd.storage.store.store import Store

_MIN_RETRY_SECONDS = 1.0
_MAX_RETRY_SECONDS = 600.0


@value_class
class Retry:
    """The result of a repair that has left work. Any change of its topics also starts the next try."""

    seconds: float | None = None
    """The time until the next try. By default it doubles with each try, and `math.inf` sets no timer."""
    needs_room: bool = False
    """Whether to try again as soon as the disk has more room."""


NEXT_BATCH = Retry(0)
"""Goes on at once, unless sharing has been paused meanwhile."""


class Repairer(Protocol):
    async def is_due(self) -> bool:
        """Tell whether there may be work. This runs after every change of the topics, so it must be cheap."""

    async def repair(self) -> Retry | None:
        """Do the work that is due now. An error restarts the loop later, and in the end is an alert."""


@value_class
class Repair:
    """One row of the table of repairs."""

    repairer: Repairer
    topics: tuple[Topic, ...]
    waits_for: Callable[[float], Awaitable[object]] | None = None
    """Waits for the records that are on their way, since they may make the repair needless or wrong."""
    wait_seconds: float = 30.0
    runs_while_paused: bool = False
    """True for a repair that gives nobody anything new to read, and must not wait for the user's review."""
    debounce_seconds: float = 0.0
    retry_topics: tuple[Topic, ...] = ()
    """Further topics, which count only while work is left."""
    check_seconds: float | None = None
    """The longest rest, for work that becomes due by time alone."""


def repair_loop(store: Store, people: People, repair: Repair) -> Loop:
    """Return the loop of a repair. A removed computer runs none."""
    return writing_loop(people, partial(_keep_repairing, store, repair))


async def _keep_repairing(store: Store, repair: Repair) -> None:
    change_wakeup = store.changes.wakeup(*repair.topics)
    retry_wakeup = store.changes.wakeup(*repair.topics, *repair.retry_topics)
    backoff = _MIN_RETRY_SECONDS
    while True:
        retry = await _repair_when_ready(store, repair) if await repair.repairer.is_due() else None
        if retry is None:
            backoff = _MIN_RETRY_SECONDS
            await change_wakeup.wait(repair.check_seconds, debounce=repair.debounce_seconds)
            continue
        if retry.needs_room:
            store.room.call_when_freed(retry_wakeup.set)
        seconds = backoff if retry.seconds is None else retry.seconds
        timeout = None if seconds == math.inf else seconds
        if not await retry_wakeup.wait(timeout, debounce=repair.debounce_seconds):
            backoff = min(2 * backoff, _MAX_RETRY_SECONDS)


async def _repair_when_ready(store: Store, repair: Repair) -> Retry | None:
    has_caught_up = False
    while True:
        # A record that arrives while catching up can begin a pause, and more arrive during one.
        if store.pause.is_active and not repair.runs_while_paused:
            await store.pause.wait()
            has_caught_up = False
        elif repair.waits_for and not has_caught_up:
            await repair.waits_for(repair.wait_seconds)
            has_caught_up = True
        elif (retry := await repair.repairer.repair()) is not NEXT_BATCH:
            return retry
