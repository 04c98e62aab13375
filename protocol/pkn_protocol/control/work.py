"""Shapes of the long works that tell their progress: `/v1/import`, `/v1/retract` and `/v1/verify`."""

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
    """`paths` are absolute files and folders; `dry_run` counts and writes nothing. `again`: also what was
    retracted or erased since. `everything`: also files that an import leaves out (secrets, caches, what
    ignore files name); `also` names those of them to take where it is not everything. Without `audience` a
    file that was imported keeps its item's. `keep_metadata`: as in PublishRequest. `widen`: the user's yes to
    more readers than files had. If it is null, as from earlier clients, an `audience` counts as that yes."""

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
    """The folder of the tree that the files lie below."""
    folder_names: bool | None = None
    """Whether readers see the names of subfolders. If it is null they do, unless it came without before."""
    continues: bool = False
    """The user's yes to continuing the items that other present members made of the same files."""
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
    """What there is to say about one file; `note` in words."""

    path: str
    note: str

    @property
    def lacks_text(self) -> bool:
        return self.note.startswith((NO_TEXT, PART_OF_TEXT))


HIDDEN = "hidden"
"""The reason of an ignored file that is nothing to tell: its name begins with a dot."""


@dataclass(frozen=True, slots=True)
class IgnoredFile:
    """A file or a folder that an import leaves out; `note` is the reason in words, `secret` whether it holds
    keys or passwords."""

    path: str
    note: str
    secret: bool = False
    corrected: bool = False
    """Releases up to 0.6 took it. If it is shared, `left` tells that once."""


@dataclass(frozen=True, slots=True)
class LeftItem:
    """The earlier item of a file. It is for `audience`, though its file became one for `now`.
    `id` is the item's. Items that more people have than `now` are told until they are
    retracted; `now` is `nobody` for a file that an import leaves out. `widened`: the file's new item has
    readers that this one lacks. `too_wide`: this item has readers that the file no longer allows; older
    daemons do not say."""

    path: str
    id: str
    audience: str
    now: str
    widened: bool = False
    too_wide: bool | None = None
    moves: bool | None = None
    """It ends with a notice, and its id leads to the new item. Older daemons do not say."""


@dataclass(frozen=True, slots=True)
class GoneFile:
    """A file below an imported folder that is there no more, while the item that came from it stays. `id` is
    the item's."""

    path: str
    id: str
    in_circle: bool = False
    """The item can go into the trash, which keeps colleagues' edits and comments."""


@dataclass(frozen=True, slots=True)
class PlannedFile:
    """A new or changed file of a dry run and its audience; `why` says in words why it is not the audience
    that was asked for, and is empty otherwise."""

    path: str
    audience: str
    why: str = ""


@dataclass(frozen=True, slots=True)
class FoundExport:
    """A file that another program exported. `name` says which, as in `Evernote export`, and `entry` what it
    has `entries` of, as in `note`."""

    path: str
    name: str
    entry: str
    entries: int


@dataclass(frozen=True, slots=True)
class ImportedBundle:
    """A file that `pkn export bundle` wrote. `packer` is the name of the person who claims to have packed it.
    Of its records so many are new, `known` already, or refused; `refused` counts them by the reason in words.
    `contents` are now complete. `damage` says in words where the file is damaged: what stood before it is
    stored. `left_out` contents by others have no room here."""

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
    """Things of one kind that an import left out, kept private or could not convert. `what` names `count` of
    them, as in `restricted pages`. `outcome` says what became of them and why, and `cure` what the user can
    do. `names` are titles, files or macros, as foreign text."""

    count: int
    what: str
    outcome: str
    cure: str = ""
    names: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class ImportAccount:
    """The texts of an import, changed or not. `links` and `pictures` count the targets in each text that its
    readers can open, and `dead_links` and `dead_pictures` the others. Web addresses are not counted."""

    pages: int = 0
    links: int = 0
    dead_links: int = 0
    pictures: int = 0
    dead_pictures: int = 0
    omissions: tuple[Omission, ...] = ()
    files: int = 0
    """Pictures and all else that stays a file."""


