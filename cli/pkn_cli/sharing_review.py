"""Review of what the user shares, after a restore, repair or recovery has paused sharing.

This module also has the prompt that warns of readers who may be out of date, if that review is skipped.
"""

from itertools import groupby

from pkn_cli.client import read
from pkn_cli.confirmation import confirm
from pkn_cli.context import App
from pkn_cli.failures import Failure
from pkn_cli.output.command_hints import typed
from pkn_cli.output.progress import StatusLine
from pkn_cli.output.safe_text import sanitized
from pkn_cli.output.terminal import can_ask
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.review import RESUME, REVIEW, ResumeRequest, Review
from pkn_protocol.control.status import STATUS

_SECTIONS_BY_KIND = {
    "person": ("People you trust", "untrust PERSON"),
    "circle": ("Teams", "team remove TEAM PERSON"),
    "device": ("Your other computers, which get private items too", "device remove DEVICE"),
    "folder": ("Followed folders, and the files that would be published", "unfollow FOLDER"),
    "feed": ("Served feeds", "feed serve --stop NUMBER"),
    "invitation": ("Open invitations", "invite remove NUMBER"),
    "join": ("Invitations that you accepted", "join --give-up NUMBER"),
    "search": ("Searches that keep looking, and would ask people", "watch remove NAME"),
    "remarks": ("Comments and ratings", ""),
    "backups": ("Nightly backups", "config unset backup_folder"),
    "setting": ("Settings", "config set KEY VALUE"),
}
"""The heading for each kind of review entry, and the command that changes such an entry."""
_MAX_REVIEW_ROUNDS = 10
"""Maximum number of times that the review is shown, if its list keeps changing.

The list can change during the review, because peers send data back bit by bit after a restore.
"""


def review_sharing(app: App, *, yes: bool) -> None:
    """Show what would be shared, and resume sharing if the user agrees. A changed list is shown again."""
    for attempt in range(1, _MAX_REVIEW_ROUNDS + 1):
        try:
            _run_review_round(app, yes=yes)
            return
        except Failure as failure:
            if failure.code != ErrorCode.CONFLICT or attempt == _MAX_REVIEW_ROUNDS:
                raise
            app.note("the list has changed meanwhile, so here it is again")


def _run_review_round(app: App, *, yes: bool) -> None:
    with StatusLine("looking at what waits", enabled=not app.json):
        reply = app.client.json(REVIEW)
    review = read(Review, reply)
    if review.waiting and not app.json:
        _print_review(app, review)
        if not yes and can_ask():
            confirm("Resume sharing with all of this?", otherwise="sharing stays paused")
            yes = True
    if review.waiting and yes:
        with StatusLine("resuming", enabled=not app.json):
            app.client.json(RESUME, ResumeRequest(digest=review.digest))
    if app.json:
        app.print_json({**reply, "waiting": review.waiting and not yes})
    elif not review.waiting:
        app.say("Nothing waits; your daemon shares as usual")
    else:
        app.say("Sharing is resumed" if yes else f"To resume sharing: {typed('status --review --yes')}")


def print_sharing_paused(app: App) -> None:
    app.note(f"sharing is paused until you have checked it: {typed('status --review')}")


def confirm_old_trust(app: App) -> None:
    """Warn if the user's list of readers may be out of date, and ask before sharing with them."""
    try:
        warning = app.client.json(STATUS).get("old_trust")
    except Failure:
        return  # the command meets the same failure, and reports it
    if warning:
        app.warn(warning)
        confirm("Go on with these readers?", otherwise="nothing was shared")


def _print_review(app: App, review: Review) -> None:
    app.say_wrapped(f"Sharing is paused because {review.cause}. Look for things that you had ended before.")
    for kind, group in groupby(review.entries, key=lambda entry: entry.kind):
        heading, command = _SECTIONS_BY_KIND.get(kind, (sanitized(kind), ""))
        entries = list(group)
        app.say(f"\n{heading}:")
        for entry in entries:
            app.say(f"  {sanitized(entry.text)}")
            for file in entry.files:
                app.say(sanitized(f"    {file.path.removeprefix(entry.ref + '/')}, to {file.audience}"))
        if command:
            app.say(f"  → to change: {typed(command)}")
        if any(entry.files for entry in entries):
            app.say(f"  → to hold a file back: {typed('import FILE --to private')}")
    app.say()
