"""Start and stop of the web interface while the daemon runs."""

import asyncio
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from aiohttp import web

from pkn_protocol.control.assistants import WebAddress
from pkn_protocol.control.references import PAGE_PORT
from pkn_protocol.invitations.text import MAX_READ
from pknd.base import log
from pknd.frontends.control.mutations import Mutations
from pknd.frontends.services import Services
from pknd.frontends.web.authenticator import HOST, SECRET_BYTES, Authenticator
from pknd.frontends.web.listening import listen
from pknd.frontends.web.phone.access import PhoneAccess
from pknd.network.peers.discoverability import Discoverability
from pknd.storage.config.file import ConfigFile
from pknd.storage.config.settings import ANY_PORT
from pknd.storage.environment import Environment
from pknd.storage.store.settings import WEB_PORT, WEB_SECRET
from pknd.storage.store.sources.served_feeds import served_feeds

if TYPE_CHECKING:
    from pknd.frontends.web.context import WebContext


class WebInterface:
    """The web interface's server. It starts on demand, and uses the same port after a restart."""

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        discoverability: Discoverability,
        services: Callable[[], Services],
    ) -> None:
        self._env = env
        self._config = config
        self._services = services
        self._runner: web.AppRunner | None = None
        self._context: WebContext | None = None
        self._mutation_shield = Mutations()
        self.phones = PhoneAccess(env, config, discoverability, self._phone_application)
        self._lock = asyncio.Lock()

    async def open(self, target: str = "/", *, any_account: bool = False) -> str:
        """Return a single-use URL that signs a browser in, and then sends it to the path `target`.

        Raises:
            DomainError: no port is available.
        """
        context = await self.start()
        await self.phones.resume()
        token = context.authenticator.invite(target, any_account=any_account)
        return f"http://{HOST}:{context.port}/enter/{token}"

    async def open_join_form(self, invitation: str) -> str:
        """Return a single-use URL that signs a browser in, and opens the form that accepts `invitation`.

        URLs are logged, so this URL has a random key in place of the secret invitation text.
        """
        key = self._env.random_bytes(8).hex()
        (await self.start()).opened_invitations[key] = invitation[:MAX_READ]
        return await self.open(f"/join?offer={key}")

    async def was_opened(self) -> bool:
        """Tell whether the web interface was opened before, so that a browser may still be signed in."""
        return await self._env.store.read(WEB_SECRET.get) is not None

    async def address(self) -> WebAddress:
        """Return the server's address without starting it."""
        if self._context is not None:
            return WebAddress(f"http://{HOST}:{self._context.port}", running=True)
        first_port = self._candidate_ports(await self._env.store.read(WEB_PORT.get))[0]
        return WebAddress(f"http://{HOST}:{first_port or PAGE_PORT}", running=False)

    async def base_address(self) -> str:
        """Start the server, and return its base URL. The server also serves feeds to other programs."""
        return f"http://{HOST}:{(await self.start()).port}"

    async def start(self) -> WebContext:
        """Start the server, unless it runs already."""
        async with self._lock:
            return self._context or await self._start_server()

    async def _start_server(self) -> WebContext:
        secret = await self._env.store.read(WEB_SECRET.get)
        if secret is None or len(secret) != SECRET_BYTES:
            new_secret = self._env.random_bytes(SECRET_BYTES)
            await self._env.store.write(lambda db: WEB_SECRET.put(db, new_secret))
            secret = new_secret
        # Templates and their libraries take memory, and most daemons serve no browser.
        from pknd.frontends.web.context import WebContext
        from pknd.frontends.web.server import build_application
        from pknd.frontends.web.settings.next_home import NEXT_HOME, NextHome
        from pknd.frontends.web.settings.trial_session import TRIAL, TrialSession

        authenticator = Authenticator(
            secret, random_bytes=self._env.random_bytes, monotonic=self._env.monotonic
        )
        context = WebContext(
            self._services(),
            authenticator,
            self.phones,
            now=self._env.now,
            random_bytes=self._env.random_bytes,
            changes=self._env.store.changes,
            home=self._env.home,
        )
        await asyncio.to_thread(context.preload)
        last_port = await self._env.store.read(WEB_PORT.get)
        app = build_application(context, self._mutation_shield)
        app[NEXT_HOME] = next_home = NextHome(self._env, context.services.stop)
        app.on_cleanup.append(lambda _: next_home.close())
        app[TRIAL] = trial = TrialSession(self._env.home, context.import_export.backup_notes)
        app.on_cleanup.append(lambda _: trial.close())
        runner, context.port = await listen(app, HOST, self._candidate_ports(last_port))
        self._runner = runner
        self._context = context
        if not last_port and self._config.config.web_port in (None, ANY_PORT):
            await self._env.store.write(partial(WEB_PORT.put, value=context.port))
        log.event("web.listening", address=f"{HOST}:{context.port}")
        return context

    def _candidate_ports(self, last_port: int | None) -> tuple[int, ...]:
        """List the ports to try, in order. Port 0 means any free port.

        `last_port` is the port that was used before, to which the user's browser bookmarks point.
        """
        configured_port = self._config.config.web_port
        if configured_port is None:
            return last_port or PAGE_PORT, 0
        if configured_port == ANY_PORT:
            return last_port or 0, 0
        return (int(configured_port),)

    async def stop(self) -> None:
        """Stop the server. Admitted browsers stay admitted."""
        await self.phones.stop()
        async with self._lock:
            runner = self._runner
            context = self._context
            self._runner = self._context = None
            if runner is not None and context is not None:
                await self._mutation_shield.close()
                await runner.cleanup()
                await context.renderer.close()
                await asyncio.to_thread(context.pending_files.close)

    async def stop_and_sign_out(self) -> None:
        """Stop the server, and sign out every browser. If feeds are served, start the server again."""
        await self.phones.unpair_all()
        await self.stop()
        await self._env.store.write(WEB_SECRET.remove)
        if await self._env.store.read(served_feeds):
            # Programs that read feeds go on.
            await self.start()

    async def _phone_application(self) -> web.Application:
        context = await self.start()
        from pknd.frontends.web.phone.server import phone_application

        return phone_application(context, self._mutation_shield)
