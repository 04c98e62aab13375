"""Child process that downloads a model into Hugging Face's cache, and verifies the model's files."""

import asyncio
import json
import os
import ssl
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import httpx2
from huggingface_hub import constants, hf_hub_download, set_client_factory
from huggingface_hub.errors import HfHubHTTPError, LocalEntryNotFoundError
from huggingface_hub.file_download import repo_folder_name
from tqdm import tqdm
from yarl import URL

from pknd.base.worker import Pipes
from pknd.formats.http_client.authorities import UNKNOWN_AUTHORITY_HINT, verifying_tls_context
from pknd.formats.http_client.routes import (
    UNUSABLE_PROXY_HINT,
    RouteChoice,
    RouteChooser,
    RouteSettings,
    Traffic,
)
from pknd.formats.hub.download import (
    CONFIG_FILE,
    DOWNLOAD_TIMEOUT_SECONDS,
    FAILED,
    PROGRESS,
    ModelError,
    PublishedModel,
    digest_of,
)

_ABANDONED_PART_SECONDS = 20
"""Twice the time for which the client waits for a silent server."""


class _RoutedTransport(httpx2.BaseTransport):
    """Transport that sends each request, also a redirected one, by the route that pkn chooses."""

    def __init__(self, proxy: str) -> None:
        self._routes = RouteChooser(lambda: RouteSettings(proxy))
        self._transports: dict[URL | None, httpx2.HTTPTransport] = {}

    def route_to(self, address: str) -> RouteChoice:
        url = URL(address)
        return asyncio.run(self._routes.choose(Traffic.MODEL, url.raw_host or "", url.port or 0, url.scheme))

    def handle_request(self, request: httpx2.Request) -> httpx2.Response:
        route = self.route_to(str(request.url))
        if route.problem:
            raise _unusable_proxy_error(route)
        if route.proxy not in self._transports:
            proxy = None if route.proxy is None else str(route.proxy)
            self._transports[route.proxy] = httpx2.HTTPTransport(verifying_tls_context(), proxy=proxy)
        # HF_HUB_ETAG_TIMEOUT and its like may hold any number, but a wait of over 24 days overflows `poll`.
        request.extensions["timeout"] = {
            phase: None if seconds is None else min(seconds, DOWNLOAD_TIMEOUT_SECONDS)
            for phase, seconds in request.extensions.get("timeout", {}).items()
        }
        return self._transports[route.proxy].handle_request(request)


def _unusable_proxy_error(route: RouteChoice) -> ModelError:
    return ModelError(f"the model cannot be downloaded, because {route.problem}; {UNUSABLE_PROXY_HINT}")


def _download(model: PublishedModel, pipes: Pipes, *, is_offline: bool) -> Path:
    """Download a model and return its folder. A file that is cached with the right hash is not requested."""

    class Progress(tqdm):  # type: ignore[misc]
        def update(self, n: float = 1) -> None:
            pipes.send(PROGRESS, b"%d" % n)

    def download_verified(name: str, digest: str) -> Path:
        for is_retry in (False, True):
            path = Path(
                hf_hub_download(
                    model.repository,
                    name,
                    revision=model.revision,
                    force_download=is_retry,
                    local_files_only=is_offline,
                    token=False,
                    tqdm_class=Progress,
                )
            )
            if digest_of(path) == digest:
                return path
        raise ModelError(f"the downloaded {name} is not the file that its makers published")

    # A killed download leaves its part, and the client never resumes it.
    cache = Path(constants.HF_HUB_CACHE, repo_folder_name(repo_id=model.repository, repo_type="model"))
    for part in cache.glob("blobs/*.incomplete"):
        with suppress(OSError):
            # Another program may be writing a younger one.
            if part.stat().st_mtime < time.time() - _ABANDONED_PART_SECONDS:  # noqa: TID251 - a child process
                part.unlink()
    paths = {name: download_verified(name, digest) for name, digest in model.digests.items()}
    return paths[CONFIG_FILE].parent


def _causes_of(error: BaseException | None) -> Iterator[BaseException]:
    while error is not None:
        yield error
        error = error.__cause__ or error.__context__


def _failure_reason(error: BaseException) -> str:
    """Return a short message that tells the user why a download failed.

    The messages of Hugging Face's library are not passed on: they are long, and may contain a proxy's
    password.
    """
    if isinstance(error, ModelError):
        return str(error)
    if isinstance(error, ValueError) and error.__cause__ is not None:
        return "the model is damaged, and cannot be downloaded again now"
    for cause in _causes_of(error):
        if isinstance(cause, ssl.SSLCertVerificationError):
            problem = getattr(cause, "verify_message", cause)
            return f"the certificate of Hugging Face is not valid: {problem}; {UNKNOWN_AUTHORITY_HINT}"
        if isinstance(cause, HfHubHTTPError):
            return f"Hugging Face answers the download of the model with status {cause.response.status_code}"
    if isinstance(error, OSError) and error.strerror:
        return f"the model cannot be saved: {error.strerror}"
    if isinstance(error, LocalEntryNotFoundError):
        reason = "HF_HUB_OFFLINE is set" if constants.is_offline_mode() else "Hugging Face is not reachable"
        return f"the model cannot be downloaded, because {reason}"
    return f"the download of the model broke off ({type(error).__name__})"


def _download_by_proxy(model: PublishedModel, proxy: str, pipes: Pipes) -> Path:
    """Download a model. With a proxy that cannot be used, only the cache can supply it."""
    transport = _RoutedTransport(proxy)
    set_client_factory(lambda: httpx2.Client(transport=transport, follow_redirects=True, timeout=None))
    route = transport.route_to(constants.ENDPOINT)
    if not route.problem:
        return _download(model, pipes, is_offline=constants.is_offline_mode())
    try:
        return _download(model, pipes, is_offline=True)
    except (OSError, ValueError) as error:
        raise _unusable_proxy_error(route) from error


def serve(pipes: Pipes) -> None:
    def answer(request: bytes) -> bytes:
        try:
            fields = json.loads(request)
            return os.fsencode(_download_by_proxy(PublishedModel(**fields["model"]), fields["proxy"], pipes))
        # The client passes on the errors of the libraries below it.
        except Exception as error:
            pipes.send(FAILED, _failure_reason(error).encode())
            return b""

    pipes.serve(answer)


if __name__ == "__main__":
    serve(Pipes.to_daemon())
