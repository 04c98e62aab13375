"""Shapes of the long operations that stream their progress: `/v1/import`, `/v1/retract` and `/v1/verify`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from pkn_protocol.control.deliveries import Undelivered
from pkn_protocol.control.losses import Losses, WordHit, WordsLeft
from pkn_protocol.control.routes import Request, Result, Stream
from pkn_protocol.control.stream import StreamEvent
from pkn_protocol.values import dataclass

RETRACTED = "retracted"


@dataclass(frozen=True, slots=True)
class ImportRequest:
    """A request to import files and folders.

    `paths` are absolute. `dry_run` only counts, and writes nothing. `again`: also import what was retracted
    or erased since. `everything`: also import the files that are usually left out (secrets, caches, what
    ignore files name). Without it, `also` names those of them to import. Without `audience`, a file that was
    imported before keeps its item's audience. `keep_metadata` is as in `PublishRequest`. `widen`: the user
    agrees to more readers than the files had. If it is null, as from earlier clients, an `audience` counts as
    that consent.
    """

    paths: tuple[str, ...]
    audience: str | None = None
    dry_run: bool = False
    again: bool = False
    everything: bool = False
    also: tuple[str, ...] = ()
    keep_metadata: bool = False
    widen: bool | None = None
    pages: bool = False
    """New and changed notes become pages, which other people can edit."""
    folder: str | None = None
    """The folder in pkn's tree below which the files are placed."""
    folder_names: bool | None = None
    """Whether readers see the names of subfolders. Null means yes, unless an earlier import hid them."""
    continues: bool = False
    """The user agrees to continue the items that other present members made of the same files."""
    former_addresses: tuple[str, ...] = ()
    """Web addresses that the wiki had. Links below them lead to the imported pages."""
    as_followed: bool = False
    """Take a folder's files one by one, as following it does, even if the folder is an export."""
    share_kept: bool | None = None
    """The user's answer on files that were kept back before. Null shares all but a private item's text."""


@dataclass(frozen=True, slots=True)
class FailedFile:
    path: str
    error: str


NO_TEXT, PART_OF_TEXT = "its words are not searched", "only part of its text is searched"
"""Beginnings of the notes on documents. Released commands match on them, so they never change."""


@dataclass(frozen=True, slots=True)
class FileNote:
    """A message about one file of an import. `note` is text for the user."""

    path: str
    note: str

    @property
    def lacks_text(self) -> bool:
        return self.note.startswith((NO_TEXT, PART_OF_TEXT))


HIDDEN = "hidden"
"""The reason for ignoring a file whose name begins with a dot. It is not worth reporting."""


@dataclass(frozen=True, slots=True)
class IgnoredFile:
    """A file or folder that an import leaves out.

    `note` is the reason as text. `secret`: the file holds keys or passwords.
    """

    path: str
    note: str
    secret: bool = False
    corrected: bool = False
    """Releases up to 0.6 imported this file. If it is shared, the summary's `left` reports that once."""


@dataclass(frozen=True, slots=True)
class LeftItem:
    """An earlier item of a file that stays behind, because the file now has another audience.

    `id` and `audience` are the item's, and `now` is the file's new audience. `now` is `nobody` for a file
    that an import leaves out. Items that have more readers than `now` are reported until they are retracted.
    `widened`: the file's new item has readers that this one lacks. `too_wide`: this item has readers that the
    file no longer allows; older daemons do not say.
    """

    path: str
    id: str
    audience: str
    now: str
    widened: bool = False
    too_wide: bool | None = None
    moves: bool | None = None
    """The item ends with a notice, and its id leads to the new item. Older daemons do not say."""


@dataclass(frozen=True, slots=True)
class GoneFile:
    """A file that has disappeared from an imported folder, while its item stays. `id` is the item's."""

    path: str
    id: str
    in_circle: bool = False
    """The item can go into the trash, which keeps colleagues' edits and comments."""


@dataclass(frozen=True, slots=True)
class PlannedFile:
    """A new or changed file of a dry run, with the audience that it would get.

    `why` explains why that is not the requested audience, and is empty otherwise.
    """

    path: str
    audience: str
    why: str = ""


@dataclass(frozen=True, slots=True)
class FoundExport:
    """A file that another program exported.

    `name` is its format, such as `Evernote export`. `entries` counts its entries, and `entry` is the noun for
    one of them, such as `note`.
    """

    path: str
    name: str
    entry: str
    entries: int


