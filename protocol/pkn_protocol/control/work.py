"""Shapes of the long operations that stream their progress: `/v1/import`, `/v1/retract` and `/v1/verify`."""

from collections.abc import Mapping
from dataclasses import field
from enum import Enum, auto
from typing import Any

from pkn_protocol.control.deliveries import Undelivered
from pkn_protocol.control.losses import Losses, WordHit, WordsLeft
from pkn_protocol.control.readership import Holders
from pkn_protocol.control.routes import Stream
from pkn_protocol.control.stream import StreamEvent
from pkn_protocol.values import dataclass

RETRACTED = "retracted"


@dataclass(frozen=True, slots=True)
class ImportRequest:
    """A request to import files and folders.

    `paths` are absolute. `dry_run` only counts, and writes nothing. `keep_metadata` is as in
    `PublishRequest`.

    `again` also imports files whose items were retracted or erased since the last import. `everything` also
    imports the files that are usually left out: secrets, caches, and files that an ignore file names. Without
    `everything`, `also` names single such files to import.

    Without `audience`, a file that was imported before keeps its item's audience. A new one gets the readers
    that its folder remembers, except `public`; else a `default_audience` that the user has set; else none.
    `widen` is the user's consent to giving the files more readers than they had. A missing or null `widen`
    means no. Secrets are shared only with the header `Pkn-Consent: all`, even with `everything`.
    """

    paths: tuple[str, ...]
    audience: str | None = None
    dry_run: bool = False
    again: bool = False
    everything: bool = False
    also: tuple[str, ...] = ()
    keep_metadata: bool = False
    widen: bool | None = False
    pages: bool | None = None
    """With true, all notes become pages, which other people can edit, and documents and sites are converted.

    With false, new notes stay notes. With null they become pages only in a team, with their text unchanged.
    """
    folder: str | None = None
    """The folder in pkn's tree below which the files are placed."""
    folder_names: bool | None = None
    """Whether readers see the names of subfolders. Null means yes, unless an earlier import hid them."""
    continues: bool = False
    """The user's consent to publish files as new versions of colleagues' items.

    These are the items that other current members of the team made from the same files.
    """
    former_addresses: tuple[str, ...] = ()
    """The web addresses that the imported wiki had.

    Links that begin with one of these addresses lead to the imported pages.
    """
    as_followed: bool = False
    """Import a folder's files one by one, even if the folder is another program's export.

    A followed folder is imported in the same way.
    """
    share_kept: bool | None = None
    """Whether the user agrees to share the files that an earlier import held back from readers.

    Null means no.
    """
    choice: str | None = None
    """The user's answer to who may read `paths`, which `ImportSummary.unchosen` asks for.

    New files get these readers, also in later imports that give no `audience`. Existing items keep theirs.
    """
    unshown: tuple[str, ...] | None = None
    """The paths from `ImportSummary.unshown` that the user agrees to share. The others get no new readers.

    Null agrees to none, and says that the user was not asked.
    """
    own_place: bool = False
    """Without `folder`, a new folder gets a place under its own name.

    A new item with a generic title, such as "Readme", takes the name of its folder.
    """
    prune: bool = False
    """Put the items of deleted, emptied and ignored files into the trash, unless they need the user's yes.

    They do if many went at once, if others have written on them, or if they went before the upgrade.
    """
    prune_all: bool = False
    """With `prune`, that yes."""
    documents: bool | None = None
    """Internal: whether a team gets an upload's new docx, odt and rtf files as pages. Overrules `pages`."""


@dataclass(frozen=True, slots=True)
class FailedFile:
    path: str
    error: str


@dataclass(frozen=True, slots=True)
class FileNote:
    """A message about one file of an import. `note` is text for the user."""

    path: str
    note: str
    lacks_text: bool = False
    """Internal: whether the note says that all or part of a document's text is not searched."""
    names_dead_links: bool = False
    """Internal: whether the note names links that lead to no imported file."""


HIDDEN = "hidden"
"""The reason for ignoring a file whose name begins with a dot. Such a file is not worth reporting."""


@dataclass(frozen=True, slots=True)
class IgnoredFile:
    """A file or folder that an import leaves out.

    `note` is the reason as text. `secret`: the file holds keys or passwords.
    """

    path: str
    note: str
    secret: bool = False
    corrected: bool = False
    """Always false. `ImportSummary.gone` and `trashed` name the items of ignored files."""


