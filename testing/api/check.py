"""Checks the public Rust API of the shipped libraries against each recorded release."""

import argparse
import sys
from pathlib import Path

import listing
import rules
import rustdoc

HERE = Path(__file__).resolve().parent
RELEASES = HERE / "releases"


def check(source: Path, releases: Path) -> None:
    baselines = sorted(releases.glob("*.txt"))
    if not baselines:
        sys.exit(f"{releases} has no listing. Restore it from Git.")
    crates = rustdoc.document_workspace(source)
    failed = False
    for baseline in baselines:
        released = listing.from_text(baseline.read_text())
        if not released:
            sys.exit(f"{baseline} is empty. Restore it from Git.")
        violations = list(rules.violations(released, listing.build(crates, released)))
        print(f"release {baseline.stem}: {len(released)} items, {len(violations)} violations")
        for violation in violations:
            print(f"  {violation}")
        failed |= bool(violations)
    if failed:
        sys.exit('The released API must keep working. See "Extending a type" in CONTRIBUTING.md.')


def record(source: Path, baseline: Path) -> None:
    if baseline.exists():
        sys.exit(f"{baseline} exists, and a release's API never changes. Choose another name.")
    baseline.write_text(listing.to_text(listing.build(rustdoc.document_workspace(source), {})))
    print(f"wrote {baseline}")


def main() -> None:
    parser = argparse.ArgumentParser(prog="cargo xtask api", description=__doc__)
    parser.add_argument("--record", metavar="RELEASE", help="write the listing of a new release")
    parser.add_argument(
        "--source", metavar="DIR", type=Path, default=HERE.parents[1], help="read another checkout"
    )
    arguments = parser.parse_args()
    try:
        if arguments.record:
            record(arguments.source.resolve(), RELEASES / f"{arguments.record}.txt")
        else:
            check(arguments.source.resolve(), RELEASES)
    except (rustdoc.RustdocError, OSError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
