"""The life of the daemon: open the subsystems from the bottom up, run their loops, and close them.

Each subsystem's `wiring.py` creates its services from those of the subsystems below.
Sometimes a lower subsystem needs a callback or a service from a higher one. Imports do not show this,
so the wiring marks each such place with a comment that begins with "Upward".
"""

import asyncio
import os

from pkn_protocol.control.status import SettingSource
from pkn_system import presence
from pkn_system.home import TRACE_FILE_NAME
from pknd.base import (
    log,
    machine,  # noqa: TID251 - an entry point
    supervisor,
)
from pknd.base.crashes import exit_at_sigterm
from pknd.base.tasks import STREAKS, Loop, run_with_restarts
from pknd.base.version import VERSION
from pknd.cleanups.runner import Cleanups
from pknd.cleanups.upgrade import Upgrade
from pknd.frontends.control.server import serve_control_api
from pknd.frontends.wiring import FrontendServices
from pknd.import_export_wiring import ImportExportServices
from pknd.items.wiring import ItemServices
from pknd.network.wiring import open_network
from pknd.search_wiring import SearchServices
from pknd.social.people.writing_loops import writing_loop
from pknd.social.wiring import open_social
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.home import Home
from pknd.storage.keys.secrets import open_keys
from pknd.storage.store.store import Store
from pknd.storage.wiring import StorageServices


async def run(config: ConfigFile, home: Home, stop: asyncio.Event) -> None:
    """Run the daemon until `stop` is set, and return when everything is closed.

    Raises:
        DomainError: the daemon cannot start.
    """
    # Keys are on disk before there is a database.
    keys, _ = open_keys(home.keys, random_bytes=machine.random_bytes, in_use=presence.exists(home.database))
    # An upgrade blocks the event loop, perhaps for minutes.
    with exit_at_sigterm(home.folder / TRACE_FILE_NAME):
        store = Store.open(home.folder)
    env = Environment(home.folder, store, keys, machine.now, machine.monotonic, machine.random_bytes)
    try:
        await Daemon(env, config, home, stop).run()
    finally:
        await store.close()


class Daemon:
    """One run of the daemon. The subsystems above `storage` exist once `run` has opened them."""

    def __init__(self, env: Environment, config: ConfigFile, home: Home, stop: asyncio.Event) -> None:
        self.storage = StorageServices(env, config, home)
        self._stop_event = stop

    async def run(self) -> None:
        """Open the subsystems, serve users and peers until `stop` is called, and close the subsystems."""
        STREAKS.set({})  # All tasks of this daemon inherit the dictionary, and count their failures in it.
        await self._open_subsystems()
        await self.cleanups.run_before_serving()
        await self._listen_for_peers()
        try:
            await self._serve_until_stopped()
        finally:
            await self._close_subsystems()

    def stop(self) -> None:
        """Ask `run` to shut down. This does not wait for it."""
        self._stop_event.set()

    async def _open_subsystems(self) -> None:
        """Create each subsystem from the subsystems below it."""
        storage = self.storage
        self.social = await open_social(storage)
        self.network = await open_network(storage, self.social)
        self.items = ItemServices(storage, self.social, self.network)
        self.search = SearchServices(storage, self.social, self.network, self.items)
        # Upward: exported feeds are served by the web interface, which is created next.
        self.import_export = ImportExportServices(
            storage,
            self.social,
            self.network,
            self.items,
            self.search,
            start_site=self._start_web_interface,
        )
        # Upward: a user can stop the daemon through a front end.
        self.frontends = FrontendServices(
            storage, self.social, self.network, self.items, self.search, self.import_export, stop=self.stop
        )
        upgrade = Upgrade(storage.env, self.social.people, self.network, self.items.publisher, storage.config)
        self.cleanups = Cleanups(upgrade)

    async def _listen_for_peers(self) -> None:
        """Load the saved peers, and open the port for other machines."""
        config = self.storage.config
        network = self.network
        # Before the loops, so that those that wait for peers see the first dials.
        await network.directory.load_saved_peers()
        await network.discoverability.load()
        # It names the introducers, who would else be strangers to the first dials and callers.
        await network.reach.memory.load()
        listen_setting = await config.setting("listen")
        may_wait = listen_setting.source is SettingSource.FILE
        # Upward: peers' messages go to several subsystems, so the highest of them has the handlers.
        await network.channel.start(
            config.config.listen, self.search.peer_handlers, may_wait=may_wait, keeps_port=config.keeps_port
        )
        log.event("daemon.listening", address=" ".join(network.directory.listen_addresses()))

    async def _serve_until_stopped(self) -> None:
        """Run the control API, the background loops and the web interface."""
        env = self.storage.env
        loops = self.background_loops()
        async with (
            asyncio.TaskGroup() as tasks,
            serve_control_api(self.storage.home, self.frontends.services),
        ):
            loop_tasks = [
                tasks.create_task(run_with_restarts(name, loop, wait_for_room=env.store.room.wait), name=name)
                for name, loop in loops.items()
            ]
            await self.frontends.start()
            env.store.start_damage_check()
            log.event("daemon.ready", version=VERSION, home=env.home, pid=os.getpid())
            supervisor.report_ready()
            loop_tasks.append(tasks.create_task(supervisor.ping_watchdog(), name="watchdog"))
            await self._stop_event.wait()
            for task in loop_tasks:
                task.cancel()

    def background_loops(self) -> dict[str, Loop]:
        """Return the loops of all subsystems by name, in the order in which they start."""
        return (
            self.network.loops
            | self.items.loops
            | self.search.loops
            | self.storage.loops
            | self.import_export.loops
            | self.frontends.loops
            | {"clean-ups": writing_loop(self.social.people, self.cleanups.run_remaining)}
        )

    async def _close_subsystems(self) -> None:
        # Users and peers go first, so that no request reaches a closed service.
        await self.frontends.browser.stop()
        await self.network.disconnect()
        await self.search.close()
        await self.items.close()
        await self.import_export.close()
        await self.network.close()

    async def _start_web_interface(self) -> str:
        """Start the web interface if it is not running, and return its address."""
        return await self.frontends.browser.base_address()
