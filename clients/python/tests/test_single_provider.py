"""A service with one replica is verified like any other."""

import httpx

import byzantine
from processes import PATIENCE, WALLET, byz_run


def test_its_only_signature_is_verified_also_across_a_kill():
    with byz_run(*WALLET, "--faults", "0", replicas=range(1)) as service:
        transport = byzantine.Transport(service.servers, service.policy, deadline=PATIENCE)
        with httpx.Client(transport=transport, base_url=service.servers[0]) as client:
            opened = client.post("/accounts", json={"owner": "ada", "opening": 100})
            service.kill(0)
            total = client.get("/total")
    assert byzantine.receipt(opened).verified.signers == (0,)
    assert total.json() == {"total": 100}
