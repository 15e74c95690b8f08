"""A service that holds a lock in each request, and cancels a request whose client disconnects."""

import asyncio
import os
from collections import Counter

from fastapi import FastAPI, Request

import mosaik

shop = mosaik.Client(os.environ["MOSAIK_URL"], os.environ["MOSAIK_HTTP_TOKEN"], timeout=40)
stock: mosaik.Map[str, int] = shop.map("stock")
locks = shop.locks("shipping")
app = FastAPI()
events = Counter[str]()


async def count(hangs: bool) -> int:
    events["started"] += 1
    # The lease outlasts the test, so a claim that is left behind fails it.
    async with locks.acquire_async("order", lease=300) as lease:
        events["entered"] += 1
        if hangs:
            await asyncio.Future()
        value = await asyncio.to_thread(stock.get, "count", 0) + 1
        await asyncio.to_thread(stock.set, "count", value, lease=lease)
        return value


@app.post("/count")
async def post_count(request: Request, hangs: bool = False) -> int | None:
    await request.body()
    work, disconnect = asyncio.create_task(count(hangs)), asyncio.ensure_future(request.receive())
    disconnect.add_done_callback(lambda _: work.cancel())
    await asyncio.wait([work])
    disconnect.cancel()
    events["cancelled"] += work.cancelled()
    return None if work.cancelled() else work.result()


@app.get("/events")
async def get_events() -> dict[str, int]:
    return events
