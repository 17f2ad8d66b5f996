//! The commands of `byz`, run as processes.
//!
//! The tests that start apps or replicas are ignored, except for `four_replicas`. They use the `byz`
//! in the directory that `BYZANTINE_PROGRAMS` names, if there is one:
//! `BYZANTINE_PROGRAMS=$PWD/target/release cargo test -p byz --test commands -- --ignored`.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

#[cfg(target_os = "linux")]
mod app_launch;
#[cfg(target_os = "linux")]
mod backup_checks;
mod backups;
mod check;
mod command_lines;
mod curl_options;
#[cfg(target_os = "linux")]
mod dead_nodes;
#[cfg(target_os = "linux")]
mod doctor;
#[cfg(target_os = "linux")]
mod doctor_state;
#[cfg(target_os = "linux")]
mod edits;
mod epochs;
mod evidence;
#[cfg(target_os = "linux")]
mod exact_causes;
#[cfg(target_os = "linux")]
mod fields;
#[cfg(target_os = "linux")]
mod forged_lines;
#[cfg(target_os = "linux")]
mod four_replicas;
#[cfg(target_os = "linux")]
mod guard;
#[cfg(target_os = "linux")]
mod held_data;
#[cfg(target_os = "linux")]
mod help;
mod https;
#[cfg(target_os = "linux")]
mod identity;
#[cfg(target_os = "linux")]
mod kubernetes;
mod large_bodies;
mod limits;
#[cfg(target_os = "linux")]
mod local;
#[cfg(target_os = "linux")]
mod local_policy;
#[cfg(target_os = "linux")]
mod locks;
#[cfg(target_os = "linux")]
mod lost_output;
#[cfg(target_os = "linux")]
mod naming;
#[cfg(target_os = "linux")]
mod online_backups;
mod orders;
#[cfg(target_os = "linux")]
mod output_marks;
mod proxy_variables;
#[cfg(target_os = "linux")]
mod readers;
#[cfg(target_os = "linux")]
mod recoveries;
#[cfg(target_os = "linux")]
mod relay;
#[cfg(target_os = "linux")]
mod replace;
#[cfg(target_os = "linux")]
mod restart;
mod running_proxy;
mod saved_responses;
#[cfg(target_os = "linux")]
mod shared_cases;
#[cfg(target_os = "linux")]
mod shared_port;
#[cfg(target_os = "linux")]
mod stand_in;
#[cfg(target_os = "linux")]
mod status;
mod status_differences;
#[cfg(target_os = "linux")]
mod status_of_a_run;
mod verify_vectors;

#[allow(dead_code, reason = "the proof crate's tests use the rest")]
#[path = "../../../crates/proof/tests/verification/history.rs"]
mod history;
#[allow(dead_code, reason = "the proof crate's tests use the rest")]
#[path = "../../../crates/proof/tests/verification/service.rs"]
mod service;
