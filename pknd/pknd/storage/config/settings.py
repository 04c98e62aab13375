"""Settings of one home: `config.toml`, the values that each setting may have, and the defaults.

`SETTINGS` lists all settings. The page docs/configuration.md is generated from that list.
"""

import difflib
import ipaddress
import re
import shutil
import tomllib
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from pkn_protocol.consents import CONSENTS
from pkn_protocol.control import recognition
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.meaning import MODEL_BYTES, OFF
from pkn_protocol.control.status import LogLevel
from pkn_protocol.reach.addresses import may_dial_public_address
from pkn_protocol.records.limits import NAME_BYTES
from pkn_protocol.records.names import is_circle_name
from pkn_protocol.records.rosters import name_in
from pkn_protocol.search.rank import Weights
from pkn_protocol.values import value_class
from pknd.base.errors import DomainError
from pknd.base.sizes import format_size, parse_size
from pknd.base.version import release_numbers
from pknd.formats.capture.fields.language import LANGUAGE_HINT, normalise_language_tag
from pknd.formats.http_client.routes import HTTP_SCHEMES, SOCKS_SCHEMES, RouteSettings
from pknd.formats.http_client.urls import hide_password
from pknd.storage.config.rank import RANK_SETTINGS
from pknd.storage.config.rule import SettingRule, number_parser

# The file holds only a few settings, so a longer file is not pkn's.
MAX_CONFIG_BYTES = 64 * 1024
DEFAULT_PORT = 7867
ANY_PORT = "any"
# The longest name in the DNS (RFC 1035).
_MAX_HOST_CHARS = 253
_GIB = 2**30
# Without `max_disk`, the limit is a tenth of the volume, within these bounds.
_DISK_SIZE_TO_AUTO_LIMIT_RATIO = 10
_MIN_AUTO_DISK_BYTES = 2 * _GIB
_MAX_AUTO_DISK_BYTES = 20 * _GIB
# Below this not even the summaries of a team fit.
_MIN_DISK_BYTES = 16 * 2**20
# Below this a block takes longer than its receiver waits.
_MIN_RELAY_BYTES_PER_SECOND = 32 * 2**10
_MAX_DISK_BYTES = 2**60
AUDIENCES = ("trusted", "public", "private")


class BadConfig(DomainError):
    """`config.toml` cannot be used as it is."""

    def __init__(self, message: str, hint: str) -> None:
        super().__init__("bad-config", message, hint)


class BadValue(DomainError):
    """Value that a setting cannot have. A form words the error from its attributes."""

    def __init__(self, key: str, value: str, allowed_values: str) -> None:
        self.field = key
        self.value = hide_password(value, may_have_path=False)
        self.allowed_values = allowed_values
        self.example = SETTINGS[key].example.partition(" = ")[2].strip('"')
        super().__init__(
            ErrorCode.BAD_VALUE,
            f"{key} cannot be {self.value!r}",
            f"it may be {allowed_values}, as in: {SETTINGS[key].example}",
        )


@value_class
class ListenAddress:
    """An address to listen on."""

    host: str | None
    """An IP address, or None for all interfaces."""
    port: int
    """The port number. 0 means any free port."""

    def __str__(self) -> str:
        if self.host is None:
            return f"*:{self.port}"
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{host}:{self.port}"


