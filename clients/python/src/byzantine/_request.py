"""What was asked is what is proved (§5; steps 10 and 11)."""

import re
from dataclasses import dataclass, field

from ._fields import TOKEN, FieldBlock, Fields, members, values
from ._text import match, require, sha256, to_base64

IN_FIRST_DIGEST = ("authorization", "content-type")

NEVER_FORWARDED = re.compile(
    "connection|http2-settings|keep-alive|proxy-authenticate|proxy-authorization|proxy-connection"
    "|te|trailer|transfer-encoding|upgrade"
    "|accept-encoding|cache-control|cdn-loop|content-length|expect|forwarded|host|idempotency-key"
    "|origin|pragma|priority|referer|traceparent|tracestate|via|x-real-ip|x-request-id|x-varnish"
    "|byzantine-.*|sec-.*|x-forwarded-.*"
)


@dataclass(frozen=True)
class OwnRequest:
    """A request as it was sent."""

    method: str
    url: str
    """The whole URL, or path and query."""
    headers: Fields = field(default=(), repr=False)
    body: bytes = field(default=b"", repr=False)
    key: str | None = None
    """The idempotency key, without quotes; `None` if the gateway was left to choose."""
    client: str = "-"
    """The base64 public key of the request's signer."""
    partial: bool = False
    """Whether more fields may have been sent than `headers` has."""


def parse_key(value: str) -> str:
    """The key in a value of `Idempotency-Key`."""
    form = r'((?!")[!-~]{1,255})|"((?:[ !#-\[\]-~]|\\["\\]){1,255})"'
    bare, quoted = match(form, value, "an Idempotency-Key of 1 to 255 characters").groups()
    return bare or re.sub(r"\\(.)", r"\1", quoted)


def quote_key(key: str) -> str:
    return '"' + re.sub(r'["\\]', r"\\\g<0>", key) + '"'


def check_key(request: OwnRequest, returned: Fields, certified: bytes) -> str:
    """Step 10. Returns the key."""
    key = request.key
    if key is None:
        key = parse_key(next(iter(values(returned, "idempotency-key")), ""))
    own = sha256(f"byzantine-key/v1\n{request.client}\n{key}\n")
    require(own == certified, "the proof is for a different Idempotency-Key")
    return key


def check_request(
    request: OwnRequest, key: str, first: bytes, block: FieldBlock
) -> tuple[str, ...]:
    """Step 11. Returns the names of the fields that could not be checked."""
    differs = "the app received a different method, target, body, `content-type` or `authorization`"
    require(first_digest(request, key) == first, differs)
    own, listed = forwarded_names(request.headers, block.dropped), set(block.request_names)
    same = second_digest(first, request.headers, own) == block.request_digest
    require(own <= listed, f"{_shown(own - listed)} was sent, but did not reach the app")
    if request.partial and own != listed:
        return block.request_names
    remedy = "if your proxy adds it, list it in the service's dropRequestHeaders"
    require(own == listed, f"{_shown(listed - own)} reached the app, but was not sent; {remedy}")
    require(same, f"one of {_shown(own)} reached the app with an altered value")
    return ()


def first_digest(request: OwnRequest, key: str) -> bytes:
    present = (name for name in IN_FIRST_DIGEST if values(request.headers, name))
    return base_digest(request, key, {name: _joined(request.headers, name) for name in present})


def base_digest(request: OwnRequest, key: str, fields: dict[str, str]) -> bytes:
    """The digest of the signature base over these header fields."""
    path, query = _target(request.url)
    components = {
        "@method": match(f"(?ai){TOKEN}", request.method, "a method")[0],
        "@path": path,
        "@query": f"?{query}",
        "idempotency-key": quote_key(key),
        "content-digest": f"sha-256=:{to_base64(sha256(request.body))}:",
    } | fields
    encoded = dict(_component(name, value) for name, value in components.items())
    base = "".join(f"{name}: {value}\n" for name, value in encoded.items())
    names = " ".join(encoded)
    return sha256(f'{base}"@signature-params": ({names});tag="byzantine-request"')


def second_digest(first: bytes, headers: Fields, names: set[str]) -> bytes:
    lines = "".join(f"{name}: {_joined(headers, name)}\n" for name in sorted(names))
    return sha256(f"byzantine-request-fields/v1\n{to_base64(first)}\n{lines}".encode("latin-1"))


def forwarded_names(headers: Fields, dropped: tuple[str, ...]) -> set[str]:
    names = {name.lower() for name, _ in headers}
    names -= {*IN_FIRST_DIGEST, *members(headers, "connection")}
    return {name for name in names if _is_forwarded(name, dropped)}


def covered_fields(headers: Fields) -> dict[str, str]:
    """All fields that a gateway forwards, sorted by name, with one line each."""
    first = {name for name in IN_FIRST_DIGEST if values(headers, name)}
    return {name: _joined(headers, name) for name in sorted(first | forwarded_names(headers, ()))}


def _component(name: str, value: str) -> tuple[str, str]:
    """A signature base is ASCII, so other values are byte sequences (RFC 9421 §2.1.3)."""
    if value.isascii():
        return f'"{name}"', value
    return f'"{name}";bs', f":{to_base64(value.encode('latin-1'))}:"


def _is_forwarded(name: str, dropped: tuple[str, ...]) -> bool:
    name = name.replace("_", "-")
    is_dropped = any(name == other.replace("_", "-") for other in dropped)
    return not is_dropped and not NEVER_FORWARDED.fullmatch(name)


def _target(url: str) -> tuple[str, str]:
    form = "(?:(?ai:https?)://[^/?]++|(?=/))([!-~]*)"
    path, _, query = match(form, url.partition("#")[0], "an HTTP URL in ASCII")[1].partition("?")
    segments = path.lower().replace("%2e", ".").split("/")
    require({".", ".."}.isdisjoint(segments), "the path has a dot segment")
    return path or "/", query


def _joined(headers: Fields, name: str) -> str:
    value = ("; " if name == "cookie" else ", ").join(values(headers, name))
    require(re.fullmatch("[\t -~\x80-\xff]*", value), f"`{name}` has an invalid character")
    return value


def _shown(names: set[str]) -> str:
    return ", ".join(f"`{name}`" for name in sorted(names))
