"""The files of a team's export while they are imported: their readers, fields and folders."""

from dataclasses import replace
from pathlib import Path

from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.steps import NextStep, Notice, NoticeCode, Step
from pkn_protocol.control.work import ImportRequest
from pkn_protocol.teams.sections import followed_team
from pkn_system import presence
from pknd.base.errors import DomainError
from pknd.formats.capture.exports.conversion import make_import_key
from pknd.formats.capture.exports.team_index import EXPORTED_AUDIENCE, INDEX_NAME, TeamFile
from pknd.formats.capture.fields.audience import PRIVATE, determine_audience
from pknd.formats.capture.fields.front_matter import REMARKS_SEPARATOR
from pknd.formats.capture.files.reading import capture_file
from pknd.formats.capture.notes.export_manifest import ManifestEntry, with_exported_fields
from pknd.formats.capture.omissions import OmissionKind
from pknd.formats.capture.parsed_content import ParsedContent
from pknd.formats.capture.syntax.hashtags import possible_hashtags
from pknd.importing.other_programs.converted_exports import ConvertedExports
from pknd.importing.round_trip.returning_files import ReimportedFile, is_unchanged_since_export
from pknd.social.trust.view import PeopleView

_NO_TEAM_CHOSEN_OMISSION = OmissionKind(
    "file of a team's export", "files of a team's export", "kept private", "import its own folder, for a team"
)
_SECTION_OPENED_OMISSION = OmissionKind(
    "restricted section",
    "restricted sections",
    "opened to the whole team",
    "to avoid that, import it for a section",
)


class TeamFiles:
    """The files of all team exports in one import."""

    def __init__(self) -> None:
        self.by_path: dict[Path, TeamFile] = {}
        """The files, by the paths from which they are read."""
        self.reimported: dict[Path, ReimportedFile] = {}
        """The files that go back to the team that they came from."""
        self._manifest_entry_by_path: dict[Path, ManifestEntry] = {}
        self._folders: dict[Path, Path] = {}
        self._private_paths: set[Path] = set()

    def add_exports(self, converted: ConvertedExports, request: ImportRequest, people: PeopleView) -> None:
        """Register the files of the team exports among `converted`.

        Raise DomainError if a restricted section would go to a whole team without the user's consent.
        """
        for export in converted.exports:
            output = export.output
            if (index := output.team_index) is None:
                continue
            may_go_to_team = _is_team_export_root(export.file) and not output.private
            team = people.circles.get(request.audience or "") if may_go_to_team else None
            if team is None:
                self._private_paths.update(output.folder / name for name in index.files)
            if index.is_section and team and not followed_team(team):
                if not request.widen:
                    raise DomainError(
                        ErrorCode.WIDENS,
                        f'"{index.name}" was a restricted section, and would go to all of {team.name}',
                        Notice("import it for a section", NextStep(Step.CONFIRM_READERS)),
                    )
                converted.omissions.add(_SECTION_OPENED_OMISSION, index.name)
            self._manifest_entry_by_path |= {
                output.folder / name: origin for name, origin in output.manifest.items()
            }
            for name, file in index.files.items():
                if team and team.id == index.team:
                    path = output.folder / name
                    self.reimported[path] = ReimportedFile(
                        path, team.id, file.item, output.manifest.get(name), request.again
                    )
                # Each team gets pages of its own, so a second import takes nothing from the first.
                output.keys[name] = make_import_key(file.item, team.id if team else PRIVATE)
                self.by_path[output.folder / name] = file
                self._folders[output.folder / name] = Path(f"{output.folder}{file.folder or ''}")

    def folder_of(self, path: Path) -> Path:
        """Return the folder that a file would lie in if the disk mirrored the exported team's folders."""
        return self._folders.get(path) or path.parent

    def capture(self, path: Path) -> ParsedContent:
        """Parse a file of a team's export. Blocking.

        The file stays private if the user has marked it as private since the export.
        """
        parsed = capture_file(path, honour_private_folders=False)
        fields = self.by_path[path].fields
        if parsed.circle == EXPORTED_AUDIENCE:
            warnings = tuple(
                warning for warning in parsed.warnings if not NoticeCode.UNKNOWN_AUDIENCE.matches(warning)
            )
            tags = set(parsed.tags)
            if not is_unchanged_since_export(path, self._manifest_entry_by_path.get(path), parsed):
                tags.update(possible_hashtags(parsed.text or ""))
                if self.by_path[path].comments and _has_text_after_comments(
                    path.read_text("utf-8", "replace")
                ):
                    warnings += ("the text below its comments is left out; move it above them",)
            added_readers = determine_audience((), tags - set(fields.tags))
            parsed = replace(
                parsed,
                audience=added_readers.audience,
                audience_reason=added_readers.reason,
                circle=None,
                warnings=warnings,
            )
        elif parsed.media_type != "text/markdown" or not parsed.stated_title:
            parsed = with_exported_fields(parsed, fields)
        if path in self._private_paths:
            reason = "it is from a team's export"
            omissions = ((_NO_TEAM_CHOSEN_OMISSION, ""),)
            parsed = replace(parsed.kept_private(reason), omissions=omissions)
        return replace(parsed, is_temporary=parsed.path is not None)


def _has_text_after_comments(text: str) -> bool:
    """Tell whether a file has text after its exported comments, which are block quotes."""
    _, mark, remarks = text.rpartition(REMARKS_SEPARATOR)
    return bool(mark) and not remarks.rstrip().rpartition("\n")[2].startswith(">")


def _is_team_export_root(named_path: Path) -> bool:
    """Tell whether a path is a team's export itself, and not a folder that contains one.

    An export in a subfolder of the same name counts too, since Windows unpacks a zip that way.
    """
    return any(
        presence.is_file(path)
        for path in (named_path, named_path / INDEX_NAME, named_path / named_path.name / INDEX_NAME)
    )
