"""Saves, lists and reads tiddlers with curl, through the API that the wiki's page uses."""

import json

from items import curl
from rounds import Items, play, url

TIDDLERS = f"{url()}/recipes/default/tiddlers"


def read() -> Items:
    titles = [tiddler["title"] for tiddler in json.loads(curl(f"{TIDDLERS}.json"))]
    return [(title, json.loads(curl(f"{TIDDLERS}/{title}"))["text"]) for title in titles]


def add(name: str) -> None:
    tiddler = json.dumps({"title": name, "text": f"The text of {name}"})
    header = "X-Requested-With: TiddlyWiki"
    curl("--request", "PUT", "--header", header, "--json", tiddler, f"{TIDDLERS}/{name}")


play(read, add)
