"""Numbers as a spreadsheet shows them, by their format codes (ECMA-376, part 1, 18.8.31).

A file does not say in which country it is read. So names are English, a point marks decimals, and the
date that follows the reader's system is written as in ISO 8601.
"""

from __future__ import annotations

import operator
import re
from datetime import datetime, timedelta
from decimal import ROUND_HALF_UP, Context, Decimal
from fractions import Fraction

from pkn_protocol.caches import word_cache

BUILT_IN = {
    1: "0", 2: "0.00", 3: "#,##0", 4: "#,##0.00", 5: "#,##0;(#,##0)", 6: "#,##0;(#,##0)",
    7: "#,##0.00;(#,##0.00)", 8: "#,##0.00;(#,##0.00)", 9: "0%", 10: "0.00%", 11: "0.00E+00", 12: "# ?/?",
    13: "# ??/??", 14: "yyyy-mm-dd", 15: "d-mmm-yy", 16: "d-mmm", 17: "mmm-yy", 18: "h:mm AM/PM",
    19: "h:mm:ss AM/PM", 20: "h:mm", 21: "h:mm:ss", 22: "yyyy-mm-dd h:mm", 32: "h:mm", 33: "h:mm:ss",
    37: "#,##0;(#,##0)", 38: "#,##0;(#,##0)", 39: "#,##0.00;(#,##0.00)", 40: "#,##0.00;(#,##0.00)",
    41: "#,##0;(#,##0);-", 42: "#,##0;(#,##0);-", 43: "#,##0.00;(#,##0.00);-", 44: "#,##0.00;(#,##0.00);-",
    45: "mm:ss", 46: "[h]:mm:ss", 47: "mm:ss.0", 48: "##0.0E+0", 49: "@",
    **dict.fromkeys((*range(27, 32), *range(34, 37), *range(50, 59)), "yyyy-mm-dd"),
}  # fmt: skip
DAY_ZERO, DAY_ZERO_1904 = datetime(1899, 12, 30), datetime(1904, 1, 1)
_CODE_CHARS = 255
_TOKEN = re.compile(
    r'(?is)"[^"]*"?|[\\_*].|\[[^\]]*\]|general|am/pm|a/p|e[+-]|a{3,}|b[12]|b{2,}|y+|m+|d+|h+|s+|.'
)
_CONDITION = re.compile(r"\[(<=|>=|<>|<|>|=)\s*(-?\d+(?:\.\d+)?)\]")
_COMPARE = {
    "<": operator.lt, "<=": operator.le, ">": operator.gt, ">=": operator.ge, "=": operator.eq,
    "<>": operator.ne,
}  # fmt: skip
_TIME = re.compile(r"(?i)a{3,}|b{2,}|y+|m+|d+|h+|s+|\[(?:h+|m+|s+)\]")
_PADDING = {"0": "0", "?": " ", "#": ""}
_MONTHS = "January February March April May June July August September October November December".split()  # noqa: SIM905
_DAYS = ("Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday")
_ASIAN = {"e": "yyyy", "g": '""', "b1": '""', "b2": '""'}
"""The year of an era or of another calendar is written as the common year."""
_BUDDHIST_YEARS = 543
_EXACT = Context(prec=700, rounding=ROUND_HALF_UP)
_Tokens = tuple[str, ...]


def shown_number(value: float, code: str, day_zero: datetime = DAY_ZERO) -> str:
    """Format a number. It is written plainly if the format cannot show it."""
    if code in ("", "General"):
        return _general(value)
    try:
        tokens, has_sign = _section(value, _sections(code))
        if _is_time(tokens):
            return _moment(value if has_sign else abs(value), tokens, day_zero).strip()
        text = " ".join(_number(Decimal(f"{abs(value):.15g}"), tokens).split())
        return f"-{text}" if has_sign and re.search("[1-9]", text) else text
    except (ArithmeticError, ValueError):
        return _general(value)


def shown_text(text: str, code: str) -> str:
    """Format a text. The fourth section of a format may add to it, or hide it."""
    sections = _sections(code)
    if len(sections) < 4 and "@" not in sections[-1]:
        return text
    return "".join(text if one == "@" or one.lower() == "general" else _literal(one) for one in sections[-1])


