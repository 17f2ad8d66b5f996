//! What the attacks share: the service that is attacked, and what it uses of the machine.

use std::time::Duration;

use byzantine_harness::Launch;
use byzantine_harness::programs::program;
use byzantine_harness::service::{Part, Service};

/// What one sidecar may use; `docs/reference/limits.md` adds it up.
pub(crate) const SIDECAR_BYTES: u64 = 150_000_000;

/// The small service of `src/bin/target.rs` on four replicas.
pub(crate) fn target() -> Launch {
    let app = program("target").display().to_string();
    Launch::command(&[&app])
}

/// The most memory that any of these sidecars has had since it started.
pub(crate) fn most_memory(service: &Service, of: impl Fn(u8) -> bool) -> u64 {
    let some = service.replicas().filter(|replica| of(*replica));
    let memory = some.map(|replica| memory(service, replica, "VmHWM:"));
    memory.max().unwrap_or_default()
}

/// The most memory that any sidecar has now.
pub(crate) fn present_memory(service: &Service) -> u64 {
    let replicas = service.replicas();
    let memory = replicas.map(|replica| memory(service, replica, "VmRSS:"));
    memory.max().unwrap_or_default()
}

/// What the system says of a sidecar's process.
fn memory(service: &Service, replica: u8, field: &str) -> u64 {
    let pid = service.pid(replica, Part::Sidecar);
    let pid = pid.unwrap_or_else(|| panic!("the sidecar of replica {replica} is gone"));
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix(field));
    let kilobytes = line.and_then(|line| line.trim().trim_end_matches(" kB").parse::<u64>().ok());
    kilobytes.expect("the system tells a process's memory") * 1024
}

/// How long something is done: as the environment says, for the full measure, or else so long.
pub(crate) fn seconds(usual: u64) -> Duration {
    let text = std::env::var("BYZANTINE_SECONDS").ok();
    let said = text.map(|text| text.parse().expect("BYZANTINE_SECONDS is a number"));
    Duration::from_secs(said.unwrap_or(usual))
}
