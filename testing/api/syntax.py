"""Prints rustdoc's types, bounds and signatures in a notation close to Rust."""

from collections.abc import Callable, Iterable
from dataclasses import dataclass

from exports import tagged
from rustdoc import Json, RustdocError


@dataclass(frozen=True)
class Syntax:
    """`name` gives the name of an item ID, and `self_type` replaces `Self`."""

    name: Callable[[int], str]
    self_type: str = "Self"

    def type(self, value: Json) -> str:
        kind, it = tagged(value)
        match kind:
            case "resolved_path":
                return self.path(it)
            case "primitive" | "generic":
                return self.self_type if it == "Self" else it
            case "tuple":
                return f"({', '.join(map(self.type, it))})"
            case "slice":
                return f"[{self.type(it)}]"
            case "array":
                return f"[{self.type(it['type'])}; {it['len']}]"
            case "borrowed_ref":
                lifetime = f"{it['lifetime']} " if it["lifetime"] else ""
                return f"&{lifetime}{'mut ' * it['is_mutable']}{self.type(it['type'])}"
            case "raw_pointer":
                return f"*{'mut' if it['is_mutable'] else 'const'} {self.type(it['type'])}"
            case "impl_trait":
                return f"impl {self.bounds(it)}"
            case "dyn_trait":
                parts = [*sorted(map(self._trait, it["traits"])), it["lifetime"]]
                return f"dyn {' + '.join(filter(None, parts))}"
            case "function_pointer":
                return self._binder(it) + self._signature("", it)
            case "qualified_path":
                trait = f" as {self.path(it['trait'])}" if it["trait"] else ""
                name = it["name"] + self._arguments(it["args"])
                return f"<{self.type(it['self_type'])}{trait}>::{name}"
        raise RustdocError(f"testing/api/syntax.py cannot print the type {value}")

    def path(self, path: Json) -> str:
        return self.name(path["id"]) + self._arguments(path["args"])

    def bounds(self, bounds: list[Json]) -> str:
        return " + ".join(sorted(map(self._bound, bounds)))

    def generics(self, generics: Json) -> str:
        """The parameters, followed by the `where` clause."""
        # An `impl Trait` argument also appears as a synthetic parameter.
        declared = (p for p in generics["params"] if not tagged(p["kind"])[1].get("is_synthetic"))
        clause = ", ".join(sorted(map(self._predicate, generics["where_predicates"])))
        return _angled(map(self._parameter, declared)) + (clause and f"[where {clause}]")

    def function(self, name: str, function: Json) -> str:
        """The signature without parameter names, which callers do not depend on."""
        return self._signature(name + self.generics(function["generics"]), function)

    def _signature(self, name: str, function: Json) -> str:
        header, signature = function["header"], function["sig"]
        prefix = "async " * header["is_async"] + "unsafe " * header["is_unsafe"]
        if header["abi"] != "Rust":
            prefix += f"extern {tagged(header['abi'])[0]} "
        inputs = (
            "self: " * (parameter == "self") + self.type(value)
            for parameter, value in signature["inputs"]
        )
        return f"{prefix}fn {name}({', '.join(inputs)}){self._result(signature)}"

    def _result(self, signature: Json) -> str:
        return f" -> {self.type(signature['output'])}" if signature["output"] else ""

    def _arguments(self, arguments: Json | None) -> str:
        if arguments is None:
            return ""
        kind, it = tagged(arguments)
        if kind == "parenthesized":
            return f"({', '.join(map(self.type, it['inputs']))}){self._result(it)}"
        return _angled([*map(self._term, it["args"]), *map(self._constraint, it["constraints"])])

    def _term(self, term: Json) -> str:
        kind, it = tagged(term)
        if kind == "type":
            return self.type(it)
        return it if kind == "lifetime" else it["expr"]

    def _constraint(self, constraint: Json) -> str:
        kind, it = tagged(constraint["binding"])
        binding = f" = {self._term(it)}" if kind == "equality" else f": {self.bounds(it)}"
        return constraint["name"] + self._arguments(constraint["args"]) + binding

    def _bound(self, bound: Json) -> str:
        kind, it = tagged(bound)
        if kind == "trait_bound":
            return "?" * (it["modifier"] == "maybe") + self._trait(it)
        return it if kind == "outlives" else f"use<{', '.join(tagged(one)[1] for one in it)}>"

    def _trait(self, bound: Json) -> str:
        return self._binder(bound) + self.path(bound["trait"])

    def _binder(self, bound: Json) -> str:
        parameters = _angled(map(self._parameter, bound["generic_params"]))
        return parameters and f"for{parameters} "

    def _parameter(self, parameter: Json) -> str:
        kind, it = tagged(parameter["kind"])
        if kind == "lifetime":
            bounds, default = " + ".join(it["outlives"]), None
        elif kind == "type":
            bounds, default = self.bounds(it["bounds"]), it["default"] and self.type(it["default"])
        else:
            bounds, default = f"const {self.type(it['type'])}", it["default"]
        return parameter["name"] + (bounds and f": {bounds}") + (f" = {default}" if default else "")

    def _predicate(self, predicate: Json) -> str:
        kind, it = tagged(predicate)
        if kind == "lifetime_predicate":
            return f"{it['lifetime']}: {' + '.join(it['outlives'])}"
        return f"{self._binder(it)}{self.type(it['type'])}: {self.bounds(it['bounds'])}"


def _angled(parts: Iterable[str]) -> str:
    text = ", ".join(parts)
    return text and f"<{text}>"
