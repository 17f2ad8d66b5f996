"""A service in memory that holds the vectors' keys, to sign what real replicas never would."""

import re

import httpx
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from byzantine import Checkpoint, Leaf, OwnRequest, Policy
from byzantine._proof import link_to, to_header
from byzantine._reconfiguration import _batch_digest, _policy_of
from byzantine._request import first_digest, forwarded_names, parse_key, second_digest
from byzantine._text import sha256, to_base64
from processes import REPOSITORY

POLICY = Policy.read(REPOSITORY / "crates/proof/vectors/policy.txt")
CONTENT = b"the truth " * 10


class Log:
    def __init__(self, hashes=(), linked=False):
        self.hashes, self.linked, self.proofs = list(hashes), linked, {}
        self.policy, self.ends = POLICY, []
        self.offers = False
        """Whether the path from the client's size comes with the response."""

    def rotate_keys(self) -> None:
        """Ends the epoch, and keeps the proof."""
        membership = membership_of(len(self.ends) + 1)
        text = "byzantine-configuration/v1\n" + membership
        self.ends.append(self._append(batch_leaf(text), text))
        self.policy = _policy_of(membership)

    def recover(self, certificate: str | None = None) -> str:
        """Begins the next epoch at this tree, and returns the policy's line that accepts that.

        The record has the checkpoint of the proof `certificate`, if that is given.
        """
        membership = membership_of(len(self.ends) + 1)
        line = f"recovered {self.policy.origin} {len(self.hashes)} {to_base64(root(self.hashes))}"
        text = f"byzantine-configuration/v1\n{line}\n{membership}"
        head, note = self._proof(batch_leaf(""), text).split("\n\n", 1)
        self.ends.append(head + "\n\n" + (certificate.split("\n\n", 1)[1] if certificate else note))
        self.policy = _policy_of(membership)
        return f"# accept-recovery {sha256(text).hex()}\n"

    async def serve(self, request, kind="app", status=200, fields=()):
        """What an honest gateway of this log answers."""
        match request.url.path.split("/")[3:]:
            case ["consistency", first, second] if int(second) <= len(self.hashes):
                path = consistency(int(first), self.hashes[: int(second)])
                return httpx.Response(200, text=listed(path))
            case ["consistency", _, _]:
                return httpx.Response(404)
            case ["epoch", epoch]:
                ended = int(epoch) < len(self.ends)
                return (
                    httpx.Response(200, text=self.ends[int(epoch)])
                    if ended
                    else httpx.Response(404)
                )
            case ["proof", _, name]:
                return httpx.Response(200, text=self.proofs[name])
        leaf, block = leaf_and_block(request, kind, status, fields)
        proof = self.proofs[sha256(leaf).hex()] = self._append(leaf, block)
        link, inline = ("link", link_to(Leaf.parse(leaf))), ("byzantine-proof", to_header(proof))
        headers = [*fields, ("x-certified", "yes"), link if self.linked else inline]
        if self.offers and 0 < int(seen := request.headers.get("byzantine-seen", 0)) < len(
            self.hashes
        ):
            path = consistency(int(seen), self.hashes)
            headers.append(("byzantine-consistency", " ".join(map(to_base64, path))))
        return httpx.Response(status, headers=headers, content=CONTENT)

    def read(self, request, status=200, fields=()):
        """The answer to an unordered read, which leaves the log as it is."""
        leaf, block = leaf_and_block(request, "app", status, fields)
        origin, extra = self.policy.origin, to_base64(f"{leaf}\n{block}".encode())
        leaf_hash = to_base64(sha256("\0" + leaf))
        proof = f"byzantine-read/v1\norigin {origin}\nextra {extra}\n"
        for replica in range(self.policy.quorum):
            seed = sha256(seed_of(len(self.ends), "cosigner", replica))
            statement = f"byzantine-read/v1\n{origin}\n{leaf_hash}\n".encode()
            made = Ed25519PrivateKey.from_private_bytes(seed).sign(statement)
            proof += f"signature {replica} {to_base64(made)}\n"
        headers = [*fields, ("x-certified", "yes"), ("byzantine-read-proof", to_header(proof))]
        return httpx.Response(status, headers=headers, content=CONTENT)

    def _append(self, leaf, block):
        self.hashes.append(sha256("\0" + leaf))
        return self._proof(leaf, block)

    def _proof(self, leaf, block):
        extra, size = to_base64(f"{leaf}\n{block}".encode()), len(self.hashes)
        note = signed(
            Checkpoint(self.policy.origin, size, root(self.hashes)), self.policy, len(self.ends)
        )
        path = listed(inclusion_of_last(self.hashes))
        return f"c2sp.org/tlog-proof@v1\nextra {extra}\nindex {size - 1}\n{path}\n{note}"


