"""Gateways that do their worst, in memory, on a clock that jumps whenever all wait."""

import asyncio
import gzip
import random
import selectors
from contextlib import suppress
from dataclasses import replace

import anyio
import httpx
import pytest

import byzantine
from byzantine._call import Call
from counterfeit import CONTENT, POLICY, Log

pytestmark = pytest.mark.anyio

SERVERS = [f"http://r{replica}" for replica in range(4)]


class JumpingSelector(selectors.DefaultSelector):
    now = 0.0

    def select(self, timeout=None):
        assert timeout is not None, "this would hang for ever"
        self.now += timeout
        return super().select(0)


def jumping_loop():
    selector = JumpingSelector()
    loop = asyncio.SelectorEventLoop(selector)
    loop.time = lambda: selector.now
    return loop


@pytest.fixture
def anyio_backend():
    return "asyncio", {"loop_factory": jumping_loop}


class Stage:
    """Four gateways of one log. Those in `faults` answer as that function does."""

    def __init__(self, *faults, linked=False, policy=POLICY, **options):
        self.log, self.faults, self.asked = Log(linked=linked), dict(enumerate(faults)), []
        self.transport = byzantine.AsyncTransport(
            SERVERS, policy, wire=httpx.MockTransport(self.serve), **options
        )
        self.client = httpx.AsyncClient(transport=self.transport, base_url=SERVERS[0])

    async def serve(self, request):
        if not is_page(request):
            self.asked.append(request)
        return await self.faults.get(int(request.url.host[1]), Log.serve)(self.log, request)

    async def call(self, times=1):
        for _ in range(times):
            response = await self.client.post("/pay?now", content=b"1", headers={"x-tenant": "a"})
            assert (response.status_code, response.content) == (200, CONTENT)
            assert dict(response.headers) == {"x-certified": "yes"}

    def hosts(self):
        return [request.url.host for request in self.asked]


def is_page(request):
    return request.url.path.startswith("/.well-known/")


def says(status, **parts):
    async def fault(log, request):
        return httpx.Response(status, **parts)

    return fault


def certifies(kind, status):
    return lambda log, request: log.serve(request, kind, status)


def on_pages(fault):
    return lambda log, request: (fault if is_page(request) else Log.serve)(log, request)


def delivers(body, coding):
    async def fault(log, request):
        headers = dict((await log.serve(request)).headers) | {"content-encoding": coding}
        return httpx.Response(200, headers=headers, stream=httpx.ByteStream(body))

    return fault


def endless(chunk, pause):
    async def chunks():
        while True:
            yield chunk
            await anyio.sleep(pause)

    return lambda log, request: says(200, content=chunks())(log, request)


async def down(log, request):
    raise httpx.ConnectError("refused")


async def silent(log, request):
    await anyio.sleep_forever()


async def drops_the_tenant(log, request):
    request.headers.pop("x-tenant", None)
    return await log.serve(request)


async def replays(log, request):
    request.headers["idempotency-key"] = "earlier"
    return await log.serve(request)


FAULTS = {
    "down": (down, None),
    "silent": (silent, None),
    "drips": (endless(b"x", 1), None),
    "floods": (endless(bytes(1 << 20), 0), None),
    "puts off": (says(503, headers={"retry-after": "86400"}), None),
    "blames the request": (says(400), None),
    "says that the key has ended": (says(410), None),
    "withholds pages": (on_pages(silent), None),
    "denies pages": (on_pages(says(404)), None),
    "invents": (says(200, text="trust me"), "E_NO_PROOF"),
    "redirects": (says(307, headers={"location": "http://elsewhere"}), "E_NO_PROOF"),
    "garbles": (says(200, headers={b"byzantine-proof": b"\xff"}), "E_PROOF_FORMAT"),
    "replays": (replays, "E_KEY"),
    "drops a field": (drops_the_tenant, "E_REQUEST"),
}


@pytest.mark.parametrize("linked", [False, True])
@pytest.mark.parametrize("name", FAULTS)
async def test_one_gateway_can_neither_fail_a_call_nor_get_another_blamed(name, linked):
    fault, code = FAULTS[name]
    stage = Stage(fault, linked=linked)
    with anyio.fail_after(6):
        await stage.call(times=8)
    lies = [(lie.server, lie.error.code) for lie in stage.transport.lies]
    assert "r0" in stage.hosts()
    assert lies == ([("http://r0", code)] if code else [])


