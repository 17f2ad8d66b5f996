"""Calls to a Byzantine service that trust no single replica.

`Client` and `AsyncClient` are httpx clients; `verify` checks a response without any I/O.
Section and step numbers in this package are those of docs/proof-format.md.
"""

from ._blocking import Transport
from ._call import Receipt, receipt
from ._client import AsyncClient, Client
from ._epochs import Epochs
from ._errors import (
    CallError,
    CheckpointExpired,
    Forked,
    KeyTaken,
    NoAnswer,
    Recovered,
    RequestRefused,
    VerificationError,
)
from ._gateways import Lie
from ._leaf import Leaf
from ._legacy import LegacyLeaf
from ._policy import Policy
from ._request import OwnRequest
from ._response import ReceivedResponse
from ._transport import AsyncTransport
from ._tree import Checkpoint
from ._verify import Verified, VerifiedLegacy, VerifiedRead, verify, verify_read, verify_saved

__all__ = [
    "AsyncClient",
    "AsyncTransport",
    "CallError",
    "Checkpoint",
    "CheckpointExpired",
    "Client",
    "Epochs",
    "Forked",
    "KeyTaken",
    "Leaf",
    "LegacyLeaf",
    "Lie",
    "NoAnswer",
    "OwnRequest",
    "Policy",
    "Receipt",
    "ReceivedResponse",
    "Recovered",
    "RequestRefused",
    "Transport",
    "VerificationError",
    "Verified",
    "VerifiedLegacy",
    "VerifiedRead",
    "receipt",
    "verify",
    "verify_read",
    "verify_saved",
]
