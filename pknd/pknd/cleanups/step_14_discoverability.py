"""Choose no network unasked, and reset a stored `hidden = false`, which Settings wrote with each Save."""

from pkn_protocol.control.status import SettingSource
from pknd.cleanups.upgrade import Upgrade
from pknd.storage.store.settings import VISIBLE_NETWORKS


async def run(upgrade: Upgrade) -> None:
    await upgrade.env.store.write(lambda db: VISIBLE_NETWORKS.put(db, {"chosen": [], "answered": False}))
    config = upgrade.config
    is_stored = (await config.setting("hidden")).source is SettingSource.FILE
    # Settings cannot have written to a read-only file.
    if is_stored and config.config.hidden is False and config.is_writable:
        await config.unset("hidden")
