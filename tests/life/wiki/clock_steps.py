"""Clocks that go wrong, and changes of members under them. Each meeting corrects all clocks."""

from tests.life.wiki.checks import meet
from tests.life.wiki.steps import begin_page, leave
from tests.life.wiki.team import CIRCLE, Team, ask, is_member
from tests.support.clocks import DAY, MINUTE, YEAR
from tests.support.harness import Node, wait_for

_ERRORS = [sign * size for size in (20 * MINUTE, 3 * DAY, YEAR) for sign in (1, -1)]


def misset_clock(team: Team, at: Node) -> None:
    error = team.one_of(_ERRORS)
    team.tell(at, f"has a clock that is {error / DAY:+.2f} days wrong")
    team.set_clock(at, error)


def correct_clock(team: Team, at: Node) -> None:
    team.tell(at, "has the right time")
    team.set_clock(at, 0)


def add_under_a_wrong_clock(team: Team, at: Node) -> None:
    """The newcomer's first start has a wrong date too."""
    team.everybody.append(new := Node("Eve", team.folder))
    for node in (team.admin, new):
        misset_clock(team, node)
        team.start(node)
    team.members.append(new)
    team.befriend(new)
    team.tell(new, "is added")
    added = ask(team.admin, "POST", "circles", CIRCLE, "add", people=[new.id], past=True)
    team.note_joining(new)
    assert new.id in {member["id"] for member in added["members"]}
    team.correct_clocks()
    wait_for("Eve to be a member", lambda: is_member(new))


def remove_under_wrong_clocks(team: Team, at: Node) -> None:
    """Cy is connected to all while they write on, and gets nothing."""
    meet(team)
    leaver = team.one_of(node for node in team.members if node.name == "Cy")
    key = leaver.id
    for node in team.members[:2]:
        misset_clock(team, node)
    leave(team, at)
    assert key not in _members_at(team.admin)
    team.correct_clocks()
    team.start(leaver)
    wait_for("the removal to arrive", lambda: all(key not in _members_at(node) for node in team.members))
    for node in team.members:
        begin_page(team, node)
    meet(team)
    for page in team.pages[-len(team.members) :]:
        assert not any(leaver.files_with(line.encode()) for line in page.lines)
    leaver.kill()


def _members_at(node: Node) -> set[str]:
    return {member["id"] for member in ask(node, "GET", "circles", CIRCLE)["members"]}
