"""The acts of a wiki's members. Each updates the model with what was acknowledged."""

import threading
from contextlib import contextmanager, suppress

import pytest

import pkn_client
from tests.life.common import MARKER, NothingToDo
from tests.life.wiki.checks import all_words, meet
from tests.life.wiki.team import (
    BOARD,
    CIRCLE,
    Page,
    Secret,
    Team,
    ask,
    drafts_of,
    is_member,
    show,
)
from tests.support.harness import Node, wait_for

_FOLDERS = ("/", "/ops", "/ops/night", "/lab")


def begin_page(team: Team, at: Node) -> None:
    line = team.marker()
    text = f"# Page {len(team.pages)}\n\nStatus: new\n\n## Notes\n\nFirst {line}\n\n## Later\n\nNothing.\n"
    made = ask(at, "POST", "items", text=text, audience=CIRCLE, kind="page", folder=team.one_of(_FOLDERS))
    team.tell(at, f"begins {made['item']}")
    team.pages.append(Page(made["item"], CIRCLE, {line: at.name}, written_at=team.step))


def add_line(team: Team, at: Node, *, is_secret: bool = False) -> None:
    page, seen = team.page_at(at, trashed=None, circle=CIRCLE if is_secret else None)
    add_line_to(team, at, page, seen, is_secret=is_secret)


def add_line_to(team: Team, at: Node, page: Page, seen, *, is_secret: bool = False) -> str:
    line, lines = team.marker(), seen["text"].split("\n")
    lines.insert(team.chance.randrange(2, len(lines)), f"Line {line}")
    if is_secret:
        team.secrets[line] = Secret(page, {at.name})
    team.tell(at, f"adds {'the secret ' * is_secret}{line} to {page.id}")
    _save(team, at, page, seen, "\n".join(lines))
    if not is_secret:
        page.lines[line] = at.name
    return line


def paste_secret(team: Team, at: Node) -> None:
    add_line(team, at, is_secret=True)


def reword(team: Team, at: Node) -> None:
    """Change the line that everybody changes, so that edits conflict."""
    page, seen = team.page_at(at)
    line, lines = team.marker(), seen["text"].split("\n")
    old = team.one_of(one for one in lines if one.startswith("Status"))
    team.tell(at, f"rewords {old!r} of {page.id} as {line}")
    for gone in MARKER.findall(old):
        page.lines.pop(gone, None)
    _save(team, at, page, seen, "\n".join(f"Status: {line}" if one == old else one for one in lines))
    page.lines[line] = at.name


def edit_at_once(team: Team, at: Node) -> None:
    for one in (at, team.one_of(one for one in team.members if one is not at)):
        team.start(one)
    for one in [one for one in team.members if one.process is not None]:
        with team.alone(one), suppress(NothingToDo):
            team.one_of([add_line, add_line, reword])(team, one)


def comment(team: Team, at: Node) -> None:
    page, seen = team.page_at(at)
    secrets = [one for one in team.secrets if one in seen["text"]]
    for one in secrets:
        team.secrets[one].keepers.add(at.name)
    team.tell(at, f"comments on {page.id}")
    ask(at, "POST", "items", page.id, "comments", text=" ".join(["Is this right?", *secrets]))


def move(team: Team, at: Node) -> None:
    page, seen = team.page_at(at, circle=CIRCLE)
    to = team.one_of(_FOLDERS)
    team.tell(at, f"moves {page.id} to {to}")
    if team.chance.random() < 0.3 and seen["folder"] != "/":
        # A colleague's move or trashing may arrive, and empty the folder.
        with refusable("no-such-folder"):
            ask(at, "POST", "tree", "move", folder=seen["folder"], circle=CIRCLE, to=f"/renamed{team.step}")
    else:
        ask(at, "POST", "tree", "move", item=page.id, to=to)


def trash(team: Team, at: Node) -> None:
    page, _ = team.page_at(at)
    team.tell(at, f"trashes {page.id}")
    ask(at, "POST", "retract", items=[page.id], trash=True)


