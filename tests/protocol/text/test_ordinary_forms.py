"""The rules for other spellings, acronyms, names and dates, and the words that they must leave alone."""

import random

import pytest

from pkn_protocol.search.other_forms import with_other_forms
from pkn_protocol.search.query import parse_query
from pkn_protocol.text.dates import date_keys, spelt_dates
from pkn_protocol.text.english import other_number, other_spellings
from pkn_protocol.text.forms import in_camel_case

SPELLINGS = (
    "organisation:organization criticise:criticize analysing:analyzing favourites:favorites "
    "behavioural:behavioral licences:licenses centred:centered paediatric:pediatric enrolment:enrollment "
    "summarise:summarize customise:customize authorised:authorized fibre:fiber kilometres:kilometers"
)


@pytest.mark.parametrize("pair", SPELLINGS.split())
def test_spellings_lead_to_each_other(pair):
    british, american = pair.split(":")
    assert american in other_spellings(british) and british in other_spellings(american)


@pytest.mark.parametrize(
    "word", ["four", "tour", "prize", "expertise", "advertise", "size", "literal", "tired"]
)
def test_a_word_with_one_spelling_gets_no_other(word):
    assert not list(other_spellings(word))


@pytest.mark.parametrize("word", ["HTTP", "https", "DNS", "AWS", "css", "IT", "US", "gas", "plus"])
def test_an_s_does_not_always_make_a_plural(word):
    assert not list(other_number(word))


def test_a_name_is_split_and_a_key_is_not():
    assert list(in_camel_case("listVMsByOwner(utf8Decoder)")) == [
        "list",
        "vms",
        "by",
        "owner",
        "utf",
        "decoder",
    ]
    assert not list(in_camel_case("aGk3Zx9QbT2mWq PDFs Plain"))


def test_a_date_needs_a_real_month_and_a_number():
    assert not list(date_keys("2024-13-01 10.1.2.2024 1.2.20245"))
    assert not list(spelt_dates(["they", "may", "march", "on"]))


def test_other_forms_never_change_the_stems_for_peers():
    parts = [*'-."/ ', " ", "colour", "VMs", "March", "2024", "14", "020", "getId", "បាយ", "٣", "²", "😀"]
    chance = random.Random(1)
    for _ in range(500):
        query = parse_query("x " + "".join(chance.choices(parts, k=8)), ["en", "de"])
        for term, expanded in zip(query.terms, with_other_forms(query, ["en", "de"]).terms, strict=True):
            assert expanded.stems - expanded.local == term.stems - term.local
            assert expanded.variants | expanded.weak <= expanded.local <= expanded.stems
