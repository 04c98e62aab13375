"""What is taken back is a whole item, with all its versions."""

import asyncio
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

import pkn_client
from pkn_protocol.control.errors import ErrorCode
from pkn_protocol.control.items import EditRequest, PublishRequest
from pkn_protocol.control.summaries import ListFilter
from pkn_protocol.control.work import (
    Progress,
    RetractRequest,
    RetractSummary,
)
from pknd.base.advice import with_advice
from pknd.base.errors import DomainError
from pknd.daemon import Daemon
from tests.support.inside import Inside


@pytest.mark.slow
async def test_one_version_is_not_taken_back_alone_nor_all_for_one(tmp_path: Path) -> None:
    anna = Inside("Anna", tmp_path)
    async with anna.running() as daemon:
        first = await daemon.items.service.publish(PublishRequest(text="# Tides\n\nonce", audience="private"))
        await daemon.items.service.edit(first.id, EditRequest(text="# Tides\n\ntwice"))
        with pytest.raises(DomainError) as error:
            await daemon.items.service.retract(f"{first.id}@1")
        assert first.id in with_advice(error.value.hint)
        assert len((await daemon.items.service.history(first.id)).versions) == 2
        assert (await daemon.items.service.retract(first.id)).versions == 2


def _garden(folder: Path, notes: int) -> None:
    (folder / "old").mkdir(parents=True)
    for number in range(notes):
        (folder / "old" / f"n{number}.md").write_text(f"# Note {number}\n\nOf long ago.\n")
    (folder / "leeks.md").write_text("# Leeks\n")


async def _import(one: Inside, *paths: Path) -> None:
    def run() -> None:
        body = {"paths": list(map(str, paths)), "audience": "public"}
        *_, last = pkn_client.connect(one.folder).stream("POST", "/v1/import", body=body)
        assert last["summary"]["failed"] == []

    await asyncio.to_thread(run)


async def _retracted(daemon: Daemon, request: RetractRequest) -> RetractSummary:
    *_, last = [one async for one in daemon.items.service.retract_all(request)]
    assert isinstance(last, RetractSummary)
    return last


async def _titles(daemon: Daemon) -> list[str]:
    return sorted(one.title for one in (await daemon.items.service.list_items(ListFilter(limit=200))).items)


@pytest.mark.slow
async def test_what_came_from_a_folder_is_taken_back_also_when_it_is_gone(tmp_path: Path) -> None:
    anna, garden = Inside("Anna", tmp_path), tmp_path / "garden"
    _garden(garden, 40)
    async with anna.running() as daemon:
        await _import(anna, garden)
        shutil.rmtree(garden / "old")
        old = RetractRequest(paths=(str(garden / "old"),))
        planned = await _retracted(daemon, replace(old, dry_run=True))
        assert {one.audience for one in planned.items} == {"public"}
        assert (len(planned.items), len(await _titles(daemon))) == (40, 41)
        work = daemon.items.service.retract_all(old)
        assert await anext(work) == Progress(0, 40)
        first = await anext(work)
        await work.aclose()
        assert isinstance(first, Progress)
        assert (first.total, len(await _titles(daemon))) == (40, 41 - first.done)
        rest = await _retracted(daemon, old)
        assert len(rest.items) == 40 - first.done and all(one.versions == 1 for one in rest.items)
        assert await _titles(daemon) == ["Leeks"]
        with pytest.raises(DomainError, match="nothing was published from"):
            await _retracted(daemon, old)


@pytest.mark.slow
async def test_an_item_that_was_left_to_others_goes_with_its_folder(tmp_path: Path) -> None:
    anna, garden = Inside("Anna", tmp_path), tmp_path / "garden"
    _garden(garden, 1)
    async with anna.running() as daemon:
        await _import(anna, garden)
        (garden / "leeks.md").write_text("---\naudience: misspelt\n---\n# Leeks\n")
        (garden / "old" / "n0.md").rename(tmp_path / "n0.md")
        await _import(anna, garden, tmp_path / "n0.md")
        assert await _titles(daemon) == ["Leeks", "Leeks", "Note 0"]
        await _retracted(daemon, RetractRequest(paths=(str(garden),)))
        assert await _titles(daemon) == ["Note 0"]
        left = "SELECT 1 FROM setting WHERE key LIKE 'left-item:%'"
        assert anna.env.store.read_blocking(lambda db: db.execute(left).fetchone()) is None


@pytest.mark.slow
async def test_the_last_import_is_taken_back_and_nothing_before_it(tmp_path: Path) -> None:
    anna, garden = Inside("Anna", tmp_path), tmp_path / "garden"
    _garden(garden, 3)
    async with anna.running() as daemon:
        await _import(anna, garden / "leeks.md")
        await _import(anna, garden)
        assert len((await _retracted(daemon, RetractRequest(last_import=True))).items) == 3
        assert await _titles(daemon) == ["Leeks"]
        with pytest.raises(DomainError, match="last import"):
            await _retracted(daemon, RetractRequest(last_import=True))


async def test_a_secret_is_published_to_others_only_if_that_is_said(tmp_path: Path) -> None:
    anna, key = Inside("Anna", tmp_path), tmp_path / "notes.txt"
    key.write_text("-----BEGIN PRIVATE KEY-----\nbm90IGEgcmVhbCBrZXk=\n-----END PRIVATE KEY-----\n")
    async with anna.running() as daemon:
        for request in (
            PublishRequest(path=str(key)),
            PublishRequest(text=key.read_text(), audience="public"),
        ):
            with pytest.raises(DomainError, match="a private key") as error:
                await daemon.items.service.publish(request)
            assert error.value.code == ErrorCode.CONFIDENTIAL
        assert await _titles(daemon) == []
        assert (
            await daemon.items.service.publish(PublishRequest(path=str(key), audience="private"))
        ).readers == 0
        other = await daemon.items.service.publish(PublishRequest(text="# Tides", audience="public"))
        with pytest.raises(DomainError, match="a private key"):
            await daemon.items.service.edit(other.id, EditRequest(path=str(key)))
        said = PublishRequest(path=str(key), audience="public", secret=True, widen=True)
        assert (await daemon.items.service.publish(said)).audience == "public"
