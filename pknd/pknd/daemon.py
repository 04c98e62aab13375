"""The daemon: opens its wings from the bottom up, runs their loops, and closes them."""

from __future__ import annotations

import asyncio
import os

from pkn_protocol.control.status import SettingSource
from pknd.base import (
    log,
    machine,  # noqa: TID251 - an entry point
)
from pknd.base.tasks import STREAKS, run_with_restarts
from pknd.base.version import VERSION
from pknd.faces.control.server import serve_control_api
from pknd.faces.wiring import FacesWing
from pknd.finding.wiring import FindingWing
from pknd.library.wiring import LibraryWing
from pknd.network.wiring import open_network
from pknd.social.wiring import open_social
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.home import Home
from pknd.storage.keys.secrets import open_keys
from pknd.storage.store.store import Store
from pknd.storage.wiring import StorageWing
from pknd.transfer.wiring import TransferWing


async def run(config: ConfigFile, home: Home, stop: asyncio.Event) -> None:
    """Run the daemon until `stop` is set, and return when everything is closed.

    Raises:
        DomainError: the daemon cannot start.
    """
    # Keys are on disk before there is a database.
    keys, _ = open_keys(home.keys, random_bytes=machine.random_bytes, in_use=home.database.exists())
    store = Store.open(home.folder)
    env = Environment(home.folder, store, keys, machine.now, machine.monotonic, machine.random_bytes)
    try:
        await Daemon(env, config, home, stop).run()
    finally:
        await store.close()


class Daemon:
    """One run of the daemon. Each wing makes and connects its services in its `wiring.py`."""

    def __init__(self, env: Environment, config: ConfigFile, home: Home, stop: asyncio.Event) -> None:
        self.storage = StorageWing(env, config, home)
        self._stop_event = stop

    async def run(self) -> None:
        """Run until stopped."""
        STREAKS.set({})
        storage = self.storage
        env = self.storage.env
        self.social = social = await open_social(storage)
        self.network = network = await open_network(storage, social)
        self.library = library = LibraryWing(storage, social, network)
        self.finding = finding = FindingWing(storage, social, network, library)
        self.transfer = transfer = TransferWing(storage, social, network, library, finding, self._site_url)
        self.faces = faces = FacesWing(storage, social, network, library, finding, transfer, self.stop)
        loops = network.loops | library.loops | finding.loops | storage.loops | transfer.loops | faces.loops
        # Before the loops, so that those that wait for peers see the first dials.
        await network.directory.load_saved_peers()
        may_wait = (await storage.config.setting("listen")).source is SettingSource.FILE
        await network.channel.start(storage.config.config.listen, finding.peer_handlers, may_wait=may_wait)
        log.event("daemon.listening", address=" ".join(network.directory.listen_addresses()))
        try:
            async with asyncio.TaskGroup() as tasks, serve_control_api(storage.home, faces.services):
                running = [tasks.create_task(run_with_restarts(name, loop)) for name, loop in loops.items()]
                await faces.start()
                env.store.start_damage_check()
                log.event("daemon.ready", version=VERSION, home=env.home, pid=os.getpid())
                await self._stop_event.wait()
                for task in running:
                    task.cancel()
        finally:
            # Users and peers go first, so that nobody asks a part that is closed.
            await faces.browser.stop()
            await network.disconnect()
            await finding.close()
            await library.close()
            await transfer.close()
            await network.close()

    def stop(self) -> None:
        self._stop_event.set()

    async def _site_url(self) -> str:
        return await self.faces.browser.base_address()
