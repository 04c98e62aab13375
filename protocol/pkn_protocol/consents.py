"""The settings that tell other people something about the user. Every front end loops over `CONSENTS`."""

from typing import Literal, NamedTuple


class Consent(NamedTuple):
    setting: str
    code: str
    """The name in stored keys and in the browser's addresses. Like the next two, it never changes."""
    form_field: str
    device_topic: str
    default: bool
    """The value for a new identity. After an upgrade it is off until the user has answered."""
    occasion: Literal["friend", "helper"]
    """Whose arrival makes the question matter."""
    label: str
    question: str
    notice: str
    """The sentence that tells the user what the setting gives, and what others learn, while it is on."""
    details: str


LEADS = Consent(
    setting="give_leads",
    code="leads",
    form_field="give",
    device_topic="leads",
    default=True,
    occasion="friend",
    label="Name my friends to each other",
    question="May pkn name your friends to others, so that they find more notes offline?",
    notice="Your friends can find each other's public notes offline, "
    "because pkn tells them which of your friends publish.",
    details="Your friends, and small teams that you allow, then learn which of your friends publish. "
    "They keep those people's short public notes, and so find them while you are offline. "
    "pkn also names a reader to an author, if you know both and the reader has asked for it.",
)
PARCELS = Consent(
    setting="leave_parcels",
    code="parcels",
    form_field="leave",
    device_topic="helpers",
    default=True,
    occasion="helper",
    label="Leave what I write with a helper, for people who are offline",
    question="May {helpers} pass on what you write to people who are offline?",
    notice="Helpers keep your encrypted writing for offline readers, and learn whom you write to.",
    details="A helper that you trust, or that is an admin of your team, then keeps your answers, comments "
    "and notes for named people, which it cannot read. "
    "It learns for whom you leave something, its size and its time.",
)
CONSENTS = {consent.setting: consent for consent in (LEADS, PARCELS)}