@dataclass(frozen=True, slots=True)
class ImportedBundle:
    """The result of importing a file that `pkn export bundle` wrote.

    `packer` is the name of the person who claims to have packed it. `records` counts the new records, and
    `known` those that were stored already. `refused` counts the refused records by reason. `contents` counts
    the contents that are now complete, and `left_out` those by others for which this machine has no room.
    `damage` says where the file is damaged. Everything before the damage is stored.
    """

    path: str
    packer: str
    records: int
    known: int
    contents: int
    refused: Mapping[str, int]
    damage: str | None = None
    left_out: int = 0


@dataclass(frozen=True, slots=True)
class Omission:
    """Things of one kind that an import left out, kept private or could not convert.

    `what` is the noun that goes with `count`, such as `restricted pages`. `outcome` says what became of them
    and why, and `cure` what the user can do. `names` are titles, files or macros, as untrusted text.
    """

    count: int
    what: str
    outcome: str
    cure: str = ""
    names: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class ImportAccount:
    """An import's report on its texts, changed or not, and on their links and pictures.

    `links` and `pictures` count the targets in each text that its readers can open, and `dead_links` and
    `dead_pictures` the others. Web addresses are not counted.
    """

    pages: int = 0
    links: int = 0
    dead_links: int = 0
    pictures: int = 0
    dead_pictures: int = 0
    omissions: tuple[Omission, ...] = ()
    files: int = 0
    """The number of pictures and other files that do not become texts."""


@dataclass(frozen=True, slots=True)
class ImportSummary:
    """The result of an import, or the plan of a dry run.

    `imported` counts new and changed files, and `by_audience` counts them by audience. `skipped` are files
    that were left out because their content was retracted. `linked` counts unchanged files with a new
    version, since something they link to has become an item. `gone` are files that were imported before and
    have disappeared. `files` names each new or changed file, only in a dry run. `ignored` are files and
    folders that an import leaves out, each with the reason. `with_place` counts pictures and videos for
    others that may still say where they were taken. `exports` are files of other programs, whose entries have
    paths below the file. `feeds` counts new feeds of OPML files, whose entries arrive later. `bundles` are
    files of records, which are not counted elsewhere; in a dry run they are only named. `withheld` are files
    that get more readers only with `widen`, and `notes` says so of each.
    """

    imported: int
    unchanged: int
    failed: tuple[FailedFile, ...]
    by_audience: Mapping[str, int]
    dry_run: bool = False
    skipped: tuple[FileNote, ...] = ()
    notes: tuple[FileNote, ...] = ()
    left: tuple[LeftItem, ...] = ()
    linked: int = 0
    gone: tuple[GoneFile, ...] = ()
    files: tuple[PlannedFile, ...] = ()
    ignored: tuple[IgnoredFile, ...] = ()
    with_place: int = 0
    exports: tuple[FoundExport, ...] = ()
    bundles: tuple[ImportedBundle, ...] = ()
    feeds: int = 0
    withheld: tuple[str, ...] = ()
    folders: tuple[str, ...] = ()
    """Folders whose names other people get."""
    moved: int = 0
    """Unchanged files whose items go into another folder."""
    unasked: tuple[str, ...] = ()
    """Folders that were imported before without the names of their subfolders, and need `folder_names`."""
    doubled: tuple[FileNote, ...] = ()
    """New files whose path the circle has already; `note` names the person who brought it."""
    continued: tuple[FileNote, ...] = ()
    """Files that are new to this machine and continue a circle's items; `note` names the item's owner."""
    unconfirmed: tuple[FileNote, ...] = ()
    """Files that would continue a circle's items with `continues`, and are new items without it.

    `note` names the owner.
    """
    cautions: tuple[FileNote, ...] = ()
    """Files whose items are in the trash, had text erased, or cannot be edited; `note` says what happens."""
    account: ImportAccount | None = None
    """The report on texts, links and omissions. Older daemons give none."""
    undelivered: tuple[Undelivered, ...] = ()
    """The user's writing for the audiences of `by_audience` that no other person has yet."""
    kept_back: tuple[FileNote, ...] = ()
    """Files and folders that were kept back before, and wait for a yes; `note` is the reason."""


