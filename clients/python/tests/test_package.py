"""What the wheel and the source distribution contain."""

import re
import sys
import tarfile
import zipfile
from pathlib import Path

from processes import REPOSITORY, output

PACKAGE = Path(__file__).parents[1]


def test_both_distributions_have_the_license_text(tmp_path: Path) -> None:
    output(sys.executable, "-m", "hatchling", "build", "--directory", tmp_path, cwd=PACKAGE)
    [wheel], [sdist] = tmp_path.glob("*.whl"), tmp_path.glob("*.tar.gz")
    name, expected = sdist.name.removesuffix(".tar.gz"), (REPOSITORY / "LICENSE").read_bytes()
    with zipfile.ZipFile(wheel) as archive:
        assert archive.read(f"{name}.dist-info/licenses/LICENSE") == expected
    with tarfile.open(sdist) as source:
        assert source.extractfile(f"{name}/LICENSE").read() == expected


def test_the_readme_has_no_link_into_the_repository() -> None:
    links = re.findall(r"\]\((.+?)\)", (PACKAGE / "README.md").read_text(encoding="utf-8"))
    assert links
    assert [link for link in links if not link.startswith(("#", "https://"))] == []