@value_class
class Config:
    """The settings in effect. `SETTINGS` describes what each one means."""

    name: str | None
    """The name for the user's profile. None leaves the profile's name as it is."""
    listen: ListenAddress
    public_address: str | None
    mdns: bool
    hidden: bool | None
    open_port: bool
    reach: str
    tor: bool
    give_leads: bool | None
    lead_texts: bool
    helper: bool
    leave_parcels: bool | None
    relay_per_second: int | None
    relay_per_day: int | None
    default_audience: str
    search_scope: str
    keep_metadata: bool
    lang: str
    max_disk: int | None
    """The disk limit for other people's items, in bytes. If it is None, `disk_limit` computes one."""
    rank_distance_2: float
    rank_distance_3: float
    rank_stranger: float
    rank_claim: float
    rank_in_vain: float
    rank_crowd: float
    rank_ratings: float
    rank_age: float
    rank_half_life: float
    backup_folder: str | None
    backup_copied: bool
    web: bool
    web_port: str | None
    notifications: bool | None
    outer_address: str | None
    feed_hours: float
    feed_days: float
    meaning: str
    recognise: str
    scan_languages: tuple[str, ...] | None
    speech_model: str
    proxy: str
    proxy_only: bool
    intranet: tuple[str, ...] | None
    skip_releases: tuple[str, ...] | None
    log_level: LogLevel

    @property
    def route_settings(self) -> RouteSettings:
        return RouteSettings(self.proxy, self.proxy_only, self.intranet or ())

    @property
    def rank_weights(self) -> Weights:
        """The weights for ranking search results, collected from the `rank_…` settings."""
        return Weights(
            distance={
                0: 1.0,
                1: 1.0,
                2: self.rank_distance_2,
                3: self.rank_distance_3,
                None: self.rank_stranger,
            },
            claim=self.rank_claim,
            in_vain=self.rank_in_vain,
            crowd=self.rank_crowd,
            ratings=self.rank_ratings,
            age_share=self.rank_age,
            half_life_days=self.rank_half_life,
        )

    def disk_limit(self, home: Path) -> int:
        """Return the setting `max_disk` in bytes.

        If the setting is unset, return a tenth of the size of the home's volume, but at least 2 GiB and at
        most 20 GiB.
        """
        if self.max_disk is not None:
            return self.max_disk
        return min(
            max(shutil.disk_usage(home).total // _DISK_SIZE_TO_AUTO_LIMIT_RATIO, _MIN_AUTO_DISK_BYTES),
            _MAX_AUTO_DISK_BYTES,
        )


def is_printable_name(name: str) -> bool:
    """Tell whether a name has no control characters. Persian and Indian names may have joiners."""
    return re.sub(r"(?<=[^\0-\x7f])[\u200c\u200d]", "", name).isprintable()


def _parse_name(text: str) -> str:
    name = " ".join(text.split())
    if not name or not is_printable_name(name) or len(name.encode("utf-8", "surrogatepass")) > NAME_BYTES:
        raise ValueError
    return name


def _parse_listen_address(text: str) -> ListenAddress:
    host, colon, port_text = text.strip().rpartition(":")
    if not colon or not port_text.isascii() or not port_text.isdigit() or int(port_text) > 65_535:
        raise ValueError
    if host in ("", "*"):
        return ListenAddress(None, int(port_text))
    if host.lower() == "localhost":
        return ListenAddress("127.0.0.1", int(port_text))
    if host.startswith("[") != host.endswith("]") or (":" in host and not host.startswith("[")):
        raise ValueError
    return ListenAddress(str(ipaddress.ip_address(host.strip("[]"))), int(port_text))


def _parse_port_or_any(text: str) -> str:
    if text != ANY_PORT and not 1024 <= int(text) <= 65_535:
        raise ValueError
    return text


def _parse_public_address(text: str) -> str:
    parts = urlsplit(f"//{text.strip()}")
    host = parts.hostname or ""
    port = DEFAULT_PORT if parts.port is None else parts.port
    is_short_enough = len(host) <= _MAX_HOST_CHARS
    if (
        parts.netloc != text.strip()
        or "@" in text
        or not (is_short_enough and may_dial_public_address(host, port, peer_host="::1"))
    ):
        raise ValueError
    address = str(ListenAddress(host, port))
    return address.rpartition(":")[0] if parts.port is None else address


def _parse_bool(text: str) -> bool:
    return {"true": True, "on": True, "yes": True, "false": False, "off": False, "no": False}[text.lower()]


def _choice_parser(*choices: str) -> Callable[[str], str]:
    def parse(text: str) -> str:
        if text not in choices:
            raise ValueError
        return text

    return parse


def _parse_audience(text: str) -> str:
    return text if is_circle_name(name_in(text) or "") else _choice_parser(*AUDIENCES)(text)


def _parse_folder(text: str) -> str:
    path = Path(text).expanduser()
    if not path.is_absolute() or not text.isprintable():
        raise ValueError
    return str(path)


def _model_name_or_folder_parser(*model_names: str) -> Callable[[str], str]:
    return lambda text: text.lower() if text.lower() in model_names else _parse_folder(text)


def _parse_languages(text: str) -> tuple[str, ...]:
    if not (tags := text.replace(",", " ").split()):
        raise ValueError
    return tuple(map(normalise_language_tag, tags))


def _parse_proxy(text: str) -> str:
    if text in ("system", "off"):
        return text
    address = text if "://" in text else f"http://{text}"
    parts = urlsplit(address)
    # A word without a port, such as "none", is a mistake and no host.
    has_port = parts.port or "://" in text
    is_known_kind = parts.scheme in (*HTTP_SCHEMES, *SOCKS_SCHEMES)
    if not is_known_kind or not parts.hostname or not has_port or " " in text:
        raise ValueError
    return address


def _parse_origin(text: str) -> str:
    """Parse an HTTPS address into the form that browsers send in the `Origin` header."""
    parts = urlsplit((text if "://" in text else f"https://{text}").strip().lower())
    host = (parts.hostname or "").encode("idna").decode("ascii")
    has_extra_parts = parts.path.strip("/") or parts.query or parts.fragment or "@" in parts.netloc
    if (
        parts.scheme != "https"
        or has_extra_parts
        or parts.port == 0
        or not re.fullmatch(r"[a-z0-9_.-]+", host)
    ):
        raise ValueError
    return f"https://{host}" + ("" if parts.port in (None, 443) else f":{parts.port}")


def _parse_domains(text: str) -> tuple[str, ...]:
    domains = tuple(word.strip("*.") for word in text.lower().replace(",", " ").split())
    if not domains or not all(re.fullmatch(r"[\w.-]+", domain) for domain in domains):
        raise ValueError
    return domains


def _parse_releases(text: str) -> tuple[str, ...]:
    releases = tuple(text.replace(",", " ").split())
    if not releases or not all(map(release_numbers, releases)):
        raise ValueError
    return releases


def _size_parser(min_bytes: int) -> Callable[[str], int]:
    def parse(text: str) -> int:
        size = parse_size(text)
        if not min_bytes <= size <= _MAX_DISK_BYTES:
            raise ValueError
        return size

    return parse


SETTINGS: dict[str, SettingRule] = {
    "name": SettingRule(
        _parse_name,
        "the name of the profile",
        f"one line of at most {NAME_BYTES} bytes",
        'name = "Ada"',
        "The name that others see. It is a claim: they may call you something else.",
        has_computed_default=True,
    ),
    "listen": SettingRule(
        _parse_listen_address,
        f"*:{DEFAULT_PORT}",
        "HOST:PORT; HOST is an IP address, localhost, or * for all interfaces",
        'listen = "127.0.0.1:7867"',
        "Address where other people's daemons reach this one. "
        "If the default port is taken, the next free one is used, "
        "but a helper with listen or public_address set does not start.",
        needs_restart=True,
    ),
    "public_address": SettingRule(
        _parse_public_address,
        "none",
        "HOST or HOST:PORT; PORT is 443 or above 1023",
        'public_address = "pkn.example.org:7867"',
        "Address at which others reach this computer from anywhere. It goes into invitations, and friends "
        "and colleagues keep it. Without a port it means the one that pknd listens on.",
        has_computed_default=True,
    ),
    "mdns": SettingRule(
        _parse_bool,
        "true",
        "true or false",
        "mdns = false",
        "Announce this daemon on the local network, and look for others there.",
        needs_restart=True,
    ),
    "hidden": SettingRule(
        lambda text: None if text.lower() == "automatic" else _parse_bool(text),
        "automatic",
        "automatic, true or false",
        "hidden = true",
        "Where strangers see this computer. Automatic: in the networks that you have chosen. True: nowhere, "
        "and it does not announce itself. False: everywhere, the internet too.",
    ),
    "open_port": SettingRule(
        _parse_bool,
        "true",
        "true or false",
        "open_port = false",
        "Ask the router to open this daemon's port to the internet, by PCP, NAT-PMP or UPnP. "
        "Left at its default, pkn asks only while you have an open invitation, a trusted person, a team or "
        "another computer. Set to true, it asks at once. It asks only while reach is direct.",
    ),
    "reach": SettingRule(
        _choice_parser("direct", "relayed", "off"),
        "direct",
        "one of direct, relayed, off",
        'reach = "relayed"',
        "Meet friends beyond the local network through common friends. With relayed, all bytes go through "
        "the common friend, who does not pass your address on. With off, this computer is not introduced "
        "and introduces nobody.",
    ),
    "tor": SettingRule(
        _parse_bool,
        "false",
        "true or false",
        "tor = true",
        "Experimental: meet friends through Tor where no direct way exists. Both need the program tor. "
        "It gives no anonymity, and employers may forbid it. An edit of config.toml does not turn it on.",
    ),
    "search_scope": SettingRule(
        _choice_parser("local", "teams", "horizon"),
        "horizon",
        "one of local, teams, horizon",
        'search_scope = "local"',
        "Who gets the words of a search, unless it names a scope. With local, nobody. With teams, the "
        "colleagues in teams that get your searches. With horizon, also your friends, "
        "who forward the words without your name.",
    ),
    **{
        setting: SettingRule(
            _parse_bool,
            "true; after an upgrade false, until you are asked" if consent.default else "false",
            "true or false",
            f"{setting} = false",
            f"{consent.label}. {consent.details}",
            has_computed_default=True,
        )
        for setting, consent in CONSENTS.items()
    },
    "lead_texts": SettingRule(
        _parse_bool,
        "true",
        "true or false",
        "lead_texts = false",
        "Keep the short public texts of your friends' friends on this computer, so that they open offline. "
        "They take at most 8 MiB, and about five times as much with their index.",
    ),
    "helper": SettingRule(
        _parse_bool,
        "false",
        "true or false",
        "helper = true",
        "This computer is always on. It relays more for the people you trust, and holds their files and "
        "sealed parcels for the time when they are offline.",
    ),
    "relay_per_second": SettingRule(
        _size_parser(_MIN_RELAY_BYTES_PER_SECOND),
        "1 MiB, on a helper 8 MiB",
        "a size of at least 32 KiB",
        'relay_per_second = "4 MiB"',
        "Most bytes a second that this computer relays for one person.",
        has_computed_default=True,
    ),
    "relay_per_day": SettingRule(
        _size_parser(0),
        "1 GiB, on a helper 20 GiB",
        "a size",
        'relay_per_day = "5 GiB"',
        "Most bytes a day that this computer relays; one person gets half. With 0 it only introduces.",
        has_computed_default=True,
    ),
    "default_audience": SettingRule(
        _parse_audience,
        "trusted",
        "one of " + ", ".join(AUDIENCES) + ", or a team while pknd runs",
        'default_audience = "public"',
        "Audience of an item for which you name none.",
    ),
    "keep_metadata": SettingRule(
        _parse_bool,
        "false",
        "true or false",
        "keep_metadata = true",
        "Leave in pictures and films what cameras write into them, such as place, owner and device. "
        "Without it others get them without that.",
    ),
    "lang": SettingRule(
        normalise_language_tag,
        "en",
        LANGUAGE_HINT,
        'lang = "de"',
        "Language of texts that name none and are too short to detect it. "
        "It decides which other endings of a word are found.",
    ),
    "max_disk": SettingRule(
        _size_parser(_MIN_DISK_BYTES),
        "a tenth of the volume, at least 2 GiB, at most 20 GiB",
        "a size of at least 16 MiB",
        'max_disk = "10 GiB"',
        "Maximum size of other people's items, with all indexes. Your own items do not count.",
        has_computed_default=True,
    ),
    "backup_folder": SettingRule(
        _parse_folder,
        "no nightly backups",
        "the whole path of a folder",
        'backup_folder = "~/Nextcloud/backups"',
        "Folder for a nightly backup. The last 7 are kept, and 5 older ones.",
        has_computed_default=True,
    ),
    "backup_copied": SettingRule(
        _parse_bool,
        "false",
        "true or false",
        "backup_copied = true",
        "You copy your backups, or this whole computer, elsewhere yourself. pkn then does not ask for a "
        "backup on another drive.",
    ),
    "web": SettingRule(
        _parse_bool,
        "false",
        "true or false",
        "web = true",
        "Serve the web interface whenever the daemon runs. Left at its default, pkn does so once "
        "you have opened it.",
        needs_restart=True,
    ),
    "web_port": SettingRule(
        _parse_port_or_any,
        "7868, or any free one if that is taken",
        "a port above 1023, or any",
        'web_port = "9000"',
        "Port of the web interface on this computer. Links that others copy for you expect the usual one.",
        needs_restart=True,
        has_computed_default=True,
    ),
    "notifications": SettingRule(
        _parse_bool,
        "false",
        "true or false",
        "notifications = true",
        "Show this computer's notifications for mentions, replies, requests to read and the rest of your "
        "inbox. Left at its default, the browser asks you.",
        has_computed_default=True,
    ),
    "outer_address": SettingRule(
        _parse_origin,
        "the address in the local network",
        "https://HOST or https://HOST:PORT, without a path",
        'outer_address = "https://pkn.example.org"',
        "Address at which phones reach the web interface through your own reverse proxy or VPN. "
        "They are paired and limited as in the local network.",
        has_computed_default=True,
    ),
    "feed_hours": SettingRule(
        number_parser(0.1, 24 * 31),
        "1",
        "a number of hours, at least 0.1",
        "feed_hours = 4",
        "Hours between two looks at a feed.",
    ),
    "feed_days": SettingRule(
        number_parser(1, 36_500),
        "90",
        "a number of days, at least 1",
        "feed_days = 30",
        "Days after which an entry of a feed is deleted, unless the feed still lists it, or you have tagged, "
        "rated, edited or commented on it.",
    ),
    "meaning": SettingRule(
        _model_name_or_folder_parser(OFF, *MODEL_BYTES),
        OFF,
        "off, english, multilingual, or the full path of a folder with a model",
        'meaning = "english"',
        "Model for search by meaning, which runs on this computer together with a reranker for questions. "
        "The daemon downloads english (183 MB) or multilingual (571 MB) from Hugging Face.",
    ),
    "recognise": SettingRule(
        _choice_parser(recognition.OFF, recognition.MINE, recognition.TEAM),
        recognition.OFF,
        "one of off, mine, team",
        'recognise = "mine"',
        "Recognise the words in recordings, scans and screenshots: those that you add on this computer, or "
        f"also all those of your teams. Then {recognition.READERS}.",
    ),
    "scan_languages": SettingRule(
        _parse_languages,
        "lang, and the languages of many of your texts",
        "languages with commas between them, such as en, de",
        'scan_languages = "en, de"',
        "Languages in which scans and screenshots are recognised. Each needs its pack for tesseract.",
        has_computed_default=True,
    ),
    "speech_model": SettingRule(
        _model_name_or_folder_parser(recognition.OFF, *recognition.MODEL_BYTES),
        "base",
        "off, tiny, base, small, or the full path of a folder with a Whisper model",
        'speech_model = "small"',
        "Model that recognises speech on this computer. For the first recording, the daemon downloads "
        "tiny (154 MB), base (293 MB) or small (969 MB) from Hugging Face. "
        "With off, it leaves recordings out.",
    ),
    "proxy": SettingRule(
        _parse_proxy,
        "system",
        "system, off, or the address of an HTTP or SOCKS5 proxy",
        'proxy = "http://proxy.example:3128"',
        "Proxy for peers, mailboxes, feeds, bookmarks and models. "
        "The daemon never goes around a proxy that is given here to reach the internet. "
        "With system, the daemon uses http_proxy, https_proxy and all_proxy, "
        "or the system's settings. A daemon that starts at login lacks your shell's variables.",
    ),
    "proxy_only": SettingRule(
        _parse_bool,
        "false",
        "true or false",
        "proxy_only = true",
        "Never go around the system's proxy either. Otherwise this computer reaches peers and mailboxes "
        "directly when that proxy fails or is slow.",
    ),
    "intranet": SettingRule(
        _parse_domains,
        "no domains",
        "domains with commas between them",
        'intranet = "firm.example, lab.example"',
        "Domains of your own servers. Their names may lead into your private network, also without https.",
        has_computed_default=True,
    ),
    "skip_releases": SettingRule(
        _parse_releases,
        "no releases",
        "numbers of releases with commas between them",
        'skip_releases = "1.2.0, 1.2.1"',
        "Newer releases that pkn does not point out when a colleague has them.",
        has_computed_default=True,
    ),
    **RANK_SETTINGS,
    "log_level": SettingRule(
        lambda text: LogLevel(text.lower()),
        "info",
        "one of " + ", ".join(LogLevel),
        'log_level = "debug"',
        "Lowest level of the events that are logged.",
    ),
}


PERSONAL_SETTINGS = (
    "name",
    "default_audience",
    "search_scope",
    "keep_metadata",
    *CONSENTS,
    "lang",
    "feed_hours",
    "feed_days",
    *RANK_SETTINGS,
)
"""Settings that are the same on all machines of a person. The others belong to one machine."""


def require_setting_rule(key: str) -> SettingRule:
    """Return the rule of a setting.

    Raises:
        DomainError: there is no such setting. The error's hint suggests the most similar name.
    """
    rule = SETTINGS.get(key)
    if rule is None:
        raise DomainError(ErrorCode.NO_SUCH_SETTING, f"there is no setting {key!r}", _suggest_setting(key))
    return rule


def _suggest_setting(key: str) -> str:
    close_matches = difflib.get_close_matches(key, SETTINGS, n=1, cutoff=0.5)
    return f"did you mean {close_matches[0]}?" if close_matches else f"settings are {', '.join(SETTINGS)}"


def parse_value(key: str, text: str) -> Any:
    """Parse the value of a setting.

    Raises:
        DomainError: there is no such setting, or it cannot have this value.
    """
    rule = require_setting_rule(key)
    try:
        return rule.parse(text)
    except ValueError, KeyError:
        raise BadValue(key, text, rule.allowed_values) from None


def format_for_display(key: str, value: object) -> str:
    """Write a value as it may be shown. Only `config.toml` has the proxy's password."""
    text = format_value(value)
    return hide_password(text, may_have_path=False) if key == "proxy" else text


def format_value(value: object) -> str:
    """Write a value as a user would type it."""
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, tuple):
        return ", ".join(value)
    if isinstance(value, float):
        return f"{value:.10g}"
    return format_size(value) if isinstance(value, int) else str(value)


