//! A network of a test's own, in which it may drop packets without touching the machine's firewall.
//!
//! It takes `unshare`, `ip` and `iptables`, and root or a kernel that lets users make namespaces.

use std::os::unix::process::CommandExt as _;
use std::process::Command;

/// Set to 1 on a machine that cannot make such a network.
const SKIP_VARIABLE: &str = "BYZANTINE_WITHOUT_IPTABLES";

/// Tells a test that it is the copy in the new network.
const INSIDE_VARIABLE: &str = "BYZANTINE_IN_OWN_NETWORK";

const UNSHARE: &str = "unshare --map-root-user --net";

/// A network namespace that ends with the process.
pub struct Network(());

impl Network {
    /// Runs the calling test once more in a new network, where this function runs `body`.
    pub async fn run_test(body: impl AsyncFnOnce(Self)) {
        let thread = std::thread::current();
        let test = thread.name().expect("a test's thread has its name");
        if std::env::var_os(SKIP_VARIABLE).is_some() {
            println!("NOT CHECKED, since {SKIP_VARIABLE} is set: {test}");
        } else if std::env::var_os(INSIDE_VARIABLE).is_some() {
            run(&mut command("ip link set lo up"));
            body(Self(())).await;
        } else {
            let tests = std::env::current_exe().expect("a running program has a path");
            let mut copy = command(UNSHARE);
            copy.arg(tests).args(["--exact", "--nocapture", test]);
            let printed = run(copy.env(INSIDE_VARIABLE, "1"));
            assert!(printed.contains("1 passed"), "there is no test {test}");
        }
    }

    /// Starts this program again in a new network, with the same arguments, unless it is in one.
    pub fn enter() -> Result<Self, String> {
        if std::env::var_os(INSIDE_VARIABLE).is_some() {
            run(&mut command("ip link set lo up"));
            return Ok(Self(()));
        }
        let program = std::env::current_exe().expect("a running program has a path");
        let mut again = command(UNSHARE);
        again.arg(program).args(std::env::args_os().skip(1));
        let error = again.env(INSIDE_VARIABLE, "1").exec();
        Err(format!("cannot run `env {UNSHARE}`: {error}"))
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

fn run(command: &mut Command) -> String {
    let output = command.output().expect("env starts");
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    print!("{printed}");
    assert!(
        output.status.success(),
        "{command:?} failed; on a machine without namespaces or iptables, set {SKIP_VARIABLE}=1"
    );
    printed
}