@dataclass(frozen=True, slots=True)
class RetractRequest:
    """A request to retract several items.

    `items` are references. `paths` selects the items that came from files at and below these absolute paths,
    even if the files are gone. `last_import` selects all items of the last import. `dry_run` lists the
    selected items, and retracts nothing.
    """

    items: tuple[str, ...] = ()
    paths: tuple[str, ...] = ()
    last_import: bool = False
    dry_run: bool = False
    archive: bool = False
    """This, `trash` and `others` are as in `RetractOptions`."""
    moved: bool = False
    """Keep the old versions and comments of items that have a new item, in private notes."""
    trash: bool = False
    others: bool = False
    words: str | None = None
    """As an admin of `circle`, erase each version and remark there that has these words."""
    circle: str | None = None
    anyway: bool = False
    """Erase even if the erasure is so large that members with an older release must update to sync."""
    inside_words: bool = False
    """Erase `words` also inside longer words, if they consist only of letters."""
    sections: bool = False
    """Erase `words` also in the sections of `circle` of which the user is an admin."""
    shown: str | None = None
    """The token `shown` of a dry run with `words`. A page whose hits have changed is skipped and reported."""


@dataclass(frozen=True, slots=True)
class FormerReader:
    """A person who could read a retracted item, and is no longer in its audience.

    `claimed`: the name is their own claim. `reachable`: the retraction can get to them; they keep the text
    until it does.
    """

    id: str
    name: str
    claimed: bool
    reachable: bool


@dataclass(frozen=True, slots=True)
class RetractedItem:
    """The result of retracting one item.

    `id` is the item's, and `versions` counts the versions deleted on this machine. `retraction` is the id of
    the record that announces it, and is empty in a dry run.
    """

    id: str
    title: str
    audience: str
    versions: int
    retraction: str = ""
    archived: bool = False
    """It is in its circle's trash, and `retraction` is the record that says so."""
    act: str = RETRACTED
    """`retracted`, `trashed`, `taken-back` (own versions), `erased` or `cleaned` (of some words)."""
    notes: tuple[str, ...] = ()
    """Sentences that say what goes and what stays."""
    losses: Losses | None = None
    hits: tuple[WordHit, ...] = ()


@dataclass(frozen=True, slots=True)
class AttachmentOutcome:
    """The fate of a picture or file of a retracted note.

    `outcome` is `retracted`, `narrowed` or `kept`. `note` says the same as text for the user, with the
    reason.
    """

    id: str
    title: str
    outcome: str
    note: str


@dataclass(frozen=True, slots=True)
class RetractSummary:
    """The result of retracting several items, or the plan of a dry run.

    `readers` counts the people who could read the items for `trusted`. `attachments` are the user's pictures
    and files that the retracted texts showed.
    """

    items: tuple[RetractedItem, ...]
    readers: int
    dry_run: bool = False
    attachments: tuple[AttachmentOutcome, ...] = ()
    former_readers: tuple[FormerReader, ...] = ()
    warnings: tuple[str, ...] = ()
    """The people who may keep a copy, and the places that could not be cleaned."""
    needs_anyway: bool = False
    """The request is refused without `anyway`, and `warnings` say why."""
    losses: Losses | None = None
    """The sum over all items, with the attachments."""
    left: tuple[WordsLeft, ...] = ()
    """The pages in which a second search found erased words; in a dry run, those that would keep them."""
    shown: str | None = None
    """In a dry run with `words`, a token for the hits. Send it back to erase only these."""


@dataclass(frozen=True, slots=True)
class Progress:
    """The progress of a long operation.

    `total` is None until it is known. `what` is a path or title to show, as untrusted text.
    """

    done: int
    total: int | None
    what: str = ""


@dataclass(frozen=True, slots=True)
class VerifyRequest:
    """A request to verify one item, or without `item` everything that this machine stores."""

    item: str | None = None


@dataclass(frozen=True, slots=True)
class BadThing:
    """A record or block that failed verification. `problem` says why, and `hint` what to do."""

    id: str
    title: str
    problem: str
    hint: str = ""


@dataclass(frozen=True, slots=True)
class VerifySummary:
    """The result of a verification: the numbers of checked records and payloads, and the bad ones.

    `gone` counts contents of earlier versions whose original files have since been changed or moved, which is
    allowed.
    """

    records: int
    payloads: int
    bad: tuple[BadThing, ...] = ()
    gone: int = 0


class Work(Stream[Request, Result, Progress | Result]):
    """The route of a long operation, which streams its progress and then a summary."""

    def __init__(
        self, line: str, request: type[Request], reply: type[Result], about: str, **options: Any
    ) -> None:
        super().__init__(
            line,
            request,
            reply,
            about,
            {StreamEvent.PROGRESS: Progress, StreamEvent.SUMMARY: reply},
            **options,
        )


IMPORT = Work("POST /v1/import", ImportRequest, ImportSummary, "Import files and folders", large=True)
RETRACT_ALL = Work("POST /v1/retract", RetractRequest, RetractSummary, "Retract several items", large=True)
VERIFY = Work("POST /v1/verify", VerifyRequest, VerifySummary, "Check records and contents")
