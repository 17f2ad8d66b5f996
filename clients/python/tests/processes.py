"""Real programs for tests: `byz run`, and whatever stands before it. ../interop shares this."""

import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from http.client import HTTPConnection
from pathlib import Path

import byzantine

REPOSITORY = Path(__file__).resolve().parents[3]
PROGRAMS = REPOSITORY / os.environ.get("BYZANTINE_PROGRAMS", "target/debug")
FULL = os.environ.get("BYZANTINE_FULL") == "1"

WALLET = ("-f", REPOSITORY / "examples/wallet/byzantineservice.yaml")
REPLICAS = range(4)
PORT_STEP = 10

# Seconds after which something is taken not to happen, even on a busy machine.
PATIENCE = 120


@dataclass
class Process:
    guard: subprocess.Popen
    home: Path

    @property
    def pid(self):
        return int((self.home / "pid").read_text())

    def until(self, what, condition):
        deadline = time.monotonic() + PATIENCE
        while not condition():
            hopeful = self.guard.poll() is None and time.monotonic() < deadline
            assert hopeful, f"waited in vain until {what}:\n{(self.home / 'log').read_text()}"
            time.sleep(0.02)


class Service:
    def __init__(self, process, data, port, replicas=REPLICAS):
        self.process, self.data, self.port, self.replicas = process, data, port, replicas
        self.servers = [f"http://127.0.0.1:{port + PORT_STEP * replica}" for replica in replicas]
        self.wait_until_ready()
        self.policy = byzantine.Policy.read(data / "policy")

    def wait_until_ready(self):
        self.process.until("all are ready", lambda: all(map(self._is_ready, self.replicas)))

    def kill(self, replica):
        """SIGKILL to a sidecar. `byz run` starts it again, up to four times in a minute."""
        pid = self.sidecar(replica)
        os.kill(pid, signal.SIGKILL)
        self.process.until("the sidecar is gone", lambda: self.sidecar(replica) != pid)

    @contextmanager
    def without(self, replica):
        """Kills a sidecar, and holds `byz run` still so that it stays dead."""
        os.kill(self.process.pid, signal.SIGSTOP)
        try:
            self.kill(replica)
            yield
            assert self.sidecar(replica) is None
        finally:
            os.kill(self.process.pid, signal.SIGCONT)

    def sidecar(self, replica):
        configuration = bytes(self.data / f"replica-{replica}/sidecar.json")
        for pid in filter(str.isdigit, os.listdir("/proc")):
            with suppress(OSError):
                if configuration in Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0"):
                    return int(pid)
        return None

    def _is_ready(self, replica):
        connection = HTTPConnection("127.0.0.1", self.port + PORT_STEP * replica + 2, PATIENCE)
        try:
            connection.request("GET", "/readyz")
            return connection.getresponse().status == 200
        except OSError:
            return False
        finally:
            connection.close()


@contextmanager
def byz_run(*arguments, data=None, replicas=REPLICAS):
    with tempfile.TemporaryDirectory() as home:
        data, port = (data or Path(home, "data")).resolve(), free_ports(PORT_STEP * len(REPLICAS))
        with running(program("byz"), "run", "--port", port, "--data", data, *arguments) as process:
            yield Service(process, data, port, replicas)


@contextmanager
def listening(port, *command):
    """Runs a server, and gives its URL."""
    with running(*command) as process:
        process.until(f"{command[0]} listens", lambda: _accepts(port))
        yield f"http://127.0.0.1:{port}"


@contextmanager
def running(*command):
    """Runs it under `byz guard`, which ends it when its input ends: even if the test is killed."""
    with tempfile.TemporaryDirectory() as home, open(f"{home}/log", "wb") as log:
        words = [program("byz"), "guard", "--pid-file", f"{home}/pid", "--", *map(str, command)]
        streams = {"stdin": subprocess.PIPE, "stdout": log, "stderr": log}
        with subprocess.Popen(words, process_group=0, **streams) as guard:
            yield Process(guard, Path(home))


def output(*command, **options):
    words = list(map(str, command))
    done = subprocess.run(words, capture_output=True, text=True, timeout=5 * PATIENCE, **options)
    assert done.returncode == 0, f"{words[0]} failed:\n{done.stdout}{done.stderr}"
    return done.stdout


def program(name):
    path = PROGRAMS / name
    assert path.exists(), f"{path} is missing: `cargo build --workspace`, or set BYZANTINE_PROGRAMS"
    return path


def tool(name):
    path = shutil.which(name) or shutil.which(name, path="/usr/sbin:/usr/local/go/bin")
    assert path, f"{name} is not installed: see clients/interop/README.md"
    return path


def free_ports(count=1):
    """The first of consecutive free ports, below those that outgoing connections get."""
    # Above 10080, to which Node's fetch refuses to connect.
    for first in random.sample(range(10_100, 20_000 - count), 100):
        with suppress(OSError), ExitStack() as held:
            for port in range(first, first + count):
                held.enter_context(socket.socket()).bind(("127.0.0.1", port))
            return first
    raise AssertionError(f"found no {count} free ports in a row")


def _accepts(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0
