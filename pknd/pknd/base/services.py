"""What the control API asks of the rest of the daemon.

All references come as the user typed them; services resolve them. A service refuses with `DomainError`; any
other exception is a fault, logged and answered with 500. Iterators are closed (`aclose`) when the client goes
away, and must end their work then.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable
from typing import Protocol

from pkn_protocol.control.bookmarks import BookmarkFilter, Bookmarks
from pkn_protocol.control.circles import Circle, CircleRequest, Circles
from pkn_protocol.control.device_removal import RemovedDevice, RemoveDeviceRequest
from pkn_protocol.control.devices import (
    Duplicates,
    DuplicatesRequest,
    InviteDeviceRequest,
    OwnDevice,
    OwnDevices,
)
from pkn_protocol.control.discovering import Experts, Related, WhoRequest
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
from pkn_protocol.control.invitations import (
    Invitation,
    Invitations,
    InviteRequest,
    Joining,
    JoinRequest,
    Joins,
)
from pkn_protocol.control.items import (
    Comment,
    EditRequest,
    FetchSummary,
    History,
    ItemDetail,
    Published,
    PublishRequest,
    Retracted,
    Tags,
)
from pkn_protocol.control.news import News, Seen, Watch, Watches, WatchMatch, WatchRequest
from pkn_protocol.control.pages import Changes, CutRequest, Dropped, Merged, MergeRequest
from pkn_protocol.control.people import ConnectRequest, Peer, Peers, People, Person, Readable
from pkn_protocol.control.query import QueryRequest, QueryResult
from pkn_protocol.control.remarks import CommentRequest, Remark, ShareRequest, TagRequest
from pkn_protocol.control.review import Review, ReviewEntry
from pkn_protocol.control.status import Alert, Identity, LogEntry, Setting, Settings, Status
from pkn_protocol.control.summaries import ItemList, ListFilter
from pkn_protocol.control.work import (
    ImportRequest,
    ImportSummary,
    Progress,
    RetractRequest,
    RetractSummary,
    VerifyRequest,
    VerifySummary,
)
from pkn_protocol.values import value_class


@value_class
class Upload:
    """File of a note that is signed, but not stored or sent before `publish`."""

    item: str
    title: str
    publish: Callable[[], Awaitable[None]]


@value_class
class PayloadContent:
    """An item's content of `size` bytes: `chunks` gives exactly those from `first` on, before `last` (None:
    the end), each chunk verified; `name` a file name."""

    media_type: str
    size: int
    name: str | None
    chunks: AsyncGenerator[bytes, None]
    first: int = 0
    last: int | None = None


@value_class
class QueryUpdate:
    """The result so far; `final` on the last one, and only there."""

    result: QueryResult
    final: bool


class ReviewService(Protocol):
    """Sharing that waits after an earlier state came back."""

    async def review(self) -> Review: ...

    async def resume(self, digest: str | None = None) -> Review:
        """End the pause, unless the entries are others than those with this digest."""


class StatusService(Protocol):
    async def status(self) -> Status: ...

    async def alerts(self, *, thorough: bool = False) -> tuple[Alert, ...]:
        """Collect what needs the user's attention; `thorough` adds the checks that take long."""


class IdentityService(Protocol):
    async def identity(self) -> Identity: ...

    async def recovery_words(self) -> str:
        """The 24 words of the author's secret; DomainError CONFLICT when it is no longer here."""

    async def remove_author_secret(self) -> None:
        """Take the author's secret off this machine; DomainError CONFLICT when it is gone already."""


