//! The servers that `byz run` does not start: apps, the fan-out, etcd and other peers.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Command, Stdio};

use byzantine_harness::console::Console;
use byzantine_harness::eventually::{DEADLINE, eventually};
use byzantine_harness::exchange::Http;
use byzantine_harness::group::Group;
use byzantine_harness::metrics::Metrics;
use byzantine_harness::ports::free_block;
use byzantine_harness::programs::program;
use tempfile::TempDir;
use tokio::net::TcpStream;

use super::machine::first_line;

const ETCD_MEMBERS: u16 = 3;

/// The largest that etcd recommends. Long rounds with large values exceed the default of 2 GiB.
const ETCD_QUOTA: &str = "--quota-backend-bytes=8589934592";

/// Dropping it kills the servers and removes their files.
pub(crate) struct Processes {
    groups: Vec<Group>,
    home: TempDir,
}

impl Processes {
    pub(crate) fn new() -> Self {
        Self {
            groups: Vec::new(),
            home: tempfile::tempdir().expect("a temporary directory can be created"),
        }
    }

    /// A directory that lasts as long as the servers.
    pub(crate) fn home(&self) -> &Path {
        self.home.path()
    }

    /// Starts a program that listens on `PORT`, and waits until it does.
    pub(crate) async fn serve(&mut self, server: &Path, arguments: &[String]) -> SocketAddr {
        let address = local(free_block(1));
        self.start(server, arguments, address).await;
        address
    }

    /// Starts a cluster, and returns its members with the leader first.
    pub(crate) async fn etcd(&mut self) -> Vec<SocketAddr> {
        let first = free_block(2 * ETCD_MEMBERS);
        let client = |member| local(first + member);
        let peer = |member| client(ETCD_MEMBERS + member);
        let cluster = (0..ETCD_MEMBERS).map(|it| format!("member-{it}=http://{}", peer(it)));
        let cluster = cluster.collect::<Vec<_>>().join(",");
        for member in 0..ETCD_MEMBERS {
            let arguments = [
                format!("--name=member-{member}"),
                format!("--listen-client-urls=http://{}", client(member)),
                format!("--advertise-client-urls=http://{}", client(member)),
                format!("--listen-peer-urls=http://{}", peer(member)),
                format!("--initial-advertise-peer-urls=http://{}", peer(member)),
                format!("--initial-cluster={cluster}"),
                ETCD_QUOTA.to_owned(),
            ];
            self.start(Path::new("etcd"), &arguments, client(member))
                .await;
        }
        let mut members: Vec<_> = (0..ETCD_MEMBERS).map(client).collect();
        let leader = eventually("etcd has a leader", async || leader(&members).await).await;
        members.rotate_left(leader);
        members
    }

    /// Starts a server, and waits until it listens at `address`. Each has its own working directory,
    /// and a guard that ends it if this program is killed.
    pub(crate) async fn start(&mut self, server: &Path, arguments: &[String], address: SocketAddr) {
        let directory = self.home.path().join(self.groups.len().to_string());
        std::fs::create_dir(&directory).expect("a temporary directory can be created");
        let console = Console::new(&directory.join("console"));
        let mut command = Command::new(program("byz"));
        command
            .args(["guard", "--pid-file"])
            .arg(directory.join("pid"));
        command.arg("--").arg(server).args(arguments);
        command.env("PORT", address.port().to_string());
        console.attach(command.current_dir(&directory).stdin(Stdio::piped()));
        let (mut group, name) = (Group::start(&mut command), server.display());
        eventually(&format!("{name} listens"), async || {
            assert!(group.ended().is_none(), "{name} ended:\n{}", console.tail());
            TcpStream::connect(address).await.ok()
        })
        .await;
        self.groups.push(group);
    }
}

/// Such as `etcd: 3.4.23`.
pub(crate) fn etcd_version() -> Result<String, String> {
    let version = first_line(Command::new("etcd").arg("--version"));
    let version = version.ok_or("etcd is not in PATH. On Debian: apt-get install etcd-server")?;
    Ok(version.replace(" Version", ""))
}

pub(crate) fn local(port: u16) -> SocketAddr {
    SocketAddr::from((Ipv4Addr::LOCALHOST, port))
}

async fn leader(members: &[SocketAddr]) -> Option<usize> {
    let mut leader = None;
    for (number, member) in members.iter().enumerate() {
        let url = format!("http://{member}/metrics");
        let metrics = Metrics::new(Http::default().get(&url, DEADLINE).await.ok()?.text());
        if metrics.value("etcd_server_is_leader")? > 0.0 {
            leader = Some(number);
        }
    }
    leader
}
