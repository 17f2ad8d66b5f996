"""The expiry of a signed request's key, after the replicas' clocks were ahead."""

import asyncio
import time
from dataclasses import replace

import anyio
import httpx
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

import byzantine
from counterfeit import POLICY, Log, signed
from test_transport import Stage, anyio_backend, is_page

__all__ = ["anyio_backend"]

pytestmark = pytest.mark.anyio

LIFETIME = 300

# In seconds, in the year 2096.
AHEAD = 4_000_000_000


def note(*times, policy=POLICY, epoch=0):
    return signed(byzantine.Checkpoint(policy.origin, 1, bytes(32)), policy, epoch, times)


def gateway(text, status=200, delay=0.0, pages=None):
    """It has this checkpoint, and refuses every call."""

    async def serve(log, request):
        if not is_page(request):
            return httpx.Response(410)
        if not request.url.path.endswith("/checkpoint"):
            return await Log.serve(log, request)
        if pages is not None:
            pages.append(request)
        await anyio.sleep(delay)
        return httpx.Response(status, text=text)

    return serve


SILENT = gateway("", delay=1e6)


def stage_of(*gateways):
    # Without a path, the epochs are not stored beside the policy's file.
    return Stage(
        *gateways, policy=replace(POLICY, path=None), identity=Ed25519PrivateKey.generate()
    )


async def start(stage, **options):
    """The time in seconds from which a call's key expires."""
    with pytest.raises(byzantine.RequestRefused) as refusal:
        await stage.client.post("/", **options)
    return int(refusal.value.key.split("-")[1]) / 1000 - LIFETIME


async def assert_local(stage):
    before = time.time()
    assert before - 1 <= await start(stage) <= time.time() + 1


async def test_a_key_expires_from_the_agreed_time_which_is_read_every_ten_seconds():
    pages = []
    stage = stage_of(*[gateway(note(*[AHEAD] * 3), delay=0.1, pages=pages)] * 4)
    assert await asyncio.gather(start(stage), start(stage)) == [AHEAD, AHEAD]
    assert (await start(stage), len(pages)) == (AHEAD, 4)
    await anyio.sleep(11)
    assert (await start(stage), len(pages)) == (AHEAD, 8)


async def test_an_old_checkpoint_an_error_and_silence_do_not_hide_the_time():
    late = gateway(note(*[AHEAD] * 3), delay=1)
    assert (
        await start(stage_of(gateway(note(1, 1, 1)), gateway("busy", 503), SILENT, late)) == AHEAD
    )


async def test_the_time_of_a_later_epoch_counts_once_that_is_proved():
    log = Log()
    log.rotate_keys()
    gateways = [gateway(note(*[AHEAD] * 3, policy=log.policy, epoch=1))] * 4
    await assert_local(stage_of(*gateways))
    stage = stage_of(*gateways)
    stage.log = log
    assert await start(stage) == AHEAD


async def test_fewer_than_a_quorum_cannot_prolong_a_key():
    lines = note(*[AHEAD] * 3).splitlines(keepends=True)
    repeated, altered = [*lines[:-1], lines[-2]], [lines[0], "2\n", *lines[2:]]
    for text in (note(AHEAD, AHEAD, 1), "".join(repeated), "".join(altered)):
        await assert_local(stage_of(*[gateway(text)] * 4))


async def test_without_a_checkpoint_the_local_clock_counts_after_two_seconds():
    stage = stage_of(gateway("", 404), gateway("text"), SILENT, SILENT)
    began = anyio.current_time()
    await assert_local(stage)
    assert anyio.current_time() - began < 3


async def test_a_callers_key_needs_no_checkpoint():
    pages = []
    stage = stage_of(*[gateway("", pages=pages)] * 4)
    headers = {"idempotency-key": "until-1000000300000-a"}
    assert (await start(stage, headers=headers), pages) == (1_000_000_000, [])