class ItemsService(Protocol):
    async def publish(self, request: PublishRequest) -> Published: ...

    async def edit(self, ref: str, request: EditRequest) -> Published:
        """Write the next version of an item or a comment."""

    async def retract(self, ref: str, *, archive: bool = False) -> Retracted:
        """Retract an item or one remark."""

    async def comment(self, ref: str) -> Comment:
        """One comment by its own reference."""

    def retract_all(self, request: RetractRequest) -> AsyncGenerator[Progress | RetractSummary, None]:
        """Retract several items, or say which they are."""

    async def listed(self, wanted: ListFilter) -> ItemList: ...

    async def bookmarks(self, wanted: BookmarkFilter) -> Bookmarks: ...

    async def show(self, ref: str, *, fetch: bool, timeout_s: float, hidden: bool = False) -> ItemDetail:
        """One item with its text, which is fetched from peers within `timeout_s` if need be and allowed.

        `hidden`, here and in `payload`: with the user's hidden comments, so for the user alone.
        """

    async def small_picture(self, ref: str) -> bytes | None:
        """A small JPEG of a picture, or of the cover of a recording; None where there is none here."""

    async def upload(self, request: PublishRequest) -> Upload:
        """Prepare a file that a note is going to show."""

    async def payload(
        self,
        ref: str,
        *,
        timeout_s: float,
        first: int = 0,
        last: int | None = None,
        hidden: bool = False,
        saves: bool = False,
    ) -> PayloadContent:
        """The item's content, or those bytes of it; `timeout_s` bounds the wait for the first one."""

    def fetch(self, ref: str, *, timeout_s: float) -> AsyncGenerator[Progress | FetchSummary, None]:
        """Bring an item's content here, within `timeout_s`; yields progress and, last, what came of it."""

    async def history(self, ref: str) -> History: ...

    async def tags(self, *, author: str | None, limit: int) -> Tags: ...


class RemarksService(Protocol):
    """Writing about items. A comment is edited and retracted through `ItemsService`, by its own reference."""

    async def comment(self, ref: str, request: CommentRequest) -> Remark: ...

    async def rate(self, ref: str, value: int | None) -> Remark:
        """Rate an item 1 to 5; None removes the user's rating."""

    async def tag(self, ref: str, request: TagRequest) -> Remark: ...

    async def share(self, ref: str, request: ShareRequest) -> Remark: ...


class PagesService(Protocol):
    """Texts by several people. `timeout_s` bounds the wait for texts that peers have."""

    async def merge(self, ref: str, request: MergeRequest, *, timeout_s: float) -> Merged: ...

    async def drop_old(self, ref: str) -> Dropped: ...

    async def cut(self, ref: str, request: CutRequest) -> Published: ...

    async def changes(
        self, ref: str, before: str | None, after: str | None, *, timeout_s: float
    ) -> Changes: ...


class WorkService(Protocol):
    """Long works; each yields progress and, last, its summary."""

    def import_paths(self, request: ImportRequest) -> AsyncGenerator[Progress | ImportSummary, None]: ...

    def verify(self, request: VerifyRequest) -> AsyncGenerator[Progress | VerifySummary, None]: ...


class FoldersService(Protocol):
    """Folders whose changes are published."""

    async def listed(self) -> FollowedFolders: ...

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


class QueryService(Protocol):
    def query(self, request: QueryRequest) -> AsyncGenerator[QueryUpdate, None]:
        """Results from the disk at once, better ones as peers answer, the last within the deadline."""


class DiscoveringService(Protocol):
    async def who(self, request: WhoRequest) -> Experts:
        """People by what they published on something; nobody is asked."""

    async def related(self, ref: str, *, limit: int) -> Related:
        """What is like an item; nobody is asked."""


class NewsService(Protocol):
    async def news(self, *, limit: int, bundled: bool, circle: str | None = None) -> News: ...

    def follow(self, *, limit: int, bundled: bool, circle: str | None = None) -> AsyncGenerator[News, None]:
        """The news there are, even if there are none, and then whatever becomes news."""

    async def seen(self, upto: int, circle: str | None = None) -> Seen: ...

    def watch(self, request: WatchRequest) -> AsyncGenerator[WatchMatch | int | None, None]:
        """None once it watches; then each match, or how many were missed because nobody read."""

    async def watches(self) -> Watches: ...

    async def save(self, name: str, request: WatchRequest) -> Watch: ...

    async def remove(self, name: str) -> Watch: ...


class FeedsService(Protocol):
    """Feeds that the user follows. A reference is a number, an address or a part of a title."""

    async def add(self, request: AddFeedRequest) -> AddedFeeds: ...

    async def feeds(self) -> Feeds: ...

    async def remove(self, ref: str, *, entries: bool) -> RemovedFeed: ...

    def refresh(self, request: RefreshFeedsRequest) -> AsyncGenerator[Progress | RefreshedFeeds, None]: ...

    def download(self, request: DownloadRequest) -> AsyncGenerator[Progress | Download, None]: ...

    async def exported(self) -> FeedList: ...


