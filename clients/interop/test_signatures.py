"""Signed requests reach the app with their client's key, whichever program signs them."""

import base64
import hashlib
import json
import subprocess
import sys
import time
import uuid

import httpx
import pytest
import requests
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from http_message_signatures import HTTPMessageSigner, HTTPSignatureKeyResolver, algorithms

import byzantine
from processes import PATIENCE, REPOSITORY, byz_run, free_ports, listening, output, program, tool

APPS = REPOSITORY / "testing/acceptance/apps"
REQUIRED = ("@method", "@path", "@query", "idempotency-key")

# Longer than what a gateway holds in memory.
STREAMED = bytes(range(256)) * (9 << 12)


@pytest.fixture(scope="module")
def service():
    with byz_run("-f", APPS / "callers.yaml", "--", sys.executable, APPS / "callers.py") as running:
        yield running


class Identity(HTTPSignatureKeyResolver):
    def __init__(self, path):
        self.path = path
        self.secret = load_pem_private_key(path.read_bytes(), None)
        self.client = base64.b64encode(self.secret.public_key().public_bytes_raw()).decode()

    def resolve_private_key(self, key_id):
        return self.secret


@pytest.fixture
def ada(tmp_path):
    printed = output(program("byz"), "keygen", "--client", tmp_path / "ada.pem")
    identity = Identity(tmp_path / "ada.pem")
    assert printed == f"{identity.client}\n"
    assert identity.path.stat().st_mode & 0o777 == 0o600
    return identity


def expiring_key():
    return f"until-{int(time.time()) + 300}000-{uuid.uuid4()}"


def signed_by_library(service, ada, target, covered=(*REQUIRED, "content-type")):
    body = b'{"amount":5}'
    headers = {
        "Content-Type": "application/json",
        "Idempotency-Key": f'"{expiring_key()}"',
        "X-Uncovered": "1",
    }
    request = requests.Request("POST", service.servers[0] + target, headers, data=body).prepare()
    HTTPMessageSigner(signature_algorithm=algorithms.ED25519, key_resolver=ada).sign(
        request,
        key_id=ada.client,
        label="byzantine",
        tag=service.policy.origin,
        covered_component_ids=covered,
        body=body,
    )
    with requests.Session() as session:
        return session.send(request, timeout=PATIENCE)


@pytest.mark.parametrize("target", ["/pay", "/pay?to=b%20b&x"])
def test_the_package_http_message_signatures(service, ada, target):
    call = signed_by_library(service, ada, target).json()
    assert (call["client"], call["request"]) == (ada.client, f"POST {target}")
    assert "x-uncovered" not in call["headers"]
    print(f"\nPyPI http-message-signatures: the app saw {call['client']}", end="")


@pytest.mark.parametrize(
    ("covered", "cause"),
    [
        (REQUIRED, "must cover `content-type`"),
        (("@method", "@target-uri", "content-type"), "must cover `@path`"),
        ((*REQUIRED, "content-type", "@authority"), "covers `@authority`"),
    ],
)
def test_another_choice_of_components_gets_401_with_the_cause(service, ada, covered, cause):
    response = signed_by_library(service, ada, "/pay", covered)
    assert response.status_code == 401
    assert cause in response.json()["detail"]


def test_an_unordered_path_gets_no_client(service, ada):
    assert signed_by_library(service, ada, "/unordered").json()["client"] is None


def python_client(service, **options):
    transport = byzantine.Transport(service.servers, service.policy, deadline=PATIENCE, **options)
    return httpx.Client(transport=transport, base_url=service.servers[0], timeout=PATIENCE)


def test_the_python_client(service, ada):
    headers = {"x-a": "Zürich".encode(), "x-dropped": "1", "byzantine-client": "eve"}
    with python_client(service, identity=ada.secret) as client:
        call = client.post("/pay?", json={"amount": 5}, headers=headers).json()
        assert call["client"] == ada.client
        assert {"x-a", "x-dropped"} & set(call["headers"]) == {"x-a"}
        options = {"headers": {"idempotency-key": expiring_key()}, "follow_redirects": True}
        first, again = (client.post("/moved", **options) for _ in range(2))
        assert (first.json()["client"], first.json()["request"]) == (ada.client, "GET /target")
        assert byzantine.receipt(first).verified.leaf == byzantine.receipt(again).verified.leaf
        with pytest.raises(ValueError, match="until-"):
            client.post("/pay", headers={"idempotency-key": "order-17"})
        # `Connection` makes a gateway drop the field, which the signature needs.
        with pytest.raises(byzantine.RequestRefused) as refusal:
            client.post("/pay", headers={"connection": "content-digest"})
        assert refusal.value.status == 401
    with python_client(service) as anonymous:
        assert anonymous.post("/pay", headers=headers).json()["client"] is None
    with pytest.raises(TypeError, match="Ed25519PrivateKey"):
        python_client(service, identity=ada.path.read_bytes())


def byz(service, command, *arguments):
    return [program("byz"), command, "--policy", service.data / "policy", *arguments]


def test_byz_call_with_a_key_from_openssl_and_byz_verify(service, tmp_path):
    output(tool("openssl"), "genpkey", "-algorithm", "ed25519", "-out", tmp_path / "bob.pem")
    bob, saved = Identity(tmp_path / "bob.pem"), tmp_path / "response"
    request = ["--json", "5", "--key", expiring_key()]
    leaves = set()
    for gateway in service.servers[:2]:
        call = byz(service, "call", f"{gateway}/pay", *request, "--identity", bob.path)
        leaves.add(json.loads(output(*call, "--output", "json"))["sequence"])
    assert len(leaves) == 1
    output(*call, "-i", "-o", saved)
    assert f'"client": "{bob.client}"' in saved.read_text()
    verify = byz(service, "verify", saved, "--url", f"{gateway}/pay", *request)
    output(*verify, "--client", bob.client)
    anonymous = subprocess.run(verify, capture_output=True, text=True)
    assert "E_KEY" in anonymous.stdout + anonymous.stderr


def test_byz_proxy_signs_for_ordinary_clients_and_not_for_other_sites(service, ada):
    port = free_ports()
    options = ["--identity", ada.path, "--listen", f"127.0.0.1:{port}", "--timeout", "2m"]
    with listening(port, *byz(service, "proxy", *options, *service.servers)) as url:
        sdk = {"x-stainless-retry-count": "0", "byzantine-client": "eve"}
        call = requests.put(f"{url}/file", STREAMED, headers=sdk, timeout=PATIENCE).json()
        assert (call["client"], call["body"]) == (ada.client, hashlib.sha256(STREAMED).hexdigest())
        for headers, status in [
            ({}, 200),
            ({"sec-fetch-site": "cross-site"}, 403),
            ({"idempotency-key": "order-17"}, 400),
        ]:
            assert requests.get(url, headers=headers, timeout=PATIENCE).status_code == status
