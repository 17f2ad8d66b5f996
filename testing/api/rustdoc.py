"""Produces rustdoc's JSON for the shipped libraries of a workspace.

`cargo doc` would check every crate again, with other features than the lints. Calling rustdoc
directly reuses the metadata that Clippy has written.
"""

import json
import os
import subprocess
from pathlib import Path
from typing import Any

Json = dict[str, Any]

# The JSON format is unstable. This is the version that the pinned toolchain writes.
FORMAT_VERSION = 61


class RustdocError(Exception):
    """Rustdoc's output cannot be produced or understood."""


def document(name: str, source: Path, arguments: list[str], environment: dict[str, str]) -> Json:
    """Documents one crate, including its hidden items."""
    command = ["rustdoc", str(source), f"--crate-name={name}", "--crate-type=lib", *arguments]
    command += ["-Zunstable-options", "--output-format=json", "--document-hidden-items"]
    command += ["--cap-lints=allow", "--out-dir=-"]
    crate: Json = json.loads(_output(command, {**environment, "RUSTC_BOOTSTRAP": "1"}))
    if crate["format_version"] != FORMAT_VERSION:
        raise RustdocError(
            f"rustdoc wrote format {crate['format_version']}, not {FORMAT_VERSION}. Use the "
            "toolchain in rust-toolchain.toml, or adapt testing/api to the new format."
        )
    return crate


def document_workspace(root: Path) -> list[Json]:
    """Documents each library whose package may be published."""
    common = ["--locked", f"--manifest-path={root / 'Cargo.toml'}"]
    # With the examples, dependencies get the same features as with `--all-targets`. The arguments
    # after `--` must equal those in CI, or Clippy starts over.
    clippy = ["cargo", "clippy", *common, "--workspace"]
    clippy += ["--lib", "--examples", "--message-format=json-render-diagnostics"]
    lines = _output([*clippy, "--", "--deny", "warnings"], {}).splitlines()
    messages = [json.loads(line) for line in lines]
    libraries = {it["package_id"]: it for it in messages if _is_library(it)}
    scripts = {it["package_id"]: it for it in messages if it["reason"] == "build-script-executed"}

    host = _output(["rustc", "--print=host-tuple"], {}).strip()
    query = ["cargo", "metadata", *common, "--format-version=1", f"--filter-platform={host}"]
    metadata = json.loads(_output(query, {}))
    dependencies = {node["id"]: node["deps"] for node in metadata["resolve"]["nodes"]}

    crates = []
    for package in metadata["packages"]:
        key = package["id"]
        if key in metadata["workspace_members"] and package["publish"] != [] and key in libraries:
            target = libraries[key]["target"]
            arguments = _arguments(libraries[key], dependencies[key], libraries)
            environment = {
                "CARGO_MANIFEST_DIR": str(Path(package["manifest_path"]).parent),
                "CARGO_PKG_NAME": package["name"],
                "CARGO_PKG_VERSION": package["version"],
            }
            if script := scripts.get(key):
                arguments += [f"--cfg={cfg}" for cfg in script["cfgs"]]
                environment.update(script["env"], OUT_DIR=script["out_dir"])
            crate = document(target["name"], Path(target["src_path"]), arguments, environment)
            crates.append({**crate, "features": list(package["features"])})
    if not crates:
        raise RustdocError(f"{root} has no library that may be published.")
    return crates


def _is_library(message: Json) -> bool:
    """Excludes the second copy of a library that is compiled in full for build scripts."""
    if message["reason"] != "compiler-artifact":
        return False
    kinds = set(message["target"]["kind"])
    only_checked = all(name.endswith(".rmeta") for name in message["filenames"])
    if "proc-macro" in kinds:
        return not only_checked
    return only_checked and bool(kinds & {"lib", "rlib"})


def _arguments(library: Json, dependencies: list[Json], libraries: dict[str, Json]) -> list[str]:
    return [
        f"--edition={library['target']['edition']}",
        # Each library has a directory of its own.
        *(f"-Ldependency={Path(it['filenames'][0]).parent}" for it in libraries.values()),
        *(f'--cfg=feature="{feature}"' for feature in library["features"]),
        *(
            f"--extern={it['name']}={libraries[it['pkg']]['filenames'][0]}"
            for it in dependencies
            if it["pkg"] in libraries and any(use["kind"] is None for use in it["dep_kinds"])
        ),
    ]


def _output(command: list[str], environment: dict[str, str]) -> str:
    result = subprocess.run(command, env=os.environ | environment, stdout=subprocess.PIPE)
    if result.returncode != 0:
        raise RustdocError(f"`{' '.join(command[:2])}` failed. Its own output is above.")
    return result.stdout.decode()