@pytest.mark.parametrize("linked", [False, True])
async def test_a_long_body_is_read_only_if_a_proof_certifies_it(linked, monkeypatch):
    body = bytes(10 << 20)
    with pytest.raises(byzantine.NoAnswer, match="exceeds"):
        await Stage(*[delivers(body, "identity")] * 4).call()
    monkeypatch.setattr("counterfeit.CONTENT", body)
    response = await Stage(linked=linked).client.get("/")
    assert len(response.content) == len(body)


async def test_calls_start_anywhere_and_rotate():
    stages = [Stage() for _ in range(16)]
    for stage in stages:
        await stage.call(times=4)
        assert sorted(stage.hosts()) == ["r0", "r1", "r2", "r3"]
    assert len({stage.hosts()[0] for stage in stages}) > 1


async def test_an_outage_is_forgotten_and_a_lie_is_not():
    stage = Stage(down, replays)
    await stage.call(times=8)
    await anyio.sleep(60)
    await stage.call(times=8)
    assert (stage.hosts().count("r0"), stage.hosts().count("r1")) == (2, 1)


async def test_a_slow_answer_counts_though_others_were_asked_since():
    async def slow(log, request):
        await anyio.sleep(12)
        return await log.serve(request)

    await Stage(silent, silent, silent, slow).call()


async def test_all_are_asked_again_under_one_key_until_the_deadline():
    stage = Stage(down, down, says(503), silent)
    with pytest.raises(byzantine.NoAnswer) as raised:
        await stage.call()
    assert anyio.current_time() == pytest.approx(30)
    assert {request.headers["idempotency-key"] for request in stage.asked} == {raised.value.key}
    assert sorted(raised.value.failures) == SERVERS
    assert 10 < stage.hosts().count("r0") < 40


async def test_no_timeout_is_no_way_to_hang():
    stage = Stage(silent)
    stage.client.timeout = None
    await stage.call(times=4)


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        (says(413, text="too long\x1b"), r"413 without a proof: 'too long\\x1b'"),
        (says(410), "410 without a proof"),
        (drops_the_tenant, "`x-tenant` was sent, but did not reach the app"),
        (delivers(gzip.compress(bytes(1 << 20)), "gzip"), "longer than certified"),
        (delivers(b"no gzip", "gzip"), "not valid gzip"),
    ],
)
async def test_when_all_refuse_the_call_ends_soon_and_blames_nobody(fault, reason):
    stage = Stage(*[fault] * 4)
    with anyio.fail_after(1), pytest.raises(byzantine.NoAnswer, match=reason):
        await stage.call()
    assert not stage.transport.lies


@pytest.mark.parametrize("status", [400, 403, 413, 421, 431, 501])
@pytest.mark.parametrize("other", [down, says(414), says(503)])
async def test_a_refusal_is_reported_soon_whatever_one_gateway_does(status: int, other) -> None:
    stage = Stage(other, *[says(status)] * 3)
    with (
        anyio.fail_after(1),
        pytest.raises(byzantine.RequestRefused, match="not verified") as raised,
    ):
        await stage.call()
    assert raised.value.status == status


@pytest.mark.parametrize(("length", "status"), [(50_001, 413), (50_000, None)])
async def test_a_broken_upload_is_explained_by_the_limit(length: int, status: int | None) -> None:
    async def closes(log: Log, request: httpx.Request) -> httpx.Response:
        if is_page(request):
            return httpx.Response(200, json={"maxBodyBytes": 50_000})
        raise httpx.ReadError("reset")

    with pytest.raises(byzantine.NoAnswer) as raised:
        await Stage(*[closes] * 4).client.post("/", content=bytes(length))
    assert getattr(raised.value, "status", None) == status


async def test_one_refusal_is_not_the_refusal_of_the_service() -> None:
    with pytest.raises(byzantine.NoAnswer) as raised:
        await Stage(says(413), down, down, down).call()
    assert not isinstance(raised.value, byzantine.RequestRefused)