@dataclass(frozen=True, slots=True)
class ImportSummary:
    """`imported` counts new and changed files; `by_audience` how many of those go to whom; `skipped` are
    files that were left out because what they held was retracted; `linked` counts unchanged files with a new
    version, since something they link to has become an item; `gone` are files that were imported before.
    `files` names each new or changed file, in a dry run alone; `ignored` are files and folders that an import
    leaves out, each with the reason. `with_place` counts pictures and films for others that may still say
    where they were taken. `exports` are files of other programs; their entries have paths below the file.
    `feeds` counts new feeds of OPML files; what they bring comes later. `bundles` are files of records, which
    are not counted elsewhere; in a dry run they are only named. `withheld`: files that get more readers only
    with `widen`; `notes` says so of each."""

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
    """Files that would do so with `continues`, and are new items without it; `note` names the owner."""
    cautions: tuple[FileNote, ...] = ()
    """Files whose items are in the trash, had text erased, or cannot be edited; `note` says what happens."""
    account: ImportAccount | None = None
    """Older daemons give none."""
    undelivered: tuple[Undelivered, ...] = ()
    """The user's writing for the audiences of `by_audience` that no other person has yet."""
    kept_back: tuple[FileNote, ...] = ()
    """Files and folders that were kept back before, and wait for a yes; `note` is the reason."""


@dataclass(frozen=True, slots=True)
class RetractRequest:
    """All that is named is retracted: `items` by reference, what came from files at and below `paths`
    (absolute, also where they are gone), and with `last_import` all that the last import brought in.
    `dry_run` says what that is, and retracts nothing."""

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
    """Erase also so much that members with an older release cannot sync until they update."""
    inside_words: bool = False
    """Erase `words` of letters alone also inside longer words."""
    sections: bool = False
    """Erase `words` also in the sections of `circle` of which the user is an admin."""
    shown: str | None = None
    """The `shown` of a dry run with `words`. A page whose hits have changed since is left, and reported."""


@dataclass(frozen=True, slots=True)
class FormerReader:
    """A person who could read what is retracted, and is no longer in its audience. `claimed`: the name is
    their own claim. `reachable`: the retraction can get to them; they keep the text until it does."""

    id: str
    name: str
    claimed: bool
    reachable: bool


@dataclass(frozen=True, slots=True)
class RetractedItem:
    """`id` is the item's, `versions` how many were deleted here, `retraction` the record that says so (empty
    in a dry run)."""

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
    """A picture or file of a retracted note. `outcome` is `retracted`, `narrowed` or `kept`, and `note` says
    that in words, with the reason."""

    id: str
    title: str
    outcome: str
    note: str


@dataclass(frozen=True, slots=True)
class RetractSummary:
    """`readers` is how many people could read what was for `trusted`. `attachments`: own pictures and files
    that the retracted texts showed."""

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
    """`total` is None until it is known; `what` is a path or title to show, foreign text."""

    done: int
    total: int | None
    what: str = ""


@dataclass(frozen=True, slots=True)
class VerifyRequest:
    """One item, or everything held here."""

    item: str | None = None


@dataclass(frozen=True, slots=True)
class BadThing:
    """A record or block that is not what it claims; `problem` in words, `hint` what to do."""

    id: str
    title: str
    problem: str
    hint: str = ""


@dataclass(frozen=True, slots=True)
class VerifySummary:
    """How many records and payloads were checked, and the bad ones. `gone` counts contents of earlier
    versions whose originals have been changed or moved since, as they may."""

    records: int
    payloads: int
    bad: tuple[BadThing, ...] = ()
    gone: int = 0


class Work(Stream[Request, Result, Progress | Result]):
    """Route of a long work: progress, then its summary."""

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
