//! `byzantine-sidecar-test`: the sidecar with its faults, for tests on a cluster.
//!
//! A file `fault` beside the data directory names the fault; without it the replica is correct. A
//! file `isolate` there cuts it off from its peers while it runs.

mod isolation;

use std::error::Error;
use std::fs;
use std::path::Path;
use std::process::ExitCode;

use byzantine_adversary::{Seed, interposer};
use byzantine_base::runtime::interposer::Honest;
use byzantine_base::runtime::interposer::Interposer;
use byzantine_sidecar::sidecar::copy;
use byzantine_sidecar::sidecar::program::{self, Arguments};
use clap::Parser as _;
use isolation::Isolated;

const NAME: &str = "byzantine-sidecar-test";

fn main() -> ExitCode {
    program::run_volume_tool()
        .or_else(program::run_order_tool)
        .or_else(program::run_backup_tool)
        .or_else(program::run_recover_tool)
        .or_else(copy::run_if_asked)
        .unwrap_or_else(|| {
            program::serve(NAME, &Arguments::parse(), |it| faulty(&it.data, it.replica))
        })
}

fn faulty(data: &Path, replica: u8) -> Result<Box<dyn Interposer>, Box<dyn Error>> {
    let volume = data.parent().unwrap_or(data);
    let fault = fs::read_to_string(volume.join("fault")).unwrap_or_default();
    eprintln!("{NAME}: this is a sidecar for tests; fault: {fault:?}");
    let inner: Box<dyn Interposer> = match fault.trim() {
        "" => Box::new(Honest),
        fault => interposer(fault.parse()?, Seed(replica.into())),
    };
    Ok(Box::new(Isolated::by(volume.join("isolate"), inner)))
}
