"""What only the blocking transport could get wrong."""

import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

import httpx
import pytest

import byzantine
from counterfeit import POLICY, Log
from processes import PATIENCE


def test_a_head_that_never_ends_is_hung_up_on():
    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as threads:
        server = f"http://127.0.0.1:{listener.getsockname()[1]}"
        talker = threads.submit(continue_for_ever, listener)
        with httpx.Client(transport=byzantine.Transport([server], POLICY, deadline=1)) as client:
            with pytest.raises(byzantine.NoAnswer, match="no response in time"):
                client.get(server)
            talker.result(PATIENCE)


def continue_for_ever(listener):
    listener.settimeout(PATIENCE / 2)
    with suppress(OSError), listener.accept()[0] as connection:
        while True:
            connection.sendall(b"HTTP/1.1 100 Continue\r\n\r\n")


def test_a_streamed_body_is_sent_whole_and_closing_ends_the_thread():
    before = set(threading.enumerate())
    transport = byzantine.Transport(["http://r0"], POLICY, wire=httpx.MockTransport(Log().serve))
    with httpx.Client(transport=transport) as client:
        receipt = byzantine.receipt(client.post("http://r0", content=iter([b"a", b"bc"])))
    assert receipt.digests("sha1")[0] == "a9993e364706816aba3e25717850c26c9cd0d89d"
    assert set(threading.enumerate()) <= before
