"""What surrounds the worker in a test: the replicated shop, a provider and a meddling gateway."""

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from urllib.parse import urlsplit

import worker
from json_server import Document, Request, Response
from mock_provider import MockProvider

import byzantine
from processes import PATIENCE, REPOSITORY, Process, Service, byz_run, output, program, running

EXAMPLE = Path(__file__).resolve().parents[1]
LIAR = 2
PAGE_SIZE = 3


class WatchedProvider(MockProvider):
    """Notes each attempt, and lets a test decide what becomes of it."""

    def __init__(self) -> None:
        super().__init__()
        self.attempts: list[str] = []
        self.meddle: Callable[[str, Callable[[], Response]], Response] = lambda _, charge: charge()

    def respond(self, request: Request) -> Response:
        order = request.document()["order"]
        self.attempts.append(order)
        return self.meddle(order, lambda: MockProvider.respond(self, request))

    def charged(self) -> list[str]:
        return [charge["order"] for charge in self.charges]


class Relay(ThreadingHTTPServer):
    """A gateway in front of a correct one. It swallows results, and can repeat an old list."""

    def __init__(self, gateway: str) -> None:
        super().__init__(("127.0.0.1", 0), Relaying)
        self.gateway = urlsplit(gateway).netloc
        self.last_list: tuple[int, list[tuple[str, str]], bytes] | None = None
        self.is_stale = False
        self.swallowed: list[str] = []


class Relaying(BaseHTTPRequestHandler):
    server: Relay

    def do_POST(self) -> None:
        self.server.swallowed.append(self.path)

    def do_GET(self) -> None:
        is_list = self.path.startswith("/charges/")
        if is_list and not self.server.is_stale:
            self.server.last_list = self.forward()
        status, headers, body = self.server.last_list if is_list else self.forward()
        with suppress(ConnectionError):
            self.send_response_only(status)
            for name, value in headers:
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

    def forward(self) -> tuple[int, list[tuple[str, str]], bytes]:
        connection = HTTPConnection(self.server.gateway, timeout=PATIENCE)
        try:
            connection.request("GET", self.path, headers=dict(self.headers))
            response = connection.getresponse()
            return response.status, response.getheaders(), response.read()
        finally:
            connection.close()


@contextmanager
def serving(server: ThreadingHTTPServer) -> Iterator[str]:
    with server:
        Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()


class Stage:
    """One shop with a lying gateway. Its keys and data outlast each run."""

    service: Service
    customer: byzantine.Client

    def __init__(self, home: Path, provider: WatchedProvider, provider_url: str) -> None:
        self.home, self.provider, self.provider_url = home, provider, provider_url
        self.public_keys = {
            name: output(program("byz"), "keygen", "--client", home / f"{name}.pem").strip()
            for name in ("worker", "customer")
        }

    @contextmanager
    def shop(self) -> Iterator[None]:
        options = ["--name", "shop", "--client-signatures", "--state", "directory", "--crash-safe"]
        options += ["--project", EXAMPLE, "--fault", f"{LIAR}=lying-gateway"]
        app = [sys.executable, "-B", "shop.py", "--port", "{port}", "--page-size", PAGE_SIZE]
        app += ["--database", "{data}/shop.db", "--worker", self.public_keys["worker"]]
        with (
            byz_run(*options, "--", *app, data=self.home / "data") as self.service,
            self.client("customer") as self.customer,
        ):
            yield

    def client(self, name: str | None) -> byzantine.Client:
        key = worker.identity(str(self.home / f"{name}.pem")) if name else None
        service = self.service
        return byzantine.Client(service.servers, service.policy, identity=key, deadline=PATIENCE)

    def order(self, item: str = "tea") -> str:
        response = self.customer.post("/orders", json={"item": item})
        assert response.status_code == 201, response.text
        return response.json()["id"]

    def look_up(self, order: str) -> Document:
        return self.customer.get(f"/orders/{order}").json()

    def state(self, order: str) -> str:
        return self.look_up(order)["state"]

    def kill_app(self, replica: int) -> None:
        """Returns when its successor has been started."""
        file = self._app_pid_file(replica)
        pid = file.read_text()

        def is_replaced() -> bool:
            with suppress(FileNotFoundError):
                return file.read_text() not in ("", pid)
            return False

        os.kill(int(pid), signal.SIGKILL)
        self.service.process.until("the app is started again", is_replaced)

    def kill_all_replicas(self) -> None:
        """Also kills `byz run`, which is held still meanwhile so that it restarts nothing."""
        service = self.service
        service.wait_until_ready()
        os.kill(service.process.pid, signal.SIGSTOP)
        try:
            for replica in service.replicas:
                service.kill(replica)
                with suppress(ProcessLookupError):
                    os.kill(int(self._app_pid_file(replica).read_text()), signal.SIGKILL)
        finally:
            kill(service.process)

    @contextmanager
    def worker(self, *options: object) -> Iterator[Process]:
        """An option replaces the default of the same name."""
        with running(*self._worker_command("--interval", 0.1, *options)) as process:
            yield process

    def one_pass(self, *options: object) -> subprocess.CompletedProcess[str]:
        command = self._worker_command("--once", *options)
        return subprocess.run(command, capture_output=True, text=True, timeout=2 * PATIENCE)

    def _app_pid_file(self, replica: int) -> Path:
        return self.service.data / f"replica-{replica}/app.pid"

    def _worker_command(self, *options: object) -> list[str]:
        # Without cached bytecode, each start spends most of its time compiling httpx.
        words = ["env", "PYTHONDONTWRITEBYTECODE=", f"PYTHONPYCACHEPREFIX={self.home}/bytecode"]
        words += [f"PYTHONPATH={REPOSITORY}/clients/python/src", "no_proxy=127.0.0.1"]
        words += [sys.executable, EXAMPLE / "worker.py", "--gateway", *self.service.servers]
        words += ["--policy", self.service.data / "policy", "--identity", self.home / "worker.pem"]
        words += ["--provider", self.provider_url, "--deadline", PATIENCE, "--timeout", PATIENCE]
        return [*map(str, words), *map(str, options)]


def kill(process: Process) -> None:
    """Returns when the process is gone."""
    os.kill(process.pid, signal.SIGKILL)
    process.guard.wait(PATIENCE)
