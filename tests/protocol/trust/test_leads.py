"""Whose lists count, who is named, and how the room of leads is divided."""

from hypothesis import given
from hypothesis import strategies as st

from pkn_protocol.channel.messages import MAX_LEADS
from pkn_protocol.records.ids import AuthorId, DeviceId
from pkn_protocol.sync.agreement import wanted_from
from pkn_protocol.sync.facts import Horizon
from pkn_protocol.trust.leads import (
    LIST_LIFETIME_MS,
    LeadList,
    Partners,
    choose_lead_texts,
    current_lead_lists,
    is_within_daily_news,
    lead_size_limits,
    leads_disk_budget,
)
from tests.support.sizes import examples

ANNA, BEA, CARLA, DORA, EMIL = (AuthorId(bytes([number]) * 32) for number in range(5))
LAPTOP, DESKTOP, PHONE = (DeviceId(bytes([number]) * 32) for number in range(3))
CROWD = tuple(AuthorId(number.to_bytes(32)) for number in range(1, 3 * MAX_LEADS))


def test_friends_are_named_to_partners_alone_and_not_to_themselves():
    partners = Partners(frozenset({ANNA}), (ANNA, BEA))
    assert (partners.friends_named_to(ANNA), partners.friends_named_to(DORA)) == ((BEA,), ())
    assert len(Partners(frozenset({ANNA}), CROWD).friends_named_to(ANNA)) == MAX_LEADS


def test_a_partners_devices_add_up_until_one_is_away_for_thirty_days():
    lists = [
        LeadList(CARLA, LAPTOP, 0, (BEA,)),
        LeadList(CARLA, DESKTOP, 5, (DORA,)),
        LeadList(EMIL, PHONE, 5, (BEA,)),
    ]
    assert current_lead_lists(lists, {CARLA}, LIST_LIFETIME_MS - 1) == {CARLA: {BEA, DORA}}
    assert current_lead_lists(lists, {CARLA}, LIST_LIFETIME_MS) == {CARLA: {DORA}}


def test_further_devices_bring_no_further_crowd():
    lists = [LeadList(CARLA, LAPTOP, 0, CROWD[-MAX_LEADS:]), LeadList(CARLA, DESKTOP, 1, CROWD[:MAX_LEADS])]
    assert current_lead_lists(lists, {CARLA}, 1) == {CARLA: set(CROWD[:MAX_LEADS])}


def test_a_lead_is_wanted_only_from_those_who_named_her():
    partners = Partners(frozenset({CARLA, DORA, EMIL}), (DORA,), {CARLA: frozenset({BEA})})
    horizon = Horizon(ANNA, {ANNA: 0, CARLA: 1, DORA: 1}, partners=partners)
    assert wanted_from(horizon, CARLA).keys() == {ANNA, BEA, CARLA, DORA}
    assert wanted_from(horizon, DORA).keys() == {ANNA, CARLA, DORA}
    # Emil is a colleague. Carla has no public item, so he does not hear of her.
    assert wanted_from(horizon, EMIL).keys() == {ANNA, DORA, EMIL}
    assert BEA not in wanted_from(Horizon(ANNA, {ANNA: 0}, frozenset({BEA}), partners=partners), CARLA)


def test_the_room_is_a_fiftieth_up_to_32_mib():
    assert (leads_disk_budget(50_000), leads_disk_budget(2**40)) == (1000, 32 * 2**20)


@examples(30, 600)
@given(st.lists(st.integers(1, 500), min_size=1, max_size=10), st.lists(st.integers(1, 10**6), max_size=40))
def test_a_crowd_behind_one_partner_takes_nothing_of_anothers_even_part(honest, invented):
    room = 10_000
    sizes = dict(zip(CROWD, [*honest, *invented], strict=False))
    lists = CROWD[: len(honest)], CROWD[len(honest) : len(sizes)]
    cuts = lead_size_limits(lists, sizes, room)
    assert cuts.keys().isdisjoint(lists[0])
    assert sum((sizes | cuts).values()) <= room


def test_the_newest_texts_get_room_and_a_crowd_takes_only_its_partners_half():
    texts = [(author, 10) for author in CROWD[:10]] * 20 + [(BEA, 300), (BEA, 300), (BEA, 200), (BEA, 100)]
    chosen = choose_lead_texts([CROWD[:10], [BEA]], texts, 1000)
    assert chosen == [*range(50), 200, 202]
    assert choose_lead_texts([CROWD[:10], [BEA]], texts, 0) == []


def test_a_reader_is_named_to_her_author_alone_and_after_the_friends_who_publish():
    partners = Partners(frozenset({ANNA, BEA, DORA}), (BEA, EMIL), readers={BEA: (ANNA,)})
    assert (partners.friends_named_to(BEA), partners.friends_named_to(DORA)) == ((ANNA, EMIL), (BEA, EMIL))
    crowded = Partners(frozenset({ANNA, BEA}), CROWD, readers={BEA: (ANNA,)})
    assert crowded.friends_named_to(BEA) == CROWD[:MAX_LEADS]


def test_each_partners_leads_have_ten_news_a_day():
    lists = [{ANNA, *CROWD}, {DORA}, {EMIL, CROWD[0]}]
    assert is_within_daily_news(ANNA, CROWD[:9], lists) and not is_within_daily_news(ANNA, CROWD[:10], lists)
    assert is_within_daily_news(DORA, CROWD, lists) and is_within_daily_news(CROWD[0], CROWD, lists)
    assert not is_within_daily_news(BEA, (), lists)
