"""Status lines about OCR and transcription of scans and recordings."""

from collections.abc import Iterator

from pkn_cli.output.amounts import count, size
from pkn_cli.output.command_hints import typed
from pkn_cli.output.references import item_ref
from pkn_cli.output.safe_text import sanitized
from pkn_protocol.control.recognition import MODEL_BYTES, OFF, RecognitionState


def recognition_line(state: RecognitionState | None) -> str:
    if state is None or state.setting == OFF:
        return ""
    parts = [sanitized(state.setting), f"{state.done:,} of {count(state.total, 'file')} done"]
    if state.empty or state.failures:
        read_count = state.done - state.empty - state.failures
        parts[-1] += (
            f" ({read_count:,} read, {state.empty:,} without words, {state.failures:,} could not be read)"
        )
    if state.downloaded:
        parts.append(f"downloading the model, {size(state.downloaded)} so far")
    elif state.title is not None:
        parts.append(
            f"now {sanitized(state.title)}" + ("" if state.percent is None else f" ({state.percent} %)")
        )
    if state.absent:
        parts.append(f"{state.absent:,} not on this computer yet")
    if state.speech_off:
        parts.append("recordings left out since speech_model is off")
    return ", ".join(parts)


def describe_speech_download(speech_model: str) -> str:
    """Say what recordings make pkn download, with this value of the setting `speech_model`."""
    if speech_model == OFF:
        return f"recordings are left out; to recognise speech: {typed('config set speech_model base')}"
    if speech_model not in MODEL_BYTES:
        return "recordings need ffmpeg, and pkn downloads nothing for them, since the model is in your folder"
    return (
        f"recordings need ffmpeg, and for the first one pkn downloads the model {speech_model}"
        f" ({size(MODEL_BYTES[speech_model])}) from Hugging Face, which sees your address;"
        f" to leave them out: {typed('config set speech_model off')}"
    )


def failure_lines(state: RecognitionState | None) -> Iterator[str]:
    for file in state.failed if state else ():
        yield sanitized(f"{file.title} ({item_ref(file.item)}) lacks recognised words: {file.problem}")
    if state and state.failures > len(state.failed):
        yield f"{count(state.failures - len(state.failed), 'more file')} with missing words"
    if state and state.offered:
        yield (
            f"pkn may find more words in {count(state.offered, 'file')},"
            " with a new language, model or version, or after your yes:"
            f" run {typed('config recognise-again')}, or add --decline"
        )
