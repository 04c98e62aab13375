"""The readers that a form for something new shows first: the team that the user is in."""

from __future__ import annotations

from aiohttp import web

from pkn_protocol.control.status import SettingSource
from pknd.faces.web.common.sidebar import OPEN
from pknd.faces.web.face import COOKIE, FACE
from pknd.social.trust.own_circles import PRIVATE


async def usual_readers(request: web.Request, asked: str = "") -> str:
    """Choose the readers by `asked` from the address, else by the tree that this browser showed last."""
    face = request.app[FACE]
    teams = list(face.library.collections.teams())
    names = {name: name not in one.read_only for one in teams for name in (one.name, *one.sections)}
    default = await face.social.settings.setting("default_audience")
    is_chosen = default.source is not SettingSource.DEFAULT
    pairs = face.pairs()
    names |= dict.fromkeys(pairs, True)
    opened = request.app[OPEN].get(request[COOKIE])
    shown = opened.branch[0][0] if opened is not None and opened.branch else None
    # An address may come from anywhere, so it cannot make a text public.
    if asked == PRIVATE or asked in names or face.is_contact(asked):
        wanted = asked
    elif not teams or (is_chosen and default.value not in names):
        wanted = default.value
    elif shown is not None and shown.circle in names and not asked:
        wanted = PRIVATE if shown.circle in pairs else shown.circle
    elif is_chosen or asked or (await face.speakers()).trusted:
        wanted = default.value
    else:
        # An invitation link makes nobody trust anybody, so the usual readers would be nobody.
        wanted = teams[0].name if len(teams) == 1 and shown is None else PRIVATE
    # A text that was meant for a team must not go to other people instead.
    return wanted if names.get(wanted, True) else PRIVATE
