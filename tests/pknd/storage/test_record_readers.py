"""`storage` says which records are visible, so no further file outside it may query the table `record`."""

import re
from pathlib import Path

import pknd

SOURCE = Path(pknd.__file__).parent
LISTED = Path(__file__).with_name("record_readers.txt").read_text("utf-8").split()
LISTED_COUNT = 98
"""Lower this with each file that leaves the list. It never rises."""
# A query may be split into several strings, so quotes and line ends count as spaces.
READS_RECORD = re.compile(r"""\b(?:FROM|JOIN)(?:[\s"']|#[^\n]*|f(?=["']))+record\b""")


def test_no_further_file_reads_the_records_directly():
    readers = {
        path.relative_to(SOURCE).as_posix()
        for path in SOURCE.rglob("*.py")
        if not path.is_relative_to(SOURCE / "storage") and READS_RECORD.search(path.read_text("utf-8"))
    }
    assert not readers - set(LISTED), "put the query into pknd/storage/store"
    assert not set(LISTED) - readers, "take these files out of record_readers.txt"
    assert len(LISTED) == LISTED_COUNT
