"""The sentences on what a block or an untrust does not end, for the terminal and the browser."""

from collections.abc import Iterator

from pkn_protocol.amounts import join_with_and, summarise_names
from pkn_protocol.control.people import Person, Trust

_MAX_NAMED_FRIENDS = 5


def describe_removal(person: Person, name: str) -> list[str]:
    """Return a clause for each change that a block has just made in the user's teams, and its warnings."""
    clauses = []
    if person.removed_from:
        clauses.append(
            f"{name} is now out of {join_with_and(list(person.removed_from))}, also after an unblock"
        )
    return [*clauses, *person.warnings]


def describe_ties(person: Person, name: str) -> Iterator[str]:
    """Yield a clause for each way in which a person, called `name`, still reads the user."""
    yield from describe_removal(person, name)
    ties = person.ties
    if ties is None:
        return
    if ties.teams:
        yield f"{name} still reads what you write in {join_with_and(list(ties.teams))}"
    if ties.searched_teams:
        teams = join_with_and(list(ties.searched_teams))
        yield f"{name} may still get your searches, as a colleague in {teams}"
    examples = f", such as {summarise_names(ties.friends, _MAX_NAMED_FRIENDS)}," if ties.friends else ""
    yield f"common friends{examples} can still pass on your public notes, questions and comments"
    if ties.was_friend:
        yield f"{name} keeps your earlier notes for friends, and can still get them from common friends"
    if person.trust is Trust.BLOCKED:
        yield f"nobody is told of the block, but {name} can notice that they cannot connect"
        if ties.teams or person.circles or person.former_circles or person.removed_from:
            yield "your common teams' computers can notice it too"
