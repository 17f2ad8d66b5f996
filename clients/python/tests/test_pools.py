"""The default transport, against a server on a real socket."""

import asyncio

import httpx

from byzantine._pools import MAX_POOLS, POOL_REQUESTS, Pools


async def connections(concurrent, rounds):
    """How many the server gets. It responds only when all requests of a round have arrived."""
    arrived, handlers = asyncio.Barrier(concurrent), []

    async def serve(reader, writer):
        handlers.append(asyncio.current_task())
        while line := await reader.readline():
            if line == b"\r\n":
                await arrived.wait()
                writer.write(b"HTTP/1.1 204 No Content\r\n\r\n")
        writer.close()

    async with asyncio.timeout(60), await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        async with httpx.AsyncClient(transport=Pools(), timeout=None) as client:
            for _ in range(rounds):
                await asyncio.gather(*(client.get(url) for _ in range(concurrent)))
        # They end only if the client has closed every connection.
        await asyncio.gather(*handlers)
    return len(handlers)


def test_calls_in_a_series_use_one_connection():
    assert asyncio.run(connections(concurrent=1, rounds=20)) == 1


def test_concurrent_calls_keep_their_connections():
    assert asyncio.run(connections(concurrent=20, rounds=3)) == 20


def test_no_call_waits_for_a_connection():
    concurrent = MAX_POOLS * POOL_REQUESTS + 10
    assert asyncio.run(connections(concurrent, rounds=1)) == concurrent
