"""Messages about search by meaning: the offer to turn it on, the model's download, and its state."""

import sys
import time
from contextlib import suppress

from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.amounts import count, size
from pkn_cli.output.command_hints import typed
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import is_terminal
from pkn_protocol.control.meaning import OFF, OFFER_MODEL, MeaningState, ModelOffer, ModelOfferRequest

_POLL_SECONDS = 0.2


def take_model_offer(app: App, query: str) -> list[str]:
    """Return the line that offers the models below the first question. A script must not use it up."""
    if app.json or not is_terminal(sys.stderr):
        return []
    # The daemon writes down that it made the offer. A search must also work while it cannot write.
    with suppress(Failure):
        offer = app.client.call(OFFER_MODEL, ModelOfferRequest(query=query))
        if offer.due:
            return [_describe_offer(offer)]
    return []


def _describe_offer(offer: ModelOffer) -> str:
    if not offer.size:
        return f"for better answers to questions, {sanitized(offer.describe_folder())}"
    command = typed("config set meaning {}", offer.model)
    return f"for better answers to questions: {command} ({offer.describe_download()})"


def meaning_state_line(state: MeaningState | None) -> str:
    if state is None:
        return ""
    clauses = [] if state.model == OFF else [f"{sanitized(state.model)}, {_describe_model_progress(state)}"]
    if state.offer:
        clauses = [*(clauses or [OFF]), _describe_offer(state.offer)]
    return "; ".join(clauses)


def _describe_model_progress(state: MeaningState) -> str:
    if state.downloaded:
        return f"downloading, {size(state.downloaded)} of {size(state.download_size or 0)}"
    if state.ready:
        return f"{state.done:,} of {count(state.total, 'item')} read"
    return "not working" if state.problem else "loading the model"


def wait_for_model(app: App) -> None:
    """Show the progress of the model's download, until the model is ready or has failed.

    If the user presses Ctrl-C, the daemon continues the download.
    """
    # Each query on a terminal loads this module, and needs no status.
    from pkn_protocol.control.status import STATUS

    with StatusLine("loading the model") as status_line:
        while (state := app.client.call(STATUS).meaning) and state.model != OFF:
            if (state.ready and state.downloaded is None) or state.problem:
                break
            total_bytes = (state.download_size or 0) if state.downloaded else 0
            status_line.show_amount(state.downloaded or 0, total_bytes, _describe_model_progress(state))
            time.sleep(_POLL_SECONDS)
        else:
            return
    if state.problem:
        app.note(f"{sanitized(state.problem)}; you can still search, and the same command tries again")
    elif state.done < state.total:
        remaining_items_text = count(state.total - state.done, "item")
        app.note(f"reading {remaining_items_text} in the background; {typed('status')} shows the progress")
    if state.offer:
        app.note(_describe_offer(state.offer))
