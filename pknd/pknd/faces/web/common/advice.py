"""Next steps for the web interface. Each is a link to the view that does it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple
from urllib.parse import quote

from pkn_protocol.control.steps import NextStep, Notice, Step


class Way(NamedTuple):
    """Words for a link, and the address that it leads to."""

    words: str
    address: str


WAYS: Mapping[Step, Way] = {
    Step.LIST_OWN_ITEMS: Way("See what you wrote", "/search?by=me"),
    Step.SEARCH: Way("Search for it", "/search?q={words}"),
    Step.SHOW_HISTORY: Way("See its versions", "/items/{item}/history"),
    Step.DROP_VERSIONS: Way("Delete its old versions", "/items/{item}/history#drop"),
    Step.MERGE_VERSIONS: Way("Merge its versions", "/items/{item}/merge"),
    Step.GET_CONTENT: Way("Try to fetch it", "/items/{item}"),
    Step.RETRACT_ITEM: Way("Open it, to delete it", "/items/{item}"),
    Step.TRASH_ITEM: Way("Open it, to put it into the trash", "/items/{item}"),
    Step.RESTORE_VERSION: Way("See its versions", "/items/{item}/history"),
    Step.SUGGEST_CHANGE: Way("Suggest a change", "/items/{item}/suggest"),
    Step.CUT_ITEM: Way("Make a copy", "/items/{item}/cut"),
    Step.CHANGE_READERS: Way("Share with…", "/items/{item}/readers"),
    Step.REPLACE_PAGE: Way("Take the new text", "/bookmarks?replace=1&url={url}"),
    Step.SHARE_ITEM: Way("Share it", "/items/{item}/readers"),
    Step.MAKE_PRIVATE: Way("Make it private", "/items/{item}/readers"),
    Step.SHOW_ITEM: Way("Open it", "/items/{item}"),
    Step.COMMENT: Way("Comment on it", "/items/{item}#answer"),
    Step.LIST_FOLDERS: Way("See your folders", "/folders"),
    Step.UNFOLLOW: Way("See your folders", "/folders"),
    Step.LIST_FEEDS: Way("See your feeds", "/feeds"),
    Step.LIST_INVITATIONS: Way("See your invitations", "/people#invite"),
    Step.LIST_JOINS: Way("See your invitations", "/people#invite"),
    Step.CHOOSE_NAME: Way("Choose your name", "/machine#settings"),
    Step.LIST_PEOPLE: Way("See the people around you", "/people"),
    Step.TRUST_PERSON: Way("See this person", "/people/{person}"),
    Step.NAME_PERSON: Way("See the people around you", "/people"),
    Step.BLOCK_PERSON: Way("See this person", "/people/{person}"),
    Step.UNBLOCK_PERSON: Way("See this person", "/people/{person}"),
    Step.SHOW_WORDS: Way("See your recovery words", "/machine#recovery"),
    Step.REVIEW: Way("See what waits", "/review"),
    Step.FOLLOW_CONTINUATION: Way("See your teams", "/circles"),
    Step.CONTINUE_CIRCLE: Way("Continue the team", "/circles?back={circle}#back"),
    Step.LIST_DRAFTS: Way("See your drafts", "/drafts"),
    Step.JOIN_CIRCLE: Way("Go on with the members", "/circles?back={circle}#back"),
    Step.SHOW_MAILBOX: Way("Show the mailbox", "/circle/mailbox?name={circle}"),
    Step.NAME_MAILBOX: Way("Name its place", "/circle/mailbox?name={circle}"),
    Step.ADD_MEMBER: Way("See the team’s people", "/circle/people?name={circle}"),
    Step.ANSWER_RETURN: Way("Answer them", "/circle/people?name={circle}"),
    Step.LIST_LATE_WORK: Way("See these changes", "/circle/people?name={circle}#copies"),
    Step.LIST_CIRCLES: Way("See your teams", "/circles"),
    Step.LIST_DEVICES: Way("See your computers", "/devices"),
    Step.INVITE_DEVICE: Way("See your computers", "/devices"),
    Step.JOIN_DEVICE: Way("Add this computer to yours", "/restore/computer"),
    Step.LIST_WATCHES: Way("See what you watch", "/watched"),
    Step.LIST_PEERS: Way("See who is online", "/machine#near"),
    Step.CONNECT: Way("Find somebody by their address", "/people#invite"),
    Step.CHANGE_SETTING: Way("See the settings", "/machine#{setting}"),
}
"""Steps that the web interface offers. Others belong to a terminal, or to the form that was sent."""


def way_on(hint: str) -> Way | None:
    """Return the link for a hint, or None if no view offers its step."""
    if not isinstance(hint, Notice) or hint.next_step is None:
        return None
    return _way(hint.next_step)


def _way(next_step: NextStep) -> Way | None:
    way = WAYS.get(next_step.step)
    if way is None:
        return None
    facts = {name: quote(fact.encode("utf-8", "replace"), safe="") for name, fact in next_step.facts.items()}
    try:
        return Way(way.words, way.address.format_map(facts))
    except KeyError:
        return None
