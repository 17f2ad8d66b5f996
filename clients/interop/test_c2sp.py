"""Three C2SP libraries by others accept a running service's proofs, and refuse altered ones."""

import json
from base64 import b64decode, b64encode
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest

import byzantine
from processes import FULL, output

LIBRARIES = ["sigsum", "torchwood", "transparency-dev"]
PROOFS = 200 if FULL else 8

# Lines of a proof with three cosignatures.
EXTRA, INDEX, SIBLING, SIZE, ROOT, LOG, COSIGNATURE = 1, 2, 3, -7, -6, -4, -1


def flip(byte):
    def alter(word):
        data = bytearray(b64decode(word))
        data[byte] ^= 1
        return b64encode(data).decode()

    return alter


def neighbour(word):
    return str(int(word) ^ 1)


CASES = {
    "nothing": (EXTRA, str, "accepted"),
    "size": (SIZE, neighbour, "checkpoint"),
    "root": (ROOT, flip(0), "checkpoint"),
    "log's signature": (LOG, flip(40), "checkpoint"),
    "cosigner's key id": (COSIGNATURE, flip(0), "cosignatures"),
    "cosignature's time": (COSIGNATURE, flip(11), "cosignatures"),
    "cosignature": (COSIGNATURE, flip(50), "cosignatures"),
    "leaf": (EXTRA, flip(40), "inclusion"),
    "index": (INDEX, neighbour, "inclusion"),
    "path": (SIBLING, flip(0), "inclusion"),
}


@pytest.fixture(scope="module")
def proofs(site):
    """Of requests sent at once, so that leaves have all kinds of places in their trees."""
    transport = byzantine.Transport(site.servers, site.policy)
    with httpx.Client(transport=transport) as client, ThreadPoolExecutor(8) as threads:
        responses = threads.map(client.post, [site.servers[0]] * PROOFS)
        return [byzantine.receipt(response).verified.proof for response in responses]


@pytest.mark.parametrize("what", CASES)
def test_all_judge_alike(what, proofs, site, go_programs):
    line, alter, verdict = CASES[what]
    for proof in proofs:
        said = output(go_programs / "c2sp", site.data / "policy", input=altered(proof, line, alter))
        assert json.loads(said) == dict.fromkeys(LIBRARIES, verdict)
    print(f"\n{len(proofs)} proofs, {what} altered: {said.strip()}", end="")


def altered(proof, line, alter):
    lines = [text.split(" ") for text in proof.splitlines()]
    lines[line][-1] = alter(lines[line][-1])
    return "".join(" ".join(words) + "\n" for words in lines)
