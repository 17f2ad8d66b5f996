"""Runs rustdoc on two versions of a crate, and checks the verdict on each change."""

import subprocess
import tempfile
import unittest
from pathlib import Path

import listing
import rules
import rustdoc

STRUCT = "pub struct S { pub a: u8 }"
ENUM = "pub enum E { A, B }"
TRAIT = "pub trait T { fn a(&self); }"
OPEN = "#[non_exhaustive] "
USED = STRUCT + "impl S { pub fn new() -> Self { loop {} } }"
USER = "pub fn f(_: S) {}"
ITERATOR = "impl Iterator for S { type Item = u8; fn next(&mut self) -> Option<u8> { None } }"

# The released source, a part of it, the part's replacement, and a part of the expected message.
REJECTED = {
    "removed_item": (STRUCT, "pub struct", "struct", "S: removed"),
    "new_field": (STRUCT, "u8", "u8, pub b: u8", "gained `field b: u8`"),
    "hidden_field": (STRUCT, "u8", "u8, #[doc(hidden)] pub b: u8", "gained `field b"),
    "private_field": (STRUCT, "u8", "u8, b: u8", "private field"),
    "private_tuple_field": ("pub struct S(pub u8);", "u8", "u8, u8", "private field"),
    "field_type": (OPEN + STRUCT, "u8", "u16", "changed `field a: u8`"),
    "unit_struct": ("pub struct S;", ";", "{}", "shape unit"),
    "new_variant": (ENUM, "B", "B, C", "gained `variant C`"),
    "variant_field": (OPEN + "pub enum E { A(u8) }", "u8", "u8, u8", "changed `variant A"),
    "variant_order": (ENUM, "A, B", "B, A", "discriminant A = 0"),
    "opened_struct": (STRUCT, STRUCT, OPEN + STRUCT, "gained #[non_exhaustive]"),
    "opened_enum": (ENUM, ENUM, OPEN + ENUM, "gained #[non_exhaustive]"),
    "opened_variant": (ENUM, "B", OPEN + "B", "changed `variant B`"),
    "new_struct": ("", "", STRUCT, "must be #[non_exhaustive]"),
    "new_enum": ("", "", ENUM, "must be #[non_exhaustive]"),
    "parameter": ("pub fn f(_: &u8) {}", "&", "&mut ", "fn _(&u8)"),
    "result": (USED, "Self", "Option<Self>", "fn new() -> Self"),
    "bound": ("pub fn f<A: Clone>(_: A) {}", "Clone", "Copy", "Clone"),
    "clause": ("pub fn f<A>(_: A) {}", "{}", "where A: Send {}", "fn _<A>"),
    "asynchronous": ("pub fn f() {}", "fn", "async fn", "fn _()"),
    "not_const": ("pub const fn f() {}", "const", "", "is const"),
    "constant": ("pub const C: u8 = 1;", "u8", "u16", "type u8"),
    "required_method": (TRAIT, ";", "; fn b(&self);", "must now define `b`"),
    "removed_default": ("pub trait T { fn a() {} }", "{}", ";", "must now define `a`"),
    "supertrait": (TRAIT, "T", "T: Send", "supertraits"),
    "not_dyn": (TRAIT, ";", "; fn b() {}", "dyn compatible"),
    "derived": ("#[derive(Clone)]" + STRUCT, "Clone", "", "Clone for Self"),
    "auto_trait": ("pub struct S(u8);", "u8", "std::rc::Rc<u8>", "Send for Self"),
    "associated_type": ("pub struct S;" + ITERATOR, "u8", "u16", "type Item = u8"),
    "foreign_impl": ("pub trait T {} impl T for u8 {}", "u8", "u16", "for u8"),
    "hidden_path": (STRUCT + "#[doc(hidden)] pub use S as Z;", "pub use", "use", "also at"),
    "split_alias": (STRUCT + "pub use S as Z;", "use S as Z", "struct Z(u8)", "also at"),
    "unexported": (f"mod m {{ {STRUCT} }} use m::S; {USER}", "u8", "u16", "field a: u8"),
}

ACCEPTED = {
    "open_field": (OPEN + STRUCT, "u8", "u8, pub b: u8"),
    "open_variant": (OPEN + ENUM, "B", "B, C"),
    "open_variant_field": (f"pub enum E {{ {OPEN} A {{ a: u8 }} }}", "u8", "u8, b: u8"),
    "beside_private": ("pub struct S { a: u8 }", "u8", "u16, pub b: u8"),
    "new_items": ("", "", OPEN + STRUCT + OPEN + ENUM + TRAIT + USER + "pub struct P(u8);"),
    "new_impls": (STRUCT, STRUCT, USED + ITERATOR),
    "private_impl": ("pub trait T<A> {} struct P; impl T<Vec<P>> for u8 {}", "Vec", "Box"),
    "provided_method": (TRAIT, ";", "; fn b(&self) {}"),
    "new_default": (TRAIT, ";", "{}"),
    "now_const": ("pub fn f() {}", "fn", "const fn"),
    "parameter_name": ("pub fn f(a: u8) {}", "a:", "b:"),
    "spelled_self": (USED, "Self", "S"),
    "moved": (USED + USER, USED, f"mod compat {{ {USED} }} pub use compat::S;"),
    "moved_glob": (USED + USER, USED, f"mod compat {{ {USED} }} pub use compat::*;"),
    "renamed": (STRUCT + USER, STRUCT, "pub struct A { pub a: u8 } pub use A as S;"),
    "other_crate": (USED + USER, USED, "pub use other::S;"),
}


def violations(before: str, after: str) -> list[str]:
    """The later version may use the crate `other`, which defines `S` in a private module."""
    with tempfile.TemporaryDirectory() as directory:

        def document(name: str, text: str, *arguments: str) -> rustdoc.Json:
            source = Path(directory, f"{name}.rs")
            source.write_text(text)
            return rustdoc.document(name, source, ["--edition=2024", *arguments], {})

        released = listing.build([document("api", before)], {})
        released = listing.from_text(listing.to_text(released))
        other = document("other", f"mod inner {{ {USED} }} pub use inner::S;")
        rustc = ["rustc", "--crate-type=lib", "--emit=metadata", f"--out-dir={directory}"]
        subprocess.run([*rustc, f"{directory}/other.rs"], check=True)
        current = document("api", after, f"--extern=other={directory}/libother.rmeta")
        return list(rules.violations(released, listing.build([current, other], released)))


class Rules(unittest.TestCase):
    found: list[str]

    @classmethod
    def setUpClass(cls) -> None:
        """Each case is a module of one crate, because starting rustdoc takes most of the time."""
        before, after = "", ""
        cases = {name: case[:3] for name, case in REJECTED.items()} | ACCEPTED
        for name, (source, old, new) in cases.items():
            assert old in source, name
            before += f"pub mod {name} {{ {source} }}\n"
            after += f"pub mod {name} {{ {source.replace(old, new)} }}\n"
        cls.found = violations(before, after)

    def test_breaking_changes_are_rejected(self) -> None:
        for name, (*_, message) in REJECTED.items():
            with self.subTest(name):
                self.assertIn(message, "\n".join(it for it in self.found if _is_about(name, it)))

    def test_nothing_else_is_rejected(self) -> None:
        others = [it for it in self.found if not any(_is_about(name, it) for name in REJECTED)]
        self.assertEqual(others, [])


def _is_about(case: str, violation: str) -> bool:
    return violation.split("::")[1].strip("{}") == case
