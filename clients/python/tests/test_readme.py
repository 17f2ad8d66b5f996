"""The examples of the README, in order, against the service that it says to start."""

import re
import sys
from pathlib import Path

from processes import WALLET, byz_run, output

PACKAGE = Path(__file__).parents[1]


def test_every_example_runs():
    readme = (PACKAGE / "README.md").read_text(encoding="utf-8")
    examples = re.findall(r"```python\n(.*?)```", readme, re.DOTALL)
    with byz_run(*WALLET, "--fault", "2=lying-gateway") as service:
        script = "\n".join(examples).replace("15080", str(service.port))
        place = {"cwd": service.data.parent, "env": {"PYTHONPATH": str(PACKAGE / "src")}}
        assert "signed by" in output(sys.executable, "-c", script, **place)
