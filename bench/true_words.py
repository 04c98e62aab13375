"""Recognition of screenshots and scans against their true words, beside tesseract's defaults.

`PKN_BENCH_RECOGNITION` names a folder with `pages/` (HTML files, or links to them) and `papers/` (PDFs with
text). Chromium shows each page light and dark, at one and two device pixels, and its DOM gives the words.
The middle page of each paper is drawn with blur and grain, in four turns and skewed.

Choose forms and pages with sidebars, since tesseract alone reads running text well. Save a program's web
interface as MHTML. Words in fields, in pictures or behind a dialog count as false.
"""

from __future__ import annotations

import os
import re
import subprocess
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import product
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import numpy as np
import psutil
import pypdfium2  # type: ignore[import-untyped]
from PIL import Image, ImageFilter

from bench.report import Figure, Skipped
from pknd.base.worker import ONE_THREAD_ENVIRONMENT
from pknd.formats.media.reader import MediaReader
from pknd.formats.recognition import programs
from pknd.formats.recognition.scans import Tesseract
from tests.support.chromium import PROGRAM, launched

_WORD = re.compile(r"[^\W\d_]+")
_TURNS = {0: "upright scans", 90: "turned scans", 180: "turned scans", 270: "turned scans", 8: "skewed scans"}
_VISIBLE_TEXTS = """() => {
    const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT), texts = [];
    for (let node; (node = walker.nextNode()); ) {
        if (!node.parentElement.checkVisibility({ opacityProperty: true })) continue;
        const isShown = (word) => {
            const range = new Range();
            range.setStart(node, word.index);
            range.setEnd(node, word.index + word[0].length);
            const box = range.getBoundingClientRect(), y = (box.top + box.bottom) / 2;
            return box.width && box.top >= 0 && box.bottom <= innerHeight &&
                [box.left + 1, box.right - 1].every((x) => document.elementFromPoint(x, y)?.contains(node));
        };
        texts.push([...node.data.matchAll(/\\S+/g)].filter(isShown).join(" "));
    }
    return texts.filter(Boolean);
}"""


class Sample(NamedTuple):
    group: str
    file: Path
    texts: list[str]


def run() -> Iterator[Figure]:
    inputs = Path(os.environ.get("PKN_BENCH_RECOGNITION") or "absent").resolve()
    if not inputs.is_dir():
        raise Skipped("PKN_BENCH_RECOGNITION names no folder")
    os.environ.update(ONE_THREAD_ENVIRONMENT)
    # As for the bare engine. On a busy machine a page would outlast the idle reader, which then starts again.
    programs.NICENESS = 0
    sums, reader = defaultdict[str, Counter[tuple[str, str]]](Counter), MediaReader()
    engine = Tesseract(programs.ProgramRunner(), reader, ["en"])
    with TemporaryDirectory() as name:
        for group, file, texts in [*screenshots(inputs, Path(name)), *scans(inputs, Path(name))]:
            for side in ("pkn", "bare"):
                began = _cpu_ms()
                read = recognised(engine, file) if side == "pkn" else _bare(file)
                counts = {**compared(texts, read), "ms": _cpu_ms() - began}
                sums[group].update({(side, key): value for key, value in counts.items()})
    reader.close()
    for group, total in sorted(sums.items()):
        for what in ("words", "phrases"):
            own, bare = (100 * total[side, what] / total[side, f"true {what}"] for side in ("pkn", "bare"))
            name = f"{group}: of {total['pkn', f'true {what}']:,} {what}"
            yield Figure(name, own, "%", beside=("tesseract", bare))
        yield Figure(
            f"{group}: false words", total["pkn", "false"], "", beside=("tesseract", total["bare", "false"])
        )
        yield Figure(
            f"{group}: CPU time",
            total["pkn", "ms"] / 1000,
            "s",
            beside=("tesseract", total["bare", "ms"] / 1000),
        )


def screenshots(inputs: Path, folder: Path) -> Iterator[Sample]:
    with launched(PROGRAM) as browser:
        for source, is_dark, scale in product(sorted(inputs.glob("pages/*")), (False, True), (1, 2)):
            with browser.new_context(
                device_scale_factor=scale, color_scheme="dark" if is_dark else "light", offline=True
            ) as context:
                page = context.new_page()
                # For pages without a dark theme of their own.
                context.new_cdp_session(page).send("Emulation.setAutoDarkModeOverride", {"enabled": is_dark})
                page.goto(source.resolve().as_uri())
                page.screenshot(path=(file := folder / f"{source.stem}-{is_dark:d}-{scale}.png"))
                yield Sample(f"screenshots at {scale}x", file, page.evaluate(_VISIBLE_TEXTS))


def scans(inputs: Path, folder: Path) -> Iterator[Sample]:
    for source in sorted(inputs.glob("papers/*.pdf")):
        paper = pypdfium2.PdfDocument(source)
        page = paper[len(paper) // 2]
        drawn = page.render(200 / 72, grayscale=True).to_pil().filter(ImageFilter.GaussianBlur(0.6))
        for angle, group in _TURNS.items():
            grey = np.asarray(drawn.rotate(angle, Image.Resampling.BICUBIC, expand=True, fillcolor=255))
            grainy = grey * 0.8 + np.random.default_rng(angle).normal(30, 5, grey.shape)
            file = folder / f"{source.stem}-{angle}.jpg"
            Image.fromarray(grainy.clip(0, 255).astype(np.uint8)).save(file)
            yield Sample(group, file, [page.get_textpage().get_text_range().replace("\ufffe", "")])


def recognised(engine: Tesseract, file: Path) -> list[str]:
    data = file.read_bytes()
    steps = engine.recognise(
        f"image/{file.suffix[1:]}", lambda at, count: data[at : at + count], len(data), 0
    )
    return [paragraph.text for step in steps for paragraph in step.paragraphs]


def compared(true: Sequence[str], read: Sequence[str]) -> dict[str, int]:
    """Count distinct words of four letters or more, and runs of three words within a paragraph."""
    (words, phrases), (read_words, read_phrases) = _terms(true), _terms(read)
    return {
        "true words": len(words),
        "words": len(words & read_words),
        "false": len(read_words - words),
        "true phrases": len(phrases),
        "phrases": len(phrases & read_phrases),
    }


def _terms(texts: Sequence[str]) -> tuple[set[str], set[tuple[str, ...]]]:
    runs = [_WORD.findall(text.lower()) for text in texts]
    phrases = {tuple(run[at : at + 3]) for run in runs for at in range(len(run) - 2)}
    return {word for run in runs for word in run if len(word) >= 4}, phrases


def _bare(file: Path) -> list[str]:
    output = subprocess.run(["tesseract", file, "stdout"], capture_output=True, check=True, text=True).stdout
    return output.replace("-\n", "").split("\n\n")


def _cpu_ms() -> int:
    own = psutil.Process()
    return int(1000 * sum(sum(process.cpu_times()[:4]) for process in (own, *own.children())))
