"""Reading, changing and resetting of settings while the daemon runs. The file's comments are kept."""

import asyncio
import errno
import os
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import replace
from pathlib import Path

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.meaning import MODEL_BYTES
from pkn_protocol.control.reach import TOR_WARNING
from pkn_protocol.control.status import Alert, Setting, Settings, SettingSource
from pkn_system import presence, system
from pknd.base.disk import replace_file
from pknd.base.errors import DomainError
from pknd.formats.http_client.urls import HIDDEN_PASSWORD, hidden_password_error
from pknd.storage.config.settings import (
    PERSONAL_SETTINGS,
    SETTINGS,
    Config,
    build_config,
    format_for_display,
    format_value,
    parse_value,
    read_config_file,
    require_setting_rule,
)
from pknd.storage.config.tor_consent import record_consent
from pknd.storage.config.variables import variable_of
from pknd.storage.home import Home
from pknd.storage.keys.words import locked_backup_alerts

OnChange = Callable[[Config], Awaitable[None]]


class ReadOnlySettings(DomainError):
    """`config.toml` cannot be changed, as when a container mounts it read-only."""

    def __init__(self, path: Path, key: str) -> None:
        super().__init__(
            ErrorCode.CONFLICT,
            f"{path} is read-only",
            f"change {key} at the file's source, or set the variable {variable_of(key)}; then restart pkn",
        )


class ConfigFile:
    """The settings of a home. The command line overrides the file, and the file overrides the defaults.

    The control API's routes for settings call this class.
    """

    def __init__(self, path: Path, command_line: Mapping[str, str]) -> None:
        """Read the settings file at `path`, and apply the values from the command line or the environment.

        Raises:
            DomainError: the file or the command line has an unknown setting or an invalid value.
        """
        self._path = path
        self._command_line = dict(command_line)
        self._file_values = read_config_file(path)
        self._unsaved: dict[str, str | None] = {}
        """Settings that a read-only file cannot take. None stands for the default."""
        self._lock = asyncio.Lock()
        self.config = self._build_config()
        self.on_change: OnChange | None = None
        """Callback that the daemon sets. It is called after each change of a setting is on disk.

        If it raises, the change is undone, and it is called again with the earlier settings.
        """
        self.computed_default: Callable[[str], str | None] = lambda key: None
        """Callback that returns the effective value of an unset setting, if another service knows it."""
        self.check_backup_folder: Callable[[], Awaitable[list[Alert]]] = self._check_words_without_daemon
        """Callback that lists the warnings for the reply to a new `backup_folder`."""
        self.on_models_agreed: Callable[[], Awaitable[None]] | None = None
        """Callback for each choice of a model in `meaning`, also of the one that is in use."""

    async def settings(self) -> Settings:
        return Settings(tuple(self._describe_setting(key) for key in SETTINGS))

    async def setting(self, key: str) -> Setting:
        require_setting_rule(key)
        return self._describe_setting(key)

    async def set(self, key: str, value: str) -> Setting:
        """Write one setting to disk. From now on the new value overrides any value from the command line.

        Raises:
            DomainError: there is no such setting, the value is invalid, or the settings file has become
                invalid.
        """
        if key == "proxy" and HIDDEN_PASSWORD in value:
            value = self._restore_proxy_password(value)
        parsed = parse_value(key, value)
        if key == "tor" and parsed:
            return await self._turn_on_tor()
        if key == "backup_folder":
            return await self._set_backup_folder(str(parsed))
        if key == "meaning" and parsed in MODEL_BYTES and self.on_models_agreed is not None:
            await self.on_models_agreed()
            if parsed == self.config.meaning and not self.is_writable:
                return self._describe_setting(key)
        await self._change({key: parsed})
        return self._describe_setting(key)

    async def set_together(self, texts: Mapping[str, str | None]) -> None:
        """Write all these settings, or none if one is refused. None stands for the default.

        A setting that `set` treats specially, such as `tor`, must not be among them.
        """
        await self._change(
            {key: None if text is None else parse_value(key, text) for key, text in texts.items()}
        )

    def _restore_proxy_password(self, shown: str) -> str:
        """Return the present address for its shown form. Refuse any other address without its password."""
        if shown != format_for_display("proxy", self.config.proxy):
            raise hidden_password_error(shown)
        return self.config.proxy

    async def _set_backup_folder(self, folder: str) -> Setting:
        # The path alone decides, since a look at its drive could hang.
        if folder != self.config.backup_folder and Path(os.path.normpath(folder)).is_relative_to(
            self._path.parent
        ):
            problem = f"{folder} lies in pkn's own data folder, and would be lost with it"
            raise DomainError(ErrorCode.BAD_VALUE, problem, "choose a folder on another drive")
        await self._change({"backup_folder": folder})
        return replace(
            self._describe_setting("backup_folder"), alerts=tuple(await self.check_backup_folder())
        )

    async def _check_words_without_daemon(self) -> list[Alert]:
        home = Home(self._path.parent)
        return await asyncio.to_thread(locked_backup_alerts, home.folder, home.keys)

    async def unset(self, key: str) -> Setting:
        """Reset one setting to its default. As with `set`, any value from the command line stops applying."""
        require_setting_rule(key)
        await self._change({key: None})
        return self._describe_setting(key)

    async def adopt(self, key: str, text: str | None) -> None:
        """Take a personal setting from another computer. With a read-only file it applies for this run."""
        try:
            await (self.unset(key) if text is None else self.set(key, text))
        except ReadOnlySettings:
            await self.set_for_this_run(key, text)

    async def set_for_this_run(self, key: str, text: str | None) -> None:
        """Change a setting without writing it. None stands for the default."""
        if key not in self._unsaved or self._unsaved[key] != text:
            self._unsaved[key] = text
            self.config = self._build_config()
            await self._apply()

    def ignore_imposed_name(self) -> None:
        """Leave out a name that comes with each start, from an option, a variable or a read-only file."""
        self._command_line.pop("name", None)
        if not self.is_writable:
            self._file_values.pop("name", None)
        self.config = self._build_config()

    @property
    def is_writable(self) -> bool:
        return _is_writable(self._path)

    @property
    def keeps_port(self) -> bool:
        """Whether others rely on this computer's port, so that the next free one would not do."""
        return self.config.helper and (self.is_set("listen") or self.is_set("public_address"))

    def is_set(self, key: str) -> bool:
        """Tell whether the user has given a setting a value, even if that is the default."""
        return key in self._file_values or key in self._command_line

    def personal_settings(self) -> dict[str, str | None]:
        """Return the settings that all of a person's machines share, with their values in the file.

        A setting that the file does not have maps to None.
        """
        file_values = self._file_values
        return {
            key: format_value(parse_value(key, file_values[key])) if key in file_values else None
            for key in PERSONAL_SETTINGS
        }

    async def _turn_on_tor(self) -> Setting:
        await asyncio.to_thread(record_consent, Home(self._path.parent).tor)
        await self._change({"tor": True})
        return replace(self._describe_setting("tor"), alerts=(AlertKind.TOR_WARNING.fault(TOR_WARNING),))

    def _build_config(self) -> Config:
        texts = {**self._file_values, **self._command_line, **self._unsaved}
        return build_config({key: text for key, text in texts.items() if text is not None})

    def _describe_setting(self, key: str) -> Setting:
        rule = SETTINGS[key]
        value = getattr(self.config, key)
        source = SettingSource.DEFAULT
        if key in self._command_line or self._unsaved.get(key) is not None:
            source = SettingSource.COMMAND_LINE
        elif key in self._file_values:
            source = SettingSource.FILE
        if value is None:
            value_text = self.computed_default(key) or rule.default
        else:
            value_text = format_for_display(key, value)
        return Setting(key, value_text, rule.default, source, rule.description, rule.needs_restart)

    async def _change(self, values: Mapping[str, object]) -> None:
        async with self._lock:
            old_texts = self._file_values
            old_values = {
                key: parse_value(key, old_texts[key]) if key in old_texts else None for key in values
            }
            old_command_line = self._command_line
            command_line = {name: text for name, text in old_command_line.items() if name not in values}
            await self._save(values, command_line)
            try:
                await self._apply()
            except Exception:
                # The user is told that the change has failed, so it must not stay.
                await self._save(old_values, old_command_line)
                await self._apply()
                raise

    async def _save(self, values: Mapping[str, object], command_line: dict[str, str]) -> None:
        self._file_values = await asyncio.to_thread(_write_settings, self._path, values)
        self._command_line = command_line
        self._unsaved = {key: text for key, text in self._unsaved.items() if key not in values}
        self.config = self._build_config()

    async def _apply(self) -> None:
        if self.on_change is not None:
            await self.on_change(self.config)