@pytest.mark.parametrize("status", [303, 307])
@pytest.mark.parametrize("origin", ["", "http://r0", "http://r2", "http://wallet.bank"])
async def test_a_redirect_keeps_credentials_and_gets_its_own_key(status: int, origin: str) -> None:
    async def redirects(log: Log, request: httpx.Request) -> httpx.Response:
        if request.url.path != "/old":
            return await log.serve(request)
        return await log.serve(request, "app", status, [("location", f"{origin}/new")])

    stage = Stage(*[redirects] * 4)
    headers = {"authorization": "Bearer x", "idempotency-key": "once"}
    request = stage.client.build_request("POST", "/old", headers=headers)
    for _ in range(2):
        assert (await stage.client.send(request, follow_redirects=True)).status_code == 200
    keys = [asked.headers["idempotency-key"] for asked in stage.asked]
    assert keys[:2] == keys[2:] and keys[0] == '"once"' != keys[1]
    assert [asked.headers["authorization"] for asked in stage.asked] == ["Bearer x"] * 4
    assert stage.asked[0].headers["x-forwarded-host"] == "r0"


async def test_a_certified_408_is_the_answer():
    stage = Stage(*[certifies("late", 408)] * 4)
    response = await stage.client.post("/", headers={"idempotency-key": "until-1795000000000-a"})
    assert (response.status_code, len(stage.asked)) == (408, 1)


async def test_a_taken_key_is_an_error_unless_the_caller_chose_it():
    stage = Stage(*[certifies("reused", 422)] * 4)
    with pytest.raises(byzantine.KeyTaken):
        await stage.call()
    response = await stage.client.get("/", headers={"idempotency-key": r'"my \"own\""'})
    assert (response.status_code, byzantine.receipt(response).request.key) == (422, 'my "own"')


async def test_a_safe_request_whose_key_was_taken_gets_a_new_one():
    stage = Stage(certifies("reused", 422))
    for _ in range(4):
        assert (await stage.client.get("/")).status_code == 200
    assert len({request.headers["idempotency-key"] for request in stage.asked}) == 5


async def test_another_host_is_not_answered_for():
    with pytest.raises(httpx.UnsupportedProtocol):
        await Stage().client.get("http://elsewhere/")


async def test_one_bad_path_is_no_fork():
    stage = Stage(on_pages(says(200, content=b"\xff\n")))
    await stage.call(times=20)
    stage.faults |= dict.fromkeys([1, 2, 3], on_pages(down))
    with pytest.raises(byzantine.NoAnswer):
        await stage.call()


@pytest.mark.parametrize("size", [0, 2, 9], ids=["shorter", "as long", "longer"])
async def test_another_log_is_a_fork(size):
    stage = Stage()
    await stage.call(times=3)
    seen, stage.log = stage.transport.checkpoint, Log([bytes(32)] * size)
    with pytest.raises(byzantine.Forked, match="E_ROLLBACK"):
        await stage.call()
    assert stage.transport.checkpoint == seen


def on_paths(*statuses):
    return {index: on_pages(says(status)) for index, status in enumerate(statuses)}


async def test_one_gateway_that_has_not_pruned_the_path_is_enough():
    stage = Stage(*on_paths(410, 410, 410).values())
    await stage.call(times=5)
    assert stage.transport.checkpoint.size == 5


@pytest.mark.parametrize(
    ("statuses", "error"),
    [
        ((410, 410, 410, 410), byzantine.CheckpointExpired),
        ((404, 404, 410, 410), byzantine.CheckpointExpired),
        ((404, 404, 404, 410), byzantine.Forked),
        ((503, 503, 404, 410), byzantine.NoAnswer),
    ],
)
async def test_a_pruned_path_is_no_fork_and_keeps_the_checkpoint(statuses, error):
    is_expiry = error is byzantine.CheckpointExpired
    stage = Stage(discard_expired=None if is_expiry else lambda _: True)
    await stage.call()
    seen, stage.faults = stage.transport.checkpoint, on_paths(*statuses)
    with pytest.raises(error, match="E_CHECKPOINT_EXPIRED" if is_expiry else None):
        await stage.call()
    assert stage.transport.checkpoint == seen


