"""Registers a user, and publishes, inspects and installs packages with npm."""

import json
import tempfile
from pathlib import Path
from urllib.request import Request, urlopen

from rounds import Items, expect, play, run, url

TOKEN = Path("token")


def register() -> str:
    """Sends the request of `npm adduser`, which itself needs a terminal."""
    body = json.dumps({"name": "user", "password": "user-password"}).encode()
    headers = {"Content-Type": "application/json"}
    request = Request(f"{url()}/-/user/org.couchdb.user:user", body, headers, method="PUT")
    with urlopen(request, timeout=60) as response:
        return json.load(response)["token"]


def npm(*arguments: str) -> str:
    credentials = f"--{url().removeprefix('http:')}/:_authToken={TOKEN.read_text()}"
    options = [f"--registry={url()}", credentials, "--no-update-notifier", "--no-audit"]
    with tempfile.TemporaryDirectory() as cache:
        return run("npm", *options, f"--cache={cache}", *arguments)


def fetch(path: str) -> bytes:
    with urlopen(f"{url()}{path}", timeout=60) as response:
        return response.read()


def read() -> Items:
    items: Items = []
    for listed in json.loads(fetch("/-/verdaccio/data/packages")):
        package = json.loads(fetch(f"/{listed['name']}"))
        archive = package["versions"]["1.0.0"]["dist"]
        expect("the link to the archive", archive["tarball"].startswith(f"{url()}/"), True)
        items.append((package["name"], [package["time"], package["_rev"], archive["integrity"]]))
    return items


def add(name: str) -> None:
    source, code = Path(name), f"module.exports = '{name}';\n"
    source.mkdir()
    (source / "package.json").write_text(json.dumps({"name": name, "version": "1.0.0"}))
    (source / "index.js").write_text(code)
    npm("publish", f"./{name}")
    with tempfile.TemporaryDirectory() as target:
        npm("install", f"--prefix={target}", name)
        installed = Path(target, "node_modules", name, "index.js")
        expect("the installed file", installed.read_text(), code)


if not TOKEN.exists():
    TOKEN.write_text(register())
play(read, add)
