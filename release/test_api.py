#!/usr/bin/env python3
"""Tests that api.py tells changes that break programs from those that do not."""

import pathlib
import subprocess
import tempfile
import unittest

from api import Json, additions, api, compare, describe, differences, is_kept

BREAKING = [
    ("pub fn f() {}", ""),
    ("pub fn f() {}", "pub(crate) fn f() {}"),
    ("pub fn f() {}", "pub fn f(_: u8) {}"),
    ("pub const fn f() {}", "pub fn f() {}"),
    ("pub enum E { A }", "pub enum E { A, B }"),
    ("pub enum E { A }", "#[non_exhaustive] pub enum E { A }"),
    ("pub enum E { A(u8) }", "pub enum E { A(u8, u8) }"),
    ("pub enum E { A { a: u8 } }", "pub enum E { A { a: u8, b: u8 } }"),
    ("#[non_exhaustive] pub enum E { A, B }", "#[non_exhaustive] pub enum E { A }"),
    ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, pub b: u8 }"),
    ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, b: u8 }"),
    ("pub struct S { pub a: u8, b: u8 }", "pub struct S { a: u8, b: u8 }"),
    ("pub struct S; impl S { pub fn f(&self) {} }", "pub struct S;"),
    ("#[derive(Clone)] pub struct S;", "pub struct S;"),
    ("pub struct S(u8);", "pub struct S(std::rc::Rc<u8>);"),
    ("pub trait T {}", "pub trait T { fn f(&self); }"),
    ("pub trait T {}", "pub trait T: Send {}"),
    ("pub trait T {}", "pub trait T { fn f() {} }"),
    ("mod m { pub enum E { A } } pub use m::E;", "mod m { pub enum E { A, B } } pub use m::E;"),
    ("pub enum E { Only }", "pub use other::Longer as E;"),
    ("pub trait U {} pub enum E { Only } impl U for E {}", "pub trait U {} pub use other::Moved as E;"),
]

# Those of the breaking changes that can be declared.
GROWING = [
    "pub enum E { A, B }",
    "pub enum E { A(u8, u8) }",
    "pub enum E { A { a: u8, b: u8 } }",
    "pub struct S { pub a: u8, pub b: u8 }",
    "mod m { pub enum E { A, B } } pub use m::E;",
    "pub use other::Longer as E;",
]

HARMLESS = [
    ("", "pub fn f() {}"),
    ("pub fn f(a: u8) {}", "pub const fn f(b: u8) {}"),
    ("pub enum E { A }", "mod m { pub enum E { A } } pub use m::*;"),
    ("pub enum E { Only }", "pub use other::Moved as E;"),
    ("pub trait V {} pub enum E { Only } impl V for E {}", "pub trait V {} pub use other::Moved as E; impl V for E {}"),
    ("pub enum Moved { Only }", "pub use other::*;"),
    ("pub enum E { A }", "mod m { pub enum E { A } } #[doc(hidden)] pub use m::*;"),
    ("#[non_exhaustive] pub enum E { A }", "#[non_exhaustive] pub enum E { A, B }"),
    ("pub struct S { a: u8 }", "pub struct S { a: u8, pub b: u8 }"),
    ("pub struct S { pub a: u8 }", "pub struct New { pub a: u8 } #[deprecated] pub type S = New;"),
    ("pub trait T {}", "pub trait T { fn f(&self) {} }"),
    ("pub trait T { fn f(&self); }", "pub trait T { fn f(&self) {} }"),
]

HIDDEN = [
    "#[doc(hidden)] pub fn secret() {}",
    "#[doc(hidden)] pub mod m { pub fn secret() {} }",
    "mod m { pub fn secret() {} } #[doc(hidden)] pub use m::*;",
    "mod m { #[doc(hidden)] pub fn secret() {} } pub use m::secret;",
    "pub struct S { #[doc(hidden)] pub secret: u8 }",
    "pub struct S; impl S { #[doc(hidden)] pub fn secret() {} }",
    "pub struct S; #[doc(hidden)] impl S { pub fn secret() {} }",
    "pub enum E { A, #[doc(hidden)] secret }",
    "pub trait T { #[doc(hidden)] fn secret(&self) {} }",
]


def crates_of(modules: list[str]) -> dict[str, Json]:
    """Describes a library with these modules, which can use the library `other`."""
    manifest = 'package = {{ name = "{}", edition = "2024" }}\n'.format
    files = {
        "Cargo.toml": manifest("library") + 'dependencies.other.path = "other"\n[workspace]\n',
        "src/lib.rs": "#![allow(warnings)]" + "".join(f"pub mod m{n} {{ {it} }}" for n, it in enumerate(modules)),
        "other/Cargo.toml": manifest("other"),
        "other/src/lib.rs": "mod m { pub enum Moved { Only } } pub use m::Moved; pub enum Longer { Only, More }",
    }
    with tempfile.TemporaryDirectory() as folder:
        for name, text in files.items():
            path = pathlib.Path(folder, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        subprocess.run(["cargo", "generate-lockfile", "--quiet", "--offline"], cwd=folder, check=True)
        return dict(describe(pathlib.Path(folder), "dev"))


class Changes(unittest.TestCase):
    def test_exactly_the_changes_that_break_programs_lose_a_fact(self) -> None:
        changes = BREAKING + HARMLESS
        before, after = (api(crates_of(list(side))) for side in zip(*changes, strict=True))
        losers = {fact.split("::")[1] for fact in before if not is_kept(fact, after)}
        self.assertEqual([change for n, change in enumerate(changes) if f"m{n}" in losers], BREAKING)
        refused = {fact.split("::")[1] for fact in compare(before, after)[0]}
        self.assertEqual([new for n, (_, new) in enumerate(changes) if f"m{n}" in losers - refused], GROWING)


class Declarations(unittest.TestCase):
    def changes(self, today: str, declared: str) -> list[str]:
        fact = "a::S has only the fields {{{}}}".format
        return differences(compare({fact("x")}, {fact(today)})[1], f"# A comment.\r\n{fact(declared) * bool(declared)}")

    def test_a_new_field_is_a_change_until_it_is_declared(self) -> None:
        self.assertEqual(self.changes("x, y", ""), ["a::S gains y"])
        self.assertEqual(self.changes("x, y", "x, y"), [])

    def test_a_declaration_covers_no_further_field(self) -> None:
        self.assertIn("a::S gains y, z", self.changes("x, y, z", "x, y"))

    def test_a_declaration_that_is_no_longer_true_is_a_change(self) -> None:
        self.assertEqual(len(self.changes("x", "x, y")), 1)


class HiddenItems(unittest.TestCase):
    def test_a_new_one_is_not_recorded(self) -> None:
        crates = crates_of(HIDDEN)
        self.assertEqual(additions(crates, set()), {it for it in api(crates) if "secret" not in it} - {"library::m1::m"})


class Lists(unittest.TestCase):
    def test_a_release_records_only_what_no_earlier_list_has(self) -> None:
        earlier, later = crates_of(["pub fn old() {}"]), crates_of(["pub fn old() {} pub fn new() {}"])
        self.assertEqual(additions(later, api(earlier)), {"library::m0::new", "library::m0::new()"})


if __name__ == "__main__":
    unittest.main()