async def test_an_expired_checkpoint_is_discarded_if_the_caller_says_so():
    asked, answers = [], iter([False, True])
    stage = Stage(discard_expired=lambda seen: asked.append(seen.size) or next(answers))
    await stage.call(times=3)
    stage.faults = on_paths(410, 410, 410, 410)
    with pytest.raises(byzantine.CheckpointExpired):
        await stage.call()
    await stage.call()
    # A response that is older than the checkpoint does not make that one expire.
    stage.log = Log()
    with pytest.raises(byzantine.NoAnswer, match="too old"):
        await stage.call()
    assert (asked, stage.transport.checkpoint.size) == ([3, 3], 5)


def counting_pages(stage: Stage, serve=Log.serve) -> list[str]:
    pages = []

    async def counted(log: Log, request: httpx.Request) -> httpx.Response:
        if is_page(request):
            pages.append(request.url.path.split("/", 3)[3])
        return await serve(log, request)

    stage.faults = dict.fromkeys(range(4), counted)
    return pages


async def test_the_path_in_a_response_needs_no_request_even_across_epochs():
    stage = Stage(policy=replace(POLICY, path=None))
    stage.log.offers, pages = True, counting_pages(stage)
    await stage.call(times=12)
    stage.log.rotate_keys()
    await stage.client.get("/", headers={"Byzantine-Seen": "1"})
    assert (pages, stage.transport.checkpoint.size) == (["epoch/0"], 14)


async def test_an_edited_path_in_a_response_is_fetched_instead():
    stage, dice = Stage(), random.Random(1)

    async def edits(log: Log, request: httpx.Request) -> httpx.Response:
        response = await log.serve(request)
        if path := response.headers.get("byzantine-consistency"):
            at, put = dice.randrange(len(path)), dice.choice(["", "AA", " ,", "==", "~", path])
            response.headers["byzantine-consistency"] = path[:at] + put + path[at + 1 :]
        return response

    stage.log.offers, pages = True, counting_pages(stage, edits)
    await stage.call(times=60)
    assert (len(pages), stage.transport.lies) == (59, [])


async def test_only_a_few_calls_at_once_ask_for_the_path():
    stage = Stage()
    await stage.call()

    async def slow(log: Log, request: httpx.Request) -> httpx.Response:
        await anyio.sleep(1)
        return await log.serve(request)

    async def call_after(seconds: float) -> None:
        await anyio.sleep(seconds)
        await stage.call()

    counting_pages(stage, slow)
    await asyncio.gather(*(call_after(turn / 100) for turn in range(10)), call_after(20))
    asked = ["byzantine-seen" in request.headers for request in stage.asked[1:]]
    assert asked == [True] * 8 + [False, False, True]


@pytest.mark.parametrize("offers", [False, True])
async def test_of_two_continuations_at_once_only_one_is_accepted(offers):
    stage = Stage()
    await stage.call()
    two, three = Log(stage.log.hashes), Log([*stage.log.hashes, bytes(32)])
    two.offers = three.offers = offers

    async def two_faced(log, request):
        await anyio.sleep(0.1)
        return await (two if request.url.path.endswith("/2") else three).serve(request)

    async def is_accepted(path):
        with suppress(byzantine.Forked):
            return (await stage.client.get(path)).is_success
        return False

    stage.faults = dict.fromkeys(range(4), two_faced)
    assert sum(await asyncio.gather(is_accepted("/2"), is_accepted("/3"))) == 1


async def admit_at_once(stage, checkpoint, firsts):
    """The times at which calls with one checkpoint end. Each asks its own gateway first."""
    call, start = Call(httpx.Request("POST", SERVERS[0])), anyio.current_time()

    async def admit(first):
        servers = SERVERS[first:] + SERVERS[:first]
        await stage.transport._history.admit(call, checkpoint, servers, start + 30)
        return anyio.current_time() - start

    return await asyncio.gather(*map(admit, firsts), return_exceptions=True)


async def one_call_behind():
    stage, other = Stage(), Stage()
    other.log = stage.log
    await stage.call()
    await other.call()
    return stage, other.transport.checkpoint


