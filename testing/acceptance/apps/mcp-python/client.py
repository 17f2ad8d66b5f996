"""Calls tools with the SDK's ClientSession, which also opens an endless event stream with GET."""

import asyncio
from typing import Any

import httpx2
from mcp import ClientSession
from mcp.client.streamable_http import streamable_http_client
from rounds import Items, expect, play, url


async def call(tool: str, **arguments: str) -> Any:
    """Calls one tool in a new session."""
    stream_statuses: asyncio.Queue[int] = asyncio.Queue()

    async def observe(response: httpx2.Response) -> None:
        if response.request.method == "GET":
            stream_statuses.put_nowait(response.status_code)

    async with (
        httpx2.AsyncClient(event_hooks={"response": [observe]}, timeout=60) as http,
        streamable_http_client(f"{url()}/mcp", http_client=http) as (reader, writer),
        ClientSession(reader, writer) as session,
    ):
        await session.initialize()
        # 200 from a bare server, 405 from a gateway. A stream that blocks the app gives a 502.
        status = await asyncio.wait_for(stream_statuses.get(), 60)
        expect(f"status {status} of the event stream is allowed", status in (200, 405), True)
        tools = sorted(tool.name for tool in (await session.list_tools()).tools)
        expect("the tools", tools, ["add_note", "list_notes"])
        result = await session.call_tool(tool, arguments)
    expect(f"{tool} failed", result.is_error, False)
    return result.structured_content["result"]


def read() -> Items:
    return [(note["text"], note) for note in asyncio.run(call("list_notes"))]


def add(name: str) -> None:
    asyncio.run(call("add_note", text=name))


play(read, add)
