"""The app with asyncio. Like uvicorn, it notices SIGTERM only when a timer fires."""

import asyncio
import re
import signal

import jobs

stopping: list[bool] = []
signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))


def spin() -> None:
    asyncio.get_running_loop().call_soon(spin)


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        head = (await reader.readuntil(b"\r\n\r\n")).decode()
    except asyncio.IncompleteReadError:
        writer.close()
        return
    length = re.search(r"content-length: (\d+)", head, re.IGNORECASE)
    await reader.readexactly(int(length[1]) if length else 0)
    path, _, argument = head.split()[1][1:].partition("/")
    if path == "sleep":
        await asyncio.sleep(int(argument) / 1000)
    body = jobs.answer(path, argument, asyncio.get_running_loop().call_later, spin)
    writer.write(f"HTTP/1.1 200 OK\r\ncontent-length: {len(body)}\r\n\r\n{body}".encode())
    writer.close()


async def repeat() -> None:
    while True:
        await asyncio.sleep(jobs.PERIOD)
        jobs.job()


async def main() -> None:
    task = asyncio.create_task(repeat())
    await asyncio.sleep(0.05)
    await asyncio.start_server(serve, *jobs.ADDRESS)
    while not stopping:
        await asyncio.sleep(0.1)
    await asyncio.sleep(0.3)
    task.cancel()


asyncio.run(main())
