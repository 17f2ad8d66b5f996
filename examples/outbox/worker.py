"""Performs the shop's pending charges. It runs outside the replicas, and keeps no state."""

import argparse
import logging
import sys
import time
from pathlib import Path

import httpx
from charging import Charger
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from outbox import NotTheWorker, Outbox, log

import byzantine

MAX_KEY_FILE_BYTES = 4096
MAX_SECONDS = 365 * 24 * 60 * 60

STILL_PENDING, FORKED, INTERRUPTED = 1, 3, 130


def seconds(text: str) -> float:
    if not 0 < float(text) <= MAX_SECONDS:
        raise argparse.ArgumentTypeError(f"give more than 0 and at most {MAX_SECONDS} seconds")
    return float(text)


def url(text: str) -> str:
    try:
        parsed = httpx.URL(text)
        if parsed.scheme in ("http", "https") and parsed.host:
            return text
    except httpx.InvalidURL:
        pass
    raise argparse.ArgumentTypeError(f"{text!r} is not a URL; give http(s)://HOST[:PORT]")


def policy(path: str) -> byzantine.Policy:
    try:
        return byzantine.Policy.read(path)
    except (OSError, byzantine.VerificationError) as error:
        raise argparse.ArgumentTypeError(f"{error}; name the service's file `policy`") from None


def identity(path: str) -> Ed25519PrivateKey:
    remedy = "name a file that `byz keygen --client` wrote"
    try:
        with Path(path).open("rb") as file:
            key = load_pem_private_key(file.read(MAX_KEY_FILE_BYTES), None)
    except OSError as error:
        raise argparse.ArgumentTypeError(f"{error}; {remedy}") from None
    except (ValueError, TypeError, UnsupportedAlgorithm):
        key = None
    if not isinstance(key, Ed25519PrivateKey):
        raise argparse.ArgumentTypeError(f"{path} is no unencrypted Ed25519 key; {remedy}")
    return key


def command_line() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=__doc__)
    add = parser.add_argument
    add("--gateway", required=True, type=url, nargs="+", help="the URLs of the shop's gateways")
    add("--policy", required=True, type=policy, help="the shop's policy file")
    add("--identity", required=True, type=identity, help="the worker's private key file")
    add("--provider", required=True, type=url, help="the payment provider's URL")
    add("--once", action="store_true", help="make one pass; exit with 1 if it left work undone")
    for name, default, meaning in (
        ("--max-age", 12 * 60 * 60, "an older charge is held; at most half of the key retention"),
        ("--interval", 5, "the pause between two passes"),
        ("--timeout", 10, "how long the payment provider may be silent"),
        ("--deadline", 30, "how long a call to the shop may take"),
    ):
        add(name, type=seconds, default=default, metavar="SECONDS", help=f"{meaning} [{default}]")
    return parser


def main() -> int:
    parser = command_line()
    arguments = parser.parse_args()
    logging.basicConfig(format="%(message)s")
    log.setLevel(logging.INFO)
    try:
        shop = byzantine.Client(
            arguments.gateway,
            arguments.policy,
            identity=arguments.identity,
            deadline=arguments.deadline,
            # A restart of the worker would forget the checkpoint too.
            discard_expired=lambda _: True,
        )
    except (ValueError, byzantine.VerificationError) as error:
        parser.error(f"{error}; check --gateway and --policy")
    with shop, httpx.Client(base_url=arguments.provider, timeout=arguments.timeout) as provider:
        max_age_ms = round(1000 * arguments.max_age)
        outbox = Outbox(shop, Charger(provider, arguments.policy.service, max_age_ms))
        try:
            while True:
                complete = outbox.drain()
                if arguments.once:
                    return 0 if complete else STILL_PENDING
                time.sleep(arguments.interval)
        except NotTheWorker:
            parser.error("the shop refuses --identity; use the key that its --worker names")
        except byzantine.Forked as error:
            log.error("error: %s; tell the shop's operator before you restart the worker", error)
            return FORKED


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(INTERRUPTED)
