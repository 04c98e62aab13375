"""Lines on how safe the work of a circle is."""

from __future__ import annotations

from collections.abc import Iterator

from pkn_cli.output.amounts import count
from pkn_cli.output.foreign import sanitized
from pkn_cli.output.items import title_of
from pkn_cli.output.references import claimed_name, item_ref
from pkn_cli.output.terminal import clip, prose_columns
from pkn_protocol.control.circle_work import CircleWork


def work_lines(work: CircleWork) -> Iterator[str]:
    for heading, named, total in (
        ("On one machine only", work.single, work.single_total),
        ("No member is known to have", work.lost, work.lost_total),
        ("Late changes by former members or readers, without effect", work.withheld, work.withheld_total),
    ):
        if total:
            yield from ("", f"{heading}:")
        for one in named:
            name = claimed_name(one.name) if one.claimed else sanitized(one.name)
            yield clip(
                f"  {item_ref(one.item)}  {one.kind} by {name}: {title_of(one.title)}", prose_columns()
            )
        if total > len(named):
            yield f"  and {count(total - len(named), 'other')}"
    if work.missing_texts:
        yield f"Not on this machine yet: {count(work.missing_texts, 'text')}"
    if work.cut:
        yield "Older items are missing here, because the team does not fit into max_disk"