async def test_the_responses_of_one_batch_share_a_consistency_proof():
    (stage, checkpoint), pages = await one_call_behind(), []

    async def counted(log, request):
        pages.append(request.url.path)
        await anyio.sleep(0.1)
        return await log.serve(request)

    stage.faults = dict.fromkeys(range(4), counted)
    assert await admit_at_once(stage, checkpoint, [0, 1, 2, 3] * 5) == [pytest.approx(0.1)] * 20
    assert (len(pages), stage.transport.checkpoint) == (1, checkpoint)


async def test_a_failed_comparison_admits_none_of_the_calls_that_waited_for_it():
    stage, checkpoint = await one_call_behind()
    fork = replace(checkpoint, root=bytes(32))
    for _ in range(2):
        ends = await admit_at_once(stage, fork, range(4))
        assert [type(end) for end in ends] == [byzantine.Forked] * 4


async def test_a_call_stops_waiting_for_another_that_gets_no_proof():
    (stage, checkpoint), pages = await one_call_behind(), []

    async def silent_at_first(log, request):
        pages.append(request.url.path)
        await anyio.sleep(20 if len(pages) == 1 or request.url.host != "r3" else 0)
        return await log.serve(request)

    stage.faults = dict.fromkeys(range(4), silent_at_first)
    assert await admit_at_once(stage, checkpoint, [0, 3]) == pytest.approx([3, 1])


async def test_of_the_calls_that_wait_for_a_slow_one_only_one_takes_over():
    stage, checkpoint = await one_call_behind()

    async def slow(log: Log, request: httpx.Request) -> httpx.Response:
        await anyio.sleep(1.5)
        return await log.serve(request)

    pages = counting_pages(stage, slow)
    assert max(await admit_at_once(stage, checkpoint, [0] * 20)) == pytest.approx(2.5)
    # Each of the two asks a second gateway after a second.
    assert len(pages) == 4


async def later_checkpoints(count: int) -> tuple[Stage, list[byzantine.Checkpoint], list[str]]:
    """A client at size 1, the next checkpoints, and the paths that it requests, each in 0.1 s."""
    stage, other, checkpoints = Stage(), Stage(), []
    other.log = stage.log
    await stage.call()
    for _ in range(count):
        await other.call()
        checkpoints.append(other.transport.checkpoint)

    async def slow(log: Log, request: httpx.Request) -> httpx.Response:
        await anyio.sleep(0.1)
        return await log.serve(request)

    return stage, checkpoints, counting_pages(stage, slow)


async def test_checkpoints_that_arrive_together_need_one_path_each_and_all_at_once():
    stage, (two, three, four, five), pages = await later_checkpoints(4)
    ends = await asyncio.gather(*(admit_at_once(stage, it, [0]) for it in (two, four, three, five)))
    assert ends == [[pytest.approx(0.1)]] * 4
    assert pages == [f"consistency/{sizes}" for sizes in ("1/2", "2/4", "3/4", "4/5")]
    assert stage.transport.checkpoint == five


async def test_a_call_leaves_the_queue_in_time_if_the_one_before_it_gets_no_path():
    stage, (two, three), _ = await later_checkpoints(2)

    async def withholds(log: Log, request: httpx.Request) -> httpx.Response:
        return await (silent if request.url.path.endswith("/1/2") else Log.serve)(log, request)

    counting_pages(stage, withholds)
    [first], [second] = await asyncio.gather(
        *(admit_at_once(stage, it, [0]) for it in (two, three))
    )
    assert (type(first), second) == (byzantine.NoAnswer, pytest.approx(15))


async def test_a_path_to_a_checkpoint_that_is_then_refused_admits_nothing():
    stage, checkpoints, _ = await later_checkpoints(3)
    stage.transport._history.largest = seen = replace(checkpoints[0], size=1, root=bytes(32))
    two, three, four = checkpoints
    ends = await asyncio.gather(*(admit_at_once(stage, it, [0]) for it in (three, two, four)))
    assert [type(end) for [end] in ends] == [byzantine.Forked] * 3
    assert stage.transport.checkpoint == seen


