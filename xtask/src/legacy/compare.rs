//! `cargo run --bin compare`, as release `f637b30f` documents it. Use `cargo xtask bench compare`.

use std::process::{Command, ExitCode};

fn main() -> ExitCode {
    let ended = Command::new(env!("CARGO"))
        .args(["run", "--quiet", "--manifest-path"])
        .arg(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../benchmarks/Cargo.toml"
        ))
        .args(["--bin", "benchmark", "--", "compare"])
        .args(std::env::args_os().skip(1))
        .status();
    match ended {
        Ok(status) => {
            let code = status.code().and_then(|it| u8::try_from(it).ok());
            code.map_or(ExitCode::FAILURE, ExitCode::from)
        }
        Err(error) => {
            eprintln!(
                "error: cannot start cargo: {error}. Run `cargo xtask bench compare` instead."
            );
            ExitCode::FAILURE
        }
    }
}
