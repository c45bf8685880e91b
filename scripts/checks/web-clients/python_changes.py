"""Runs a temporary PostgreSQL, and Supabase's client for Python, for changes.mjs.

Each line of the standard input is a request in JSON, and each line of the output is an answer or
an event of a channel. The server ends with the input. PYTHONPATH must name `scripts/checks`.
"""

import asyncio
import json
import logging
import sys
from functools import partial
from typing import Any

import psycopg
from postgres import temporary_postgres
from realtime import AsyncRealtimeClient, RealtimeSubscribeStates
from realtime.types import PostgresChangesPayload


def report(**line: object) -> None:
    print(json.dumps(line), flush=True)


class UnreadFrames(logging.Handler):
    """`realtime` only logs a frame that it can't read."""

    def emit(self, record: logging.LogRecord) -> None:
        if record.getMessage().startswith("Unrecognized message"):
            report(unread=record.getMessage())


async def subscribe(
    name: str, url: str, key: str, token: str | None, bindings: list[dict[str, Any]]
) -> AsyncRealtimeClient:
    def on_change(binding: int, payload: PostgresChangesPayload) -> None:
        report(channel=name, binding=binding, data=payload["data"])

    def on_status(status: RealtimeSubscribeStates, error: Exception | None) -> None:
        report(channel=name, status=status, error=str(error or ""))

    client = AsyncRealtimeClient(f"{url}/realtime/v1", key)
    if token:
        await client.set_auth(token)
    channel = client.channel(name)
    for at, binding in enumerate(bindings):
        channel.on_postgres_changes(callback=partial(on_change, at), **binding)
    await channel.subscribe(on_status)
    return client


async def serve(url: str) -> None:
    clients: dict[str, AsyncRealtimeClient] = {}
    async with await psycopg.AsyncConnection.connect(url, autocommit=True) as database:

        async def answer(action: str, arguments: dict[str, Any]) -> object:
            if action == "sql":
                cursor = await database.execute(arguments["text"])
                return await cursor.fetchall() if cursor.description else None
            if action == "subscribe":
                clients[arguments["name"]] = await subscribe(**arguments)
            elif action == "set_auth":
                await clients[arguments["name"]].set_auth(arguments["token"])
            elif action == "close":
                await clients.pop(arguments["name"]).remove_all_channels()
            return url

        async def respond(number: int, action: str, arguments: dict[str, Any]) -> None:
            try:
                report(number=number, result=await answer(action, arguments))
            except Exception as error:
                report(number=number, failure=repr(error))

        async with asyncio.TaskGroup() as tasks:
            while line := await asyncio.to_thread(sys.stdin.readline):
                tasks.create_task(respond(*json.loads(line)))


if __name__ == "__main__":
    logging.getLogger().addHandler(UnreadFrames(logging.ERROR))
    with temporary_postgres(fsync="off", timezone="UTC") as server:
        asyncio.run(serve(server.url))
