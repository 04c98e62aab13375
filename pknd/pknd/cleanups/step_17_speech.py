"""Turn speech off where only the lack of its library kept it off. That library now comes with pkn."""

from pkn_protocol.control.recognition import OFF
from pkn_protocol.control.status import SettingSource
from pknd.cleanups.upgrade import RepeatAtNextStart, Upgrade
from pknd.storage.config.file import ConfigFile
from pknd.storage.store.contents.recognition import has_recognised_speech


async def run(upgrade: Upgrade) -> None:
    config = upgrade.config
    env = upgrade.env
    if config.config.recognise == OFF or await _is_model_imposed(config):
        return
    if await env.store.read(lambda db: has_recognised_speech(db, env.keys.device)):
        return
    # First for this run, since the daemon also starts if the file cannot be written.
    await config.set_for_this_run("speech_model", OFF)
    if not config.is_writable:
        raise RepeatAtNextStart
    await config.set("speech_model", OFF)


async def _is_model_imposed(config: ConfigFile) -> bool:
    """Tell whether a variable or a read-only file names a model, which pkn could not overrule for long."""
    setting = await config.setting("speech_model")
    if setting.source is SettingSource.FILE:
        return not config.is_writable
    return setting.source is SettingSource.COMMAND_LINE and setting.value != OFF
