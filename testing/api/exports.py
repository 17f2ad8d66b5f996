"""Resolves re-exports, within and between crates, to find every public path of every item."""

from collections import defaultdict
from collections.abc import Iterator
from typing import Any, NamedTuple

from rustdoc import Json, RustdocError


class Ref(NamedTuple):
    """An item's ID in the JSON of one crate."""

    crate: str
    id: int


def tagged(value: Json | str) -> tuple[str, Any]:
    """Splits a serialized Rust enum into its variant and content."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))


class Exports:
    """The items of several crates, and the paths by which users can import them."""

    def __init__(self, crates: list[Json]) -> None:
        self.crates = {crate["index"][str(crate["root"])]["name"]: crate for crate in crates}
        self._definitions = {
            (summary["kind"], *summary["path"]): Ref(name, int(key))
            for name, crate in self.crates.items()
            for key, summary in crate["paths"].items()
            if summary["crate_id"] == 0
        }
        self.paths: dict[Ref, set[str]] = defaultdict(set)
        for name, crate in self.crates.items():
            self._visit(Ref(name, crate["root"]), name, ())

    def item(self, ref: Ref) -> Json:
        """The item, or nothing if it is private or belongs to a dependency."""
        item = self.crates[ref.crate]["index"].get(str(ref.id))
        return item if item and item["crate_id"] == 0 else {}

    def summary(self, ref: Ref) -> Json:
        """The item's kind and the path of its definition, if rustdoc gives them."""
        return self.crates[ref.crate]["paths"].get(str(ref.id), {})

    def kind(self, ref: Ref) -> str:
        item = self.item(ref)
        return tagged(item["inner"])[0] if item else self.summary(ref)["kind"]

    def resolve(self, ref: Ref) -> Ref:
        """The same item in the crate that defines it, if that is one of ours."""
        summary = self.summary(ref)
        if not summary or summary["crate_id"] == 0:
            return ref
        return self._definitions.get((summary["kind"], *summary["path"]), ref)

    def _visit(self, ref: Ref, path: str, parents: tuple[Ref, ...]) -> None:
        self.paths[ref].add(path)
        if self.item(ref) and self.kind(ref) == "module" and ref not in parents:
            for name, child in self._children(ref, ()):
                self._visit(child, f"{path}::{name}", (*parents, ref))

    def _children(self, parent: Ref, globbed: tuple[Ref, ...]) -> Iterator[tuple[str, Ref]]:
        if not self.item(parent):
            raise RustdocError(f"{parent.crate} re-exports a dependency with `*`. Name the items.")
        kind, inner = tagged(self.item(parent)["inner"])
        named, globs = [], []
        for key in inner["variants" if kind == "enum" else "items"]:
            ref = Ref(parent.crate, key)
            item = self.item(ref)
            if use := item["inner"].get("use"):
                target = self.resolve(Ref(parent.crate, use["id"]))
                if not use["is_glob"]:
                    named.append((use["name"], target))
                elif target not in globbed:
                    globs.append(target)
            elif item["visibility"] == "public" or kind == "enum":
                named.append((item["name"], ref))
        yield from named
        shadowed = {(name, self._is_value(ref)) for name, ref in named}
        for target in globs:
            for name, ref in self._children(target, (*globbed, parent)):
                if (name, self._is_value(ref)) not in shadowed:
                    yield name, ref

    def _is_value(self, ref: Ref) -> bool:
        return self.kind(ref) in ("function", "constant", "static")
