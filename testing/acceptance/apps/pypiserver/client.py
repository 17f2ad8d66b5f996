"""Uploads a wheel with twine, downloads it with pip, and follows the links in the index pages."""

import random
import re
import sys
import tempfile
import zipfile
from pathlib import Path
from urllib.parse import urljoin

import requests
from rounds import Items, expect, play, run, url


def get(address: str) -> requests.Response:
    page = requests.get(address, timeout=60)
    expect(f"GET {address}", page.status_code, 200)
    expect("the server that responded", page.url.startswith(f"{url()}/"), True)
    return page


def links(address: str) -> list[tuple[str, str]]:
    page = get(address)
    found = re.findall(r'<a href="([^"]+)">([^<]+)</a>', page.text)
    return [(text, urljoin(page.url, target)) for target, text in found]


def read() -> Items:
    items: Items = []
    for name, project in links(f"{url()}/simple"):
        for file, link in links(project):
            wheel = get(link)
            expect(f"{file} is intact", wheel.content == Path(file).read_bytes(), True)
            items.append((name, [link.removeprefix(url()), wheel.headers["last-modified"]]))
    return items


def build(name: str) -> Path:
    path = Path(f"{name}-1.0-py3-none-any.whl")
    info = f"{name}-1.0.dist-info"
    with zipfile.ZipFile(path, "w") as wheel:
        wheel.writestr(f"{name}/data.bin", random.Random(name).randbytes(200_000))
        wheel.writestr(f"{info}/METADATA", f"Metadata-Version: 2.1\nName: {name}\nVersion: 1.0\n")
        wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nTag: py3-none-any\n")
        wheel.writestr(f"{info}/RECORD", "")
    return path


def add(name: str) -> None:
    wheel = build(name)
    twine = [sys.executable, "-m", "twine", "upload", "-u", "user", "-p", "password"]
    run(*twine, "--repository-url", f"{url()}/", wheel)

    # The welcome page names the index by its absolute URL.
    index = re.findall(r"--index-url (\S+)", get(f"{url()}/").text)[0]
    expect("the index on the welcome page", index, f"{url()}/simple/")
    with tempfile.TemporaryDirectory() as target:
        pip = [sys.executable, "-m", "pip", "--isolated", "--disable-pip-version-check"]
        run(*pip, "download", "--index-url", index, "--dest", target, name)
        expect("pip's copy is intact", Path(target, wheel).read_bytes() == wheel.read_bytes(), True)


play(read, add)