def bring_back(team: Team, at: Node) -> None:
    page, _ = team.page_at(at, trashed=True)
    team.tell(at, f"brings {page.id} back")
    # A colleague's edit may bring it back first. Then this writes a version, or is refused.
    page.written_at = team.step
    with team.alone(at), refusable("conflict"):
        need(show(at, page.id).get("trashed"))
        ask(at, "PUT", "items", page.id, restore=True)


def drop_old(team: Team, at: Node) -> None:
    page, _ = team.page_at(at, trashed=None)
    team.tell(at, f"drops old versions of {page.id}")
    note_rewrite(team, at, page)
    team.forgotten |= page.lines_by(at)
    with refusable("conflict", "not-yours", "unreachable"):
        ask(at, "DELETE", "items", page.id, "history")


def retract(team: Team, at: Node) -> None:
    """Delete a page that looks like the member's alone, whatever the others have written meanwhile."""
    page, seen = team.page_at(at)
    need(len(team.pages) > 2 and page not in team.pages[:2])
    need(all(one["own"] for one in seen["contributors"]) and seen["decides"])
    team.tell(at, f"retracts {page.id}")
    if not ask(at, "POST", "retract", items=[page.id], archive=True)["items"][0].get("archived"):
        note_deleted(team, page, at)


def erase_words(team: Team, at: Node) -> None:
    word = team.one_of(word for word, one in team.secrets.items() if not one.is_erased)
    team.start(team.admin)
    erase(team, word)


def erase_page(team: Team, at: Node) -> None:
    team.start(team.admin)
    page, _ = team.page_at(team.admin, trashed=None, circle=CIRCLE)
    need(page not in team.pages[:2])
    team.tell(team.admin, f"erases {page.id}")
    note_deleted(team, page, team.admin)
    ask(team.admin, "POST", "retract", items=[page.id], others=True)


def move_to_board(team: Team, at: Node) -> None:
    team.start(admin := team.admin)
    page, _ = team.page_at(admin, circle=CIRCLE)
    need(page not in team.pages[:2])
    team.tell(admin, f"moves {page.id} to the board")
    # The newest version may have arrived without its text. A move would lose that, and is refused.
    with team.alone(admin), refusable("conflict", "unreachable"):
        words = show(admin, page.id)["text"]
        moved = ask(admin, "POST", "items", page.id, "readers", audience=BOARD, confirmed=True, others=True)
        lines = {line: writer for line, writer in page.lines.items() if line in words}
        team.pages.append(Page(moved["published"]["item"], BOARD, lines, written_at=team.step))
        team.pages[-1].watchers = page.watchers & {"Ann", "Ben"}
        note_deleted(team, page, admin)


def stop(team: Team, at: Node) -> None:
    team.tell(at, "is switched off")
    team.one_of([at.stop, at.kill])()


def die_in_an_act(team: Team, at: Node) -> None:
    team.tell(at, "is killed in the middle of the next act")
    act, process = team.one_of([add_line, move, trash, drop_old]), at.process
    assert process is not None
    killer = threading.Timer(team.chance.uniform(0.02, 0.2), process.kill)
    killer.start()
    try:
        with suppress(NothingToDo):
            for _ in range(3):
                act(team, at)
    except pkn_client.Error, IndexError:  # A stream may end before its first line.
        killer.join()
        assert process.wait(10), "the act failed before the kill"
    finally:
        killer.join()
        at.kill()


def leave(team: Team, at: Node) -> None:
    """Remove Cy. What any remaining member has read of Cy's must stay."""
    leaver = team.one_of(one for one in team.members if one.name == "Cy")
    leaver.kill()
    team.members.remove(leaver)
    _lose_typing(team, leaver, but=set())
    team.tell(leaver, "is removed")
    readers = [one for one in team.members if one.process is not None]
    for page in team.pages:
        read = "".join(all_words(one, seen) for one in readers if (seen := show(one, page.id)))
        page.lines = {line: who for line, who in page.lines.items() if who != "Cy" or line in read}
    team.start(team.admin)
    ask(team.admin, "POST", "circles", CIRCLE, "remove", people=[_key_of(team, "Cy")])
    assert [one["name"] for one in ask(team.admin, "GET", "circles", BOARD)["members"]] == ["Ben"]


