"""Logs in, and creates and lists records with PocketBase's JavaScript SDK."""

import json

from rounds import Items, play, run, url

START = """
const PocketBase = require("pocketbase/cjs");
const [address, name] = process.argv.slice(1);
const server = new PocketBase(address);
const items = server.collection("items");
"""

LIST = "items.getFullList().then((all) => console.log(JSON.stringify(all)));"

CREATE = """
server.collection("_superusers").authWithPassword("owner@example.com", "long-test-password")
  .then(() => items.create({ name }));
"""


def read() -> Items:
    return [(item["name"], item) for item in json.loads(run("node", "-e", START + LIST, url()))]


def add(name: str) -> None:
    run("node", "-e", START + CREATE, url(), name)


play(read, add)
