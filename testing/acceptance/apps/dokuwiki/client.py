"""Saves pages through the edit form, views them, and reads the index."""

import re

from items import curl
from rounds import Items, expect, play, url

PAGE = f"{url()}/doku.php"


def read() -> Items:
    names = set(re.findall(r'data-wiki-id="(item\d+)"', curl(f"{PAGE}?do=index")))
    return [(name, None) for name in names]


def add(name: str) -> None:
    fields = [f"id={name}", "do=save", f"wikitext=The page of **{name}**", "summary=new"]
    curl(*(word for field in fields for word in ("--data-urlencode", field)), PAGE)
    expect("the text is rendered", f"<strong>{name}</strong>" in curl(f"{PAGE}?id={name}"), True)
    first = curl(f"{PAGE}?id=item00&do=export_raw")
    expect("the source of the first page", first, "The page of **item00**")


play(read, add)
