"""Pushes images with curl as the OCI distribution specification describes, and pulls them."""

import hashlib
import json
from urllib.parse import urlsplit

from items import curl
from rounds import Items, expect, play, url

MANIFEST = "application/vnd.oci.image.manifest.v1+json"
CONFIG = "application/vnd.oci.image.config.v1+json"


def read() -> Items:
    names = json.loads(curl(f"{url()}/v2/_catalog"))["repositories"]
    return [(name, None) for name in names]


def put(path: str, content_type: str, body: str) -> None:
    header = f"Content-Type: {content_type}"
    curl("--request", "PUT", "--header", header, "--data-binary", body, f"{url()}{path}")


def add(name: str) -> None:
    blob = json.dumps({"architecture": "amd64", "os": "linux", "author": name})
    digest = f"sha256:{hashlib.sha256(blob.encode()).hexdigest()}"
    uploads = f"{url()}/v2/{name}/blobs/uploads/"
    upload = urlsplit(curl("--request", "POST", "--write-out", "%header{location}", uploads))
    put(f"{upload.path}?{upload.query}&digest={digest}", "application/octet-stream", blob)
    config = {"mediaType": CONFIG, "digest": digest, "size": len(blob)}
    manifest = {"schemaVersion": 2, "mediaType": MANIFEST, "config": config, "layers": []}
    put(f"/v2/{name}/manifests/latest", MANIFEST, json.dumps(manifest))
    pulled = curl("--header", f"Accept: {MANIFEST}", f"{url()}/v2/{name}/manifests/latest")
    expect("the manifest", json.loads(pulled), manifest)
    expect("the blob", curl(f"{url()}/v2/{name}/blobs/{digest}"), blob)


play(read, add)
