"""A counter whose server does not read a request's body before it responds.

Every request adds 1. One that can remove a file from the directory that the argument names gets a
part of its response and then a reset. `/later` adds the bytes that it reads afterwards.
"""

import os
import socket
import sys
import time
from pathlib import Path

CUTS = Path(sys.argv[1])


def is_cut() -> bool:
    for path in CUTS.iterdir():
        try:
            path.unlink()
        except FileNotFoundError:
            continue
        return True
    return False


def serve(connection: socket.socket, total: int) -> int:
    head = b""
    while not head.endswith(b"\r\n\r\n"):
        byte = connection.recv(1)
        if not byte:
            return total
        head += byte
    target = head.split()[1]
    length = int(head.partition(b"content-length: ")[2].partition(b"\r")[0] or 0)
    if length:
        # Closing resets a connection only if some of the body has arrived.
        connection.recv(1, socket.MSG_PEEK)
    total += 1
    response = b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 10\r\n\r\n%10d" % total
    if length and is_cut():
        connection.sendall(response[:-5])
        return total
    connection.sendall(response)
    if target == b"/later":
        time.sleep(0.5)
        return total + len(connection.makefile("rb").read(length))
    connection.shutdown(socket.SHUT_WR)
    while connection.recv(1 << 16):
        pass
    return total


def main() -> None:
    total = 0
    with socket.create_server(("127.0.0.1", int(os.environ["PORT"]))) as server:
        while True:
            with server.accept()[0] as connection:
                total = serve(connection, total)


main()
