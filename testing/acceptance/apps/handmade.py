"""A counter on bare sockets, with a thread for each connection.

It exits on a request that is not ASCII. POST `/after` and `/after-long` add one after they have
responded, `/excess` writes a second response behind its own, and `/zipped` has a transfer coding.
"""

import gzip
import os
import socket
import threading
import time

STRAY = b"HTTP/1.1 402 Payment Required\r\nContent-Length: 8\r\n\r\ndeclined"
FIELDS = {"/folded": b"X-Note: one\r\n two\r\n", "/spaced": b"X-Note : one two\r\n"}
added: list[str] = []


def respond(connection: socket.socket, path: str) -> None:
    if path == "/zipped":
        zipped = gzip.compress(b"0", mtime=0)
        connection.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: gzip, chunked\r\n\r\n")
        connection.sendall(b"%x\r\n%s\r\n0\r\n\r\n" % (len(zipped), zipped))
        return
    body = str(len(added)).encode().ljust(100_000 if path == "/after-long" else 0)
    head = b"HTTP/1.1 200 OK\r\n%sContent-Length: %d\r\n\r\n" % (FIELDS.get(path, b""), len(body))
    connection.sendall(head + body)
    if path == "/excess":
        time.sleep(0.05)
        connection.sendall(STRAY)
    if path.startswith("/after"):
        time.sleep(0.05)
        added.append(path)


def serve(connection: socket.socket) -> None:
    with connection:
        while head := connection.recv(65536):
            if not head.isascii():
                os._exit(1)
            respond(connection, head.decode().split()[1])
            if b"connection: close" in head:
                return


with socket.create_server(("127.0.0.1", int(os.environ["PORT"]))) as server:
    while True:
        threading.Thread(target=serve, args=(server.accept()[0],), daemon=True).start()
