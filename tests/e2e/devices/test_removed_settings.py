"""A setting that is reported as refused does not apply, and one that applies is not reported as refused."""

from __future__ import annotations

from pathlib import Path

import pytest

from pkn_protocol.control.device_removal import RemoveDeviceRequest
from pknd.base.errors import DomainError
from tests.support.apart import awake
from tests.support.inside import Inside
from tests.support.machines import another_machine, join
from tests.support.settling import settle
from tests.support.sharing import type_words

pytestmark = pytest.mark.slow


async def removed_laptop(desk: Inside) -> Inside:
    """Return a stopped laptop that knows that `desk` has removed it."""
    laptop = another_machine(desk)
    async with desk.running():
        await join(laptop, desk)
        async with awake(laptop):
            request = RemoveDeviceRequest(force=True)
            await desk.daemon.network.device_removal.remove_device(laptop.env.keys.device.hex(), request)
            await settle(15)
            assert (await laptop.daemon.faces.report.status()).removed
    return laptop


async def test_a_refused_name_is_not_kept_and_spoils_no_other_setting(tmp_path: Path) -> None:
    laptop = await removed_laptop(desk := Inside("Anna", tmp_path))
    async with awake(laptop) as daemon:
        settings = daemon.social.settings
        name = await settings.setting("name")
        with pytest.raises(DomainError, match="this computer was removed"):
            await settings.set("name", "Mallory")
        assert await settings.setting("name") == name
        assert (await settings.set("give_leads", "false")).value == "false"
    assert "Mallory" not in (laptop.folder / "config.toml").read_text()
    type_words(laptop, desk, new_key=True)
    async with awake(laptop) as daemon:
        assert (await daemon.library.identity.identity()).name == "Anna"
