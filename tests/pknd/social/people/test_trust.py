"""Trusting, blocking and naming people: each act does what it says and no more."""

from pathlib import Path

import pytest

from pkn_protocol.control.people import Trust
from pkn_protocol.records.ids import did_key
from pknd.base.errors import DomainError
from tests.support.inside import Inside
from tests.support.people import Person
from tests.support.vouches import vouches


async def test_whom_one_does_not_trust_is_not_untrusted(tmp_path: Path) -> None:
    bea = did_key(Person("Bea").author)
    async with Inside("Ann", tmp_path).running() as ann:
        with pytest.raises(DomainError, match="is not trusted"):
            await ann.social.people.untrust(bea)
        await ann.social.people.trust(bea, petname="bea")
        await ann.social.people.block("bea")
        with pytest.raises(DomainError, match="bea is not trusted but blocked"):
            await ann.social.people.untrust("bea")
        assert (await ann.social.people.person("bea")).trust is Trust.BLOCKED


@pytest.mark.slow
async def test_the_name_of_whom_one_trusts_no_longer_is_free(tmp_path: Path) -> None:
    wrong, right = did_key(Person("Anna").author), did_key(Person("Anna herself").author)
    async with Inside("Ann", tmp_path).running() as ann:
        await ann.social.people.trust(wrong, petname="anna")
        with pytest.raises(DomainError, match="already belongs to somebody else"):
            await ann.social.people.trust(right, petname="anna")
        await ann.social.people.untrust("anna")
        await ann.social.people.trust(right, petname="anna")
        assert (await ann.social.people.person("anna")).id == right
        assert (await ann.social.people.person(wrong)).petname is None
        await ann.social.people.block("anna")
        with pytest.raises(DomainError, match="already belongs to somebody else"):
            await ann.social.people.trust(wrong, petname="anna")


@pytest.mark.parametrize("act", ["untrust", "block"])
async def test_whom_one_trusts_no_longer_one_vouches_for_no_longer(tmp_path: Path, act: str) -> None:
    bea, cat = Person("Bea").author, did_key(Person("Cat").author)
    inside = Inside("Ann", tmp_path)
    async with inside.running() as ann:
        for one, name in ((did_key(bea), "bea"), (cat, "cat")):
            await ann.social.people.trust(one, petname=name)
        await ann.social.people.vouch("bea", withdraw=False)
        after = await getattr(ann.social.people, act)("bea")
        assert (after.vouched, after.vouch_withdrawn) == (False, True)
        # What friends count by: the records, of which theirs are copies.
        assert await inside.env.store.read(lambda db: vouches(db, now=inside.now())) == {}
        assert not (await getattr(ann.social.people, act)("cat")).vouch_withdrawn
        if act == "block":
            await ann.social.people.unblock("bea")
        await ann.social.people.trust("bea", petname=None)
        assert not (await ann.social.people.person("bea")).vouched
        assert (await ann.social.people.vouch("bea", withdraw=False)).vouched
        assert [*(await inside.env.store.read(lambda db: vouches(db, now=inside.now()))).values()] == [
            frozenset({bea})
        ]


@pytest.mark.parametrize("before", ["", "z6Mk", "did:key:z6Mk"])
async def test_the_beginning_of_a_key_that_is_too_short_is_told_as_that(tmp_path: Path, before: str) -> None:
    bea = did_key(Person("Bea").author)
    start = bea.removeprefix("did:key:z6Mk")
    async with Inside("Ann", tmp_path).running() as ann:
        await ann.social.people.trust(bea, petname=None)
        assert (await ann.social.people.person(before + start[:8])).id == bea
        with pytest.raises(DomainError, match="too short for a person's id") as error:
            await ann.social.people.person(before + start[:7])
        assert "8 or more characters" in str(error.value.hint)
        # What begins nobody's key may be a name.
        with pytest.raises(DomainError, match="no person matches"):
            await ann.social.people.person("Nobody")
