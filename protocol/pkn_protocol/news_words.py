"""The wording of news, for the command, the browser and notifications.

Each front end adds its own form of names, titles and next steps. It also escapes other people's text.
"""

from collections.abc import Container, Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import NamedTuple

from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.news import REMARK_ACTS, DeletedFile, MemberChange, News, NewsLine, NewsReason
from pkn_protocol.naming import PersonName, name_author, name_commenter, name_writer

NEWEST = "newest:"
"""The word between a phrase that counts several items and the one title that is shown."""
RATING_WORDS = ("not useful", "hardly useful", "partly useful", "useful", "very useful")
"""The words for the ratings 1 to 5."""
_ACTIONS = {
    NewsReason.VERSION: "wrote a new version of",
    NewsReason.COMMENT: "commented on",
    NewsReason.CUTTING: "made a copy or excerpt:",
    NewsReason.QUESTION: "asks",
}
_REASONS_OF_SENT_NOTES = (NewsReason.ANSWER, NewsReason.ADDRESSED, NewsReason.CUTTING, NewsReason.PUBLISHED)
_BUNDLE_ACTIONS = {
    NewsReason.VERSION: "wrote new versions of {:,} items",
    NewsReason.COMMENT: "wrote {:,} comments",
    NewsReason.CUTTING: "made {:,} copies or excerpts",
    NewsReason.QUESTION: "asks {:,} questions",
}


class Headline(NamedTuple):
    """The words before the title in a line of news: `source`, the person's name, and `action`."""

    action: str
    source: str = ""
    """The feed or the saved searches that brought the item."""
    names_person: bool = True
    is_bundle: bool = False
    """Whether `action` counts several items, so that `NEWEST` follows."""


def headline_of(line: NewsLine) -> Headline:
    """Choose the words before the title of a line, which may stand for several items."""
    if line.feed is not None:
        if line.count == 1:
            return Headline("", line.feed, names_person=False)
        return Headline(f"{line.count:,} entries", line.feed, names_person=False, is_bundle=True)
    if line.event:
        return Headline(action_of(line))
    searches = ", ".join(line.watches) if line.reason is NewsReason.MATCH else ""
    if line.count == 1:
        return Headline(action_of(line), searches)
    if searches:
        return Headline(f"{line.count:,} matches", searches, names_person=False, is_bundle=True)
    if line.remark == "rating":
        return Headline(f"{line.count:,} people rated", names_person=False)
    return Headline(_bundle_pattern(line).format(line.count), is_bundle=True)


def action_of(line: NewsLine) -> str:
    """Say what a person did to the line's newest item, such as "commented on"."""
    if line.event:
        return line.event_words[0]
    if line.mention:
        return "mentioned you in"
    if line.new_folder:
        return "made the folder"
    if line.remark:
        return REMARK_ACTS.get(line.remark, _ACTIONS[NewsReason.COMMENT])
    if line.addressed and not line.item.speaker:
        return _sending_action(line)
    # The line names the writer of a note that came with an answer, who neither copied nor published it.
    is_sent_note = line.item.speaker and line.item.kind == "note"
    if is_sent_note and not line.changed and line.reason in _REASONS_OF_SENT_NOTES:
        return "wrote"
    if line.reason in _ACTIONS:
        return _ACTIONS[line.reason]
    if line.item.kind == Kind.QUESTION and not line.changed:
        return _ACTIONS[NewsReason.QUESTION]
    return publishing_action(is_change=line.changed)


def _sending_action(line: NewsLine) -> str:
    return "changed" if line.changed else "sent you"


def publishing_action(*, is_change: bool) -> str:
    return "changed" if is_change else "published"


def quote_of(line: NewsLine) -> str:
    """Return the words to quote after the title, if any."""
    if line.remark == "rating" and line.count > 1:
        return ""
    return line.mention_line or line.plain_quote or line.quote


def rating_of(line: NewsLine) -> str:
    """Word one person's rating. It replaces the quote, "5 of 5", for users who rate by words."""
    if line.remark != "rating" or line.count > 1 or not line.value:
        return ""
    return RATING_WORDS[line.value - 1]


def further_items(line: NewsLine) -> str:
    """Count the other items of an event, whose headline names only one."""
    return f"and {line.count - 1:,} more" if line.event and line.count > 1 else ""


def matched_searches(line: NewsLine) -> str:
    """Name the saved searches that the item matches, unless the headline does."""
    if not line.watches or line.reason is NewsReason.MATCH:
        return ""
    return f"matches {', '.join(line.watches)}"


def _bundle_pattern(line: NewsLine) -> str:
    if line.mention:
        return "mentioned you {:,} times"
    if line.watched and not line.remark:
        return "wrote or changed {:,} items"
    if line.remark == "share":
        return "shared {:,} items"
    if line.addressed:
        return _sending_action(line) + " {:,} items"
    if line.comment:
        return _BUNDLE_ACTIONS[NewsReason.COMMENT]
    return _BUNDLE_ACTIONS.get(line.reason, publishing_action(is_change=line.changed) + " {:,} items")


class Subject(NamedTuple):
    """A person whom a sentence names. `claimed` says that only this person vouches for the name."""

    id: str
    name: str
    claimed: bool = False
    own: bool = False


