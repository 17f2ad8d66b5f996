"""Creates, updates and deletes rows with httpx, and follows the trailing-slash redirect."""

import httpx
from rounds import Items, expect, play, url

client = httpx.Client(base_url=url(), follow_redirects=True, timeout=60)


def read() -> Items:
    return [(hero["name"], hero) for hero in client.get("/heroes/").raise_for_status().json()]


def add(name: str) -> None:
    created = client.post("/heroes", json={"name": name}).raise_for_status()
    redirects = [(step.status_code, step.headers["location"]) for step in created.history]
    expect("the redirect", redirects, [(307, f"{url()}/heroes/")])
    hero = created.json()
    updated = client.patch(f"/heroes/{hero['id']}", json={"age": 36})
    expect("the updated row", updated.json(), {"id": hero["id"], "name": name, "age": 36})

    extra = client.post("/heroes/", json={"name": "temporary"}).json()
    expect("DELETE", client.delete(f"/heroes/{extra['id']}").status_code, 204)
    expect("GET of a deleted row", client.get(f"/heroes/{extra['id']}").status_code, 404)


play(read, add)
