"""The authors who share the quota of each named circle."""

from __future__ import annotations

from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.circle_quota import CircleQuota


def circle_quota(view: PeopleView, max_disk: int) -> CircleQuota:
    """Former acquaintances have a cap instead: by a floor, new records would push out their earlier work."""
    circles = [
        (view.members(one) | view.former_members(one)) - view.former - {view.me} for one in view.circles
    ]
    return CircleQuota(circles, view.quotas, max_disk)
