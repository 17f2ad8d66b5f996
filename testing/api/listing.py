"""Lists a public API: a heading for each item, such as `struct a::B`, and the facts about it."""

import re
from collections import defaultdict

from exports import Exports, Ref
from facts import Facts
from rustdoc import Json, RustdocError
from syntax import Syntax

Listing = dict[str, set[str]]

# Items that the standard library now defines elsewhere, with their names in the releases' listings.
MOVED = {
    "alloc::io::read::Read": "std::io::Read",
    "core::io::error::Error": "std::io::error::Error",
    "core::io::error::Result": "std::io::error::Result",
    "core::io::write::Write": "std::io::Write",
}


def build(crates: list[Json], released: Listing) -> Listing:
    """An item keeps its heading in `released` while that path leads to it, wherever it moves."""
    return _Builder(Exports(crates), released).build()


def to_text(listing: Listing) -> str:
    headings = sorted(listing, key=lambda heading: heading.split()[::-1])
    return "".join("\n  ".join([it, *sorted(listing[it])]) + "\n" for it in headings)


def from_text(text: str) -> Listing:
    blocks = (block.split("\n  ") for block in re.split(r"\n(?! )", text) if block)
    return {heading: set(facts) for heading, *facts in blocks}


class _Builder:
    def __init__(self, exports: Exports, released: Listing) -> None:
        self._exports = exports
        self._released = released
        self._listing: Listing = defaultdict(set)
        self._unexported: dict[str, Ref] = {}

    def build(self) -> Listing:
        for ref, paths in self._exports.paths.items():
            facts = self._listing[self._heading(ref)]
            facts.update(f"also at {path}" for path in paths - {self._name(ref)})
        for name, crate in self._exports.crates.items():
            features = crate.get("features", [])
            self._listing[f"module {name}"].update(f"feature {it}" for it in features)
            for key in crate["index"]:
                if self._exports.item(ref := Ref(name, int(key))):
                    self._describe(ref)
        return dict(self._listing)

    def _describe(self, ref: Ref) -> None:
        exports, mentioned = self._exports, []

        def name(key: int) -> str:
            mentioned.append(exports.resolve(Ref(ref.crate, key)))
            return self._name(mentioned[-1])

        facts = Facts(lambda key: exports.item(Ref(ref.crate, key)), Syntax(name))
        item, kind = exports.item(ref), exports.kind(ref)
        if kind == "impl":
            lines = list(facts.of_impl(item["inner"]["impl"]))
            # An impl for a foreign type is listed under the first item of ours that it mentions.
            owner = next(filter(exports.item, mentioned), None)
            if owner and not any(map(self._is_private, mentioned)):
                self._add(owner, lines)
        elif ref in exports.paths or kind in ("struct", "enum", "trait", "type_alias"):
            self._add(ref, list(facts.of_item(item)))

    def _add(self, owner: Ref, facts: list[str]) -> None:
        own_name = re.compile(rf"(?<![\w:]){re.escape(self._name(owner))}(?!\w|::)")
        self._listing[self._heading(owner)].update(own_name.sub("Self", fact) for fact in facts)

    def _is_private(self, ref: Ref) -> bool:
        return not self._exports.item(ref) and not self._exports.summary(ref).get("crate_id")

    def _heading(self, ref: Ref) -> str:
        return f"{self._exports.kind(ref)} {self._name(ref)}"

    def _name(self, ref: Ref) -> str:
        item = self._exports.item(ref)
        if not item:
            path = "::".join(self._exports.summary(ref).get("path", ["{private}"]))
            return MOVED.get(path, path)
        if ref not in self._exports.paths:
            # A signature can expose a type that has no public path.
            name = f"{ref.crate}::{{unexported}}::{item['name']}"
            if self._unexported.setdefault(name, ref) != ref:
                raise RustdocError(f"Two types would be listed as {name}. Export the new one.")
            return name

        def rank(path: str) -> tuple[bool, bool, int, str]:
            is_new = f"{self._exports.kind(ref)} {path}" not in self._released
            return is_new, path.split("::")[0] != ref.crate, path.count("::"), path

        return min(self._exports.paths[ref], key=rank)
