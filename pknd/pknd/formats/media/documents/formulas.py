"""Word's formulas in one line. Joining their runs would turn a half into 12."""

from __future__ import annotations

from pknd.formats.media.documents.blocks import Element
from pknd.formats.media.documents.package import name_of
from pknd.formats.media.documents.word_styles import value

_BEFORE = {"sub": "_", "sup": "^", "den": "/", "num": "", "lim": "_", "deg": "^"}


def linear(formula: Element) -> str:
    name = name_of(formula)
    if name == "t":
        return formula.text or ""
    parts = [linear(one) for one in formula if not name_of(one).endswith("Pr")]
    text = "".join(parts)
    if name in _BEFORE and text:
        return _BEFORE[name] + (text if text.isdecimal() or len(text) == 1 else f"({text})")
    if name == "d":
        begin, end = (value(formula, f"dPr/{one}") for one in ("begChr", "endChr"))
        return ("(" if begin is None else begin) + ", ".join(parts) + (")" if end is None else end)
    if name == "rad" and parts:
        return f"√{''.join(parts[:-1])}({parts[-1]})"
    if name == "nary":
        return (value(formula, "naryPr/chr") or "∫") + "".join(parts[:-1]) + " " + "".join(parts[-1:])
    if name == "f":
        return f" {text} "
    return {"func": " ", "oMathPara": " ", "mr": ", ", "m": "; ", "eqArr": "; "}.get(name, "").join(parts)