@word_cache(maxsize=1024)
def _sections(code: str) -> tuple[_Tokens, ...]:
    sections: list[list[str]] = [[]]
    for token in _TOKEN.findall(code[:_CODE_CHARS] or "General"):
        if token == ";":  # noqa: S105
            sections.append([])
        else:
            sections[-1].append(token)
    return tuple(map(tuple, sections))


@word_cache(maxsize=1024)
def _is_time(tokens: _Tokens) -> bool:
    """Tell a time from a number with unquoted letters, such as `0.00 CHF`. Only seconds have decimals."""
    code = "".join(one.strip("[]") if _TIME.fullmatch(one) else one[0] for one in tokens)
    return any(map(_TIME.fullmatch, tokens)) and not re.search("[#0]", re.sub("(?i)s[.,]0+", "", code))


def _section(value: float, sections: tuple[_Tokens, ...]) -> tuple[_Tokens, bool]:
    """Choose the section for a number, and tell whether a minus must stand before it."""
    numeric = [one for one in sections[:3] if "@" not in one] or [("General",)]
    conditions = [next(filter(None, map(_CONDITION.fullmatch, one[:3])), None) for one in numeric]
    if not any(conditions):
        at = 1 if value < 0 else 2 if value == 0 else 0
        return (numeric[at], False) if 0 < at < len(numeric) else (numeric[0], value < 0)
    for at, (tokens, condition) in enumerate(zip(numeric, conditions, strict=True)):
        has_sign = value < 0 and not {"-", "\\-", "(", "\\(", "[<0]"} & set(tokens)
        if condition is None:
            if at != 1 or len(numeric) == 2 or value < 0:
                return tokens, has_sign
        elif _COMPARE[condition[1]](value, float(condition[2])):
            return tokens, has_sign
    raise ValueError("no section applies")


def _general(value: float) -> str:
    # Excel rounds decimals to fit 11 characters. Long whole numbers are mostly ids, so they keep 15 digits.
    if 1e-4 <= abs(value) < 1e10:
        value = round(value, 10 - len(str(int(abs(value)))))
    text = f"{value:.6g}" if abs(value) < 1e-4 else f"{value:.15g}"
    return f"{Decimal(text):f}" if 1e-9 <= abs(value) < 1 else text.upper()


def _literal(token: str) -> str:
    if token.startswith("[$"):
        return token[2:-1].partition("-")[0]
    return {'"': token.strip('"'), "\\": token[1:], "_": " ", "*": "", "[": ""}.get(token[0], token)


def _number(value: Decimal, tokens: _Tokens) -> str:
    places = [at for at, one in enumerate(tokens) if one in _PADDING]
    if not places:
        return "".join(
            _general(float(value)) if one.lower() == "general" else _literal(one) for one in tokens
        )
    if "/" in tokens and tokens.index("/") - 1 in places:
        return _fraction(value, tokens, tokens.index("/"))
    value *= 100 ** tokens.count("%")
    mark = next((at for at, one in enumerate(tokens) if one.lower() in ("e+", "e-")), None)
    if mark is None:
        return _decimal(value, tokens)
    before = tokens[:mark]
    step = max(1, sum(one in _PADDING for one in (before[: before.index(".")] if "." in before else before)))
    power = value.adjusted() // step * step if value else 0
    decimals = sum(one in _PADDING for one in before[before.index(".") :]) if "." in before else 0
    if _EXACT.quantize(value.scaleb(-power), Decimal(1).scaleb(-decimals)) >= 10**step:
        power += step
    sign = "-" if power < 0 else tokens[mark][1].strip("-")
    return f"{_decimal(value.scaleb(-power), before)}E{sign}{_filled(str(abs(power)), tokens[mark + 1 :])}"


def _decimal(value: Decimal, tokens: _Tokens) -> str:
    point = tokens.index(".") if "." in tokens else len(tokens)
    kept, is_grouped = [], False
    for at, token in enumerate(tokens):
        if token != "," or not at or tokens[at - 1] not in (*_PADDING, ","):  # noqa: S105
            kept.append(token)
        elif any(one in _PADDING for one in tokens[at:point]):
            is_grouped = True
        else:
            value /= 1000
    point = kept.index(".") if "." in kept else len(kept)
    before, after = tuple(kept[:point]), kept[point + 1 :]
    rounded = _EXACT.quantize(value, Decimal(1).scaleb(-sum(one in _PADDING for one in after)))
    whole, _, decimals = f"{rounded:f}".partition(".")
    digits = iter(decimals.rstrip("0"))
    rest = "".join(next(digits, _PADDING[one]) if one in _PADDING else _literal(one) for one in after)
    return (
        _filled(whole.lstrip("0"), before, is_grouped=is_grouped) + ("." if rest[:1].isdigit() else "") + rest
    )


