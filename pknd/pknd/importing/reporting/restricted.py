"""Files of an import that get fewer readers than the user may expect."""

from collections.abc import Iterator, Mapping

from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.control.work import FileNote
from pkn_protocol.records.ids import cid_text
from pknd.formats.capture.files.reading import format_path
from pknd.importing.limits import Cause
from pknd.importing.scan import ImportScan
from pknd.items.sources.file_matcher import MAY_BE_RENAMED
from pknd.items.sources.planning import FilePlan
from pknd.social.trust.audiences import audience_label, check_widening, describe_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView


def restricted_file_notes(
    scan: ImportScan, people: PeopleView, unnamed_items: Mapping[int, str], *, strict: bool
) -> list[FileNote]:
    """List notices on the files that get more readers only if the user agrees.

    Also list the `unnamed_items`, which an earlier release shared and pkn would hold back now.

    Raises:
        DomainError: with `strict`, if a file's changes would go to people outside the requested audience.
    """
    notes = []
    for number, scanned in scan.files.items():
        if scanned.old_audience is None or (verdict := scan.verdict(number)).wait:
            continue
        if number in unnamed_items:
            text = f"it is still for {describe_audience(people, scanned.old_audience)}, but {verdict.notice}"
            make_private = NextStep(Step.MAKE_PRIVATE, {"item": unnamed_items[number]})
            notes.append(
                FileNote(format_path(scanned.file.path), Notice(text, make_private, NoticeCode.NEW_RULE))
            )
        actual = verdict.audience
        desired, _ = verdict.rules.desired_audience(scanned.old_audience)
        if actual == desired:
            continue
        path = format_path(scanned.file.path)
        if strict and desired == scan.requested_audience and widens_audience(desired, actual, people):
            check_widening(people, path, actual, desired, confirmed=False)
        actual_readers = describe_audience(people, actual)
        desired_readers = describe_audience(people, desired)
        text = f"it is for {actual_readers}, and has not gone to {desired_readers}"
        # A followed folder cannot repeat its request with a yes.
        step = (
            _suggest_sharing_action(scan, number, desired, people)
            if scan.keeps_audience
            else NextStep(Step.CONFIRM_READERS)
        )
        notes.append(FileNote(path, Notice(text, step)))
    return notes


def warn_of_uncovered_pictures(scan: ImportScan) -> list[FileNote]:
    """Name the pictures that would reveal what a shape covered in a page's original."""
    warnings = scan.converted.conversions.shape_warnings
    return [
        FileNote(format_path(file.file.path), warnings[file.file.path])
        for number, file in scan.files.items()
        if file.file.path in warnings and file.is_changed
        if scan.verdict(number, assuming=[Cause.UNSHOWN]).audience != PRIVATE
    ]


def narrow_audience_notes(
    scan: ImportScan, plans: Mapping[int, FilePlan], people: PeopleView
) -> Iterator[FileNote]:
    """Yield notices on the items that have fewer readers than a new file would get.

    Files that state their own audience need no notice.
    """
    for number, plan in plans.items():
        # The end of `draft: true` changes no text.
        may_be_former_draft = (
            scan.keeps_audience and plan.audience == PRIVATE and not scan.files[number].is_attachment
        )
        if plan.is_same and not may_be_former_draft:
            continue
        usual_audience = scan.usual_audience(plan.file.path)
        if NoticeCode.READERS_OF_SOURCES.matches(plan.reason) or plan.reason == MAY_BE_RENAMED:
            yield FileNote(
                format_path(plan.file.path),
                f"it is for {describe_audience(people, plan.audience)}: {plan.reason}",
            )
        elif (
            scan.files[number].rules.keeps_existing
            and NoticeCode.READERS_AS_BEFORE.matches(plan.reason)
            and scan.verdict(number).rules.stated_in_file is None
            and widens_audience(plan.audience, usual_audience, people)
        ):
            path = format_path(plan.file.path)
            label = audience_label(people, plan.audience)
            yield FileNote(
                path,
                Notice(
                    f"its audience is still {label}, as before",
                    _suggest_sharing_action(scan, number, usual_audience, people),
                ),
            )


def _suggest_sharing_action(scan: ImportScan, number: int, audience: str, people: PeopleView) -> NextStep:
    """Return the action to suggest to the user for giving a file more readers.

    For a note with links, the action is to share its item. Importing only the note's file again would not
    share its pictures.
    """
    scanned = scan.files[number]
    label = audience_label(people, audience)
    item = scanned.source and scanned.source.item
    # An import brings back the item that a mark took, with its pictures.
    has_pictures = scanned.links and item not in scan.marked_items
    if item and has_pictures and scan.verdict(number).audience == scanned.old_audience:
        return NextStep(Step.SHARE_ITEM, {"item": cid_text(item), "audience": label})
    return NextStep(Step.IMPORT_FOR, {"file": format_path(scanned.file.path), "audience": label})
