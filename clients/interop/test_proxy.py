"""Programs that know nothing of proofs get correct answers through `byz proxy`."""

import json
import shutil
import statistics
import time
from contextlib import contextmanager, nullcontext
from pathlib import Path

import pytest
import requests

from processes import (
    FULL,
    PATIENCE,
    REPOSITORY,
    byz_run,
    free_ports,
    listening,
    output,
    program,
    tool,
)

FAULTS = ["lying-gateway", "wrong-answer", "killed"]
CALLS = 100 if FULL else 8

# The first gateway that the proxy is told of, and the primary.
FAULTY = 0


@pytest.mark.parametrize("fault", FAULTS)
def test_curl_requests_and_go_count_without_gap_or_repeat(fault, go_programs):
    with behind_proxy(fault, program("target")) as url:
        urls = [f"{url}/hit"] * CALLS
        said = output(tool("curl"), "-sS", "--fail-with-body", "--data", "tea", *urls)
        said += "".join(map(post_with_requests, urls))
        said += output(go_programs / "post", *urls)
    assert said.splitlines() == [str(count + 1) for count in range(3 * CALLS)]
    print(f"\n{fault}: curl, requests and Go, {CALLS} correct answers each", end="")


@pytest.mark.parametrize("fault", FAULTS if FULL else FAULTS[:1])
def test_the_official_mcp_client(fault, mcp):
    texts = [f"note {number}" for number in range(CALLS)]
    with behind_proxy(fault, tool("node"), mcp / "server.js") as url:
        said = output(tool("node"), mcp / "agent.mjs", f"{url}/mcp", *texts)
    *added, picked = map(json.loads, said.splitlines())
    assert [note["text"] for note in added] == texts
    assert picked in added
    print(f"\n{fault}: the MCP client, {CALLS + 1} correct answers", end="")


@pytest.mark.measurement
def test_overhead():
    """Asks with and without proxy in turn, so that both meet the same load on the machine."""
    with (
        byz_run("--", program("target")) as service,
        proxy(service, service.servers) as url,
        requests.Session() as session,
    ):
        pairs = [(timed(session, one), timed(session, url)) for one in service.servers * CALLS]
    direct, proxied = (1000 * statistics.median(times) for times in zip(*pairs, strict=True))
    medians = f"{direct:.1f} ms direct, {proxied:.1f} ms through the proxy"
    print(f"\nmedians of {len(pairs)}: {medians}, ratio {proxied / direct:.2f}", end="")


@pytest.fixture(scope="module")
def mcp():
    """The server of the acceptance tests and our agent, beside the SDK."""
    kept = REPOSITORY / "target/tmp/interop-mcp"
    shutil.copytree(REPOSITORY / "testing/acceptance/apps/mcp", kept, dirs_exist_ok=True)
    shutil.copy(Path(__file__).with_name("agent.mjs"), kept)
    options = ["--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund"]
    output(tool("npm"), "install", *options, cwd=kept)
    return kept


@contextmanager
def behind_proxy(fault, *app):
    options = [] if fault == "killed" else ["--fault", f"{FAULTY}={fault}"]
    with byz_run(*options, "--", *app) as service, proxy(service, service.servers) as url:
        if fault == "lying-gateway":
            check_that_it_lies(service)
        with service.without(FAULTY) if fault == "killed" else nullcontext():
            yield url


def proxy(service, servers):
    port = free_ports()
    options = ["--policy", service.data / "policy", "--listen", f"127.0.0.1:{port}"]
    return listening(port, program("byz"), "proxy", *options, *servers)


def check_that_it_lies(service):
    """With the liar alone behind it, the proxy has only a problem to hand on."""
    with proxy(service, [service.servers[FAULTY]]) as url:
        response = requests.get(url, timeout=PATIENCE)
    assert response.status_code == 502
    assert response.headers["content-type"] == "application/problem+json"
    assert "E_" in response.json()["detail"]


def post_with_requests(url):
    response = requests.post(url, data="tea", timeout=PATIENCE)
    assert (response.status_code, response.headers["cache-control"]) == (200, "no-store")
    assert "x-altered" not in response.headers
    return response.text


def timed(session, server):
    start = time.perf_counter()
    session.post(f"{server}/hit", data="tea", timeout=PATIENCE).raise_for_status()
    return time.perf_counter() - start