async def test_a_checkpoint_that_was_compared_with_a_discarded_one_is_not_remembered():
    earlier, seen = await one_call_behind()
    stage, old = Stage(seen=seen, discard_expired=lambda _: True), earlier.transport.checkpoint
    stage.log = earlier.log

    async def pruned_but_for_the_old(log, request):
        if not request.url.path.endswith("/1/2"):
            return httpx.Response(410)
        await anyio.sleep(5)
        return await log.serve(request)

    stage.faults = dict.fromkeys(range(4), pruned_but_for_the_old)
    await asyncio.gather(*(admit_at_once(stage, it, [0]) for it in (old, replace(old, size=9))))
    assert stage.transport.checkpoint.size == 9
    assert [type(end) for end in await admit_at_once(stage, old, [0])] == [byzantine.NoAnswer]


@pytest.mark.parametrize("lost", [{0}, {0, 1, 2}])
async def test_the_only_address_is_asked_again_while_it_leads_to_a_dead_machine(lost):
    log, keys = Log(), []

    async def balancer(request):
        keys.append(request.headers["idempotency-key"])
        if len(keys) - 1 in lost:
            await anyio.sleep_forever()
        return await log.serve(request)

    transport = byzantine.AsyncTransport(SERVERS[:1], POLICY, wire=httpx.MockTransport(balancer))
    client = httpx.AsyncClient(transport=transport, base_url=SERVERS[0], timeout=1)
    started = anyio.current_time()
    assert (await client.post("/pay", content=b"1")).content == CONTENT
    assert anyio.current_time() - started == pytest.approx(len(lost))
    assert keys == keys[:1] * (len(lost) + 1)


def only_address(serve):
    transport = byzantine.AsyncTransport(SERVERS[:1], POLICY, wire=httpx.MockTransport(serve))
    return httpx.AsyncClient(transport=transport, base_url=SERVERS[0], timeout=5)


@pytest.mark.parametrize("size", [0, 9], ids=["shorter", "longer"])
async def test_another_log_at_the_only_address_is_a_fork(size):
    log = Log()
    client = only_address(log.serve)
    for _ in range(3):
        await client.post("/pay")
    log.hashes = [bytes(32)] * size
    with pytest.raises(byzantine.Forked, match="E_ROLLBACK"):
        await client.post("/pay")


async def test_a_lagging_gateway_behind_the_only_address_is_no_fork():
    log, denials = Log(), [httpx.Response(404) for _ in range(5)]

    async def balancer(request):
        return denials.pop() if is_page(request) and denials else await log.serve(request)

    client = only_address(balancer)
    for _ in range(2):
        await client.post("/pay")
    assert not denials


@pytest.mark.parametrize(
    ("status", "error"), [(404, byzantine.Forked), (410, byzantine.CheckpointExpired)]
)
async def test_two_gateways_of_five_are_more_than_may_be_faulty(status, error):
    spare = replace(POLICY.cosigners[3], name=f"{POLICY.origin}/r4")
    stage = Stage(policy=replace(POLICY, cosigners=(*POLICY.cosigners, spare)))
    await stage.call()
    stage.faults = on_paths(status, status, 503, 503)
    with pytest.raises(error):
        await stage.call()


@pytest.mark.parametrize(("length", "tries"), [((256 << 10) - 1, 4), (256 << 10, 1)])
async def test_a_long_upload_to_the_only_address_gets_no_copy(length, tries):
    log, asked = Log(), []

    async def slow(request):
        asked.append(request)
        await anyio.sleep(20)
        return await log.serve(request)

    assert (await only_address(slow).post("/pay", content=bytes(length))).content == CONTENT
    assert len(asked) == tries


@pytest.mark.parametrize(("dies", "starts"), [(False, [0]), (True, [0, 25])])
async def test_the_only_address_gets_no_copy_while_its_response_arrives(dies, starts):
    log, asked, started = Log(), [], anyio.current_time()

    async def trickle(body):
        for part in range(5):
            await anyio.sleep(4)
            yield body[len(body) * part // 5 : len(body) * (part + 1) // 5]
        if dies:
            await anyio.sleep_forever()

    async def slow(request):
        asked.append(anyio.current_time() - started)
        response = await log.serve(request)
        if len(asked) > 1:
            return response
        body = b"".join(response.stream)
        return httpx.Response(200, headers=response.headers, content=trickle(body))

    assert (await only_address(slow).post("/pay", content=b"1")).content == CONTENT
    assert asked == pytest.approx(starts)
