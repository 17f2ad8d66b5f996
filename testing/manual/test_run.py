"""The runner fails when a page is wrong. Run with `python3 -m unittest discover testing/manual`."""

import contextlib
import io
import os
import random
import tempfile
import unittest
from pathlib import Path

from blocks import ManualError, first_missing, read_blocks
from elsewhere import (
    CLUSTER_CALL,
    CLUSTER_TASK,
    NIGHTLY_STEPS,
    STEPS,
    check_kubernetes,
    check_steps,
)
from run import follow

# Stands in for a server: it is ready after one line, and exits with its argument on Ctrl-C.
SERVER = """#!/usr/bin/env python3
import signal, sys
signal.signal(signal.SIGINT, lambda *_: sys.exit(int(sys.argv[2])))
print("ready", flush=True)
signal.pause()
"""


def console(text: str, mark: str = "") -> str:
    return (f"<!-- ci: {mark} -->\n" if mark else "") + f"```console\n{text}\n```\n"


def varies(value: str, pattern: str) -> str:
    return f"<!-- ci: `{value}` varies as `{pattern}` -->\n"


class Runner(unittest.TestCase):
    def setUp(self) -> None:
        self.directory = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        (self.directory / "byz").write_text(SERVER)
        (self.directory / "byz").chmod(0o755)

    def follow(self, page: str) -> None:
        path = f"{self.directory}{os.pathsep}{os.environ['PATH']}"
        follow(read_blocks("page", page), {**os.environ, "PATH": path})

    def test_a_correct_page_passes(self) -> None:
        self.follow(
            "```sh\nmkdir a && cd a\ncat > f <<'END'\none\n\ntwo 2\nEND\n```\n"
            + console("$ byz run 0\nready\n$ cat \\\n  ../a/f\none\n…\ntwo …")
            + console("$ true\n$ false", "fails")
            + console("$ echo x >> f; wc -l < f\n6", "eventually")
        )

    def test_a_wrong_page_fails(self) -> None:
        pages = {
            "found no shell block": "Only prose.\n```text\na diagram\n```\n",
            "page:1: this block would not be run": "```bash\ntrue\n```\n",
            "page:2: this block would not be run": "\n```text\n$ true\n```\n",
            "closing ``` is missing": "```sh\ntrue\n",
            "follows no command": console("output"),
            "unknown mark": console("$ true", "skip"),
            "line before a block": "<!-- ci: fails -->\n\n" + console("$ false"),
            "page:3: the command exited with 127": console("$ true\n$ no-such-command"),
            "exited with 1, not 0": "- item\n  ```sh\n  false | cat\n  ```\n",
            "exited with 0, not 1": console("$ true", "fails"),
            "did not print: two": console("$ echo one\ntwo"),
            "did not print: 1": console("$ seq 2\n2\n1"),
            "knows it is ready": console("$ byz run 0"),
            "with 3 after Ctrl-C": console("$ byz run 3\nready"),
            "with 4 after Ctrl-C": console("$ byz run 4\nready")
            + console("$ false", "after Ctrl-C"),
        }
        for message, page in pages.items():
            with self.subTest(message), self.assertRaisesRegex(ManualError, message):
                self.follow(page)

    def test_a_varying_value_matches_its_pattern(self) -> None:
        self.follow(
            varies("0, 1", r"\d, \d")
            + varies("1.5", r"[\d.]+|never")
            + console("$ echo by 2, 3 of 4 in 7 s\nby 0, 1 of 4 in 1.5 s", "eventually")
            + varies("steady", "steady|ready")
            + console("$ byz run 0\nsteady")
        )

    def test_a_varying_value_excuses_nothing_else(self) -> None:
        digit = varies("1", r"\d|none")
        pages = {
            "did not print: by 1 of 4": digit + console("$ echo by x of 4\nby 1 of 4"),
            "did not print: by 1 of 5": digit + console("$ echo by 2\nby 1 of 5"),
            "did not print: 1": digit + console("$ echo 2\n1") + console("$ echo 2\n1"),
            "page:2: the output must show `1` exactly once": digit + console("$ echo 1"),
            "must show `1` exactly once": digit + console("$ echo 1 1\n1 1"),
            "does not match its own pattern": varies("x", r"\d") + console("$ echo 1\nx"),
            "pattern is invalid": varies("1", "(") + console("$ echo 1\n1"),
            "page:1: a varying value must be on the line before": digit + "prose\n",
            "page:4: a varying value must be on the line before": console("$ true") + digit,
        }
        for message, page in pages.items():
            with self.subTest(message), self.assertRaisesRegex(ManualError, message):
                self.follow(page)

    def test_attribution_needs_the_same_text_in_ci(self) -> None:
        (self.directory / STEPS).parent.mkdir(parents=True)
        table = 'step("a", 1, "cargo test \\\n --locked"),\n step("b", 1, "cargo xtask e2e"),'
        (self.directory / STEPS).write_text(table)
        (self.directory / NIGHTLY_STEPS).write_text('step("c", 1, "cargo xtask bench soak"),')
        [nightly] = read_blocks("page", console("$ cargo xtask bench soak"))
        check_steps(nightly, self.directory)
        [same] = read_blocks("page", console("$ cargo test --locked  # a comment"))
        [shorter] = read_blocks("page", console("$ cargo test"))
        check_steps(same, self.directory)
        with self.assertRaisesRegex(ManualError, "runs exactly"):
            check_steps(shorter, self.directory)

        (self.directory / CLUSTER_TASK).write_text(f'command("python3 {CLUSTER_CALL}")')
        check_kubernetes(same, self.directory)
        (self.directory / CLUSTER_TASK).write_text(f"// {CLUSTER_CALL}")
        with self.assertRaisesRegex(ManualError, "does not run"):
            check_kubernetes(same, self.directory)

    def test_only_an_ellipsis_is_a_wildcard(self) -> None:
        self.assertIsNone(first_missing(['{"id":"…"} (1.0)'], 'x\r\n{"id":"7"}   (1.0)\r\n'))
        self.assertEqual(first_missing(["1.0"], "120"), "1.0")
        self.assertEqual(first_missing(["ready"], "not ready"), "ready")

    def test_generated_pages_lose_no_command(self) -> None:
        generator = random.Random(1)
        for _ in range(200):
            commands = [f"echo {number}" for number in range(generator.randint(1, 6))]
            page = ""
            for command in commands:
                indent = generator.choice(["", "  ", "> "])
                fence = generator.choice(["```", "````", "~~~"])
                language, prompt = generator.choice([("sh", ""), ("console", "$ ")])
                lines = [fence + language, prompt + command, fence]
                page += generator.choice(["", "prose\n", "```code``` in prose\n"])
                page += "".join(f"{indent}{line}\n" for line in lines)
            read = [it.text for block in read_blocks("page", page) for it in block.commands]
            self.assertEqual(read, commands, page)
