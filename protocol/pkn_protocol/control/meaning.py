"""Shapes of search by meaning (semantic search)."""

from pkn_protocol.control.routes import Route
from pkn_protocol.values import dataclass

OFF = "off"
RERANKER_BYTES = 91_582_788
MODEL_BYTES = {"english": 91_335_478 + RERANKER_BYTES, "multilingual": 479_724_006 + RERANKER_BYTES}
"""Size of the download for each model that the setting `meaning` can name, together with the reranker."""
RERANKER_FOLDER = "reranker"
"""The subfolder in which the user's own folder with a model may hold a reranker."""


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


@dataclass(frozen=True, slots=True)
class ModelOfferRequest:
    """A request to decide whether the client should offer search by meaning to the user.

    The daemon remembers that the offer was made. `item` is a question that the user has just asked or read.
    Without it the offer is for the whole home, and is due once that has a few hundred texts.
    """

    item: str = ""
    stays: bool = False
    """Whether the offer is repeated in this place, until the user responds to the offer."""


@dataclass(frozen=True, slots=True)
class ModelOffer:
    """The decision on whether to offer search by meaning to the user.

    `due` is true if the user has not chosen the setting `meaning`, the `model` would help, and the offer was
    not made before.
    """

    due: bool
    model: str = "english"


OFFER_MODEL = Route("POST /v1/meaning/offer", ModelOfferRequest, ModelOffer, "Take the offer of the model")
