"""The typed spelling ranks first, and other spellings and affixed forms are found too."""

from unicodedata import normalize

import pytest

from pkn_protocol.control.items import PublishRequest
from pkn_protocol.control.query import QueryRequest
from pknd.search.unquoted_retry import final_result
from tests.support.inside import Inside
from tests.support.machines import befriend
from tests.support.settling import settle

COUNT = "Wir zählen die Schrauben im Lager am Ende des Jahres mit der Waage."
PAY = "Wir zahlen die Miete für das Lager."


@pytest.fixture
async def anna(tmp_path):
    person = Inside("Anna", tmp_path)
    async with person.running():
        yield person


async def publish(person, audience=None, **texts):
    for title, text in texts.items():
        await person.daemon.items.service.publish(PublishRequest(text=text, title=title, audience=audience))
    await settle()


async def ranked(person, words, limit=10):
    request = QueryRequest(words, limit=limit, each=True, as_typed=True)
    return [hit.title for hit in (await final_result(person.daemon.search.queries.query(request))).hits]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("word", "typed", "other"),
    [
        ("zählen", COUNT, PAY),
        ("zählen", normalize("NFD", COUNT.upper()), PAY),
        ("zahlen", COUNT.replace("ä", "a"), PAY.replace("zahlen", "zählen")),
        (
            "låsa",
            "Vi måste låsa dörren till labbet varje kväll innan vi går hem.",
            "Alla ska läsa rapporten.",
        ),
        ("đá", "Hòn đá trong phòng họp cần được mang đi trong tuần này.", "Chúng tôi đã bán xe."),
    ],
)
async def test_the_typed_spelling_ranks_first_also_in_quotes(anna, word, typed, other):
    await publish(anna, Typed=typed, Other=other)
    assert await ranked(anna, word) == await ranked(anna, f'"{word}"') == ["Typed", "Other"]


async def test_another_form_of_the_typed_word_ranks_above_another_word_in_a_title(anna):
    await publish(anna, Inventur=COUNT.replace("Wir zählen", "Ich zähle"), **{"Miete zahlen": PAY})
    assert await ranked(anna, "zählen") == ["Inventur", "Miete zahlen"]


async def test_many_notes_with_another_spelling_do_not_hide_the_typed_one(anna):
    await publish(anna, Typed=COUNT, **{f"Other{number}": f"{PAY} {number}" for number in range(8)})
    assert await ranked(anna, "zählen", limit=1) == ["Typed"]


@pytest.mark.slow
async def test_another_spelling_also_loses_in_a_peers_answer(anna, tmp_path):
    bea = Inside("Bea", tmp_path)
    async with bea.running():
        await befriend(anna, bea)
        await publish(bea, Beas=f"{COUNT} Das dauert.")
        assert await ranked(anna, "Schrauben") == ["Beas"]
        # Anna's own notes fill the local results, so that Bea's comes only with her answer.
        await publish(anna, "private", Typed=PAY, **{f"Other{number}": COUNT for number in range(15)})
        first, second = await ranked(anna, "zahlen", limit=2)
        assert first == "Typed" and second.startswith("Other")


async def test_a_hebrew_noun_is_found_behind_its_prefixes_and_ranks_first_without_them(anna):
    await publish(
        anna,
        Key="שמתי את המפתח במחסן ליד הדלת",
        Number="מספר הבית",
        Book="קראתי ספר ישן על ההיסטוריה של העיר",
    )
    for word in "מפתח", "מחסן", "מַפְתֵּחַ":
        assert await ranked(anna, word) == ["Key"]
    assert await ranked(anna, "ספר") == ["Book", "Number"]
    assert await ranked(anna, '"ספר"') == ["Book"]
    assert await ranked(anna, "בית -ספר") == ["Number"]


async def test_a_hebrew_noun_that_is_typed_with_a_prefix_finds_its_other_forms_after_its_own(anna):
    await publish(
        anna, Bare="יש לנו מחסן ליד הדלת", Typed="שמתי אותו במחסן ליד הדלת", Other="המחסן נמצא ליד הדלת"
    )
    first, *others = await ranked(anna, "במחסן")
    assert (first, sorted(others)) == ("Typed", ["Bare", "Other"])
    assert await ranked(anna, '"במחסן"') == ["Typed"]


@pytest.mark.parametrize("noun", ["سيارات", "اجتماعات", "وثائق", "مكتبة", "أدوات"])
async def test_an_arabic_noun_is_found_with_and_without_its_article_and_prefixes(anna, noun):
    prefixes = {"Bare": "", "Article": "ال", "And": "وال", "With": "ب", "For": "لل"}
    notes = {title: f"هذا هو النص عن {prefix}{noun} في {title}." for title, prefix in prefixes.items()}
    await publish(anna, Other="هذا هو النص عن الطقس في هذا المكان.", **notes)
    for prefix in "", "ال", "بال", "ل":
        assert sorted(await ranked(anna, prefix + noun)) == sorted(prefixes)


async def test_a_persian_noun_is_found_before_its_plural_ending(anna):
    await publish(anna, Books="کتاب\u200cهای قدیمی را در انبار می\u200cگذارم", Users="فهرست کاربران")
    assert await ranked(anna, "کتاب") == await ranked(anna, "كتاب") == ["Books"]
    assert await ranked(anna, "کاربر") == ["Users"]
