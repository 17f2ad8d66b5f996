//! A network of a test's own, in which it may drop packets without touching the machine's firewall.
//!
//! It takes `unshare`, `ip` and `iptables`, and root or a kernel that lets users make namespaces.

use std::process::Command;

use crate::namespace::Namespace;

/// Set to 1 on a machine that cannot make such a network.
const SKIP_VARIABLE: &str = "BYZANTINE_WITHOUT_IPTABLES";

const NETWORK: Namespace = Namespace {
    options: &["--map-root-user", "--net"],
    inside_variable: "BYZANTINE_IN_OWN_NETWORK",
    advice: "on a machine without namespaces, set BYZANTINE_WITHOUT_IPTABLES=1",
};

/// A network namespace that ends with the process.
pub struct Network(());

impl Network {
    /// Runs the calling test once more in a new network, where this function runs `body`.
    pub async fn run_test(body: impl AsyncFnOnce(Self)) {
        let thread = std::thread::current();
        let test = thread.name().expect("a test's thread has its name");
        if std::env::var_os(SKIP_VARIABLE).is_some() {
            println!("NOT CHECKED, since {SKIP_VARIABLE} is set: {test}");
        } else if !NETWORK.ran_test() {
            run(&mut command("ip link set lo up"));
            body(Self(())).await;
        }
    }

    /// Starts this program again in a new network, with the same arguments, unless it is in one.
    pub fn enter() -> Result<Self, String> {
        NETWORK.enter()?;
        run(&mut command("ip link set lo up"));
        Ok(Self(()))
    }

    /// Drops every packet to or from a port, and tells neither side.
    pub fn drop_packets(&self, port: u16) {
        for end in ["dport", "sport"] {
            run(&mut command(&format!(
                "iptables -A INPUT -p tcp --{end} {port} -j DROP"
            )));
        }
    }

    pub fn heal(&self) {
        run(&mut command("iptables --flush INPUT"));
    }
}

/// These tools lie in a directory that only root has in its path.
fn command(line: &str) -> Command {
    let path = std::env::var("PATH").unwrap_or_default() + ":/usr/sbin";
    let mut command = Command::new("env");
    command.args(line.split(' ')).env("PATH", path);
    command
}

fn run(command: &mut Command) {
    let output = command.output().expect("env starts");
    let printed = [output.stdout, output.stderr].concat();
    print!("{}", String::from_utf8_lossy(&printed));
    assert!(
        output.status.success(),
        "{command:?} failed; on a machine without iptables, set {SKIP_VARIABLE}=1"
    );
}
