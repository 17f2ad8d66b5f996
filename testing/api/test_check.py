"""Records and checks a small workspace through Cargo."""

import contextlib
import io
import os
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

import check
from rustdoc import RustdocError


class Check(unittest.TestCase):
    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.baseline = self.root / "first.txt"
        self.output = self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.enterContext(
            mock.patch.dict(os.environ, BYZANTINE_REWRITE="1", CARGO_TERM_QUIET="true")
        )

    def write(self, version: str, source: str, publish: str = "true") -> None:
        manifest = self.root / "Cargo.toml"
        package = f'name = "api", version = "{version}", edition = "2024", publish = {publish}'
        manifest.write_text(f'package = {{ {package} }}\nlib.path = "lib.rs"\n[workspace]\n')
        (self.root / "lib.rs").write_text(source)
        subprocess.run(["cargo", "generate-lockfile", f"--manifest-path={manifest}"], check=True)

    def test_neither_a_higher_version_nor_rewriting_allows_a_break(self) -> None:
        self.write("0.1.0", "pub enum E { A }")
        check.record(self.root, self.baseline)
        check.check(self.root, self.root)
        self.write("2.0.0", "pub enum E { A, B }")
        with self.assertRaisesRegex(SystemExit, "never changes"):
            check.record(self.root, self.baseline)
        with self.assertRaisesRegex(SystemExit, "must keep working"):
            check.check(self.root, self.root)
        self.assertIn("enum api::E: exhaustive, but gained `variant B`", self.output.getvalue())

    def test_an_empty_listing_is_not_recorded(self) -> None:
        self.write("0.1.0", "pub enum E { A }", publish="false")
        with self.assertRaisesRegex(RustdocError, "no library"):
            check.record(self.root, self.baseline)

    def test_a_missing_listing_fails(self) -> None:
        with self.assertRaisesRegex(SystemExit, "has no listing"):
            check.check(self.root, self.root)