def read_for_a_while(team: Team, at: Node) -> None:
    """Make a member a reader while they edit offline, and then a writer again, which accepts the edit."""
    need(at is not team.admin)
    meet(team)
    page, seen = team.page_at(at, circle=CIRCLE)
    need(page.deleted_by is None)
    line, key = team.marker(), at.id
    team.tell(at, f"adds {line} to {page.id}, and becomes a reader meanwhile")
    for one in team.members:
        if one is not at:
            one.kill()
    _save(team, at, page, seen, f"{seen['text']}\nLine {line}\n")
    at.kill()
    team.start(team.admin)
    _set_role(team, key, "reader")
    team.start(at)
    wait_for("the edit to be withheld", lambda: line not in str((show(at, page.id) or {}).get("text")))
    with pytest.raises(pkn_client.Error, match="you are a reader"):
        begin_page(team, at)
    _set_role(team, key, "writer")
    page.lines[line] = at.name
    meet(team)


def manage_for_a_while(team: Team, at: Node) -> None:
    """Make a member an admin, who edits, and demote them."""
    need(at.name in ("Ben", "Cy"))
    meet(team)
    team.tell(at, "is an admin for one edit")
    _set_role(team, at.id, "admin")
    with suppress(NothingToDo):
        add_line(team, at)
    meet(team)
    _set_role(team, at.id, "writer")


def join_with_past(team: Team, at: Node) -> None:
    _admit(team, "Dee", past=True)


def join_without_past(team: Team, at: Node) -> None:
    _admit(team, "Fay", past=False)


def back_up(team: Team, at: Node) -> None:
    team.tell(at, "makes a backup")
    team.backups[at.name] = team.folder / f"{at.name}-{team.step}.backup"
    team.watched_then[at.name] = {one.id for one in team.pages if at.name in one.watchers}
    team.lines_then[at.name] = {line for one in team.pages for line in one.lines} | team.typed.keys()
    at.pkn("backup", str(team.backups[at.name]))


def restore(team: Team, at: Node) -> None:
    at = team.one_of(one for one in team.members if one.name in team.backups)
    # Only what has reached a colleague can come back. Kept words are private, and go with the home.
    meet(team)
    team.tell(at, "restores the backup")
    _lose_typing(team, at, but=team.lines_then[at.name])
    for page in team.pages:
        if page.deleted_by is not None or page.circle == BOARD:
            page.lines = {line: who for line, who in page.lines.items() if who != at.name}
        for line in page.late & page.lines_by(at):
            del page.lines[line]
        team.forgotten |= page.lines_by(at) - team.lines_then[at.name]
        page.watchers.discard(at.name)
        page.watchers |= {at.name} if page.id in team.watched_then[at.name] else set()
    at.stop()
    at.pkn("restore", str(team.backups.pop(at.name)), "--yes")
    # The restore keeps the home that it replaces, and the backup may have had fewer drops.
    for one in team.secrets.values():
        one.keepers.add(at.name)
    team.start(at)
    at.pkn("status", "--review", "--yes")
    # The backup also has the drafts that were published or discarded since.
    for draft in drafts_of(at):
        if team.typed.keys().isdisjoint(MARKER.findall(draft["text"] or "")):
            with refusable("no-such-item"):
                ask(at, "DELETE", "drafts", draft["id"])
    meet(team)


def _lose_typing(team: Team, at: Node, *, but: set[str]) -> None:
    team.tabs = [one for one in team.tabs if one.node is not at]
    team.typed = {line: who for line, who in team.typed.items() if who is not at or line in but}


def erase_all_secrets(team: Team) -> None:
    """Erase again what late versions have brought back, as the admin is told to."""
    for word in team.secrets:
        erase(team, word)


