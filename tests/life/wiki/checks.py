"""The promises of a team's wiki, checked when all members are connected."""

from functools import partial
from itertools import product

from tests.life.common import MARKER
from tests.life.wiki.team import BOARD, CIRCLE, Team, ask, drafts_of, is_member, show
from tests.support.api_paths import path_of
from tests.support.harness import wait_for

_SAME = ("title", "text", "folder", "heads", "shown", "trashed", "tags")


def meet(team: Team) -> None:
    """Start everybody, and wait until no promise is broken."""
    team.correct_clocks()
    for one in team.members:
        team.start(one)
    broken: list[str] = []

    def holds() -> bool:
        broken[:] = [*_differences(team), *_lost_lines(team), *_wrong_watches(team), *_misplaced_quotes(team)]
        broken.extend((*_unwanted_words(team), *_wrong_drafts(team)))
        return not broken

    try:
        wait_for("the wiki to agree", holds)
    except AssertionError:
        raise AssertionError(broken) from None
    for page in (one for one in team.pages if one.late or one.erased_from is not None):
        words = all_words(team.admin, seen) if (seen := show(team.admin, page.id)) else ""
        page.late, page.erased_from = {line for line in page.lines if line not in words}, None


def check_secrecy(team: Team) -> None:
    """Look into the members' files for erased words, and for texts that are not theirs."""
    for node in team.members:
        unwanted = {
            word for word, one in team.secrets.items() if one.is_erased and node.name not in one.keepers
        }
        unwanted |= {line for line, writer in (team.typed | team.unshared).items() if writer is not node}
        joined = team.without_past.get(node.name, -1)
        unwanted |= {line for page in team.pages if page.written_at < joined for line in page.lines}
        if not is_member(node, BOARD):
            unwanted |= {
                line
                for page in team.pages
                if page.circle == BOARD
                for line in page.lines
                if not any(line in other.lines for other in team.pages if other.circle == CIRCLE)
            }
        for word in unwanted:
            wait_for(f"{word} to leave the files of {node.name}", partial(_is_absent, node, word))


def all_words(node, seen) -> str:
    """Join a page's text and the heads beside it."""
    beside = [one for one in seen["heads"] if one not in seen["shown"]]
    texts = (show(node, f"{one}@1" if one == seen["item"] else one) for one in beside)
    return "\n".join([seen["text"] or "", *((one and one["text"]) or "" for one in texts)])


def watched_by(node) -> set[str]:
    """List the ids of a member's watched pages, and the paths of the folders."""
    return {one["item"] or one["folder"] for one in ask(node, "GET", "watches")["watched"]}


def _unwanted_words(team: Team):
    """Look for erased, discarded and unpublished words in the shown texts."""
    unwanted = dict.fromkeys(team.typed, "unpublished") | dict.fromkeys(team.discarded, "discarded")
    for word, one in team.secrets.items():
        # An old release can merge a late version back.
        if one.was_found and "Old" not in one.keepers:
            unwanted[word] = "erased"
    # The admin's peers see the same as she does.
    readers = [one for one in team.members if one is team.admin or one.name in team.without_past]
    for node, page in product(readers if unwanted else (), team.pages):
        words = all_words(node, seen) if (seen := show(node, page.id)) else ""
        for word in unwanted.keys() & MARKER.findall(words):
            yield f"{node.name} sees the {unwanted[word]} {word} in {page.id}: {words}"


def _wrong_drafts(team: Team):
    for node in team.peers if team.typed or team.discarded else ():
        drafted = _drafted(node)
        for line in team.discarded.intersection(MARKER.findall(drafted)):
            yield f"the discarded {line} is in a draft of {node.name}"
        for line in (line for line, writer in team.typed.items() if writer is node):
            if drafted.count(line) > 1 or not (line in drafted or _finds(node, line)):
                yield f"{node.name} typed {line} once, and has the drafts {drafted}"


def _drafted(node) -> str:
    return "\n".join(one["text"] or "" for one in drafts_of(node))


