"""The icon on Linux, after freedesktop.org's specifications of desktop entries, MIME types and icons."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from pkn_system.icons import INVITATION_KIND, INVITATION_MEDIA_TYPE, INVITATION_SUFFIX, SUMMARY
from pkn_system.icons.picture import draw

_SIZES = (16, 32, 48, 128, 256)
# With TryExec, menus hide the entry of a program that was deleted.
_ENTRY = f"""\
[Desktop Entry]
Type=Application
Name=pkn
Comment={SUMMARY}
Keywords=wiki;notes;team;knowledge;
Categories=Office;
Icon=pkn
TryExec={{program}}
Exec={{command}} %f
Terminal=false
StartupNotify=false
MimeType={INVITATION_MEDIA_TYPE};
"""
_TYPE = f"""\
<?xml version="1.0" encoding="UTF-8"?>
<mime-info xmlns="http://www.freedesktop.org/standards/shared-mime-info">
  <mime-type type="{INVITATION_MEDIA_TYPE}">
    <comment>{INVITATION_KIND}</comment>
    <icon name="pkn"/>
    <glob pattern="*{INVITATION_SUFFIX}"/>
  </mime-type>
</mime-info>
"""


class DesktopEntry:
    def __init__(self) -> None:
        self._data = Path(os.environ.get("XDG_DATA_HOME") or Path.home() / ".local" / "share")
        self._entry = self._data / "applications" / "pkn.desktop"
        self._type = self._data / "mime" / "packages" / "pkn.xml"
        self._theme = self._data / "icons" / "hicolor"
        self._pictures = {size: self._theme / f"{size}x{size}" / "apps" / "pkn.png" for size in _SIZES}

    def install(self, command: Sequence[str]) -> None:
        for size, file in self._pictures.items():
            draw(file, size)
        entry = _ENTRY.format(program=_escaped(command[0]), command=_escaped(_command_line(command)))
        for file, text in ((self._type, _TYPE), (self._entry, entry)):
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text, "utf-8", "surrogateescape")
        self._renew_caches()

    def remove(self) -> None:
        for file in (self._entry, self._type, *self._pictures.values()):
            file.unlink(missing_ok=True)
        for picture in self._pictures.values():
            with suppress(OSError):  # Other programs have icons there.
                picture.parent.rmdir()
                picture.parent.parent.rmdir()
        self._renew_caches()

    def _renew_caches(self) -> None:
        if self._theme.is_dir():
            os.utime(self._theme)
        for program, folder in (
            ("update-mime-database", "mime"),
            ("update-desktop-database", "applications"),
        ):
            # A machine without the program has no such cache. Its complaints are about others' files.
            if shutil.which(program):
                subprocess.run([program, self._data / folder], capture_output=True, check=False)


def _command_line(command: Sequence[str]) -> str:
    if re.search("[%=]", command[0]):
        # The specification forbids = in the program's path, and GLib looks for it before it reads %%.
        command = ["/bin/sh", "-c", 'exec "$0" "$@"', *command]
    return " ".join(map(_quoted, command)).replace("%", "%%")


def _quoted(word: str) -> str:
    # Only where it is needed, since xdg-open's own parser knows no quotes.
    return word if re.fullmatch(r"[\w/.@+-]+", word) else '"' + re.sub(r'["`$\\]', r"\\\g<0>", word) + '"'


def _escaped(value: str) -> str:
    return value.replace("\\", r"\\").replace("\n", r"\n").replace("\r", r"\r").replace("\t", r"\t")
