"""The rule that no new folder of a team looks like one of its restricted sections."""

import sqlite3

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.records.folder_names import comparable_name
from pkn_protocol.records.paths import TOP, names_in
from pknd.base.errors import DomainError
from pknd.social.trust.audiences import audience_label
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.folders.trees import whole_tree_reader


def check_new_folder(
    db: sqlite3.Connection, view: PeopleView, audience: str | None, path: str, now: int
) -> None:
    """Raise DomainError if an item at `path` would begin a top-level folder with a section's name."""
    if audience is None or path == TOP or not view.sections_of(audience):
        return
    name = names_in(path)[0]
    if not whole_tree_reader(db, audience, view.me, now).has_items_in(TOP + name):
        check_folder_label(view, audience, name)


def check_folder_label(view: PeopleView, team: str, label: str) -> None:
    """Raise DomainError if a top-level folder with this name would look like a section.

    A tree shows sections like folders, but the whole team can read a folder.
    """
    sections = {comparable_name(section.name): section.name for section in view.sections_of(team)}
    if name := sections.get(comparable_name(label)):
        raise DomainError(
            ErrorCode.CONFLICT,
            f'"{name}" is a restricted section, but everyone in {audience_label(view, team)} could read '
            "a folder of that name",
            "choose the section itself as the readers, or give the folder another name",
        )
