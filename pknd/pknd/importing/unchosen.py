"""The paths of an import for which the request names no readers. All functions block."""

from collections.abc import Iterator, Sequence
from pathlib import Path

from pkn_protocol.control.steps import NextStep, Notice, Step
from pkn_protocol.control.work import FileNote
from pknd.formats.capture.files.reading import format_path
from pknd.importing.job import ImportJob
from pknd.importing.scan import ImportScan
from pknd.items.publishing.uploads import is_uploaded
from pknd.items.sources.folder_choices import FolderChoice
from pknd.social.trust.own_circles import PRIVATE, PUBLIC, TRUSTED


def find_unchosen_paths(job: ImportJob, scan: ImportScan) -> list[Path]:
    """List the named folders, exports and files whose new items are private for want of a choice."""
    if scan.requested_audience or scan.answer or scan.has_own_default:
        return []
    new_paths = list(filter(scan.is_unchosen, _list_new_paths(scan)))
    folders = {folder for path in new_paths for folder in path.parents}
    unchosen = [export.file for export in job.converted.exports if export.output.folder in folders]
    bringing = folders.union(new_paths)
    if job.is_followed:
        # Its files may come later.
        bringing.update(root for root in job.roots if scan.is_unchosen(root / "-"))
    return unchosen + [root for root in job.converted.without_exports(job.roots) if root in bringing]


def explain_private_files(job: ImportJob, scan: ImportScan, unchosen: Sequence[Path]) -> Iterator[FileNote]:
    """Say why new files stay private although no rule holds them back."""
    for path in unchosen:
        yield _suggest(path, "no readers were named, so what is new stays private", TRUSTED)
    if scan.requested_audience or scan.keeps_audience:
        return
    choices = filter(None, map(scan.find_choice, filter(scan.lacks_yes_to_public, _list_new_paths(scan))))
    folders = {choice.folder for choice in choices}
    if job.is_followed:
        folders.update(root for root in job.roots if scan.lacks_yes_to_public(root / "-"))
    for folder in sorted(folders):
        yield _suggest(folder, "new files stay private unless you say public again", PUBLIC)


def list_choices_to_remember(job: ImportJob, scan: ImportScan) -> list[FolderChoice]:
    """List the request's choices, and for each other new folder the readers that its files get now."""
    if scan.choices is None:
        return []
    choices = list(scan.choices.new)
    if scan.keeps_audience or scan.requested_audience:
        return choices
    for root in job.converted.without_exports(job.roots):
        if not root.is_dir() or is_uploaded(root / "-") or scan.choices.find(root) is not None:
            continue
        # As the oldest choice, it takes nothing from those for subfolders, unless files go out unasked.
        time = job.env.now() if job.is_followed else 0
        if scan.has_own_default:
            choices.append(FolderChoice(root, scan.default_audience, time, is_default=True))
        elif root in find_unchosen_paths(job, scan):
            choices.append(FolderChoice(root, PRIVATE, time))
    return choices


def _list_new_paths(scan: ImportScan) -> Iterator[Path]:
    for number, file in scan.files.items():
        path = scan.path(number)
        names_own_readers = file.stated_audience is not None and path in scan.named_paths
        if file.source is None and not (file.export_match or names_own_readers):
            yield path


def _suggest(path: Path, text: str, audience: str) -> FileNote:
    step = NextStep(Step.IMPORT_FOR, {"file": format_path(path), "audience": audience})
    return FileNote(format_path(path), Notice(text, step))
