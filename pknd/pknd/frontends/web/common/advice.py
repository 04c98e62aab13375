"""Links for the next steps that errors and alerts suggest. Each leads to the view that does the step."""

from collections.abc import Mapping
from typing import NamedTuple
from urllib.parse import quote

from pkn_protocol.control.steps import NextStep, Notice, Step


class StepLink(NamedTuple):
    """A link to a next step: its text and its address."""

    label: str
    address: str


STEP_LINKS: Mapping[Step, StepLink] = {
    Step.LIST_OWN_ITEMS: StepLink("See what you wrote", "/search?by=me"),
    Step.SEARCH: StepLink("Search for it", "/search?q={words}"),
    Step.SHOW_HISTORY: StepLink("See its versions", "/items/{item}/history"),
    Step.DROP_VERSIONS: StepLink("Delete its old versions", "/items/{item}/history#drop"),
    Step.MERGE_VERSIONS: StepLink("Merge its versions", "/items/{item}/merge"),
    Step.CARRY_OVER: StepLink("See the edit", "/items/{item}"),
    Step.GET_CONTENT: StepLink("Try to fetch it", "/items/{item}"),
    Step.RETRACT_ITEM: StepLink("Open it, to delete it", "/items/{item}"),
    Step.TRASH_ITEM: StepLink("Open it, to put it into the trash", "/items/{item}"),
    Step.RESTORE_VERSION: StepLink("See its versions", "/items/{item}/history"),
    Step.SUGGEST_CHANGE: StepLink("Suggest a change", "/items/{item}/suggest"),
    Step.CUT_ITEM: StepLink("Make a copy", "/items/{item}/cut"),
    Step.CHANGE_READERS: StepLink("Share with…", "/items/{item}/readers"),
    Step.REPLACE_PAGE: StepLink("Take the new text", "/bookmarks?replace=1&url={url}"),
    Step.SHARE_ITEM: StepLink("Share it", "/items/{item}/readers"),
    Step.SHARE_AS_PROSE: StepLink("Share with…", "/items/{item}/readers"),
    Step.MAKE_PRIVATE: StepLink("Make it private", "/items/{item}/readers"),
    Step.MAKE_FOLDER_PRIVATE: StepLink("Make their folder private", "/folder/share?disk={folder}"),
    Step.SHOW_ITEM: StepLink("Open it", "/items/{item}"),
    Step.COMMENT: StepLink("Comment on it", "/items/{item}#answer"),
    Step.LIST_FOLDERS: StepLink("See your folders", "/folders"),
    Step.UNFOLLOW: StepLink("See your folders", "/folders"),
    Step.LIST_FEEDS: StepLink("See your feeds", "/feeds"),
    Step.LIST_INVITATIONS: StepLink("See your invitations", "/people#invite"),
    Step.LIST_JOINS: StepLink("See your invitations", "/people"),
    Step.CHOOSE_NAME: StepLink("Choose your name", "/machine#settings"),
    Step.LIST_PEOPLE: StepLink("See the people around you", "/people"),
    Step.TRUST_PERSON: StepLink("See this person", "/people/{person}"),
    Step.NAME_PERSON: StepLink("See the people around you", "/people"),
    Step.BLOCK_PERSON: StepLink("See this person", "/people/{person}"),
    Step.UNBLOCK_PERSON: StepLink("See this person", "/people/{person}"),
    Step.SHOW_WORDS: StepLink("See your recovery words", "/backup#recovery"),
    Step.CHECK_WORDS: StepLink("Test your paper", "/backup#recovery"),
    Step.REVIEW: StepLink("See what waits", "/review"),
    Step.FOLLOW_CONTINUATION: StepLink("See your teams", "/circles"),
    Step.CONTINUE_CIRCLE: StepLink("Continue the team", "/circles?back={circle}#back"),
    Step.LIST_DRAFTS: StepLink("See your drafts", "/drafts"),
    Step.JOIN_CIRCLE: StepLink("Go on with the members", "/circles?back={circle}#back"),
    Step.SHOW_MAILBOX: StepLink("Show the mailbox", "/circle/mailbox?name={circle}"),
    Step.NAME_MAILBOX: StepLink("Name its place", "/circle/mailbox?name={circle}"),
    Step.ADD_MEMBER: StepLink("See the team’s members", "/circle/people?name={circle}"),
    Step.ANSWER_RETURN: StepLink("Answer them", "/circle/people?name={circle}"),
    Step.LIST_LATE_WORK: StepLink("See these changes", "/circle/people?name={circle}#copies"),
    Step.LIST_CIRCLES: StepLink("See your teams", "/circles"),
    Step.LIST_DEVICES: StepLink("See your computers", "/devices"),
    Step.INVITE_DEVICE: StepLink("See your computers", "/devices"),
    Step.REVIEW_DEVICE: StepLink("Review them…", "/devices/{device}/review"),
    Step.KEEP_MORE: StepLink("Keep more from it…", "/devices/{device}/remove"),
    Step.JOIN_DEVICE: StepLink("Add this computer to yours", "/restore/computer"),
    Step.LIST_WATCHES: StepLink("See what you watch", "/watched"),
    Step.LIST_NETWORKS: StepLink("See the networks", "/machine#visible"),
    Step.USE_CHOSEN_NETWORKS: StepLink("See the settings", "/machine#hidden"),
    Step.LIST_PEERS: StepLink("See who is online", "/people"),
    Step.CONNECT: StepLink("Find somebody by their address", "/people#invite"),
    Step.CHANGE_SETTING: StepLink("See the settings", "/machine#{setting}"),
}
"""The link for each next step that the web interface offers.

A step has no link if it needs a terminal, or if the user takes it in the form that they just sent.
"""


def link_for_hint(hint: str) -> StepLink | None:
    """Return the link to the next step that an error's hint suggests, or None if no view offers that step."""
    if not isinstance(hint, Notice) or hint.next_step is None:
        return None
    return _link_for_step(hint.next_step)


def _link_for_step(next_step: NextStep) -> StepLink | None:
    link = STEP_LINKS.get(next_step.step)
    if link is None:
        return None
    facts = {name: quote(fact.encode("utf-8", "replace"), safe="") for name, fact in next_step.facts.items()}
    try:
        return StepLink(link.label, link.address.format_map(facts))
    except KeyError:
        return None
