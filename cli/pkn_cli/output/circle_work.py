"""Lines about a team's items that are at risk.

Such an item is on one machine only, is lost, or has not reached this machine yet. Or it is pending: it has
no effect until an admin accepts it.
"""

from collections.abc import Iterator

from pkn_cli.output.amounts import count
from pkn_cli.output.items import title_of
from pkn_cli.output.references import item_ref, worded
from pkn_cli.output.terminal import clip, prose_width
from pkn_protocol.control.circle_work import CircleWork
from pkn_protocol.naming import PersonName


def work_at_risk_lines(work: CircleWork) -> Iterator[str]:
    for heading, contributions, total in (
        ("On one computer only", work.single, work.single_total),
        ("No member is known to have", work.lost, work.lost_total),
        ("Late changes by former members or readers, without effect", work.withheld, work.withheld_total),
    ):
        if total:
            yield from ("", f"{heading}:")
        for contribution in contributions:
            name = worded(PersonName(contribution.name, contribution.claimed))
            yield clip(
                f"  {item_ref(contribution.item)}  {contribution.kind} by {name}: "
                f"{title_of(contribution.title)}",
                prose_width(),
            )
        if total > len(contributions):
            yield f"  and {count(total - len(contributions), 'other')}"
    if work.missed_erasure:
        yield "These changes may have erased words, so their own titles are hidden."
        yield "If you accept them, erase the words again."
    if work.missing_texts:
        yield f"Not on this computer yet: {count(work.missing_texts, 'text')}"
    if work.cut:
        yield "Older items are missing here, because the team does not fit into max_disk"
