"""The library's client, with short methods for the common calls."""

from collections.abc import Callable, Generator, Iterator, Sequence
from dataclasses import replace
from datetime import date
from os import PathLike
from pathlib import Path

from pkn_client.calls import Caller
from pkn_client.errors import Error
from pkn_protocol.control import shelf
from pkn_protocol.control.comments import REOPENED, RESOLVED
from pkn_protocol.control.items import (
    EDIT,
    HISTORY,
    ITEM,
    PUBLISH,
    RETRACT,
    EditRequest,
    History,
    HistoryOptions,
    ItemDetail,
    Published,
    PublishRequest,
    Retracted,
    RetractOptions,
    ShowOptions,
)
from pkn_protocol.control.kinds import Kind
from pkn_protocol.control.mailboxes import MAILBOX, USE_MAILBOX, Mailbox, MailboxPlace, MailboxRequest
from pkn_protocol.control.news import (
    BEGIN_WATCHING,
    END_WATCHING,
    FOLLOW_NEWS,
    MARK_SEEN,
    MAX_LINES,
    NewsFilter,
    NewsLine,
    SeenRequest,
    Watched,
    WatchedRequest,
)
from pkn_protocol.control.people import PEERS, Peers
from pkn_protocol.control.query import DEFAULT_HITS, QUERY, QueryRequest, QueryResult, Scope
from pkn_protocol.control.readers import RESTORE, Restored, RestoreRequest
from pkn_protocol.control.remarks import ADD_COMMENT, CommentRequest, Remark
from pkn_protocol.control.selections import CHANGE_SELECTION, SelectionChanged, SelectionRequest
from pkn_protocol.control.sign_offs import (
    APPROVE,
    ASK,
    RECORD,
    SIGN,
    TO_READ,
    AskRequest,
    ReadRequest,
    SignOffRecord,
    SignOffWritten,
    SignRequest,
)
from pkn_protocol.control.summaries import ITEMS, ItemSummary, ListFilter
from pkn_protocol.control.work import (
    IMPORT,
    RETRACT_ALL,
    ImportRequest,
    ImportSummary,
    RetractRequest,
    RetractSummary,
)

_ITEMS_PER_PAGE = 1000


def _several(texts: Sequence[str]) -> tuple[str, ...]:
    """Take one text for a list of one, and not for its letters."""
    return (texts,) if isinstance(texts, str) else tuple(texts)