def build_config(texts: Mapping[str, str]) -> Config:
    """Build the effective settings from the values given as text, with defaults for the rest.

    Raises:
        DomainError: as for `parse_value`.
    """
    values: dict[str, Any] = {
        key: None if rule.has_computed_default else rule.parse(rule.default) for key, rule in SETTINGS.items()
    }
    values.update((key, parse_value(key, text)) for key, text in texts.items())
    return Config(**values)


def read_config_file(path: Path) -> dict[str, str]:
    """Read the settings in `config.toml`, with each value as text. A missing file has no settings.

    Raises:
        BadConfig: the file cannot be read, is not TOML, or has an unknown key or an invalid value.
    """
    try:
        with path.open("rb") as file:
            raw = file.read(MAX_CONFIG_BYTES + 1)
    except FileNotFoundError:
        return {}
    except OSError as error:
        raise BadConfig(
            f"{path} cannot be read: {error.strerror}", "check its owner and permissions"
        ) from error
    if len(raw) > MAX_CONFIG_BYTES:
        raise BadConfig(
            f"{path} is longer than {MAX_CONFIG_BYTES} bytes", "move it away, and set the values again"
        )
    try:
        table = tomllib.loads(raw.decode("utf-8-sig"))
    except UnicodeDecodeError as error:
        raise BadConfig(f"{path} is not UTF-8", "save it as UTF-8") from error
    except tomllib.TOMLDecodeError as error:
        raise BadConfig(f"{path} is not TOML: {error}", "correct that line") from error
    texts: dict[str, str] = {}
    for key, value in table.items():
        if key not in SETTINGS:
            raise BadConfig(f"{path} has an unknown setting {key!r}", _suggest_setting(key))
        if not isinstance(value, str | int | float):
            raise BadConfig(f"{path}: {key} has a value of the wrong type", f"write {SETTINGS[key].example}")
        text = format_value(value) if isinstance(value, bool) else str(value)
        try:
            parse_value(key, text)
        except DomainError as error:
            raise BadConfig(f"{path}: {error.message}", error.hint) from error
        texts[key] = text
    return texts