def _wrong_watches(team: Team):
    for node in team.peers if any(page.watchers for page in team.pages) else ():
        listed = watched_by(node)
        for page in team.pages:
            # A late version can bring a deleted page back, and the id of a moved one leads on.
            is_plain = page.deleted_by is None and (page.circle == CIRCLE or page.id not in listed)
            if is_plain and (page.id in listed) != (node.name in page.watchers):
                yield f"{node.name} watches {listed}, but {page.id} has the watchers {page.watchers}"
        lines = node.control.get(path_of("news"), (("bundle", "0"), ("limit", "1000")))["lines"]
        edited = [one["item"]["item"] for one in lines if one["since"]]
        if len(set(edited)) < len(edited):
            yield f"{node.name} has several entries for the edits of one page: {edited}"


def _misplaced_quotes(team: Team):
    for page in (one for one in team.pages if one.threads and one.deleted_by is None):
        seen = show(team.admin, page.id) or {}
        quotes = {one["id"]: one["quote"] for one in seen.get("comments", ())}
        for thread in page.threads:
            # An erasure takes a comment along whose quote stands beside the erased words.
            if (quote := quotes.get(thread.id)) is None or seen["text"] is None:
                continue
            # One word between new lines may count as gone, but it must not stand on another.
            is_there = thread.word in seen["text"]
            if quote["state"] == ("changed" if is_there else "present"):
                yield f"the quote of {thread.word} is {quote['state']} in {seen['text']}"


def _is_absent(node, word: str) -> bool:
    return not _finds(node, word) and not node.files_with(word.encode())


def _finds(node, word: str) -> bool:
    return bool(ask(node, "POST", "query", query=word, scope="local", each=True)["result"]["hits"])


def _differences(team: Team):
    views = {one.name: _view(team, one) for one in team.peers}
    for name, view in views.items():
        for key, value in view.items():
            if value is None and _is_earlier_trash(team, name, key):
                continue
            if value != views["Ann"][key]:
                yield f"{name} sees {key} as {value}, and Ann as {views['Ann'][key]}"


def _is_earlier_trash(team: Team, name: str, page: str) -> bool:
    """Tell whether a page may be hidden from a member, since its trashing is dated before they joined."""
    trashed = (show(team.admin, page) or {}).get("trashed")
    return trashed is not None and trashed < team.joined_ms[name]


def _view(team: Team, node):
    tree = node.control.get(path_of("tree"), (("circle", CIRCLE),))
    view: dict[str, object] = {
        "tree": (tree["folders"], [(one["id"], one["title"], one["folder"]) for one in tree["entries"]])
    }
    for page in team.pages:
        if page.circle == CIRCLE and page.deleted_by is None:
            seen = show(node, page.id)
            said = seen and [(one["text"], one["quote"], one["resolved"]) for one in seen["comments"]]
            view[page.id] = seen and ([seen.get(key) for key in _SAME], said, seen.get("awaited"))
    return view


def _lost_lines(team: Team):
    members = {one.name: one for one in team.members}
    for page in team.pages:
        seen = show(team.admin, page.id)
        words = "" if seen is None else all_words(team.admin, seen)
        found = [one for one in MARKER.findall((seen and seen["text"]) or "") if one not in team.secrets]
        yield from (f"{line} stands twice in {seen['text']}" for line in set(found) if found.count(line) > 1)
        for line, writer in page.lines.items():
            if line in words or (page.deleted_by is not None and line in team.forgotten):
                continue
            if page.deleted_by is None:
                # Nobody can ask a leaver.
                homes = (one for one in team.members if one.name == writer)
                if page.may_be_late(line) and all(_keeps(one, page, line) for one in homes):
                    continue
                yield f"{line} by {writer} has left {page.id}: {words}"
            elif writer != page.deleted_by and writer in members and not _keeps(members[writer], page, line):
                yield f"{writer} has no copy of {line}, which {page.deleted_by} erased"


def _keeps(node, page, line: str) -> bool:
    if line in _drafted(node):
        return True
    # The id of a moved page leads on, also into the trash.
    return _finds(node, line) or ((seen := show(node, page.id)) is not None and line in all_words(node, seen))
