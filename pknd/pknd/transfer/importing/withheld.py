"""Files of an import that get fewer readers than the user may expect."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.control.work import FailedFile, FileNote
from pkn_protocol.records.ids import cid_text
from pknd.formats.capture.files.reading import shown
from pknd.library.sources.planning import FilePlan
from pknd.social.trust.audiences import audience_label, check_widening, describe_audience, widens_audience
from pknd.social.trust.own_circles import PRIVATE
from pknd.social.trust.view import PeopleView
from pknd.transfer.importing.scan import MAY_BE_RENAMED, ImportScan, ScannedFile


def withheld_files(scan: ImportScan, people: PeopleView, *, refuses: bool) -> list[FileNote]:
    """Name the files that get more readers only after a yes, and archives that were shared without one.

    Raises:
        DomainError: with `refuses`, if their changes would go to people whom the request leaves out.
    """
    notes = []
    for one in scan.files.values():
        if one.before is None or one.is_kept_back:
            continue
        if one.is_shared_archive:
            text = f"it is still for {describe_audience(people, one.before)}, but {one.readers.reason}"
            advice = "delete it in pkn, or publish the file by itself to keep it shared"
            notes.append(FileNote(shown(one.file.path), f"{text}; {advice}"))
        (now, _), (wanted, _) = one.readers.decide(one.before), one.readers.desired_audience(one.before)
        if now == wanted:
            continue
        path = shown(one.file.path)
        if refuses and wanted == scan.asked and widens_audience(wanted, now, people):
            check_widening(people, path, now, wanted, confirmed=False)
        has, lacks = describe_audience(people, now), describe_audience(people, wanted)
        text = f"it is for {has}, and has not gone to {lacks}"
        # Neither a followed folder nor an earlier client can repeat its request with a yes.
        step = _sharing(one, wanted, people) if scan.widen is None else NextStep(Step.CONFIRM_READERS)
        notes.append(FileNote(path, Notice(text, step)))
    return notes


def uncovered_pictures(scan: ImportScan, new: dict[int, FilePlan]) -> list[FileNote]:
    """Warn of pages that would show others what a shape has covered.

    A follower can ask nobody. So a page with new pictures is taken out of `new`, and waits.
    """
    conversions, notes = scan.converted.conversions, []
    for number, plan in list(new.items()) if conversions.covers else ():
        if plan.audience == PRIVATE or not (warning := conversions.covers.get(plan.file.path)):
            continue
        links = (link for link in scan.files[number].links if isinstance(link, int) and link in new)
        attached = [link for link in links if scan.path(link) in conversions.attached]
        if scan.keeps and any(new[link].source is None for link in attached):
            problem = f"{warning}; to share it as it is, import its folder as pages"
            scan.failed.append(FailedFile(shown(plan.file.path), problem))
            for waiting in (number, *attached):
                del new[waiting]
        else:
            notes.append(FileNote(shown(plan.file.path), warning))
    return notes


def kept_narrow(scan: ImportScan, plans: Mapping[int, FilePlan], people: PeopleView) -> Iterator[FileNote]:
    """Tell of items that have fewer readers than a new file gets, though their text does not say so."""
    usual = scan.asked or scan.default
    for number, plan in plans.items():
        # The end of `draft: true` changes no text.
        is_finished = scan.keeps and plan.audience == PRIVATE and not scan.files[number].is_shown
        if plan.is_same and not is_finished:
            continue
        if NoticeCode.READERS_OF_SOURCES.matches(plan.reason) or plan.reason == MAY_BE_RENAMED:
            yield FileNote(
                shown(plan.file.path), f"it is for {describe_audience(people, plan.audience)}: {plan.reason}"
            )
        elif (
            scan.files[number].readers.keeps_existing
            and NoticeCode.READERS_AS_BEFORE.matches(plan.reason)
            and scan.files[number].readers.stated_in_file is None
            and widens_audience(plan.audience, usual, people)
        ):
            path, label = shown(plan.file.path), audience_label(people, plan.audience)
            yield FileNote(
                path,
                Notice(
                    f"its audience is still {label}, as before", _sharing(scan.files[number], usual, people)
                ),
            )


def _sharing(one: ScannedFile, audience: str, people: PeopleView) -> NextStep:
    """Name the step that gives a file more readers. An import of a note alone leaves its pictures behind."""
    label = audience_label(people, audience)
    if one.links and one.source is not None and one.readers.decide(one.before)[0] == one.before:
        return NextStep(Step.SHARE_ITEM, {"item": cid_text(one.source.item), "audience": label})
    return NextStep(Step.IMPORT_FOR, {"file": shown(one.file.path), "audience": label})
