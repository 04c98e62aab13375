"""The query of a client that drops private hits itself, as `pkn mcp` of release 0.11 does."""

from __future__ import annotations

from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import replace

from pkn_protocol.control.kinds import PrivateItems
from pkn_protocol.control.query import QueryRequest, Scope
from pknd.base.services import QueryUpdate
from pknd.search.service import Queries
from pknd.search.unquoted_retry import final_result


async def query_with_hidden_hits(
    queries: Queries, request: QueryRequest
) -> AsyncGenerator[QueryUpdate, None]:
    """Rank the other hits without the private ones, and then put those among them by their scores.

    The client keeps the private notes that its assistant has just written.
    """
    local_result = await final_result(queries.query(replace(request, scope=Scope.LOCAL)))
    private_hits = [hit for hit in local_result.hits if hit.audience == "private"]
    async with aclosing(queries.query(replace(request, private_items=PrivateItems.NONE))) as updates:
        async for update in updates:
            hits = list(update.result.hits)
            for private_hit in private_hits:
                hits.insert(sum(hit.score >= private_hit.score for hit in hits), private_hit)
            yield replace(update, result=replace(update.result, hits=tuple(hits[: request.limit])))