class PeopleService(Protocol):
    async def people(self, *, counted: bool = True) -> People:
        """Without `counted` everybody has 0 `items`, which spares a pass over all items."""

    async def person(self, ref: str) -> Person: ...

    async def readable(self) -> Readable:
        """The user's items that a trusted person can read."""

    async def trust(self, ref: str, *, petname: str | None) -> Person: ...

    async def untrust(self, ref: str) -> Person: ...

    async def block(self, ref: str) -> Person: ...

    async def unblock(self, ref: str) -> Person: ...

    async def vouch(self, ref: str, *, withdraw: bool) -> Person: ...


class CirclesService(Protocol):
    """Named circles. Only their owner changes who is in them."""

    async def circles(self) -> Circles: ...

    async def circle(self, ref: str) -> Circle: ...

    async def new(self, name: str, request: CircleRequest) -> Circle: ...

    async def add(self, ref: str, request: CircleRequest) -> Circle: ...

    async def remove(self, ref: str, request: CircleRequest) -> Circle: ...

    async def delete(self, ref: str) -> Circle: ...

    async def accept(self, ref: str, request: CircleRequest) -> Circle: ...

    async def leave(self, ref: str) -> Circle: ...

    async def join(self, ref: str) -> Circle:
        """Be in a circle that the user has left, or in one of somebody whom they do not trust."""


class DeviceRemovalService(Protocol):
    async def remove_device(self, ref: str, request: RemoveDeviceRequest) -> RemovedDevice: ...


class DevicesService(Protocol):
    async def devices(self) -> OwnDevices: ...

    async def rename_device(self, ref: str, name: str) -> OwnDevice: ...


class DeviceInvitationsService(Protocol):
    async def invite_device(self, request: InviteDeviceRequest) -> Invitation: ...


class DuplicatesService(Protocol):
    def duplicates(self, request: DuplicatesRequest) -> AsyncGenerator[Progress | Duplicates, None]: ...


class InvitationsService(Protocol):
    async def invite(self, request: InviteRequest) -> Invitation: ...

    async def invitations(self) -> Invitations: ...

    async def remove(self, number: int) -> Invitation: ...


class JoinsService(Protocol):
    async def join(self, request: JoinRequest) -> Joining:
        """Accept an invitation; returns after the first try, and the daemon goes on trying."""

    async def joins(self) -> Joins: ...

    async def give_up(self, number: int) -> Joining: ...


class PeersService(Protocol):
    async def peers(self) -> Peers: ...

    async def peer(self, ref: str) -> Peer: ...

    async def connect(self, request: ConnectRequest) -> Peer:
        """Dial until connected; cancelled when the client goes away."""


class ConfigService(Protocol):
    async def settings(self) -> Settings: ...

    async def setting(self, key: str) -> Setting: ...

    async def set(self, key: str, value: str) -> Setting: ...

    async def unset(self, key: str) -> Setting: ...


class LogService(Protocol):
    def entries(self, *, lines: int, follow: bool) -> AsyncGenerator[LogEntry, None]:
        """The newest `lines` events of this run, oldest first; then, with `follow`, each new one."""


class BrowserService(Protocol):
    """The page in the browser."""

    async def open(self) -> str:
        """Serve the page, and invite one browser by the address that this returns."""

    async def shut(self) -> None:
        """End the page, and forget the browsers that were let in."""


class Lifecycle(Protocol):
    def stop(self) -> None:
        """Ask the daemon to end; returns at once."""


@value_class
class Services:
    """Everything the routes call."""

    status: StatusService
    review: ReviewService
    identity: IdentityService
    items: ItemsService
    pages: PagesService
    remarks: RemarksService
    work: WorkService
    folders: FoldersService
    exports: ExportService
    query: QueryService
    discovering: DiscoveringService
    news: NewsService
    feeds: FeedsService
    own_feeds: OwnFeedsService
    people: PeopleService
    circles: CirclesService
    devices: DevicesService
    device_removal: DeviceRemovalService
    device_invitations: DeviceInvitationsService
    duplicates: DuplicatesService
    invitations: InvitationsService
    joins: JoinsService
    peers: PeersService
    config: ConfigService
    log: LogService
    browser: BrowserService
    lifecycle: Lifecycle
    old_trust: Callable[[], str | None] = lambda: None
    """A sentence that names the user's readers while they may be out of date."""
    problems: Callable[[], tuple[str, ...]] = tuple
    """What the user has to know, whatever they ask for."""
