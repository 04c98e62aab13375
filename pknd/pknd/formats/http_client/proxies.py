"""The proxy that the setting or the system names."""

from __future__ import annotations

from urllib.request import getproxies, proxy_bypass

from yarl import URL

from pkn_protocol.control.errors import ErrorCode
from pknd.formats.http_client.failures import FetchError


def proxy_for(url: URL, setting: str) -> URL | None:
    """Return the proxy that the setting or the system names for an address; blocking.

    Raises:
        FetchError: the system names a proxy that is no HTTP proxy.
    """
    if setting == "off" or proxy_bypass(url.host_port_subcomponent or ""):
        return None
    if setting != "system":
        return URL(setting)
    if not (named := getproxies().get(url.scheme)):
        return None
    try:
        proxy = URL(named if "://" in named else f"http://{named}")
    except ValueError:
        proxy = URL()
    if proxy.scheme not in ("http", "https") or not proxy.host:
        raise FetchError(
            ErrorCode.UNREACHABLE,
            f"{url.scheme}_proxy does not name an HTTP proxy",
            "give the setting proxy an address like http://proxy.example:3128, or off",
        )
    return proxy
