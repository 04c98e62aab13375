"""The user's partners, and the leads that they give each other (SPEC, Leads)."""

from __future__ import annotations

import sqlite3
from dataclasses import replace

from pkn_protocol.records.ids import AuthorId
from pkn_protocol.teams.sections import followed_team
from pkn_protocol.teams.team import readers_of
from pkn_protocol.trust.leads import MAX_PARTNER_TEAM_SIZE, Partners, current_lead_lists, leads_disk_budget
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.lead_quota import LeadQuota
from pknd.storage.store.social.leads import lead_lists, leads_left_out_by_quota, people_with_public_items


def partners_of(view: PeopleView) -> frozenset[AuthorId]:
    """Find the user's friends, and the writers of the small teams that get the user's searches."""
    people = set(view.trusted)
    for team in view.circles.values():
        members = view.members(team.id)
        readers = readers_of(team)
        is_asked = view.asked_teams.get(team.id) and not followed_team(team)
        if is_asked and len(members) <= MAX_PARTNER_TEAM_SIZE and view.me not in readers:
            people |= members - readers
    return frozenset(people - view.blocked - {view.me})


def gives_leads(view: PeopleView, setting: bool | None) -> bool | None:
    """Tell whether the user names their friends. None means that they are yet to be asked."""
    if setting is None and view.leads_by_default:
        return True
    return setting


def named_friends(db: sqlite3.Connection, view: PeopleView, setting: bool | None) -> tuple[AuthorId, ...]:
    return people_with_public_items(db, view.trusted) if gives_leads(view, setting) else ()


def with_leads(db: sqlite3.Connection, view: PeopleView, setting: bool | None, now: int) -> PeopleView:
    """Add the partners and their leads to a view. `setting` is `give_leads`."""
    people = partners_of(view)
    valid = (listed for listed in lead_lists(db) if (listed.partner, listed.device) not in view.removed)
    left_out = (leads_left_out_by_quota(db) - view.known) | view.blocked
    lists = {
        partner: authors - left_out for partner, authors in current_lead_lists(valid, people, now).items()
    }
    partners = Partners(people, named_friends(db, view, setting), lists)
    return replace(view, partners=partners, leads=partners.leads(view.known))


def lead_quota(view: PeopleView, max_disk: int) -> LeadQuota:
    return LeadQuota(view.partners.lead_lists.values(), view.leads, leads_disk_budget(max_disk))
