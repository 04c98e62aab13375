"""The services that the socket and the web interface call.

A Protocol stands for a class that this file may not import: one of `transfer`, or one that uses this list.
All references come as the user typed them; services resolve them. A service refuses with `DomainError`; any
other exception is a fault, logged and answered with 500. Iterators are closed (`aclose`) when the client goes
away, and must end their work then.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable, Sequence
from pathlib import Path
from typing import Protocol

from pkn_protocol.control.exporting import (
    BundleRequest,
    BundleWritten,
    ExportRequest,
    ExportSummary,
    SiteRequest,
)
from pkn_protocol.control.feeds import (
    AddedFeeds,
    AddFeedRequest,
    Download,
    DownloadRequest,
    ExportedFeed,
    ExportFeedRequest,
    FeedChoice,
    FeedList,
    Feeds,
    RefreshedFeeds,
    RefreshFeedsRequest,
    RemovedFeed,
    ServedFeed,
    ServedFeeds,
)
from pkn_protocol.control.folders import FollowedFolder, FollowedFolders, FollowRequest
from pkn_protocol.control.phones import Pairing, Phone, Phones
from pkn_protocol.control.review import Review, ReviewEntry
from pkn_protocol.control.status import Alert, Status
from pkn_protocol.control.work import ImportRequest, ImportSummary, Progress, VerifyRequest, VerifySummary
from pkn_protocol.values import value_class
from pknd.base.log import LogHistory
from pknd.base.services import PayloadContent
from pknd.faces.mailboxes import MailboxDesk
from pknd.faces.notifications.service import Notifications
from pknd.library.audience_changes.notebook import Notebook
from pknd.library.audience_changes.service import ItemReaders
from pknd.library.copies.service import Copies
from pknd.library.drafts.service import Drafts
from pknd.library.editing.service import Editing
from pknd.library.items import Items
from pknd.library.live.service import Live
from pknd.library.news.service import NewsFeed
from pknd.library.news.watching import Watching
from pknd.library.reading.collections import Collections
from pknd.library.reading.shelf import Shelf
from pknd.library.referrals import Referrals
from pknd.library.remarks.service import Remarks
from pknd.library.search.discovering import Discovering
from pknd.library.search.service import Queries
from pknd.library.sign_offs.service import SignOffs
from pknd.library.sources.duplicates import DuplicateItems
from pknd.library.templates import Templates
from pknd.network.deliveries.service import Deliveries
from pknd.network.devices.inviting import DeviceInvitations
from pknd.network.invitations.accepting import Joins
from pknd.network.invitations.service import InvitationDesk
from pknd.network.peers.service import PeerDirectory
from pknd.social.circles.roles import Roles
from pknd.social.circles.service import NamedCircles
from pknd.social.people.default_audience import UserSettings
from pknd.social.people.device_removal import DeviceRemoval
from pknd.social.people.devices import Devices
from pknd.social.people.identity import Identity
from pknd.social.people.newer_releases import NewerReleases
from pknd.social.people.service import People


class ReviewService(Protocol):
    """Sharing that waits after an earlier state came back."""

    async def review(self) -> Review: ...

    async def resume(self, digest: str | None = None) -> Review:
        """End the pause, unless the entries are others than those with this digest."""


class StatusService(Protocol):
    async def status(self) -> Status: ...

    async def alerts(self, *, thorough: bool = False) -> tuple[Alert, ...]: ...


class UploadsService(Protocol):
    """Temporary folders for the files that a browser sends."""

    def new_folder(self) -> Path: ...

    def check_room(self, size: int) -> None: ...

    async def remove(self, folder: Path, imported: Sequence[Path] = ()) -> None: ...

    async def landing(self, folder: Path, audience: str, target: str) -> str: ...


class WorkService(Protocol):
    """Long works; each yields progress and, last, its summary."""

    @property
    def uploads(self) -> UploadsService: ...

    def import_paths(self, request: ImportRequest) -> AsyncGenerator[Progress | ImportSummary, None]: ...

    def verify(self, request: VerifyRequest) -> AsyncGenerator[Progress | VerifySummary, None]: ...


class FoldersService(Protocol):
    """Folders whose changes are published."""

    async def listed(self) -> FollowedFolders: ...

    async def alerts(self) -> list[Alert]: ...

    def follow(self, request: FollowRequest) -> AsyncGenerator[Progress | ImportSummary, None]:
        """Import a folder, and follow it from then on."""

    async def to_review(self) -> list[ReviewEntry]: ...

    async def unfollow(self, path: str) -> FollowedFolder:
        """Stop following a folder. Returns it as it was."""


class ExportService(Protocol):
    """Items in formats that need no pkn. Each method yields progress and, last, its summary."""

    def markdown(self, request: ExportRequest) -> AsyncGenerator[Progress | ExportSummary, None]: ...

    def site(self, request: SiteRequest) -> AsyncGenerator[Progress | ExportSummary, None]: ...

    def bundle(self, request: BundleRequest) -> AsyncGenerator[Progress | BundleWritten, None]: ...


class OwnFeedsService(Protocol):
    """Items as Atom feeds."""

    def export(self, request: ExportFeedRequest) -> AsyncGenerator[Progress | ExportedFeed, None]: ...

    async def serve(self, choice: FeedChoice) -> ServedFeed: ...

    async def served(self) -> ServedFeeds: ...

    async def stop(self, number: int) -> ServedFeed: ...

    async def read(self, secret: str, known: str | None) -> tuple[str, bytes | None]:
        """The mark of a served feed, and its text unless the reader has the one with the mark `known`."""

    async def content(self, secret: str, item: str, *, first: int, last: int | None) -> PayloadContent: ...


class FeedsService(Protocol):
    """Feeds that the user follows. A reference is a number, an address or a part of a title."""

    async def add(self, request: AddFeedRequest) -> AddedFeeds: ...

    async def feeds(self) -> Feeds: ...

    async def remove(self, ref: str, *, entries: bool) -> RemovedFeed: ...

    def refresh(self, request: RefreshFeedsRequest) -> AsyncGenerator[Progress | RefreshedFeeds, None]: ...

    def download(self, request: DownloadRequest) -> AsyncGenerator[Progress | Download, None]: ...

    async def exported(self) -> FeedList: ...


class BrowserService(Protocol):
    """The web interface."""

    async def open(self, target: str = "/") -> str:
        """Serve the web interface, and invite one browser by the address that this returns."""

    async def offer(self, invitation: str) -> str:
        """The same, for the form that joins with this invitation."""

    async def shut(self) -> None:
        """Stop the web interface, and forget the browsers that were let in."""


class PhoneService(Protocol):
    """Browsers of phones."""

    async def pair(self) -> Pairing: ...

    async def phones(self) -> Phones: ...

    async def unpair(self, number: int) -> Phone: ...


class Lifecycle(Protocol):
    def stop(self) -> None:
        """Ask the daemon to end; returns at once."""


@value_class
class Services:
    """Everything the routes call."""

    status: StatusService
    review: ReviewService
    identity: Identity
    collections: Collections
    shelf: Shelf
    templates: Templates
    referrals: Referrals
    notebook: Notebook
    items: Items
    editing: Editing
    live: Live
    drafts: Drafts
    readers: ItemReaders
    remarks: Remarks
    sign_offs: SignOffs
    work: WorkService
    folders: FoldersService
    exports: ExportService
    query: Queries
    copies: Copies
    discovering: Discovering
    news: NewsFeed
    notifications: Notifications
    watching: Watching
    feeds: FeedsService
    own_feeds: OwnFeedsService
    people: People
    circles: NamedCircles
    roles: Roles
    deliveries: Deliveries
    devices: Devices
    device_removal: DeviceRemoval
    device_invitations: DeviceInvitations
    duplicates: DuplicateItems
    invitations: InvitationDesk
    joins: Joins
    mailboxes: MailboxDesk
    newer_releases: NewerReleases
    peers: PeerDirectory
    config: UserSettings
    log: LogHistory
    browser: BrowserService
    phones: PhoneService
    lifecycle: Lifecycle
    old_trust: Callable[[], str | None] = lambda: None
    """A sentence that names the user's readers while they may be out of date."""
    problems: Callable[[], tuple[str, ...]] = tuple
    """What the user has to know, whatever they ask for."""
