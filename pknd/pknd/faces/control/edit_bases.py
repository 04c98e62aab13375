"""The meaning of `base` for clients that do not know `shown`."""

from __future__ import annotations

from dataclasses import replace

from pkn_protocol.control.items import EditRequest, ItemDetail

_MOST_KEPT = 1_000


class EditBases:
    """Memory of the joined texts that clients got.

    Such a client names one version as the base of its edit. The others would stay beside the edit, and
    bring back the lines that the user changed or deleted.
    """

    def __init__(self) -> None:
        self._shown: dict[str, tuple[str, ...]] = {}

    def note(self, detail: ItemDetail) -> None:
        self._shown.pop(detail.id, None)
        # A newer version may have come while an editor was open on this one.
        if len(detail.shown) > 1 and detail.shown[0] == detail.id:
            self._shown[detail.id] = detail.shown
        if len(self._shown) > _MOST_KEPT:
            del self._shown[next(iter(self._shown))]

    def completed(self, request: EditRequest) -> EditRequest:
        return replace(request, shown=request.shown or self._shown.get(request.base or "", ()))
