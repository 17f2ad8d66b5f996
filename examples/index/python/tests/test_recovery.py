"""A provider loses its quorum. The index, the auditor and the agent run as their users run them."""

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys

import calls

import byzantine
from processes import PATIENCE, REPOSITORY, Service, byz_run, output, program, running

EXAMPLE = REPOSITORY / "examples/index"
FACTOR = ("--project", EXAMPLE / "factor", "--", sys.executable, "-B", "factor.py")
PROVIDER = ("--name", "factor", "--state", "none", "--public-ledger", *FACTOR)


class Users:
    def __init__(self, home, index):
        self.home, self.index = home, index
        pin = f'[a]\npolicy = "{index.data}/policy"\ngateways = {json.dumps(index.servers)}\n'
        (home / "indexes.toml").write_text(pin)

    def run(self, script, *arguments):
        words = [sys.executable, "-B", EXAMPLE / "python" / script, "--app", "factor"]
        words += ["--indexes", self.home / "indexes.toml", "--deadline", PATIENCE, *arguments]
        environment = os.environ | {"PYTHONPATH": str(REPOSITORY / "clients/python/src")}
        return subprocess.run(map(str, words), env=environment, capture_output=True, text=True)

    def audit(self, provider, *options):
        gateways = [word for url in provider.servers for word in ("--gateway", url)]
        own = ["--identity", self.home / "auditor.pem", "--byz", program("byz"), *gateways]
        return self.run("auditor.py", *own, "--membership", self.home / "first", *options, *FACTOR)

    def ask(self):
        check = f"{sys.executable} {EXAMPLE}/factor/check.py"
        return self.run("agent.py", "--attempts", 1, "--check", check, "/91")

    def accept(self, signer, digest):
        provider = hashlib.sha256((self.home / "first").read_bytes()).hexdigest()
        key, index = calls.read_identity(self.home / f"{signer}.pem"), self.index
        with byzantine.Client(index.servers, index.policy, identity=key, deadline=PATIENCE) as it:
            return it.put(f"/providers/{provider}/recoveries", json={"accept": [digest]})


def test_the_agent_reaches_a_recovered_provider_once_the_administrator_accepts(tmp_path):
    byz, data, keys = program("byz"), tmp_path / "provider", []
    for name in ("auditor", "administrator"):
        keys += [f"--{name}", output(byz, "keygen", "--client", tmp_path / f"{name}.pem").strip()]
    app = ("--no-project", "--", program("index"), *keys)
    manifest = ("-f", EXAMPLE / "byzantineservice.yaml", "--faults", 0)
    with byz_run(*manifest, *app, replicas=range(1)) as index:
        users = Users(tmp_path, index)
        with byz_run(*PROVIDER, data=data) as provider:
            shutil.copy(data / "membership", tmp_path / "first")
            assert "the provider is ranked" in users.audit(provider).stderr
            assert users.ask().stdout == "[7, 13]\n"
            port = provider.port
        for replica in (2, 3):
            shutil.rmtree(data / f"replica-{replica}")
        printed = output(byz, "recover", "--data", data, "--yes")
        digest = re.search("^digest (.+)", printed, re.MULTILINE)[1]

        with running(byz, "run", "--port", port, "--data", data, *PROVIDER) as process:
            provider = Service(process, data, port)
            assert "E_RECOVERED" in users.ask().stderr
            assert users.accept("auditor", digest).status_code == 403
            assert users.accept("administrator", mistyped := "0" * 64).status_code == 200
            stuck = users.audit(provider, "--accept-recovery", digest).stderr
            assert mistyped in stuck and "PUT /providers/" in stuck, stuck
            assert users.accept("administrator", digest).status_code == 200
            assert "it ranks no provider" in users.ask().stderr
            audit = users.audit(provider, "--accept-recovery", digest)
            assert audit.returncode == 0 and "the provider is ranked" in audit.stderr, audit.stderr
            assert users.ask().stdout == "[7, 13]\n"
        membership = ("--membership", index.data / "membership")
        output(byz, "audit", "--replay", index.servers[0], *membership, *app)
