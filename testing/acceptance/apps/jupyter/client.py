"""Creates, saves, renames and reads notebooks by the REST API that JupyterLab uses."""

from typing import Any

import requests
from rounds import Items, expect, play, url

session = requests.Session()
session.headers["Authorization"] = "token test-token"


def contents(method: str, path: str, /, **body: object) -> dict[str, Any]:
    address = f"{url()}/api/contents/{path}"
    response = session.request(method, address, json=body or None, timeout=60)
    expect(f"{method} {address} succeeds with {response.text}", response.ok, True)
    return response.json()


def read() -> Items:
    items: Items = []
    for entry in contents("GET", "")["content"]:
        name, model = entry["name"].removesuffix(".ipynb"), contents("GET", entry["path"])
        sources = [cell["source"] for cell in model["content"]["cells"]]
        expect("the cells", sources, [f"print('{name}')"])
        items.append((name, model))
    return items


def add(name: str) -> None:
    untitled = contents("POST", "", type="notebook")["path"]
    cell = {"id": name, "cell_type": "code", "metadata": {}, "source": f"print('{name}')"}
    notebook = contents("GET", untitled)["content"]
    notebook["cells"] = [{**cell, "execution_count": None, "outputs": []}]
    contents("PUT", untitled, type="notebook", content=notebook)
    contents("PATCH", untitled, path=f"{name}.ipynb")


play(read, add)
