"""The settings of the final rank (SPEC, Search): the weights are the reader's own business."""

from __future__ import annotations

from pkn_protocol.search.rank import DEFAULT_WEIGHTS
from pknd.storage.config.rule import SettingRule, number_within


def _rule(key: str, default: float, least: float, most: float, meaning: str) -> SettingRule:
    shown = f"{default:g}"
    return SettingRule(
        number_within(least, most), shown, f"a number from {least:g} to {most:g}", f"{key} = {shown}", meaning
    )


_LEAST = 1e-6
"""A factor of 0 would take out what it says to put last."""
_OF = DEFAULT_WEIGHTS
RANK_SETTINGS: dict[str, SettingRule] = {
    key: _rule(key, default, least, most, meaning)
    for key, default, least, most, meaning in (
        (
            "rank_distance_2",
            _OF.distance[2],
            _LEAST,
            1.0,
            "Weight of results from people vouched for by those you trust (1 for those you trust).",
        ),
        ("rank_distance_3", _OF.distance[3], _LEAST, 1.0, "Weight of results from people one step farther."),
        ("rank_stranger", _OF.distance[None], _LEAST, 1.0, "Weight of results from strangers."),
        (
            "rank_claim",
            _OF.claim,
            _LEAST,
            1.0,
            "Weight of a stranger's summary of a long text that is not here, once you trust somebody.",
        ),
        (
            "rank_in_vain",
            _OF.in_vain,
            _LEAST,
            1.0,
            "Weight of a summary whose text its author did not have when asked.",
        ),
        (
            "rank_crowd",
            _OF.crowd,
            1.0,
            1e6,
            "Number of people vouched for by one person who count in full; more people share that weight.",
        ),
        (
            "rank_ratings",
            _OF.ratings,
            0.0,
            1.0,
            "The most that ratings by people within your horizon add to a result or take from it.",
        ),
        (
            "rank_age",
            _OF.age_share,
            0.0,
            1.0,
            "The most that age takes from a result; pages and files keep their weight.",
        ),
        ("rank_half_life", _OF.half_life_days, 0.01, 1e6, "Days after which age has taken half of that."),
    )
}
