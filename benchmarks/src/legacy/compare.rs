//! `cargo run --bin compare`, as release `f637b30f` documents it. Use `cargo xtask bench compare`.

use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    let error = Command::new(env!("CARGO"))
        .args(["run", "--quiet", "--manifest-path"])
        .arg(concat!(env!("CARGO_MANIFEST_DIR"), "/../Cargo.toml"))
        .args(["--bin", "benchmark", "--", "compare"])
        .args(std::env::args_os().skip(1))
        .exec();
    eprintln!("error: cannot start cargo: {error}. Run `cargo xtask bench compare` instead.");
    ExitCode::FAILURE
}