def membership_of(epoch: int) -> str:
    keys = [[public(epoch, use, i) for use in ("vote", "cosigner", "link")] for i in range(4)]
    head = f"byzantine-membership/v1\nservice {POLICY.service}\nepoch {epoch}\nfaults 1\nquorum 3\n"
    return head + "".join(
        f"replica {i} {' '.join(map(to_base64, own))}\n" for i, own in enumerate(keys)
    )


def batch_leaf(configuration: str) -> str:
    return (
        f"byzantine-batch/v1\nservice {POLICY.service}\nseq 1\ntime 0\n"
        f"batch {to_base64(_batch_digest(1, configuration))}\ncount 0 0\ncalls 0\nresolved -\n"
    )


def leaf_and_block(request, kind, status, fields):
    key, headers = parse_key(request.headers["idempotency-key"]), request.headers.multi_items()
    first = first_digest(
        OwnRequest(request.method, str(request.url), headers, request.content), key
    )
    names = forwarded_names(headers, ())
    covered = " ".join([to_base64(second_digest(first, headers, names)), *sorted(names)])
    lines = "".join(f"{name}: {value}\n" for name, value in [*fields, ("x-certified", "yes")])
    block = f"byzantine-fields/v1\nrequest-fields {covered}\nrequest-dropped\n{lines}"
    signer = re.search('keyid="(.+?)"', request.headers.get("signature-input", ""))
    key_hash = to_base64(sha256(f"byzantine-key/v1\n{signer[1] if signer else '-'}\n{key}\n"))
    leaf = (
        f"byzantine-response/v1\nservice {POLICY.service}\nseq 1 0\ntime 0\nkind {kind}\n"
        f"key {key_hash}\nid {key_hash}\nuntil 0\nrequest {to_base64(first)}\nstatus {status}\n"
        f"fields {to_base64(sha256(block))}\n"
        f"content {len(CONTENT)} {to_base64(sha256(CONTENT))}\nstate -\n"
    )
    return leaf, block


def seed_of(epoch: int, use: str, replica: int) -> str:
    return f"byzantine test vector, {f'epoch {epoch} ' if epoch else ''}{use} key of r{replica}"


def public(epoch: int, use: str, replica: int) -> bytes:
    secret = Ed25519PrivateKey.from_private_bytes(sha256(seed_of(epoch, use, replica)))
    return secret.public_key().public_bytes_raw()


def signed(checkpoint, policy=POLICY, epoch=0, times=(0, 0, 0, 0)):
    lines = [signature(policy.log, f"byzantine-log/v1\n{policy.origin}\n", b"", str(checkpoint))]
    for replica, key in enumerate(policy.cosigners[: policy.quorum]):
        seed = seed_of(epoch, "cosigner", replica)
        message = f"cosignature/v1\ntime {times[replica]}\n{checkpoint}"
        lines.append(signature(key, seed, times[replica].to_bytes(8), message))
    return f"{checkpoint}\n{''.join(lines)}"


def signature(key, seed, time, message):
    made = Ed25519PrivateKey.from_private_bytes(sha256(seed)).sign(message.encode())
    return f"— {key.name} {to_base64(key.id + time + made)}\n"


def listed(path):
    return "".join(to_base64(node) + "\n" for node in path)


# The definitions of RFC 6962 §2.1.


def halves(hashes):
    split = 1 << (len(hashes) - 1).bit_length() - 1
    return hashes[:split], hashes[split:]


def root(hashes):
    return hashes[0] if len(hashes) == 1 else sha256(b"\1" + b"".join(map(root, halves(hashes))))


def inclusion_of_last(hashes):
    if len(hashes) == 1:
        return []
    left, right = halves(hashes)
    return [*inclusion_of_last(right), root(left)]


def consistency(first, hashes, whole=True):
    if first == len(hashes):
        return [] if whole else [root(hashes)]
    left, right = halves(hashes)
    if first <= len(left):
        return [*consistency(first, left, whole), root(right)]
    return [*consistency(first - len(left), right, whole=False), root(left)]
