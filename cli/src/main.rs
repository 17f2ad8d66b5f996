//! The entry point of `byz`.

use std::process::ExitCode;

/// A loaded sidecar spends a tenth of its time in glibc's allocator, and more in musl's.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    byz::main()
}
