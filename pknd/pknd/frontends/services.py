"""The services that the control socket and the web interface call.

Each Protocol stands for a class that this file may not import, because that class uses `Services`.

A reference to an item or a person is passed as the user typed it, and the service resolves it. A service
refuses a request by raising `DomainError`. Any other exception is a bug, which is logged and answered with
status 500. When the client disconnects, a service's iterator is closed (`aclose`), and must end its work.
"""

from collections.abc import Callable, Iterator
from typing import Protocol

from pkn_protocol.control.assistants import WebAddress
from pkn_protocol.control.phones import Pairing, Phone, Phones
from pkn_protocol.control.review import Review
from pkn_protocol.control.status import Alert, OpenConsent, OpenDefault, Status
from pkn_protocol.values import value_class
from pknd.frontends.mailboxes import MailboxApi
from pknd.frontends.notifications.service import Notifications
from pknd.import_export_wiring import ImportExportServices
from pknd.items.wiring import ItemServices
from pknd.network.wiring import NetworkServices
from pknd.search_wiring import SearchServices
from pknd.social.people.releases import NewerReleases
from pknd.social.wiring import SocialServices
from pknd.storage.backup.safety import SafetyReport
from pknd.storage.store.store import Store


class ReviewService(Protocol):
    """The user's review of what will be shared after a restore, a repair or a recovery.

    Sharing is paused until the user confirms this review.
    """

    async def review(self) -> Review: ...

    async def resume(self, digest: str | None = None) -> Review:
        """Resume sharing. Refuse if `digest` no longer matches the list that `review` returns."""


class StatusService(Protocol):
    """The daemon's status, its alerts, and the user's open choices on privacy."""

    async def status(self) -> Status: ...

    async def alerts(self, *, thorough: bool = False) -> tuple[Alert, ...]: ...

    async def exposing_defaults(self) -> tuple[OpenDefault, ...]: ...

    def open_consents(self) -> Iterator[OpenConsent]: ...

    async def teams_to_ask_about(self) -> tuple[str, ...]: ...

    async def is_dismissed(self, code: str) -> bool: ...

    async def dismiss(self, code: str) -> None: ...

    def stale_readers_warning(self) -> str | None:
        """Return a warning that names who can read the user's items, or None if sharing is not paused.

        Sharing is paused after a restore, when the list of these readers may be out of date.
        """


class BrowserService(Protocol):
    """Control of the web interface: starting it, admitting browsers, and stopping it."""

    async def open(self, target: str = "/", *, any_account: bool = False) -> str:
        """Start the web interface, and return an address that admits one browser."""

    async def address(self) -> WebAddress:
        """Return the web interface's address, which admits no browser."""

    async def open_join_form(self, invitation: str) -> str:
        """Return an address that admits one browser, and opens the join form with this invitation."""

    async def stop_and_sign_out(self) -> None:
        """Stop the web interface, and forget the browsers that were let in."""


class PhoneService(Protocol):
    """Pairing of phone browsers with the web interface."""

    async def pair(self) -> Pairing: ...

    async def phones(self) -> Phones: ...

    async def unpair(self, number: int) -> Phone: ...


@value_class
class Services:
    """The daemon's subsystems, and the services that the control API and the web interface share."""

    store: Store
    social: SocialServices
    network: NetworkServices
    items: ItemServices
    search: SearchServices
    """The subsystem for search, news and questions."""
    import_export: ImportExportServices
    """The subsystem for imports, exports, followed folders and feeds."""
    status: StatusService
    safety: SafetyReport
    review: ReviewService
    notifications: Notifications
    mailboxes: MailboxApi
    newer_releases: NewerReleases
    browser: BrowserService
    phones: PhoneService
    now: Callable[[], int]
    stop: Callable[[], None]
    """Asks the daemon to end, and returns at once."""
    problems: Callable[[], tuple[str, ...]]
    """Returns the problems that the user must be told of, whatever the request."""
