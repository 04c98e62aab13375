"""Choice of the HTTP proxy for an address, from pkn's setting or the system's."""

from __future__ import annotations

from urllib.request import getproxies, proxy_bypass

from yarl import URL

from pkn_protocol.control.errors import ErrorCode
from pknd.formats.http_client.failures import FetchError


def proxy_for(url: URL, setting: str) -> URL | None:
    """Return the proxy to use for a URL, or None for a direct connection. Blocking.

    `setting` is pkn's proxy setting: "off", "system" or the URL of a proxy.

    Raises:
        FetchError: the system's proxy is not an HTTP proxy.
    """
    if setting == "off" or bypasses_proxy(url):
        return None
    return system_proxy(url.scheme) if setting == "system" else URL(setting)


def bypasses_proxy(url: URL) -> bool:
    """Tell whether `no_proxy` or the system's settings exempt an address from the proxy. The call blocks."""
    return bool(proxy_bypass(url.host_port_subcomponent or ""))


def system_proxy(scheme: str) -> URL | None:
    """Return the system's proxy for a URL scheme, or None if there is none.

    If pkn cannot use that proxy, as with SOCKS, return an HTTP proxy that the system has for another scheme.

    Raises:
        FetchError: the system names a proxy for this scheme, and none of its proxies is an HTTP proxy.
    """
    proxies = getproxies()
    kind = scheme if proxies.get(scheme) else "all"
    if not proxies.get(kind):
        return None
    for candidate in (kind, "all", "https", "http"):
        if proxy := _parse_http_proxy(proxies.get(candidate, "")):
            return proxy
    problem = f"{kind}_proxy does not name an HTTP proxy"
    if proxies[kind].lower().startswith("socks"):
        problem += ", and pkn cannot use SOCKS"
    raise FetchError(
        ErrorCode.UNREACHABLE,
        problem,
        "give the setting proxy an address like http://proxy.example:3128, or off",
    )


def _parse_http_proxy(address: str) -> URL | None:
    try:
        proxy = URL(address if "://" in address else f"http://{address}")
    except ValueError:
        return None
    return proxy if proxy.scheme in ("http", "https") and proxy.host else None
