"""What an import does about a file's marks, for a file that is published by itself."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from pkn_protocol.control.items import Published
from pkn_protocol.control.steps import NextStep, Notice, Step
from pknd.importing.import_files import Importer
from pknd.importing.pruning import describe_gone
from pknd.items.sources.marks import UnmarkedFile
from pknd.storage.environment import Environment
from pknd.storage.store.sources.gone_files import add_marked
from pknd.storage.store.sources.source_files import Fate, Source


class PublishedMarks:
    """The `MarkKeeper` of `pkn publish`."""

    def __init__(self, env: Environment, importer: Importer) -> None:
        self._env = env
        self._lock = importer.write_lock
        self._pruner = importer.pruner

    async def withdraw(self, marked: Sequence[Source], published: Published) -> Published:
        store = self._env.store
        async with self._lock:
            await store.write(partial(add_marked, sources=marked, now=self._env.now()))
            pruned = await self._pruner.trash_own([source for source in marked if source.fate is Fate.OPEN])
            staying = [*pruned.staying, *(source for source in marked if source.fate is not Fate.OPEN)]
            await self._pruner.set_fate(staying, Fate.ASKED)
        trashed, asked = await store.read(
            lambda db: (describe_gone(db, pruned.trashed), describe_gone(db, staying))
        )
        warnings = (
            *(f"the file {file.describe_trashing()}" for file in trashed),
            *(
                Notice(f"the file {file.describe_staying()}", NextStep(Step.TRASH_ITEM, {"item": file.id}))
                for file in asked
            ),
            *(file.error for file in pruned.failed),
            *published.warnings,
        )
        return replace(published, warnings=warnings, shared_copies=tuple(file.id for file in asked))

    async def reinstate(self, unmarked: Sequence[UnmarkedFile]) -> None:
        async with self._lock:
            await self._pruner.reinstate(unmarked)
