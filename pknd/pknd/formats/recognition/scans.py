"""Recognition of scans and screenshots. The confined reader decodes a file, so tesseract gets only pixels."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterator, Sequence
from itertools import groupby

from pkn_protocol.records.recognised import MOST_POSITION, PAGE_PLACES, PARAGRAPH_BYTES, Paragraph
from pkn_protocol.text.languages import primary
from pkn_protocol.text.passages import UNSPACED
from pknd.base.programs import find_program
from pknd.formats.media.reader import MediaReader, Read
from pknd.formats.recognition.programs import FileFailed, Missing, Runner, install_command
from pknd.formats.recognition.steps import Step

_PACKS = dict(
    re.findall(
        r"(\S+):(\S+)",
        "af:afr ar:ara be:bel bg:bul bn:ben ca:cat cs:ces cy:cym da:dan de:deu el:ell en:eng eo:epo es:spa "
        "et:est eu:eus fa:fas fi:fin fr:fra ga:gle gl:glg he:heb hi:hin hr:hrv hu:hun hy:hye id:ind is:isl "
        "it:ita ja:jpn ka:kat ko:kor la:lat lt:lit lv:lav mk:mkd ms:msa nb:nor ne:nep nl:nld nn:nor no:nor "
        "pl:pol pt:por ro:ron ru:rus sk:slk sl:slv sq:sqi sr:srp sv:swe sw:swa ta:tam te:tel th:tha tr:tur "
        "uk:ukr ur:urd vi:vie yi:yid zh:chi_sim zh-hant:chi_tra zh-hk:chi_tra zh-tw:chi_tra ",
    )
)
"""tesseract's name for each language tag."""
_MOST_OUTPUT_BYTES = 8 * 1024 * 1024
_SURE = 60.0
"""A paragraph needs one word of this confidence, from 0 to 100. The grain of a photo gives many below it."""
_WORD = re.compile(rf"\w{{3}}|[{UNSPACED}]")
_BROKEN_WORD = re.compile(r"(?<=[^\W\d_])-\n(?=[a-zß-öø-ÿα-ωа-я])")
_WITHIN_UNSPACED = re.compile(rf"(?<=[{UNSPACED}])\s(?=[{UNSPACED}])")
_COLUMNS = 12


def packs_for(languages: Sequence[str]) -> list[str]:
    """Name tesseract's packs for some language tags. English stands in for a language without one."""
    return list(
        dict.fromkeys(_PACKS.get(tag.lower()) or _PACKS.get(primary(tag), "eng") for tag in languages)
    )


class Tesseract:
    """The installed tesseract with some languages. Raises Missing. All methods block."""

    def __init__(self, runner: Runner, reader: MediaReader, languages: Sequence[str]) -> None:
        self._runner, self._reader, self._packs = runner, reader, packs_for(languages)
        if (program := find_program("tesseract", "Tesseract-OCR")) is None:
            raise Missing(
                "scans and pictures need the program tesseract", install_command("tesseract", self._packs)
            )
        self._program = program
        try:
            installed = self._run("--list-langs").split()
        except FileFailed as error:
            raise Missing("the program tesseract does not work", install_command("tesseract")) from error
        if lacking := [one for one in self._packs if one not in installed]:
            problem = (
                f"tesseract lacks the language pack {', '.join(lacking)} (see the setting scan_languages)"
            )
            raise Missing(problem, install_command(None, lacking))

    def steps(self, media_type: str, read: Read, size: int, start: int) -> Iterator[Step]:
        """Recognise the scanned pages from a position on. Raises FileFailed."""
        if (pages := self._reader.scanned_pages(media_type, read, size)) is None:
            raise FileFailed("it is damaged, encrypted, or of an unknown format")
        for done, page in enumerate(pages, 1):
            first, end = page * PAGE_PLACES, (page + 1) * PAGE_PLACES
            if end <= start:
                continue
            # A later page would cover this one's positions, and no machine would try it again.
            if end >= MOST_POSITION or (picture := self._reader.pixels(media_type, read, size, page)) is None:
                raise FileFailed(f"{f'page {page}' if len(pages) > 1 else 'it'} is damaged, or too large")
            found = map(Paragraph, range(first, end), self._paragraphs(*picture))
            yield Step([one for one in found if one.position >= start], end, done / len(pages))

    def _paragraphs(self, width: int, height: int, pixels: bytes) -> Iterator[str]:
        # tesseract would take any other input for a list of files and addresses.
        picture = b"P5 %d %d 255\n" % (width, height), pixels
        options = ("-l", "+".join(self._packs), "-c", "tessedit_create_tsv=1", "-c", "tessedit_create_txt=0")
        rows = (
            line.split("\t") for line in self._run("stdin", "stdout", *options, given=picture).splitlines()
        )
        words = (row for row in rows if len(row) == _COLUMNS and row[0] == "5" and row[11].strip())
        for _, group in groupby(words, key=lambda row: row[2:4]):
            paragraph = list(group)
            if any(float(row[10]) >= _SURE and _WORD.search(row[11]) for row in paragraph):
                lines = (
                    " ".join(row[11] for row in line)
                    for _, line in groupby(paragraph, key=lambda row: row[4])
                )
                text = _WITHIN_UNSPACED.sub("", _BROKEN_WORD.sub("", "\n".join(lines)))
                # Lines stay, since the check for secrets reads them.
                most = PARAGRAPH_BYTES * len(text) // len(text.encode()) * 3 // 4
                yield from textwrap.wrap(text, most, replace_whitespace=False, break_on_hyphens=False)

    def _run(self, *arguments: str, given: Sequence[bytes] = ()) -> str:
        with self._runner.running([self._program, *arguments], given) as output:
            return output.read(_MOST_OUTPUT_BYTES).decode(errors="replace")