def _is_writable(path: Path) -> bool:
    return os.access(path, os.W_OK) or not presence.exists(path)


def _write_settings(path: Path, values: Mapping[str, object]) -> dict[str, str]:
    """Set keys in the settings file atomically, and remove each key whose value is None.

    Return the file's new settings.
    """
    import tomlkit

    if not _is_writable(path):
        raise ReadOnlySettings(path, next(iter(values)))
    read_config_file(path)  # Refuses a file that was edited into something else, rather than writing over it.
    document = tomlkit.parse(path.read_text("utf-8-sig")) if presence.exists(path) else tomlkit.document()
    for key, value in values.items():
        if value is None:
            document.pop(key, None)
        else:
            document[key] = value if isinstance(value, bool | float) else format_value(value)
    # Write to a symbolic link's target, since people keep their settings in a folder of their own.
    _store_file(Path(os.path.realpath(path)), tomlkit.dumps(document).encode("utf-8"))
    return read_config_file(path)


def _store_file(path: Path, data: bytes) -> None:
    try:
        replace_file(path, data, private=True)
    except OSError as error:
        # A container mounts the file alone, or its folder is read-only. It can then only be overwritten.
        if error.errno not in (errno.EBUSY, errno.EROFS, errno.EACCES) or not presence.exists(path):
            raise
        with path.open("r+b") as file:
            file.write(data)
            file.truncate()
            system.sync_file(file.fileno())
