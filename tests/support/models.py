"""Real models. Hugging Face's cache keeps them between tests and runs."""

import subprocess
from contextlib import suppress
from functools import cache
from pathlib import Path

import psutil

from pknd.formats.embedding.models import PUBLISHED_MODELS, PUBLISHED_RERANKER
from pknd.formats.hub.download import ModelDownload, ModelError
from pknd.formats.recognition import speech
from pknd.formats.recognition.programs import MissingDependency
from tests.support.harness import wait_for
from tests.support.inside_node import InsideNode, settle

ANSWER_TIMEOUT = "pknd.search.meaning.model_thread._ANSWER_TIMEOUT_SECONDS"
"""The time that a query waits for a model, which tests raise for a busy machine."""


@cache
def english_model() -> Path:
    return ModelDownload("system").fetch_model(PUBLISHED_MODELS["english"])


@cache
def reranker() -> Path:
    return ModelDownload("system").fetch_model(PUBLISHED_RERANKER)


def turn_on_models(*people: InsideNode, model: str | Path = "english") -> None:
    for person in people:
        person.pkn("config", "set", "meaning", str(model))
    wait_for("the models", lambda: all(person.pkn("status")["meaning"]["ready"] for person in people))
    settle()


def model_processes(job: str) -> list[psutil.Process]:
    """List this process's children that run a model to `embed` or to `rerank`."""
    found = []
    for child in psutil.Process().children():
        # A child may end at any moment.
        with suppress(psutil.NoSuchProcess):
            if child.status() != psutil.STATUS_ZOMBIE and job in child.cmdline():
                found.append(child)
    return found


def why_no_model() -> str | None:
    try:
        english_model()
        reranker()
    except ModelError as error:
        return str(error)
    return None


@cache
def why_no_speech() -> str | None:
    try:
        filters = subprocess.run([speech.find_ffmpeg(), "-filters"], capture_output=True, check=True).stdout
        if b" flite " not in filters:
            return "this ffmpeg has no synthetic voice"
        ModelDownload("system").fetch_model(speech.WHISPER_MODELS["tiny"])
    except (MissingDependency, ModelError) as error:
        return str(error)
    return None
