"""Settings as users type and see them, with a circle's name as the value of `default_audience`.

The settings file stores the circle's id instead. So another circle with the same name can never become the
default audience by accident.
"""

from collections.abc import Mapping
from dataclasses import replace

from pkn_protocol.alerts import AlertKind
from pkn_protocol.control.status import Alert, Setting, Settings
from pkn_protocol.values import value_class
from pknd.social.trust.audiences import AUDIENCES, audience_label, circle_name, find_circle, match_circles
from pknd.social.trust.view import CurrentView
from pknd.storage.config.file import ConfigFile

_AUDIENCE_SETTING_KEY = "default_audience"


@value_class
class UserSettings:
    """Settings service for the API and the web interface. It translates between circle names and ids."""

    file: ConfigFile
    people: CurrentView

    async def settings(self) -> Settings:
        return Settings(tuple(map(self._with_audience_label, (await self.file.settings()).settings)))

    async def setting(self, key: str) -> Setting:
        return self._with_audience_label(await self.file.setting(key))

    async def set(self, key: str, value: str) -> Setting:
        return self._with_audience_label(await self.file.set(key, self._with_audience_id(key, value)))

    async def set_together(self, values: Mapping[str, str | None]) -> None:
        """Save all changed values, or none if one is refused. None stands for the default."""
        changed = {
            key: value and self._with_audience_id(key, value)
            for key, value in values.items()
            if (self.file.is_set(key) if value is None else value != (await self.setting(key)).value)
        }
        if changed:
            await self.file.set_together(changed)

    async def unset(self, key: str) -> Setting:
        return await self.file.unset(key)

    async def alerts(self) -> list[Alert]:
        audience = self.file.config.default_audience
        view = self.people.view
        if circle_name(view, audience) is None or audience in view.circles:
            return []
        text = (
            f"your default audience is the team {audience_label(view, audience)}, and you are no longer in it"
        )
        return [AlertKind.DEFAULT_AUDIENCE.fault(text)]

    def _with_audience_id(self, key: str, value: str) -> str:
        view = self.people.view
        if (
            key == _AUDIENCE_SETTING_KEY
            and value not in AUDIENCES
            and match_circles(view.circles, view, value)
        ):
            return find_circle(view, value).id
        return value

    def _with_audience_label(self, setting: Setting) -> Setting:
        if setting.key != _AUDIENCE_SETTING_KEY:
            return setting
        return replace(setting, value=audience_label(self.people.view, setting.value))