def _filled(digits: str, tokens: _Tokens, *, is_grouped: bool = False) -> str:
    """Put digits into their places from the right. The first place takes all that remain."""
    if not any(one in _PADDING for one in tokens):
        tokens = (*tokens, "#")
    first = next(at for at, one in enumerate(tokens) if one in _PADDING)
    left, parts, count = list(digits), [], 0
    for at in reversed(range(len(tokens))):
        if tokens[at] not in _PADDING:
            parts.append(_literal(tokens[at]))
            continue
        for _ in range(max(1, len(left)) if at == first else 1):
            digit = left.pop() if left else _PADDING[tokens[at]]
            parts.append(f"{digit}," if is_grouped and count and not count % 3 and digit.strip() else digit)
            count += 1
    return "".join(reversed(parts))


def _fraction(value: Decimal, tokens: _Tokens, slash: int) -> str:
    begin, end = slash, slash + 1
    while begin and tokens[begin - 1] in _PADDING:
        begin -= 1
    while end < len(tokens) and (tokens[end] in _PADDING or tokens[end].isdigit()):
        end += 1
    below = "".join(tokens[slash + 1 : end])
    fixed = int(below) if below.isdigit() else 0
    divisor = fixed or Fraction(value).limit_denominator(10 ** len(below) - 1).denominator
    whole, above = 0, int(_EXACT.to_integral_value(value * divisor))
    if any(one in _PADDING for one in tokens[:begin]):
        whole, above = divmod(above, divisor)
    text = _filled(str(whole) if whole or not above else "", tokens[:begin])
    return text + (f"{above}/{divisor}" if above else "") + "".join(map(_literal, tokens[end:]))


def _moment(value: float, tokens: _Tokens, day_zero: datetime) -> str:
    small = [_ASIAN.get(one.lower(), one.lower()) for one in tokens]
    units = [(at, one.strip("[")[0]) for at, one in enumerate(small) if _TIME.fullmatch(one)]
    minutes = {
        at
        for number, (at, unit) in enumerate(units)
        if unit == "m"
        and len(small[at]) < 3
        and ((number and units[number - 1][1] == "h") or "s" in [one for _, one in units[number + 1 :][:1]])
    }
    is_span = any(small[at].startswith("[") for at, _ in units)
    decimals = min(small.count("0"), 3)
    seconds = round(abs(value) * 86400, decimals)
    # Excel counts a 29 February 1900.
    days = (day_zero == DAY_ZERO and 0 < value < 60) + (value < 0 and not is_span) * 2 * value
    moment = day_zero + timedelta(days=days, seconds=seconds)
    has_halves = "am/pm" in small or "a/p" in small
    fraction = iter(f"{moment.microsecond:06}")

    def part(at: int, token: str) -> str:
        if token in ("am/pm", "a/p"):
            return tokens[at].split("/")[moment.hour >= 12]
        if token == "0":  # noqa: S105
            return next(fraction, "0")
        if not _TIME.fullmatch(token):
            return "" if token == '""' else _literal(tokens[at])  # noqa: S105
        unit, length = token.strip("[")[0], len(token.strip("[]"))
        if token.startswith("["):
            return str(int(seconds // {"h": 3600, "m": 60, "s": 1}[unit])).zfill(length)
        if unit in "yb":
            return f"{moment.year + _BUDDHIST_YEARS * (unit == 'b'):04}"[0 if length > 2 else 2 :]
        if unit in "mda" and length > 2:
            name = _MONTHS[moment.month - 1] if unit == "m" else _DAYS[moment.weekday()]
            return name[: {3: 3, 5: 1}.get(length)]
        hour = (moment.hour - 1) % 12 + 1 if has_halves else moment.hour
        month = moment.minute if at in minutes else moment.month
        return str({"m": month, "d": moment.day, "h": hour, "s": moment.second}[unit]).zfill(min(length, 2))

    return ("-" if is_span and value < 0 else "") + "".join(part(at, one) for at, one in enumerate(small))
