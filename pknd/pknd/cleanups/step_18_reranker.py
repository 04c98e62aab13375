"""Download no reranker for a user who has only agreed to the model for search by meaning."""

from pkn_protocol.control.meaning import MODEL_BYTES
from pknd.cleanups.upgrade import Upgrade
from pknd.storage.store.settings import RERANKER_UNASKED


async def run(upgrade: Upgrade) -> None:
    if upgrade.config.config.meaning in MODEL_BYTES:
        await upgrade.env.store.write(lambda db: RERANKER_UNASKED.put(db, b""))
