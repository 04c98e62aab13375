"""Running of the clean-up steps that a home has not had yet."""

import asyncio
import pkgutil
import sqlite3
from importlib import import_module
from types import ModuleType

from pknd import cleanups
from pknd.base import log
from pknd.cleanups.upgrade import RepeatAtNextStart, Upgrade
from pknd.storage.store.engine.database import end_upgrade_report

_DEVICES_WAIT_SECONDS = 30.0
"""Time to wait for the user's other computers. They may know of a block, or have done a step's work."""


def list_steps() -> dict[int, str]:
    """Map each step's number to its module's name, in order and without loading any."""
    names = sorted(module.name for module in pkgutil.iter_modules(cleanups.__path__))
    return {int(name.split("_")[1]): name for name in names if name.startswith("step_")}


class Cleanups:
    """Runner of the steps. A step that sets `WRITES_RECORDS` waits until the daemon may share."""

    def __init__(self, upgrade: Upgrade) -> None:
        self._upgrade = upgrade
        self._store = upgrade.env.store
        self._due: dict[int, ModuleType] = {}

    async def run_before_serving(self) -> None:
        """Run the steps that only change this home, so that no request, import or peer comes before them."""
        self._due = await self._store.read(_load_due_steps)
        for number, step in list(self._due.items()):
            if getattr(step, "WRITES_RECORDS", False):
                continue
            try:
                await self._run_step(number)
            except Exception as error:
                # The user must not be locked out. `run_remaining` tries again, and causes an alert.
                log.failure("cleanup.failed", error, step=step.__name__)

    async def run_remaining(self) -> None:
        if not self._due:
            return
        await self._store.pause.wait()
        await self._upgrade.network.caught_up_with_devices(_DEVICES_WAIT_SECONDS)
        for number in list(self._due):
            await self._run_step(number)

    async def _run_step(self, number: int) -> None:
        try:
            await self._due[number].run(self._upgrade)
        except RepeatAtNextStart:
            del self._due[number]
            return
        finally:
            await asyncio.to_thread(end_upgrade_report, self._upgrade.env.home)
        await self._store.write(lambda db: db.execute("INSERT INTO cleanup VALUES (?)", (number,)).close())
        del self._due[number]


def _load_due_steps(db: sqlite3.Connection) -> dict[int, ModuleType]:
    done = {number for (number,) in db.execute("SELECT step FROM cleanup")}
    return {
        number: import_module(f"{cleanups.__name__}.{name}")
        for number, name in list_steps().items()
        if number not in done
    }
