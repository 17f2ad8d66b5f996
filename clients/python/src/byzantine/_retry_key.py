"""The idempotency key with which to retry a failed call, and how exceptions get it."""

import weakref
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import httpx

from ._errors import CallError
from ._redirect import hop_to
from ._request import parse_key, quote_key

# A sent request and its key. httpx copies the extension along redirects.
EXTENSION = "byzantine.key"
ADVICE = "the request may have run; retry with Idempotency-Key: "


def remember_key(request: httpx.Request, key: str) -> None:
    request.extensions = {**request.extensions, EXTENSION: (weakref.ref(request), key)}


@contextmanager
def reporting_key(request: httpx.Request) -> Iterator[None]:
    """Gives any exception a `key`, as a `CallError` has it, if the request has one by then."""
    if EXTENSION in request.extensions and request.extensions[EXTENSION][0]() is request:
        # To send a request again is a new call, for which the last random key is wrong.
        request.extensions = {k: v for k, v in request.extensions.items() if k != EXTENSION}
    try:
        yield
    except BaseException as error:
        if key := _key_of(request):
            with suppress(AttributeError):  # A frozen class takes no attributes.
                _attach(error, key)
        raise


def _key_of(request: httpx.Request) -> str | None:
    if hop := hop_to(request):
        return quote_key(hop.first_key)
    if EXTENSION in request.extensions:
        return str(request.extensions[EXTENSION][1])
    # An earlier call may have sent the caller's key, even if this one sent nothing.
    with suppress(ValueError):
        return quote_key(parse_key(request.headers.get("idempotency-key", "")))
    return None


def _attach(error: BaseException, key: str) -> None:
    """Replaces the key of a call that a hook or auth flow made, but not another class's `key`."""
    notes = getattr(error, "__notes__", [])
    is_ours = isinstance(error, CallError) or any(ADVICE in note for note in notes)
    if not hasattr(error, "key"):
        note = ADVICE + key
    elif is_ours and error.key != key:
        note = f"that key is of an inner call; as for the outer one, {ADVICE}{key}"
    else:
        return
    setattr(error, "key", key)  # noqa: B010
    error.add_note(note)
