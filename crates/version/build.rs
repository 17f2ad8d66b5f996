//! Passes the version and commit to the compiler.

#[path = "src/stamp.rs"]
mod stamp;

use std::path::Path;

fn main() {
    let variable = |name| std::env::var(name).unwrap_or_default();
    println!("cargo::rerun-if-env-changed=BYZANTINE_COMMIT");
    let (package, profile) = (variable("CARGO_MANIFEST_DIR"), variable("PROFILE"));
    match stamp::find(Path::new(&package), &profile, &variable("BYZANTINE_COMMIT")) {
        Ok(stamp) => {
            let text = stamp.text(&variable("CARGO_PKG_VERSION"));
            println!("cargo::rustc-env=BYZANTINE_VERSION_TEXT={text}");
            for path in stamp.watched {
                println!("cargo::rerun-if-changed={}", path.display());
            }
        }
        Err(message) => println!("cargo::error={message}"),
    }
}