def erase(team: Team, word: str) -> None:
    secret, admin = team.secrets[word], team.admin
    team.tell(admin, f"erases {word}")
    with team.alone(admin):
        if not secret.is_erased:
            known = show(admin, secret.page.id) and ask(admin, "GET", "items", secret.page.id, "history")
            held = (
                {one["id"] for one in known["versions"] if show(admin, one["ref"])["text"]} if known else ()
            )
            secret.keepers |= {who for version, who in secret.versions.items() if version not in held}
        seen = show(admin, secret.page.id)
        if seen and seen["item"] == secret.page.id:
            words = all_words(admin, seen)
            secret.was_found |= word in words
            secret.page.erased_from = secret.page.erased_from or seen["text"] or ""
        secret.is_erased, secret.page.written_at = True, team.step
        ask(admin, "POST", "retract", words=word, circle=CIRCLE)


def _save(team: Team, at: Node, page: Page, seen, text: str) -> None:
    page.written_at = team.step
    secrets = [one for one in team.secrets.values() if one.page is page]
    # The daemon may merge in what has arrived since, and may be killed before it answers.
    for one in secrets:
        one.versions[unanswered := f"step {team.step}"] = at.name
        one.keepers |= {at.name} if one.is_erased else set()
    try:
        written = ask(at, "PUT", "items", page.id, text=text, shown=seen["shown"])
    except pkn_client.Error as failure:
        if failure.code not in ("no-such-item", "retracted", "conflict"):
            raise
        raise NothingToDo from None
    for one in secrets:
        one.versions[written["id"]] = one.versions.pop(unanswered)


def note_rewrite(team: Team, at: Node, page: Page) -> None:
    page.written_at = team.step
    for one in team.secrets.values():
        one.keepers |= {at.name} if one.page is page else set()


def note_deleted(team: Team, page: Page, by: Node) -> None:
    page.deleted_by, page.written_at = by.name, team.step
    # Co-writers keep the whole text, and an admin the history of a moved page.
    for one in team.secrets.values():
        one.keepers |= {member.name for member in team.everybody} if one.page is page else set()


def _admit(team: Team, name: str, *, past: bool) -> None:
    need(all(one.name != name for one in team.everybody))
    if not past:
        # An edit that arrives later could be merged, and so be written again for the newcomer.
        meet(team)
        team.without_past[name] = team.step
    team.start(team.admin)
    team.everybody.append(new := Node(name, team.folder))
    team.start(new)
    team.members.append(new)
    team.tell(new, f"joins {'with' if past else 'without'} the past")
    team.befriend(new)
    ask(team.admin, "POST", "circles", CIRCLE, "add", people=[new.id], past=past)
    team.note_joining(new)
    wait_for(f"{name} to be a member", lambda: is_member(new))


def _set_role(team: Team, key: str, role: str) -> None:
    ask(team.admin, "POST", "circles", CIRCLE, "role", person=key, role=role, yes=True)


def _key_of(team: Team, name: str):
    return next(one["id"] for one in ask(team.admin, "GET", "people")["people"] if one["petname"] == name)


def need(condition: object) -> None:
    if not condition:
        raise NothingToDo


@contextmanager
def refusable(*codes: str):
    """Take the daemon's refusals with these codes as an answer that the user can act on."""
    try:
        yield
    except pkn_client.Error as failure:
        if failure.code not in codes:
            raise


STEPS = {
    begin_page: 3,
    add_line: 6,
    edit_at_once: 5,
    reword: 2,
    paste_secret: 2,
    comment: 1,
    move: 2,
    trash: 2,
    bring_back: 1,
    drop_old: 2,
    retract: 1,
    erase_words: 2,
    erase_page: 1,
    move_to_board: 1,
    stop: 3,
    die_in_an_act: 2,
    leave: 1,
    read_for_a_while: 1,
    manage_for_a_while: 1,
    join_with_past: 1,
    join_without_past: 1,
    back_up: 1,
    restore: 1,
}
"""Each step with its share of a life."""
MEMBER_STEPS = (read_for_a_while, manage_for_a_while, join_with_past, join_without_past)
