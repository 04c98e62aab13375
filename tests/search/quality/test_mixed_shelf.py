"""Books, documents and sheets among short notes, asked at their owner, a friend and a friend's friend.

The questions and their answers are model-labelled.
"""

from math import prod

import pytest

from pkn_cli.demo.people import SAMPLE_NOTES_FOLDER
from tests.support.chain import link
from tests.support.documents import docx
from tests.support.harness import running
from tests.support.inside_node import InsideNode, settle
from tests.support.long_texts import book, import_files, jottings, paragraphs
from tests.support.media_files import pdf

pytestmark = pytest.mark.slow

_MENTIONS = (
    "The coffee filter is empty, and the torch needs a battery.",
    "The stairs are clean. The key is on its hook, so put the key back.",
    "The bicycle pump is lent out for a long period. The alarm rang at six.",
    "We should replace the sofa. There is a notice on the door.",
)
_FIRST_RESULTS = {
    "clean pump filter": "handbook.md",
    "How often should I clean the filter of the pump?": "handbook.md",
    "replace alarm battery": "manual.pdf",
    "period of notice for the garage": "lease.docx",
    "key locksmith": "spending.csv",
    "amount for the key": "spending.csv",
    "Heizung Ventil entlüften": "anleitung.md",
    "train ticket refund": "journeys.md",
    "quince pruning": "quince.md",
    "induced drag": "induced-drag.md",
    "Why does an owl fly silently?": "owl.md",
    "When does the sea breeze blow?": "sea-breeze.md",
}


def shelf():
    rows = [f"{number},shop {number % 37},basket,{number % 90}" for number in range(1500)]
    rows[1000] = "1000,locksmith,spare key,12"
    german = "Der Korb steht neben der Leiter, und die Lampe ist auf dem Tisch.\r\n\r\n" * 200
    alarm = "If the alarm chirps, twist it off its base and replace the battery."
    return {
        **{path.name: path.read_bytes() for path in SAMPLE_NOTES_FOLDER.rglob("*.md")},
        **jottings(*_MENTIONS),
        "handbook.md": book(
            "House handbook", "The pump has a filter. Clean it each month.", "Prune the quince."
        ),
        "garden.md": book(
            "Garden book", "Train the shoots.", "Tie a ticket to it.", "Bad bulbs earn a refund."
        ),
        "manual.pdf": pdf(*(page.replace(". ", ".\n") for page in paragraphs(alarm)), title="Manual"),
        "lease.docx": docx(
            " ".join(paragraphs("The garage has a notice period of one month.", seed="lease"))
        ),
        "spending.csv": "\r\n".join(("number,payee,purpose,amount", *rows)).encode("utf-8-sig"),
        "anleitung.md": f"# Anleitung\r\n\r\n{german}Entlüfte die Heizung am Ventil.\r\n\r\n{german}",
        "journeys.md": "# Journeys\n\nIf the train is late, hand in the ticket to get your money back.",
        "quince.md": "# In February\n\nPrune the quince before its buds swell.",
    }


def test_the_text_that_answers_comes_first_wherever_it_is_asked(tmp_path):
    people = [InsideNode(name, tmp_path) for name in ("Bea", "Carla", "Anna")]
    with running(*people):
        link(*people)
        files = shelf()
        import_files(people[0], files, "public")
        settle(10)
        for person in people:
            first_results = {}
            for question in _FIRST_RESULTS:
                hits = person.query(question, "--explain", "--timeout", "30")
                first_results[question] = people[0].pkn("show", hits[0]["item"])["name"]
                for hit in hits:
                    assert sum(hit["signals"].values()) == pytest.approx(hit["explain"]["text"])
                    assert prod(hit["explain"].values()) == pytest.approx(hit["score"])
            assert first_results == _FIRST_RESULTS, person.name
            [sheet, *_] = person.query("amount locksmith", "--timeout", "30")
            assert sheet["scattered"] is False, "a column's name belongs to each row"
