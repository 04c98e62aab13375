"""Two members type in one page. Only a browser reaches that service, so their homes run in this process."""

from contextlib import AsyncExitStack

from pkn_protocol.records.ids import parse_cid
from pkn_protocol.records.model import Item
from pknd.storage.home import open_home
from pknd.storage.store.records.lookup import get_record
from tests.life.common import MARKER
from tests.life.wiki.steps import need
from tests.life.wiki.team import CIRCLE, Page, Team
from tests.support import settling
from tests.support.harness import Node
from tests.support.live import editor
from tests.support.machines import meet
from tests.support.released import ReleasedNode
from tests.support.wiki import Member

_REST_SECONDS = 1.0
"""The skipped time dates the version ahead of the other members' clocks, so it is short."""


def write_together(team: Team, at: Node) -> None:
    # This process would upgrade a release's home.
    writers = [one for one in team.peers if not isinstance(one, ReleasedNode)]
    need(at in writers)
    other = team.one_of(one for one in writers if one is not at)
    page, seen = team.page_at(at, circle=CIRCLE)
    # The words go to the end of the last line, which must be one that stays.
    last = seen["text"].rstrip("\n").rpartition("\n")[2]
    need(not last.startswith("Status") and team.secrets.keys().isdisjoint(MARKER.findall(last)))
    # Two sessions that continue one line apart are a conflict, which shows the line's words twice.
    need(page.last_live_word in seen["text"])
    team.tell(at, f"writes {page.id} together with {other.name}")
    for one in (at, other):
        one.kill()
        # Otherwise the next daemon seems to answer before it has started.
        open_home(one.home).socket.unlink(missing_ok=True)
    settling.run(_session(team, page, [Member(one.name, team.folder) for one in (at, other)]))


async def _session(team: Team, page: Page, people: list[Member]) -> None:
    async with AsyncExitStack() as stack, AsyncExitStack() as first_tab:
        for one in people:
            stack.push_async_callback(one.stop)
            await one.start()
        await meet(*people)
        await settling.settle(_REST_SECONDS)
        for one in people:
            need(await one.daemon.items.live.can_edit_live(page.id))
        guest = await first_tab.enter_async_context(editor(people[1], page.id))
        writer = await stack.enter_async_context(editor(people[0], page.id))
        await settling.settle(_REST_SECONDS)
        words = [team.marker() for _ in range(5)]
        guest.type(*words[:2])
        writer.type(*words[2:4])
        await settling.settle(_REST_SECONDS)
        assert guest.text == writer.text
        if team.chance.random() < 0.5:
            team.tell(people[1], "vanishes")
            await first_tab.aclose()
            await people[1].stop()
        writer.type(words[4])
        await settling.settle(_REST_SECONDS)
        assert sorted(word for word in writer.words if word in words) == sorted(words)
        published, name = await writer.done(), people[0].name
        team.tell(people[0], f"is done with {' '.join(words)}")
        page.lines |= dict.fromkeys(words, name)
        page.last_live_word = words[-1]
        page.written_at = team.step
        for secret in (one for one in team.secrets.values() if one.page is page):
            secret.versions[published.id] = name
            secret.keepers |= {name} if secret.is_erased else set()
        version = people[0].env.store.read_blocking(lambda db: get_record(db, parse_cid(published.id)))
        assert version is not None and isinstance(version.record.body, Item)
        assert people[1].env.keys.author in version.record.body.writers
