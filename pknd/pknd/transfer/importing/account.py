"""The closing account of an import: its pages, and how many of their links and pictures work."""

from __future__ import annotations

import re
import sqlite3
from collections import Counter
from collections.abc import Mapping
from functools import cache

from pkn_protocol.control.work import ImportAccount
from pknd.library.links.titles import LinkOrigin, TitleResolver, is_file_link
from pknd.library.sources.planning import FilePlan
from pknd.social.trust.audiences import widens_audience
from pknd.social.trust.own_circles import PUBLIC
from pknd.social.trust.view import PeopleView
from pknd.storage.store.records.states import current_version
from pknd.transfer.importing.scan import ImportScan

_PICTURE = re.compile(r"\.(?:png|jpe?g|jfif|gif|webp|svg|avif|heic|bmp|tiff?)(?:[?#|\]]|$)", re.IGNORECASE)
_NO_FILE = re.compile(r"[a-zA-Z][\w+.-]+:|\[\[(?:\w+://|#|\d{1,3}\]\])")
"""Addresses for other programs, places in the same text, and citations such as [[1]]."""


def account_of(
    db: sqlite3.Connection, scan: ImportScan, plans: Mapping[int, FilePlan], people: PeopleView
) -> ImportAccount:
    """Count what the readers get of the files that are items now, or would be after a dry run."""
    counts, pages = Counter[tuple[bool, bool]](), 0
    titles = cache(lambda audience: TitleResolver(db, LinkOrigin(people.me, audience), include_friends=True))
    for number, plan in plans.items():
        one = scan.files[number]
        if one.is_file:
            continue
        pages += 1
        counts[True, False] += scan.converted.conversions.lost_pictures.get(scan.path(number), 0)
        for href, target in one.targets:
            if target is None and _NO_FILE.match(href):
                continue
            is_alive = target is not None
            if target is None and href.startswith("[[") and not is_file_link(href):
                is_alive = titles(plan.audience).find(href) is not None
            if isinstance(target, int) and target in scan.files:
                other = plans.get(target)
                is_alive = other is not None and not widens_audience(other.audience, plan.audience, people)
            elif target is not None:
                item = scan.items.get(target) if isinstance(target, int) else target
                if item is not None and (held := current_version(db, item)) is not None:
                    is_alive = not widens_audience(held.record.audience or PUBLIC, plan.audience, people)
            counts[_PICTURE.search(href) is not None, is_alive] += 1
    return ImportAccount(
        pages,
        counts[False, True],
        counts[False, False],
        counts[True, True],
        counts[True, False],
        scan.converted.all_omissions().listed(),
        len(plans) - pages,
    )
