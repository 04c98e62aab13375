"""Lines about an item's conflicts, its unmerged versions, and changes that have not arrived yet."""

from collections.abc import Iterator

from pkn_cli.output.amounts import count
from pkn_cli.output.command_hints import typed
from pkn_cli.output.references import item_ref, name_of
from pkn_protocol.control.items import ItemDetail


def conflict_lines(item: ItemDetail) -> Iterator[str]:
    merge_command = typed("merge {}", item_ref(item.item))
    if len(item.heads) > max(len(item.shown), 1):
        heads = ", ".join(map(item_ref, item.heads))
        yield f"{len(item.heads)} current versions: {heads}; to combine them: {merge_command}"
        unmerged_refs = [item_ref(head) for head in item.heads if head not in (item.shown or (item.id,))]
        yield f"this text lacks {', '.join(unmerged_refs)}"
    if item.conflicts:
        yield f"{count(item.conflicts, 'place')} with more than one wording; to choose: {merge_command}"
    if item.awaited:
        names = " and ".join(name_of(contributor) for contributor in item.awaited)
        yield f"a change by {names} is on its way; this is the text without it"
