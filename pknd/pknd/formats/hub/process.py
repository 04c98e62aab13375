"""Child process that downloads a model into Hugging Face's cache, and verifies the model's files."""

from __future__ import annotations

import json
import os
from contextlib import suppress
from pathlib import Path

from huggingface_hub import constants, hf_hub_download
from huggingface_hub.errors import HfHubHTTPError, LocalEntryNotFoundError
from tqdm import tqdm
from yarl import URL

from pknd.base.worker import Pipes
from pknd.formats.http_client.failures import FetchError
from pknd.formats.http_client.proxies import bypasses_proxy, system_proxy
from pknd.formats.hub.download import CONFIG_FILE, FAILED, PROGRESS, ModelError, PublishedModel, digest_of


def _choose_proxies() -> str | None:
    """Remove all proxies except HTTP proxies from the environment variables.

    Hugging Face's library refuses to start if any variable names a SOCKS proxy, even a proxy that it would
    not use.

    Return an error message if the download would need a proxy that pkn cannot use, or else None.
    """
    endpoint = URL(constants.ENDPOINT)
    proxies = {}
    problem = None
    for scheme in ("http", "https"):
        try:
            proxies[scheme] = system_proxy(scheme)
        except FetchError as error:
            if scheme == endpoint.scheme and not bypasses_proxy(endpoint):
                problem = f"the model cannot be downloaded, because {error.message}; {error.hint}"
    for name in list(os.environ):
        if name.lower() in ("http_proxy", "https_proxy", "all_proxy"):
            del os.environ[name]
    for scheme, proxy in proxies.items():
        if proxy is not None:
            os.environ[f"{scheme}_proxy"] = str(proxy)
    return problem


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

    folder = {name: download_verified(name, digest) for name, digest in model.digests.items()}[
        CONFIG_FILE
    ].parent
    # A killed download leaves its part, and the client never resumes it.
    for digest in model.digests.values():
        for part in folder.parents[1].glob(f"blobs/{digest}.*incomplete"):
            with suppress(OSError):
                part.unlink()
    return folder


def _failure_reason(error: BaseException) -> str:
    """Return a short message that tells the user why a download failed.

    The messages of Hugging Face's library are not passed on: they are long, and may contain a proxy's
    password.
    """
    if isinstance(error, ModelError):
        return str(error)
    if isinstance(error, ValueError) and error.__cause__ is not None:
        return "the model is damaged, and cannot be downloaded again now"
    for cause in (error, error.__cause__):
        if isinstance(cause, HfHubHTTPError):
            return f"Hugging Face answers the download of the model with status {cause.response.status_code}"
    if isinstance(error, OSError) and error.strerror:
        return f"the model cannot be saved: {error.strerror}"
    if isinstance(error, LocalEntryNotFoundError):
        return "the model cannot be downloaded, because Hugging Face is not reachable"
    return f"the download of the model broke off ({type(error).__name__})"


def serve(pipes: Pipes) -> None:
    proxy_problem = _choose_proxies()

    def answer(request: bytes) -> bytes:
        try:
            model = PublishedModel(**json.loads(request))
            return os.fsencode(_download(model, pipes, is_offline=proxy_problem is not None))
        # The client passes on the errors of the libraries below it.
        except Exception as error:
            pipes.send(FAILED, (proxy_problem or _failure_reason(error)).encode())
            return b""

    pipes.serve(answer)


if __name__ == "__main__":
    serve(Pipes.to_daemon())
