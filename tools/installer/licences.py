"""Licence texts of all that the setup holds, in one file for each package."""

import re
import sys
from collections.abc import Iterable
from importlib.metadata import distributions
from pathlib import Path

FOLDER = "licences"
_TEXT = re.compile(r"licen[cs]e|copying|notice|authors", re.IGNORECASE)
_NO_TEXT = (".py", ".pyi", ".pyc", ".docx", ".rtf")
_WITHOUT_TEXT = {
    "cobble": "Copyright Michael Williamson. BSD-2-Clause, whose terms are in mammoth.txt.",
    "ctranslate2": "By OpenNMT. MIT, whose terms are in rich.txt.",
    "latex2mathml": "Copyright Ronie Martinez. MIT, whose terms are in rich.txt.",
    "libsqlite": "SQLite is in the public domain.",
    "python-didl-lite": "Copyright Steven Looman. Apache-2.0, whose terms are in pknd.txt.",
    "tokenizers": "By Hugging Face. Apache-2.0, whose terms are in pknd.txt.",
}
"""Packages that only name their own licence. They may have the texts of what they bundle."""


def copy_from_wheels(site: Path, target: Path) -> None:
    for package in distributions(path=[str(site)]):
        files = [site / file for file in package.files or () if _TEXT.search(str(file))]
        copy_texts(package.name, site, files, target)


def copy_texts(package: str, source: Path, files: Iterable[Path], target: Path) -> None:
    """Join a package's texts. The build ends if it has none."""
    texts = [
        f"==== {file.relative_to(source)} ====\n\n".encode() + file.read_bytes()
        for file in sorted(files)
        if file.is_file() and file.suffix.lower() not in _NO_TEXT
    ]
    if package in _WITHOUT_TEXT:
        texts.insert(0, _WITHOUT_TEXT[package].encode())
    if not texts:
        sys.exit(f'"{package}" brings no licence text; state its licence in {__file__}')
    (target / f"{package}.txt").write_bytes(b"\n\n".join(texts))
