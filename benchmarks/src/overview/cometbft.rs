//! Builds `CometBFT` from the Go module in `benchmarks/cometbft`, and starts its validators.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use byzantine_harness::eventually::{DEADLINE, eventually};
use byzantine_harness::exchange::Http;
use byzantine_harness::installed::run;
use byzantine_harness::ports::free_block;
use byzantine_harness::programs::repository;
use serde_json::Value;

use crate::measuring::machine::first_line;
use crate::measuring::processes::{Processes, local};

const MODULE: &str = "github.com/cometbft/cometbft";

const PROGRAM: &str = "cometbft";

const VALIDATORS: u16 = 4;

/// Builds it into a directory, and returns its version.
pub(super) fn build(directory: &Path) -> Result<String, String> {
    eprintln!("building CometBFT (the first time this takes a few minutes)");
    let mut go = Command::new("go");
    go.args(["build", "-buildvcs=false", "-o"]).arg(directory);
    run(go.arg("tool").current_dir(module()).env("CGO_ENABLED", "0"))?;
    // `cometbft version` can name an earlier release than the module's.
    let mut list = Command::new("go");
    list.args(["list", "-m", "-f", "{{.Version}}", MODULE]);
    first_line(list.current_dir(module())).ok_or_else(|| format!("Go has no version of {MODULE}"))
}

/// Starts a new chain with the program in `directory`, and returns the addresses for clients.
pub(super) async fn start(directory: &Path, processes: &mut Processes) -> Vec<SocketAddr> {
    let chain = processes.home().join("chain");
    let mut testnet = cometbft(directory, &chain);
    testnet.args(["testnet", "--v", &VALIDATORS.to_string(), "--o"]);
    run(testnet.arg(&chain)).expect("CometBFT creates a chain");
    let first = free_block(2 * VALIDATORS);
    let (mut addresses, mut peers) = (Vec::new(), Vec::new());
    for number in 0..VALIDATORS {
        let home = chain.join(format!("node{number}"));
        let [rpc, p2p] = [number, VALIDATORS + number].map(|it| local(first + it));
        let configured = fs::copy(
            module().join("config.toml"),
            home.join("config/config.toml"),
        );
        configured.expect("the configuration can be copied");
        let arguments = [
            "start".to_owned(),
            format!("--home={}", home.display()),
            format!("--rpc.laddr=tcp://{rpc}"),
            format!("--p2p.laddr=tcp://{p2p}"),
            // Only the earlier ones, because two that dial each other can drop both connections.
            format!("--p2p.persistent_peers={}", peers.join(",")),
        ];
        let id = first_line(cometbft(directory, &home).arg("show-node-id"));
        peers.push(format!("{}@{p2p}", id.expect("a validator has an ID")));
        processes
            .start(&directory.join(PROGRAM), &arguments, rpc)
            .await;
        addresses.push(rpc);
    }
    for address in &addresses {
        let what = "a validator has all its peers, and has caught up";
        eventually(what, async || is_ready(*address).await?.then_some(())).await;
    }
    addresses
}

async fn is_ready(validator: SocketAddr) -> Option<bool> {
    let get = async |path: &str| {
        let url = format!("http://{validator}/{path}");
        let response = Http::default().get(&url, DEADLINE).await.ok()?;
        serde_json::from_slice::<Value>(&response.body).ok()
    };
    let (network, status) = (get("net_info").await?, get("status").await?);
    let peers = network["result"]["peers"].as_array()?.len();
    let is_behind = status["result"]["sync_info"]["catching_up"].as_bool()?;
    Some(peers + 1 == usize::from(VALIDATORS) && !is_behind)
}

/// Without a home, every command would create one in the user's.
fn cometbft(directory: &Path, home: &Path) -> Command {
    let mut command = Command::new(directory.join(PROGRAM));
    command.arg("--home").arg(home);
    command
}

fn module() -> PathBuf {
    repository().join("benchmarks/cometbft")
}
