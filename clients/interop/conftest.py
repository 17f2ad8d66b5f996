"""What several tests need, made once."""

import sys
from pathlib import Path

import pytest

from processes import REPOSITORY, byz_run, output, tool

HERE = Path(__file__).parent


@pytest.fixture(scope="session")
def go_programs():
    built = REPOSITORY / "target/tmp/interop-go"
    output(tool("go"), "build", "-buildvcs=false", "-o", f"{built}/", "./...", cwd=HERE / "go")
    return built


@pytest.fixture(scope="session")
def site():
    with byz_run("--state", "none", "--", sys.executable, HERE / "website.py") as service:
        yield service