@dataclass(frozen=True, slots=True)
class LeftItem:
    """A file's earlier item, which stays behind because the file now has another audience.

    `id` and `audience` describe the earlier item. `now` is the file's new audience, or `nobody` if the import
    leaves the file out. An earlier item that has more readers than `now` is reported until it is retracted.
    If a mark in the file takes those readers, `ImportSummary.trashed` or `gone` has the item instead.

    `widened` says that the file's new item has readers whom the earlier item lacks. `too_wide` says that the
    earlier item has readers whom the file no longer allows.
    """

    path: str
    id: str
    audience: str
    now: str
    widened: bool = False
    too_wide: bool = False
    moves: bool = False
    """Whether the earlier item ends with a notice of its move, so that its id leads to the new item."""


@dataclass(frozen=True, slots=True)
class GoneFile:
    """A file that has disappeared from an imported folder, or counts as deleted. `id` is its item's."""

    path: str
    id: str
    in_circle: bool = False
    """Whether the item can go into a circle's trash, which keeps colleagues' edits and comments."""
    how: str = ""
    """Internal: what was done to a file that is still there, such as `ignored`."""

    def describe_trashing(self, verb: str = "went") -> str:
        """Say why the item is in the trash, in words that follow the file's name."""
        if not self.how:
            return f"is gone, so its item {verb} into the trash"
        limit = ", where the team's members can still open it" if self.in_circle else ""
        return f"was {self.how}, so its earlier item {verb} into the trash{limit}"

    def describe_staying(self) -> str:
        """Say that the item is not in the trash, in words that follow the file's name."""
        if self.how:
            return f"was {self.how}, but its readers still have its earlier item"
        return "is gone, but its item stays"


@dataclass(frozen=True, slots=True)
class PlannedFile:
    """A new or changed file of a dry run, with the audience that the file would get.

    If `audience` differs from the requested audience, `why` gives the reason. If not, `why` is empty.
    """

    path: str
    audience: str
    why: str = ""


