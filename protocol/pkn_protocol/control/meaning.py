"""Shapes of search by meaning (semantic search)."""

from pkn_protocol import amounts
from pkn_protocol.control.routes import Route
from pkn_protocol.values import dataclass

OFF = "off"
RERANKER_BYTES = 91_582_788
MODEL_BYTES = {"english": 91_335_478 + RERANKER_BYTES, "multilingual": 479_724_006 + RERANKER_BYTES}
"""Size of the download for each model that the setting `meaning` can name, together with the reranker."""
RERANKER_FOLDER = "reranker"
"""The subfolder in which the user's own folder with a model may hold a reranker."""


@dataclass(frozen=True, slots=True)
class ModelOffer:
    """The decision on whether to offer the models to the user.

    `due` is true if the user has not chosen the setting `meaning` or lacks the reranker, and the offer was
    not made before. To accept it, set `meaning` to `model`.
    """

    due: bool
    model: str = "english"
    size: int = 0
    """Internal: the bytes that a yes downloads. It is 0 if `model` is a folder, which only the user fills."""

    def is_only_reranker(self) -> bool:
        return self.size <= RERANKER_BYTES

    def describe_download(self) -> str:
        return (
            f"downloads {amounts.size(self.size)} from Hugging Face, "
            "which sees your IP address but none of your words"
        )

    def describe_folder(self) -> str:
        return (
            "put the model cross-encoder/ms-marco-MiniLM-L6-v2 into "
            f'the subfolder "{RERANKER_FOLDER}" of {self.model}, and restart pkn'
        )


@dataclass(frozen=True, slots=True)
class MeaningState:
    """The state of search by meaning. `model` is the value of the setting `meaning`.

    `total` counts the items, and `done` counts the items that have all their embedding vectors. `ready` says
    that queries use the model. `downloaded` counts the model's bytes so far during a download. `problem` says
    why the work has stopped.
    """

    model: str
    done: int
    total: int
    ready: bool = False
    downloaded: int | None = None
    problem: str | None = None
    download_size: int | None = None
    """Internal: the number that `downloaded` will reach."""
    lacks_reranker: bool = False
    """Internal: whether the reranker awaits the user's yes, or is missing from the chosen folder."""
    offer: ModelOffer | None = None
    """Internal: the models that the user could still agree to."""


@dataclass(frozen=True, slots=True)
class ModelOfferRequest:
    """A request to decide whether the client should offer the models to the user.

    The offer is due below the first `query` that is a question. The daemon remembers that it was made.
    `item` is not used.
    """

    item: str = ""
    stays: bool = False
    """Whether the place is a start page, which repeats the offer until the user responds to it."""
    query: str = ""
    """Internal: the search that the user has just typed."""


OFFER_MODEL = Route("POST /v1/meaning/offer", ModelOfferRequest, ModelOffer, "Take the offer of the model")
