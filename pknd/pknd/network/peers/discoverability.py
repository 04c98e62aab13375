"""The networks in which strangers may see this machine (SPEC, Discovery, Where it is visible)."""

import asyncio
import math
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from itertools import product

from pkn_protocol.control import visibility as shapes
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.reach.addresses import is_loopback, is_public
from pkn_system.gateways import is_shared_hardware
from pknd.base.errors import DomainError
from pknd.base.network_scopes import NetworkScope, scope_of_host
from pknd.network.peers.interfaces import lies_in
from pknd.network.peers.local_networks import LocalNetwork, is_common_prefix, read_networks
from pknd.network.peers.service import parse_address
from pknd.storage.config.file import ConfigFile
from pknd.storage.environment import Environment
from pknd.storage.store.changes import Topic
from pknd.storage.store.pause import REPAIR, last_rollback
from pknd.storage.store.settings import VISIBLE_NETWORKS

_FRESH_SECONDS = 1.0
"""Time for which a reading of the networks serves further strangers. Some systems run programs for it."""


class Discoverability:
    """Service that remembers the user's chosen networks, and says whether an address lies in one.

    `stranger_hosts` lists the unknown computers that announce themselves. `on_change` is awaited when this
    machine becomes visible somewhere, or ceases to be.
    """

    def __init__(
        self,
        env: Environment,
        config: ConfigFile,
        stranger_hosts: Callable[[], list[str]],
        on_change: Callable[[], Awaitable[None]],
    ) -> None:
        self._env = env
        self._config = config
        self._listen_host = config.config.listen.host
        self._stranger_hosts = stranger_hosts
        self._on_change = on_change
        self._present: list[LocalNetwork] = []
        self._read_at = -math.inf
        self._reading = asyncio.Lock()
        self._chosen: dict[str, shapes.Network] = {}
        self._unrecognisable: set[str] = set()
        """The chosen networks whose router is unknown. That choice ends when this machine may have moved."""
        self._lapsed_ranges: set[str] = set()
        """The stored choices that no longer count, about which the user is asked again."""
        self._is_answered = False
        self._applied: tuple[bool | None, list[LocalNetwork]] = (config.config.hidden, [])

    async def load(self) -> None:
        """Read the user's choices. A new home chooses the network that it is in."""
        self._present = await read_networks(self._listen_host, asks_public=not self._is_server)
        saved = await self._env.store.read(VISIBLE_NETWORKS.get)
        if saved is None:
            rollback = await self._env.store.read(last_rollback)
            # A repair may have lost the choices, and may have run anywhere.
            if rollback is None or rollback.cause != REPAIR:
                self._choose(self._main_networks())
            await self._save()
        else:
            for network_id, addresses, router, time in saved["chosen"]:
                # Earlier releases took these for the marks of one network.
                if is_shared_hardware(router) or is_common_prefix(addresses):
                    self._lapsed_ranges.add(addresses)
                else:
                    self._chosen[network_id] = shapes.Network(network_id, addresses, router, chosen=time)
            self._is_answered = saved["answered"]
        await self._forget_rented_networks()
        self._applied = (self._config.config.hidden, self._chosen_here())

    def is_visible_to(self, host: str) -> bool:
        """Tell whether a stranger at an address may see this machine, by the last reading of the networks."""
        config = self._config.config
        if config.hidden is not None:
            return not config.hidden
        if is_loopback(host):
            # A reverse proxy for the public address brings the internet in by loopback.
            return not _is_on_internet(config.public_address or "localhost")
        return any(network.has_member(host) for network in self._chosen_here())

    async def confirm_visible_to(self, host: str) -> bool:
        """Like `is_visible_to`, but notice a move to a network with the same addresses first."""
        if self._config.config.hidden is None and self.network_of(host) and self.is_visible_to(host):
            await self.refresh_if_stale()
        return self.is_visible_to(host)

    def may_call_stranger(self, host: str, *, is_typed: bool) -> bool:
        """Tell whether a stranger may be called. A typed address may, outside the local networks."""
        is_wished = is_typed and not self._config.config.hidden and self.network_of(host) is None
        return is_wished or self.is_visible_to(host)

    def network_of(self, host: str) -> LocalNetwork | None:
        return next((network for network in self._present if lies_in(host, network.subnets)), None)

    def doubted_range(self) -> str:
        """Name the network in which this machine hides because it cannot recognise it, if there is one."""
        is_hidden = self._config.config.hidden is None and not self._chosen_here()
        return next(
            (each.range for each in self._main_networks() if is_hidden and not each.is_recognisable), ""
        )

    def present_ids(self) -> set[str]:
        return {network.id for network in self._present}

    def chosen_unasked(self) -> list[str]:
        """List the ranges in which this machine is visible now only because of its first start."""
        is_automatic = self._config.config.hidden is None and not self._is_answered
        return [network.range for network in self._chosen_here() if is_automatic]

    async def on_network_changed(self) -> None:
        while self._unrecognisable:
            self._chosen.pop(self._unrecognisable.pop(), None)
        await self.refresh()

    async def refresh_if_stale(self) -> None:
        await self.refresh(_FRESH_SECONDS)

    async def refresh(self, max_age_seconds: float = 0) -> None:
        """Read the networks again, unless the last reading is younger than `max_age_seconds`."""
        async with self._reading:
            if self._env.monotonic() >= self._read_at + max_age_seconds:
                earlier = self._present
                # A router that has not answered before must not delay each caller.
                waits = not max_age_seconds or all(network.is_recognisable for network in earlier)
                self._present = await read_networks(
                    self._listen_host, asks_public=not self._is_server, waits=waits
                )
                self._read_at = self._env.monotonic()
                await self._complete_choices(earlier)
        await self.apply()

    async def _complete_choices(self, earlier: Sequence[LocalNetwork]) -> None:
        """Remember a chosen network whose router has answered only now, as behind a late firewall."""
        for old, new in product(earlier, self._present):
            is_same = (old.subnets[0], old.router) == (new.subnets[0], new.router)
            if is_same and new.is_recognisable and old.id in self._unrecognisable & self._chosen.keys():
                del self._chosen[old.id]
                self._choose([new])
                await self._save()

    async def apply(self) -> None:
        """Report a change of the setting, or of the chosen networks that this machine is in."""
        await self._forget_rented_networks()
        state = (self._config.config.hidden, self._chosen_here())
        if state != self._applied:
            self._applied = state
            await self._on_change()

    async def describe(self) -> shapes.Visibility:
        await self.refresh_if_stale()
        here = {network.id: replace(self._describe(network), here=True) for network in self._present}
        hidden = self._config.config.hidden
        elsewhere = (network for network in self._chosen.values() if network.id not in here)
        return shapes.Visibility((*here.values(), *elsewhere), hidden, self._offer())

    def open_question(self) -> shapes.Network | None:
        """Return the network to ask the user about, if she has neither answered nor chosen one."""
        is_open = self._main_networks() and not (self._is_answered or self._chosen)
        return next(
            (each for each in self._offer() if is_open or each.addresses in self._lapsed_ranges), None
        )

    def _offer(self) -> tuple[shapes.Network, ...]:
        is_automatic = self._config.config.hidden is None
        return tuple(map(self._describe, self._unchosen_candidates())) if is_automatic else ()

    async def choose(self, request: shapes.VisibilityRequest) -> shapes.Visibility:
        """Become visible in some networks, or take that back. Either answers the question about this one."""
        if self._config.config.hidden == request.visible:
            step = NextStep(Step.USE_CHOSEN_NETWORKS)
            raise DomainError(ErrorCode.CONFLICT, "the setting hidden decides for every network", step)
        await self.refresh()
        ids = {network_id for ref in request.networks for network_id in self._find(ref, request.visible)}
        if request.visible:
            self._choose(
                [network for network in self._present if network.id in ids] or self._sole_candidate()
            )
        else:
            for network_id in ids or self.present_ids():
                self._chosen.pop(network_id, None)
        self._is_answered = True
        self._lapsed_ranges -= {network.range for network in self._present}
        await self.apply()
        await self._save()
        self._env.store.changes.notify(Topic.CONNECTIONS)
        return await self.describe()

    def _find(self, ref: str, must_be_here: bool) -> list[str]:
        networks = [*map(self._describe, self._present), *(() if must_be_here else self._chosen.values())]
        if ids := [network.id for network in networks if ref in (network.id, network.addresses)]:
            return ids
        problem = f"this computer is not in the network {ref!r}" + (
            "" if must_be_here else ", nor visible there"
        )
        raise DomainError(ErrorCode.BAD_REFERENCE, problem, Notice("", NextStep(Step.LIST_NETWORKS)))

    def _describe(self, network: LocalNetwork) -> shapes.Network:
        unchosen = shapes.Network(network.id, network.range, network.router_hardware)
        return self._chosen.get(network.id, unchosen)

    def _chosen_here(self) -> list[LocalNetwork]:
        return [network for network in self._present if network.id in self._chosen]

    def _linked_networks(self, *, with_tunnels: bool) -> list[LocalNetwork]:
        """List the networks with a router, or else all. The others are mostly for VPNs and containers."""
        linked = [each for each in self._present if each.has_link and (with_tunnels or not each.is_tunnel)]
        return [network for network in linked if network.is_routed] or linked

    @property
    def _is_server(self) -> bool:
        config = self._config.config
        return config.helper or bool(config.public_address) or not config.mdns

    def _may_be_own(self, network: LocalNetwork) -> bool:
        """Tell whether a network may be chosen unasked.

        A campus may have public addresses, but a rented server's neighbours are the internet. So is a load
        balancer in its private network. A helper that announces itself is taken to stand at home.
        """
        config = self._config.config
        if config.public_address or (config.helper and not config.mdns):
            return False
        return not network.is_public or (network.is_routed and not self._is_server)

    def _main_networks(self) -> list[LocalNetwork]:
        return list(filter(self._may_be_own, self._linked_networks(with_tunnels=False)))

    async def _forget_rented_networks(self) -> None:
        """Undo the first start's choice on a server, whose settings are made only after that start."""
        for network in () if self._is_answered else self._chosen_here():
            if not self._may_be_own(network):
                self._chosen.pop(network.id, None)
                await self._save()

    def _sole_candidate(self) -> list[LocalNetwork]:
        """List the one network, if any, that an unnamed choice adds. A VPN must not bring a café along."""
        if not self._candidates():
            problem = "pkn listens in no local network"
            raise DomainError(ErrorCode.CONFLICT, problem, "connect to one, or check the setting listen")
        networks = self._unchosen_candidates()
        if len(networks) > 1:
            ranges = ", ".join(network.range for network in networks)
            problem = f"this computer is in several networks ({ranges}), so name the one that you mean"
            raise DomainError(ErrorCode.CONFLICT, problem, Notice("", NextStep(Step.LIST_NETWORKS)))
        return networks

    def _unchosen_candidates(self) -> list[LocalNetwork]:
        # A cable and Wi-Fi may lead into the same network.
        by_id = {network.id: network for network in self._candidates() if network.id not in self._chosen}
        return sorted(by_id.values(), key=lambda network: not network.is_routed)

    def _candidates(self) -> list[LocalNetwork]:
        """List what "this network" may mean: those with unknown computers, or else the main ones."""
        with_strangers = set(map(self.network_of, self._stranger_hosts()))
        return (
            [network for network in self._present if network in with_strangers and not network.is_tunnel]
            or self._linked_networks(with_tunnels=False)
            or self._linked_networks(with_tunnels=True)
        )

    def _choose(self, networks: Sequence[LocalNetwork]) -> None:
        for network in networks:
            is_temporary = not network.is_recognisable
            choice = replace(self._describe(network), chosen=self._env.now(), temporary=is_temporary)
            self._chosen.setdefault(network.id, choice)
            if is_temporary:
                self._unrecognisable.add(network.id)

    async def _save(self) -> None:
        chosen = [
            (network.id, network.addresses, network.router, network.chosen)
            for network in self._chosen.values()
            if network.id not in self._unrecognisable
        ]
        state = {"chosen": chosen, "answered": self._is_answered}
        await self._env.store.write(lambda db: VISIBLE_NETWORKS.put(db, state))


def _is_on_internet(address: str) -> bool:
    host = parse_address(address)[0]
    return is_public(host) or scope_of_host(host) is NetworkScope.INTERNET