@dataclass(frozen=True, slots=True)
class UnshownFile:
    """A file whose readers would get more than pkn shows. `holds` says what, such as `embedded data`.

    `shared` is false if the file gets no new readers for this reason. `agreed` says that the request has
    the user's consent.
    """

    path: str
    holds: str
    shared: bool = False
    agreed: bool = False
    has_password: bool = False
    """Whether a label in the file, or its name, says that it holds a password or key."""
    consent: str = ""
    """Stands for `path` in `ImportRequest.unshown`, and agrees only to what the file holds now."""
    is_guess: bool = False
    """Whether a line of prose seems to keep the note private. `holds` is then a sentence that quotes it.

    Only `consent` shares such a note, and `path` does not.
    """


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

    `packer` is the name of the person who claims to have packed the bundle.

    `records` counts the new records. `known` counts the records that were stored already. `refused` counts
    the refused records by reason.

    `contents` counts the items' contents that are now complete. `left_out` counts other people's contents for
    which this computer has no room.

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

    `what` is the noun that goes with `count`, such as `restricted pages`. `outcome` says what became of the
    things, and why. `cure` says what the user can do. `names` are titles, files or macros, as untrusted text.
    """

    count: int
    what: str
    outcome: str
    cure: str = ""
    names: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class ImportAccount:
    """An import's report on all its texts, changed or not, and on their links and pictures.

    `links` and `pictures` count the targets that the readers of a text can open. `dead_links` and
    `dead_pictures` count the targets that these readers cannot open. Web addresses are not counted.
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

    `imported` counts the new and changed files. `by_audience` counts the same files by audience. `files`
    names each new or changed file, but only in a dry run. `linked` counts unchanged files that got a new
    version, because the target of a link has become an item.

    `skipped` are files that were left out because their content was retracted. `ignored` are files and
    folders that an import leaves out, each with the reason. `gone` are files that were imported before and
    have disappeared.

    `with_place` counts shared pictures and videos that may still say where they were taken. `withheld` are
    files that get more readers only with `widen`. `notes` has a message about each of these files.

    `exports` are files that other programs exported. Each entry of an export has a path below the export's
    path. `feeds` counts the new feeds from OPML files. The entries of these feeds arrive later. `bundles` are
    files of records, and are part of no other count. A dry run only names the bundles.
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
    """The folders whose names become visible to other people."""
    moved: int = 0
    """The number of unchanged files whose items go into another folder."""
    unasked: tuple[str, ...] = ()
    """The folders that were imported before with the names of their subfolders hidden.

    The user has yet to decide, by `ImportRequest.folder_names`, whether readers see these names.
    """
    doubled: tuple[FileNote, ...] = ()
    """The new files whose path already exists in the circle.

    The `note` of each file names the person who brought that path into the circle.
    """
    continued: tuple[FileNote, ...] = ()
    """The files that are new to this computer, and become new versions of a circle's existing items.

    The `note` of each file names the item's owner.
    """
    unconfirmed: tuple[FileNote, ...] = ()
    """The files that become new items, because the request lacks `continues`.

    With `continues`, these files would become new versions of a circle's existing items. The `note` of each
    file names the owner of the existing item.
    """
    cautions: tuple[FileNote, ...] = ()
    """Files whose items are in the trash, had text erased, or cannot be edited; `note` says what happens."""
    account: ImportAccount | None = None
    """The report on texts, links and omissions."""
    undelivered: tuple[Undelivered, ...] = ()
    """The user's changes that no other person has received yet, for the audiences in `by_audience`."""
    kept_back: tuple[FileNote, ...] = ()
    """The files and folders that were held back from readers before, and wait for the user's consent.

    The `note` of each is the reason.
    """
    unshown: tuple[UnshownFile, ...] = ()
    """The files that hold data which pkn does not show. A file that is shared already is listed only once."""
    credentials: tuple[FileNote, ...] = ()
    """The files that stay private, or whose change is not published, because they hold a key or token.

    `notes` has the same messages.
    """
    unchosen: tuple[str, ...] = ()
    """In a dry run, the paths whose new files stay private, since nothing says who may read them."""
    places: Mapping[str, str] = field(default_factory=dict)
    """The folder of the tree that pkn has chosen for each newly imported folder, unless that is the top."""
    offered_teams: tuple[str, ...] = ()
    """The teams to which the user could publish, if the audience `trusted` has no reader."""
    has_unchosen_files: bool = False
    """In a dry run, whether the request names only new files, for which nothing says who may read them."""
    editing_audiences: tuple[str, ...] = ()
    """The audiences in `by_audience` whose readers can edit pages. Named readers cannot."""
    blocked_readers: tuple[str, ...] = ()
    """A clause for each audience in `by_audience` that a blocked person reads."""
    needed_bytes: int = 0
    """The room that the imported files take in the home. Those that do not fit are among the `failed`."""
    trashed: tuple[GoneFile, ...] = ()
    """The deleted files whose items went into the trash. The items of those in `gone` stay."""
    new_folder: str | None = None
    """In a dry run, the requested `folder`, if the tree does not have it yet."""


TRASH_DAYS = 30
"""Time for which the user's own trash keeps an item."""


class DeletionMode(Enum):
    """How the user asks for an item to be deleted."""

    TRASH = auto()
    """Put it into the trash that it has, as `pkn trash add` does."""
    RETRACT = auto()
    """As `pkn retract` does: trash it outside teams or if others wrote on it, and else erase it."""
    ERASE_OWN = auto()
    """Delete the user's own work for good. This is the API's default."""
    ERASE = auto()
    """Delete other people's work for good too, as far as the user may."""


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
    """See `RetractOptions`, which explains the fields `archive`, `trash` and `others`."""
    moved: bool = False
    """Whether the retracted items have been replaced by new items.

    The old versions and comments of the retracted items are then kept in private notes.
    """
    trash: bool = False
    others: bool = False
    words: str | None = None
    """The words to erase from `circle`, of which the user must be an admin.

    Each version and remark in the circle that has these words is erased.
    """
    circle: str | None = None
    inside_words: bool = False
    """Erase `words` also inside longer words, if `words` consists only of letters."""
    sections: bool = False
    """Erase `words` also in the sections of `circle` of which the user is an admin."""
    shown: str | None = None
    """The token `RetractSummary.shown` from a dry run with `words`.

    A page whose hits have changed since that dry run is skipped and reported.
    """
    conditions: tuple[str, ...] = ()
    """Filters, as in `ListFilter`, which select the user's own items, and with `trash` a team's pages too."""
    skips_deleted: bool = False
    """Leave out the `items` that are deleted or in the trash already, so that a request can be repeated."""
    folder: str | None = None
    """A folder of the user's tree, or of that of `circle`, whose items are selected."""
    from_trash: bool = False
    """Select all that is in the user's own trash, or those of the `items` that still are."""

    @property
    def mode(self) -> DeletionMode:
        """The meaning of the flags, which are booleans only because programs set them."""
        if self.words is not None:
            return DeletionMode.ERASE
        if self.trash or self.archive:
            return DeletionMode.TRASH if self.trash else DeletionMode.RETRACT
        return DeletionMode.ERASE if self.others else DeletionMode.ERASE_OWN

    @property
    def erases(self) -> bool:
        """Whether the request is that of `pkn erase`, which skips the user's own trash."""
        return self.mode in (DeletionMode.ERASE_OWN, DeletionMode.ERASE)


