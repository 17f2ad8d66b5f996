//! `byzantine-sidecar recover`: what `byz recover` runs in its pods.

use std::error::Error;
use std::io::{self, Write as _};
use std::path::PathBuf;
use std::process::ExitCode;

use byzantine_maintenance::recover::Pod;
use byzantine_proof::Digest;
use byzantine_store::archive;
use clap::{Parser, Subcommand};

use super::tool::{exit_code, subcommand};

/// Recover one replica onto a new volume.
#[derive(Debug, Parser)]
#[command(bin_name = "byzantine-sidecar recover")]
struct Command {
    /// The directory in which `old`, `new` and `scratch` are mounted.
    root: PathBuf,
    #[command(subcommand)]
    step: Step,
}

/// The first three read a request from standard input.
#[derive(Debug, Subcommand)]
enum Step {
    /// Write the replica's report to standard output.
    Inspect,
    /// Print the plan as JSON.
    Plan,
    /// Build the replica's data on the new volume.
    Prepare {
        #[arg(value_parser = digest)]
        digest: Digest,
    },
    /// Erase the old keys, and make the new volume that of a member.
    Complete {
        #[arg(value_parser = digest)]
        digest: Digest,
    },
    /// Unpack a tar archive from standard input, and print its SHA-256.
    Receive {
        /// Below the root.
        directory: PathBuf,
    },
}

/// Runs the subcommand `recover`, if the process was started with it.
pub fn run_recover_tool() -> Option<ExitCode> {
    Some(exit_code("", subcommand::<Command>("recover")?.run()))
}

impl Command {
    fn run(self) -> Result<(), Box<dyn Error>> {
        let [old, new, scratch] = ["old", "new", "scratch"].map(|it| self.root.join(it));
        let (pod, input) = (Pod { old, new, scratch }, io::stdin().lock());
        let result = match self.step {
            Step::Inspect => pod.inspect(input)?,
            Step::Plan => serde_json::to_vec(&pod.plan(input)?)?,
            Step::Prepare { digest } => return Ok(pod.prepare(input, digest)?),
            Step::Complete { digest } => return Ok(pod.complete(digest)?),
            Step::Receive { directory } => {
                let directory = self.root.join(directory);
                std::fs::create_dir_all(&directory)?;
                archive::receive(&directory, input)?.into_bytes()
            }
        };
        let mut output = io::stdout().lock();
        output.write_all(&result)?;
        Ok(output.flush()?)
    }
}

fn digest(text: &str) -> Result<Digest, &'static str> {
    Digest::from_hex(text).ok_or("it is not 64 hexadecimal digits")
}
