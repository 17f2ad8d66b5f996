"""States what users of one item can rely on, as one line for each fact."""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace

from exports import tagged
from rustdoc import Json, RustdocError
from syntax import Syntax

# Stable code cannot name these traits.
UNSTABLE_TRAITS = {"Freeze", "TrivialClone", "UnsafeUnpin"}


@dataclass(frozen=True)
class Facts:
    """`item` looks up an ID in the crate that is being described."""

    item: Callable[[int], Json]
    syntax: Syntax

    def of_item(self, item: Json) -> Iterator[str]:
        kind, inner = tagged(item["inner"])
        if kind in ("struct", "enum", "trait", "type_alias"):
            yield f"generics {self.syntax.generics(inner['generics']) or 'none'}"
        match kind:
            case "struct":
                shape, fields, exhaustive = self._fields(item)
                yield from (f"field {field}" for field in fields)
                if exhaustive:
                    yield from ("exhaustive", f"shape {shape}")
            case "enum":
                yield from self._variants([self.item(key) for key in inner["variants"]])
                if "non_exhaustive" not in item["attrs"]:
                    yield "exhaustive"
            case "trait":
                yield from self._trait(inner)
            case "function":
                # The heading has the name, which a re-export may have changed.
                yield from self._member({**item, "name": "_"})
            case "constant" | "static" | "type_alias":
                yield f"type {self.syntax.type(inner['type'])}"
            case "module" | "macro" | "variant":
                pass
            case _:
                raise RustdocError(f"testing/api/facts.py cannot describe {kind} {item['name']}")

    def of_impl(self, impl: Json) -> Iterator[str]:
        trait = impl["trait"]
        if impl["blanket_impl"] or impl["is_negative"]:
            return
        if trait and trait["path"] in UNSTABLE_TRAITS:
            return
        target, generics = self.syntax.type(impl["for"]), self.syntax.generics(impl["generics"])
        if trait and trait["path"] == "StructuralPartialEq":
            # Earlier compilers derived it without the bound that `PartialEq` has always had.
            generics = generics.replace(": core::cmp::PartialEq", "")
        inside = replace(self, syntax=replace(self.syntax, self_type=target))
        members = [self.item(key) for key in impl["items"]]
        if trait:
            header = f"impl{generics} {inside.syntax.path(trait)} for {target}"
            yield header
            # The trait determines the signatures of all other members.
            members = [member for member in members if "assoc_type" in member["inner"]]
        else:
            header = f"impl{generics} {target}"
        for member in members:
            yield from (f"{header}: {fact}" for fact in inside._member(member))

    def _fields(self, item: Json) -> tuple[str, list[str], bool]:
        """The shape of a struct or variant, its public fields, and whether users can build it."""
        shape, inner = tagged(tagged(item["inner"])[1]["kind"])
        if inner is None:
            shape, keys, private = "unit", [], False
        elif shape == "tuple":
            keys, private = [key for key in inner if key is not None], None in inner
        else:
            shape, keys, private = "named", inner["fields"], inner["has_stripped_fields"]
        fields = sorted(
            f"{field['name']}: {self.syntax.type(field['inner']['struct_field'])}"
            for field in map(self.item, keys)
        )
        return shape, fields, not private and "non_exhaustive" not in item["attrs"]

    def _variants(self, variants: list[Json]) -> Iterator[str]:
        castable = all(self._fields(variant) == ("unit", [], True) for variant in variants)
        number = -1
        for variant in variants:
            name = variant["name"]
            shape, fields, exhaustive = self._fields(variant)
            if not exhaustive:
                yield f"variant {name} {{..}}"
                yield from (f"in {name}: field {field}" for field in fields)
            elif shape == "unit":
                yield f"variant {name}"
            else:
                yield f"variant {name} {shape} {{{', '.join(fields)}}}"
            if castable:
                given = variant["inner"]["variant"]["discriminant"]
                number = int(given["value"]) if given else number + 1
                yield f"discriminant {name} = {number}"

    def _trait(self, trait: Json) -> Iterator[str]:
        yield f"supertraits {self.syntax.bounds(trait['bounds']) or 'none'}"
        if trait["is_dyn_compatible"]:
            yield "dyn compatible"
        for member in map(self.item, trait["items"]):
            yield from self._member(member)
            kind, inner = tagged(member["inner"])
            default = {"function": "has_body", "assoc_const": "value", "assoc_type": "type"}[kind]
            if not inner[default]:
                yield f"required {member['name']}"

    def _member(self, member: Json) -> Iterator[str]:
        name, (kind, inner) = member["name"], tagged(member["inner"])
        if kind == "function":
            yield self.syntax.function(name, inner)
            if inner["header"]["is_const"]:
                yield f"fn {name} is const"
        elif kind == "assoc_const":
            yield f"const {name}: {self.syntax.type(inner['type'])}"
        else:
            name += self.syntax.generics(inner["generics"])
            bounds = self.syntax.bounds(inner["bounds"])
            value = f" = {self.syntax.type(inner['type'])}" if inner["type"] else ""
            yield f"type {name}{bounds and ': '}{bounds}{value}"