class Offer(Enum):
    """A next step after news of people."""

    TRUST = auto()
    UNTRUST = auto()
    EXPLAIN_DEPARTURE = auto()
    SHOW_TRASH = auto()
    LIST_FOLDERS = auto()


class PeopleSentence(NamedTuple):
    """News of people or teams. `pattern` has the field `who` for `subjects`, and a field for each fact."""

    pattern: str
    subjects: Sequence[Subject]
    facts: Mapping[str, str]
    offer: Offer | None = None


def people_sentences(news: News, teams_of_two: Container[str] = ()) -> Iterator[PeopleSentence]:
    """Word the news of people. A team in `teams_of_two` only connects the user with one person."""
    for friend in news.joined:
        action = "let you in by their invitation" if friend.inviter else "joined by your invitation"
        pattern = "{who} " + action + "; you trust each other now"
        yield PeopleSentence(pattern, [Subject(friend.id, friend.name)], {})
    yield from _member_sentences(news.members, teams_of_two)
    for change in news.roles:
        facts = {"admin": change.admin, "team": change.circle, "role": change.role}
        yield PeopleSentence("{admin} changed your role in {team} to {role}", [], facts)
    for removal in news.refused:
        yield PeopleSentence(
            "{who} tried to remove {people} from {team};"
            " this computer refused that, because {who} had been removed or demoted",
            [Subject(removal.id, removal.remover)],
            {"people": ", ".join(removal.people), "team": removal.circle},
        )
    for truster in news.trusting:
        subject = Subject(truster.id, truster.name, claimed=True)
        yield PeopleSentence("{who} trusts you", [subject], {}, Offer.TRUST)
    for is_trashed in (False, True):
        files = [file for file in news.deleted_files if file.trashed == is_trashed]
        for how in dict.fromkeys(file.how for file in files):
            yield _deleted_files_sentence([file for file in files if file.how == how])


def _deleted_files_sentence(files: Sequence[DeletedFile]) -> PeopleSentence:
    first, *others = files
    facts = {"path": first.path, "item": first.id, "more": f"{len(others):,}"}
    subject = "{path} and {more} more were" if others else "{path} was"
    event = f"{first.how} in a followed folder" if first.how else "deleted from a followed folder"
    copies = "their shared copies" if others else "its shared copy"
    pronoun = "them" if others else "it"
    items = copies if first.how else pronoun
    if first.trashed:
        pattern = f"{subject} {event}, so pkn put {items} into the trash"
        if first.how and any(file.in_circle for file in files):
            pattern += ", which the team's members can still open"
        return PeopleSentence(pattern, [], facts, Offer.SHOW_TRASH)
    pattern = f"{subject} {event}, and pkn asks what becomes of {items}"
    return PeopleSentence(pattern, [], facts, Offer.LIST_FOLDERS)


def _member_sentences(
    changes: Sequence[MemberChange], teams_of_two: Container[str]
) -> Iterator[PeopleSentence]:
    newcomers: dict[str, list[Subject]] = {}
    for change in changes:
        member = Subject(change.id, change.name, change.claimed, change.own)
        if not change.present:
            yield from _departure_sentences(change, member)
        elif change.added_by and change.circle not in teams_of_two:
            facts = {"team": change.circle, "adder": change.added_by}
            yield PeopleSentence("{adder} added you to {team}", [member], facts)
        elif change.circle not in teams_of_two:
            newcomers.setdefault(change.circle, []).append(member)
        elif not change.own:
            yield PeopleSentence("{who} is now connected with you", [member], {})
    for team, members in newcomers.items():
        yield PeopleSentence("{who} joined {team}", members, {"team": team})


def _departure_sentences(change: MemberChange, member: Subject) -> Iterator[PeopleSentence]:
    facts = {"team": change.circle, "adder": change.added_by or "", "admins": " and ".join(change.removed_by)}
    offer = Offer.EXPLAIN_DEPARTURE if change.own else None
    yield PeopleSentence(_departure_pattern(change), [member], facts, offer)
    if change.ends_links:
        yield PeopleSentence("the links to {team} no longer work; make a new one for newcomers", [], facts)
    if change.trusted:
        pattern = "{who} still reads all that you publish to trusted people"
        yield PeopleSentence(pattern, [member], facts, Offer.UNTRUST)


def _departure_pattern(change: MemberChange) -> str:
    person = "you" if change.own else "{who}"
    cause = ""
    if change.added_by is not None:
        cause = ": {adder} added " + person + ", but {admins} had removed {adder}"
    elif change.removed_by:
        cause = ": {admins} removed " + person
    if change.own:
        return "you are no longer in {team}" + cause
    if change.removed_by and not change.added_by:
        return "{admins} removed {who} from {team}"
    if change.asked and not cause:
        return "{who} has left {team}"
    return "{who} is no longer in {team}" + cause


def name_actor(line: NewsLine) -> PersonName:
    """Describe the person whose act a line of news reports."""
    if line.by:
        return name_author(line.by)
    if line.comment:
        return name_commenter(line.comment)
    if line.shared:
        return name_author(line.shared)
    writer = name_writer(line.item)
    return writer if writer.passed_on and not line.item.begun_by else name_author(line.item)
