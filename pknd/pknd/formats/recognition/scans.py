"""Recognition of scans and screenshots. The confined reader decodes a file, so tesseract gets only pixels."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Callable, Iterator, Sequence
from functools import partial

from pkn_protocol.file_formats import PDF
from pkn_protocol.records.recognised import MAX_PARAGRAPH_BYTES, MAX_POSITION, POSITIONS_PER_PAGE, Paragraph
from pkn_protocol.text.languages import primary
from pknd.base.programs import find_program
from pknd.formats.media.reader import MediaReader, Pixels, Read
from pknd.formats.recognition.programs import FileFailed, Missing, Runner, install_command
from pknd.formats.recognition.readings import WORD, Reading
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
_MAX_OUTPUT_BYTES = 8 * 1024 * 1024
_LOCAL_THRESHOLDS = ("-c", "thresholding_method=2", "-c", "thresholding_kfactor=0.15")
_COVERED, _COVERED_IN_PRINT = 0.95, 0.25
"""The share of a picture's detail that a good reading explains. Printed pages also have figures."""
_WRITING_WORDS, _WRITING_COVERED = 5, 0.5
"""An illegible picture with less is taken for a photo."""
_ILLEGIBLE = "is illegible; it may be blurred, handwritten, or in a language that scan_languages lacks"


def packs_for(languages: Sequence[str]) -> list[str]:
    """Name tesseract's packs for some language tags. English stands in for a language without one."""
    return list(
        dict.fromkeys(_PACKS.get(tag.lower()) or _PACKS.get(primary(tag), "eng") for tag in languages)
    )


class Tesseract:
    """The installed tesseract with those of some languages that it has. Raises Missing. All methods block."""

    def __init__(self, runner: Runner, reader: MediaReader, languages: Sequence[str]) -> None:
        self._runner, self._reader, wanted = runner, reader, packs_for(languages)
        if (program := find_program("tesseract", "Tesseract-OCR", "Programs/Tesseract-OCR")) is None:
            raise Missing(
                "scans and pictures need the program tesseract", install_command("tesseract", wanted)
            )
        self._program = program
        try:
            installed = self._run("--list-langs").split()
        except FileFailed as error:
            raise Missing("the program tesseract does not work", install_command("tesseract")) from error
        self.packs = [pack for pack in wanted if pack in installed] or ["eng"]
        self.missing: Missing | None = None
        self.lacking = lacking = [pack for pack in wanted if pack not in installed]
        if lacking:
            command = install_command(None, lacking)
            problem = (
                f"tesseract lacks the language pack {', '.join(lacking)} (see the setting scan_languages)"
            )
            self.missing = Missing(problem if command else f"{problem}; its installer can add it", command)
            if self.packs[0] not in installed:
                raise self.missing

    def steps(
        self, media_type: str, read: Read, size: int, start: int, stop: int | None = None
    ) -> Iterator[Step]:
        """Recognise the scanned pages between two positions. Raises FileFailed."""
        if (pages := self._reader.scanned_pages(media_type, read, size)) is None:
            raise FileFailed("it is damaged, encrypted, or of an unknown format")
        covered = _COVERED_IN_PRINT if media_type in (PDF, "image/tiff") else _COVERED
        for done, page in enumerate(pages, 1):
            first, end = page * POSITIONS_PER_PAGE, (page + 1) * POSITIONS_PER_PAGE
            if not start < end <= (stop or end):
                continue
            draw = partial(self._reader.pixels, media_type, read, size, page)
            name = f"page {page}" if pages != [1] else "it"
            # A later page would cover this one's positions, and no machine would try it again.
            if end >= MAX_POSITION or (picture := draw()) is None:
                raise FileFailed(f"{name} is damaged, or too large")
            best, *others = sorted(
                self._readings(picture, draw, covered),
                key=lambda reading: (reading.is_legible, reading.sure),
                reverse=True,
            )
            found = map(Paragraph, range(first, end), _texts(best, others, picture.typed))
            is_writing = len(best.words) >= _WRITING_WORDS and best.covered >= _WRITING_COVERED
            problem = f"{name} {_ILLEGIBLE}" if is_writing and not best.is_legible else None
            yield Step(
                [paragraph for paragraph in found if paragraph.position >= start],
                end,
                done / len(pages),
                problem,
            )

    def _readings(
        self, picture: Pixels, draw: Callable[[float, int], Pixels | None], covered: float
    ) -> Iterator[Reading]:
        """Read a page as it is. If that is poor, read it cleaned and straightened, in up to four turns."""
        yield (first := self._read(picture))
        if first.is_good(covered) and (first.covered >= _COVERED or not first.skew()):
            return
        # tesseract itself reads lines that run down the page, so half a turn mends most.
        skew, is_turned = first.skew(), bool(first.words) and not first.is_legible
        for turn in (180, 0, 90, 270) if is_turned else (0, 180, 90, 270):
            if (prepared := draw(skew + turn, first.letters)) is None:
                return
            yield (reading := self._read(prepared, *_LOCAL_THRESHOLDS))
            has_sense = reading.is_legible and (turn == 0 or len(reading.words) >= _WRITING_WORDS)
            if has_sense or (turn == 0 and (not reading.words or reading.covered < _WRITING_COVERED)):
                return

    def _read(self, page: Pixels, *more: str) -> Reading:
        # tesseract would take any other input for a list of files and addresses.
        picture = b"P5 %d %d 255\n" % (page.width, page.height), page.grey
        options = ("-l", "+".join(self.packs), "-c", "tessedit_create_tsv=1", "-c", "tessedit_create_txt=0")
        return Reading(page, self._run("stdin", "stdout", *options, *more, given=picture))

    def _run(self, *arguments: str, given: Sequence[bytes] = ()) -> str:
        with self._runner.running([self._program, *arguments], given) as output:
            return output.read(_MAX_OUTPUT_BYTES).decode(errors="replace")


def _texts(best: Reading, others: Sequence[Reading], typed: str) -> Iterator[str]:
    """Yield the paragraphs that are not typed on the page, and those that only another reading has."""

    def terms(text: str) -> set[str]:
        return set(WORD.findall(text.casefold()))

    texts = [text for text in best.paragraphs() if terms(text) - terms(typed)]
    for other in others:
        known = terms(" ".join((typed, *texts)))
        if other.is_legible:
            texts += [
                text
                for text in other.paragraphs(is_strict=True)
                if len(terms(text) - known) >= len(terms(text) & known)
            ]
    for text in texts:
        most = MAX_PARAGRAPH_BYTES * len(text) // len(text.encode()) * 3 // 4
        yield from textwrap.wrap(text, most, replace_whitespace=False, break_on_hyphens=False)