@dataclass(frozen=True, slots=True)
class FormerReader:
    """A person who could read a retracted item, and is no longer in the item's audience.

    `claimed` says that `name` is the name that the person claims. `reachable` says that the retraction can
    reach the person. The person keeps the text until the retraction arrives.
    """

    id: str
    name: str
    claimed: bool
    reachable: bool


@dataclass(frozen=True, slots=True)
class RetractedItem:
    """The result of retracting one item.

    `id` is the item's id. `versions` counts the versions that were deleted on this computer. `retraction` is
    the id of the record that announces the retraction, and is empty in a dry run.
    """

    id: str
    title: str
    audience: str
    versions: int
    retraction: str = ""
    archived: bool = False
    """Whether the item went into the trash. `retraction` is then the record that trashed it."""
    act: str = RETRACTED
    """What was done to the item: `retracted`, `trashed`, `taken-back`, `erased` or `cleaned`.

    `taken-back` means that only the user's own versions were deleted. `cleaned` means that some words were
    erased.
    """
    notes: tuple[str, ...] = ()
    """Sentences that tell the user what is deleted and what stays."""
    losses: Losses | None = None
    hits: tuple[WordHit, ...] = ()
    skips_trash: bool = False
    """Internal: whether it is deleted for good, although its team has a trash that would take it."""


@dataclass(frozen=True, slots=True)
class AttachmentOutcome:
    """The fate of a picture or file of a retracted note.

    `outcome` is `retracted`, `trashed`, `narrowed` (given fewer readers) or `kept`. `note` explains the
    outcome and its reason to the user.
    """

    id: str
    title: str
    outcome: str
    note: str


@dataclass(frozen=True, slots=True)
class RetractSummary:
    """The result of retracting several items, or the plan of a dry run.

    `readers` counts the people who could read the items whose audience was `trusted`. `attachments` are the
    user's pictures and files that the retracted texts showed.
    """

    items: tuple[RetractedItem, ...]
    readers: int
    dry_run: bool = False
    attachments: tuple[AttachmentOutcome, ...] = ()
    former_readers: tuple[FormerReader, ...] = ()
    warnings: tuple[str, ...] = ()
    """Warnings about people who may keep a copy, and about places where words could not be erased."""
    losses: Losses | None = None
    """The numbers of deleted things, summed over all items and their attachments."""
    left: tuple[WordsLeft, ...] = ()
    """The pages in which a search after the erasure still found the erased words.

    In a dry run, these are the pages that would keep the words.
    """
    shown: str | None = None
    """A token for the hits of a dry run with `words`.

    Send the token back in `RetractRequest.shown` to erase only these hits.
    """
    holders: Holders | None = None
    """The readers who have not confirmed the deletions yet. A dry run has none."""
    withdraws: bool = False
    """Internal: a dry run has found items or attachments of the user that their readers would lose."""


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
    """A request to verify one item, or without `item` everything that this computer stores."""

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
    """The result of a verification.

    `records` and `payloads` count what was checked. `bad` lists what failed the check.

    `gone` counts the contents of earlier versions whose original files have been changed or moved since. That
    is allowed, and is no failure.
    """

    records: int
    payloads: int
    bad: tuple[BadThing, ...] = ()
    gone: int = 0


class Work[Request, Result](Stream[Request, Result, Progress | Result]):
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