class Client(Caller):
    """Client of the daemon of one home folder.

    Any method may raise `Error`. It raises the subclass `NotRunning` if no daemon answers.
    """

    def publish(
        self,
        text: str,
        *,
        title: str | None = None,
        to: str | None = None,
        tags: Sequence[str] = (),
        folder: str | None = None,
    ) -> Published:
        """Publish a note. `to` is `public`, `trusted`, `private`, a circle or a person."""
        request = PublishRequest(text=text, title=title, audience=to, tags=_several(tags), folder=folder)
        return self.call(PUBLISH, request)

    def edit(
        self,
        item: str,
        text: str | None = None,
        *,
        append: str | None = None,
        title: str | None = None,
        base: str | None = None,
    ) -> Published:
        """Give an item a new text or title, or add to its text.

        `base` is the `id` of the version that `text` began from. Later edits are then merged with it.
        """
        return self.call(EDIT.of(item), EditRequest(text=text, append=append, title=title, base=base))

    def list(
        self, filters: Sequence[str] = (), *, folder: str | None = None, mine: bool = False
    ) -> Iterator[ItemSummary]:
        """Yield all items, newest first. `filters` are those of `pkn list --filter`, such as `tag:kiln`."""
        request = ListFilter(conditions=_several(filters), folder=folder, mine=mine, limit=_ITEMS_PER_PAGE)
        while True:
            page = self.call(ITEMS, request)
            yield from page.items
            if page.cursor is None:
                return
            request = replace(request, cursor=page.cursor)

    def tag(
        self, items: Sequence[str], add: Sequence[str] = (), *, remove: Sequence[str] = ()
    ) -> SelectionChanged:
        """Add and remove tags of one item or several. The reply's `failed` names those that stay."""
        request = SelectionRequest(
            _several(items), add=_several(add), remove=_several(remove), confirmed=True
        )
        return self.call(CHANGE_SELECTION, request)

    def move(
        self,
        items: Sequence[str],
        *,
        folder: str | None = None,
        to: str | None = None,
        confirmed: bool = False,
    ) -> SelectionChanged:
        """Give one item or several another folder, other readers, or both. More readers need `confirmed`."""
        request = SelectionRequest(_several(items), folder=folder, audience=to, confirmed=confirmed)
        return self.call(CHANGE_SELECTION, request)

    def retract(self, items: Sequence[str]) -> RetractSummary:
        """Delete several items as `pkn retract` does."""
        return self.call(RETRACT_ALL, RetractRequest(_several(items), archive=True))

    def import_(
        self, path: str | PathLike[str], *, to: str | None = None, folder: str | None = None
    ) -> ImportSummary:
        """Import a file or a folder. Without `to`, a first import is private."""
        return self.call(IMPORT, ImportRequest((str(Path(path).absolute()),), to, folder=folder))

    def ask(self, question: str, *, to: str | None = None, onward: bool = False) -> Published:
        """Ask people a question. With `onward`, they may pass it on with the user's name."""
        request = PublishRequest(text=question, kind=Kind.QUESTION, audience=to, onward=onward, relays=onward)
        return self.call(PUBLISH, request)

    def answer(self, question: str, text: str) -> Remark:
        """Answer a question."""
        return self.call(ADD_COMMENT.of(question), CommentRequest(text, answer=True))

    def query(
        self, words: str, *, limit: int = DEFAULT_HITS, local: bool = False, scope: Scope | str | None = None
    ) -> QueryResult:
        """Search for `words`, which have the syntax of `pkn query`. With `local`, no peers are asked.

        `scope` is `local`, `teams`, `horizon` or `everyone`. Without it, the setting `search_scope` decides.
        """
        if local:
            scope = Scope.LOCAL
        return self.call(QUERY, QueryRequest(words, limit=limit).within(Scope(scope) if scope else None))

    def show(self, item: str, *, fetch: bool = True, page: int = 0) -> ItemDetail:
        """Return an item with its text and comments.

        With `fetch`, peers are asked for the text if it is not on this machine.

        With `page` 1, the reply has only the newest 50 comments and backlinks. With `page` 2 it has the next
        50, and so on.
        """
        return self.call(ITEM.of(item), ShowOptions(fetch=fetch, page=page))

    def history(self, item: str, *, page: int = 0) -> History:
        """List an item's versions, newest first: all, or one `page` of 50."""
        return self.call(HISTORY.of(item), HistoryOptions(page))

    def delete(self, item: str, *, erase: bool = False) -> Retracted:
        """Delete an item or comment as `pkn retract` does. With `erase`, delete one's own for good.

        A comment, and a team's item that nobody else wrote on, are always deleted for good.
        """
        return self.call(RETRACT.of(item), RetractOptions(archive=not erase))

    def restore(self, item: str, *, confirmed: bool = False, private: bool = False) -> Restored:
        """Bring an item back from the trash.

        An item that its readers have lost needs `confirmed` to get them again, or else `private`.
        """
        return self.call(RESTORE.of(item), RestoreRequest(confirmed=confirmed, private=private))

    def comment(
        self, item: str, text: str, *, quote: str | None = None, occurrence: int | None = None
    ) -> Remark:
        """Comment on an item, or reply to a comment if `item` names a comment.

        With `quote`, the comment is about those words of the item's text. If the text has the words several
        times, `occurrence` says which time is meant, counting from 1.
        """
        return self.call(ADD_COMMENT.of(item), CommentRequest(text, quote=quote, occurrence=occurrence))

    def resolve(self, comment: str, text: str = "") -> Remark:
        """Resolve the thread of a comment."""
        return self.call(ADD_COMMENT.of(comment), CommentRequest(text, mark=RESOLVED))

    def reopen(self, comment: str, text: str = "") -> Remark:
        """Open a resolved thread again."""
        return self.call(ADD_COMMENT.of(comment), CommentRequest(text, mark=REOPENED))

    def ask_to_read(
        self, item: str, *, people: Sequence[str] = (), due: date | str | None = None, note: str = ""
    ) -> SignOffWritten:
        """Ask members of the item's team to read and sign the item's current text by the day `due`.

        Without `people`, the whole team is asked.
        """
        day = None if due is None else str(due)[:10]
        return self.call(ASK.of(item), AskRequest(_several(people), day, note))

    def to_read(self) -> tuple[ReadRequest, ...]:
        """List the requests that wait for the user's signature."""
        return tuple(request for request in self.call(TO_READ).requests if request.waits)

    def sign(self, item: str, *, shown: Sequence[str] = ()) -> SignOffWritten:
        """Sign "I have read this" for an item.

        `shown` names the versions that the user has read. Take it from `ItemDetail.shown`.
        """
        return self.call(SIGN.of(item), SignRequest(tuple(shown)))

    def approve(self, item: str, *, shown: Sequence[str] = ()) -> SignOffWritten:
        """Approve a version, as an admin."""
        return self.call(APPROVE.of(item), SignRequest(tuple(shown)))

    def signatures(self, item: str) -> SignOffRecord:
        """List who has and who has not signed an item.

        The user must be the person who asked for the signatures, or an admin.
        """
        return self.call(RECORD.of(item))

    def pins(self, circle: str) -> tuple[shelf.Shelved, ...]:
        """List the pages that are pinned on a team's start page, in the order in which they were pinned."""
        return self.call(shelf.PINNED.of(circle)).items

    def set_pin(self, item: str, *, on: bool = True) -> shelf.Marks:
        """Pin a page for its whole team, or unpin it."""
        return self.call((shelf.PIN if on else shelf.UNPIN).of(item))

    def templates(self, circle: str) -> tuple[shelf.Shelved, ...]:
        """List the templates that a team or section can use."""
        return self.call(shelf.TEMPLATES.of(circle)).items

    def set_template(self, item: str, *, on: bool = True) -> shelf.Marks:
        """Offer a page to its team as a template, or withdraw the offer if `on` is false."""
        return self.call((shelf.SET_TEMPLATE if on else shelf.UNSET_TEMPLATE).of(item))

    def publish_from_template(
        self, item: str, *, title: str | None = None, circle: str | None = None, folder: str | None = None
    ) -> Published:
        """Publish a new page with the text and tags of the template `item`.

        The page goes to the template's team. With `circle`, it goes to that section (a restricted part) of
        the team.
        """
        return self.call(shelf.FROM_TEMPLATE.of(item), shelf.FromTemplateRequest(title, circle, folder))

    def favourites(self) -> tuple[shelf.Shelved, ...]:
        """List the user's favourites on this machine."""
        return self.call(shelf.FAVOURITES).items

    def set_favourite(self, item: str, *, on: bool = True) -> shelf.Marks:
        """Add a favourite, or remove it."""
        return self.call((shelf.SET_FAVOURITE if on else shelf.UNSET_FAVOURITE).of(item))

    def mailbox(self, circle: str) -> Mailbox:
        """Return the state of a team's mailbox."""
        return self.call(MAILBOX.of(circle))

    def use_mailbox(
        self, circle: str, address: str, *, user: str = "", password: str = "", hint: str | None = None
    ) -> Mailbox:
        """Set the location of a team's mailbox (encrypted files through which the team syncs).

        `address` is the absolute path of a folder, or a WebDAV or S3 address.
        """
        return self.call(USE_MAILBOX.of(circle), MailboxRequest(MailboxPlace(address, user, password), hint))

    def peers(self) -> Peers:
        """List the known devices."""
        return self.call(PEERS)

    def watch(
        self, item: str | None = None, *, folder: str | None = None, circle: str | None = None
    ) -> Watched:
        """Watch an item or a folder. Other people's changes there become `news`."""
        return self.call(BEGIN_WATCHING, WatchedRequest(item, folder, circle))

    def unwatch(
        self, item: str | None = None, *, folder: str | None = None, circle: str | None = None
    ) -> Watched:
        """Stop watching an item or a folder."""
        return self.call(END_WATCHING, WatchedRequest(item, folder, circle))

    def news(
        self,
        *,
        follow: bool = False,
        mark_seen: bool = False,
        circle: str | None = None,
        ready: Callable[[], object] | None = None,
    ) -> Generator[NewsLine]:
        """Yield a line of news for each new item.

        With `follow`, keep waiting for more news afterwards.

        The lines arrive in batches. With `mark_seen`, a batch is marked as seen once the caller has handled
        all its lines. The user then no longer gets those lines as news either.

        `ready` has the same meaning as in `events`.
        """
        news_filter = NewsFilter(MAX_LINES, bundle=False, circle=circle)
        for batch in self.events(FOLLOW_NEWS, news_filter, ready=ready):
            yield from batch.lines
            if mark_seen and batch.lines:
                self.call(MARK_SEEN, SeenRequest(batch.upto, circle))
            if not (follow or batch.left):
                return
        raise Error("cut-off", "pknd has stopped", self._start_hint)
