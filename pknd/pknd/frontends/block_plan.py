"""What a block ends and what it leaves, which both front ends tell before they ask."""

from collections.abc import Iterator
from dataclasses import replace

from pkn_protocol.amounts import count, join_with_and, summarise_names
from pkn_protocol.control.people import BlockPlan, Person
from pkn_protocol.records.ids import parse_did_key
from pkn_protocol.tie_words import describe_ties
from pknd.frontends.services import Services
from pknd.items.deleting.rescued_history import histories_quoting

_MAX_NAMED_NOTES = 10


async def plan_block(services: Services, ref: str) -> BlockPlan:
    """Tell what blocking a person would do. For a blocked person, `ties` and `copies` tell how things are."""
    person = await services.social.people.foresee_block(ref)
    view = services.social.people.view
    author = parse_did_key(person.id)
    name = view.label(author)
    copies = []
    holders = await services.network.readership.holders_of_recent_deletions()
    for holder in holders.holders if holders else ():
        if holder.reader.author == person.id:
            items = count(holder.items, "item")
            copies.append(f"{name} may still have {items} that you deleted, and will not hear of it from you")
    store = services.store
    if titles := await store.read(lambda db: histories_quoting(db, store.files, view, author)):
        notes = summarise_names([f"“{title}”" for title in titles], _MAX_NAMED_NOTES)
        copies.append(f"comments by {name} stay in your private {notes}, where you can delete them")
    ends = _describe_ends(person, name, is_friend=author in view.trusted)
    return BlockPlan(tuple(ends), tuple(describe_ties(replace(person, removed_from=()), name)), tuple(copies))


def _describe_ends(person: Person, name: str, *, is_friend: bool) -> Iterator[str]:
    yield f"your computers refuse those of {name}, and hide their comments and news"
    if is_friend:
        yield f"you no longer trust {name}" + (", nor vouch for them" if person.vouch_withdrawn else "")
    if person.items:
        yield f"this computer deletes {count(person.items, 'item')} of theirs outside your teams"
    if person.removed_from:
        yield f"{name} is removed from {join_with_and(list(person.removed_from))}, whose invitation links end"
    if person.circles or person.former_circles or person.removed_from:
        yield "their pages and files in teams stay"
