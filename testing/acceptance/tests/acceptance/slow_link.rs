//! Backups and restores through a `kubectl exec` that drops the end of the output of a command that exits.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use byzantine_harness::comeback::caught_up;
use byzantine_harness::programs::{program, repository};
use byzantine_harness::wallet::Wallet;
use byzantine_harness::{Launch, backups};
use serde_json::{Value, json};

const VOLUME: &str = "volumes/wallet-0-volume-copy";

const BACKUP: &str = "backup wallet saved -n bank";

const RESTORE: &str = "restore saved -n bank --accept-rollback";

/// The working directory of `byz` and of the stand-in for `kubectl`.
struct Cluster(tempfile::TempDir);

impl Cluster {
    /// It has a stopped service with one replica.
    fn new() -> Self {
        let cluster = Self(tempfile::tempdir().unwrap());
        let script = repository().join("testing/acceptance/apps/slow_kubectl.py");
        symlink(script, cluster.path("kubectl")).unwrap();
        let sidecar =
            json!({"name": "sidecar", "image": "i", "volumeMounts": [{"name": "ledger"}]});
        let volume = json!({"name": "ledger", "persistentVolumeClaim": {"claimName": "ledger"}});
        cluster.set_objects(&json!({
            "byzantineservices.byzantine.dev": {
                "kind": "ByzantineService",
                "metadata": {"name": "wallet", "annotations": {"byzantine.dev/stopped": "true"}},
                "spec": {"proofs": {}},
                "status": {
                    "replicas": 1, "quorum": 1, "members": [{"pod": "wallet-0-0"}],
                    "configuration": {}, "membership": {"genesis": "ab"},
                },
            },
            "persistentvolumeclaims": {"items": [{
                "metadata": {"name": "ledger", "annotations": {"byzantine.dev/record": "{}"}},
                "status": {"phase": "Bound"},
            }]},
            "controllerrevisions": {"items": [{
                "metadata": {"labels": {"byzantine.dev/replica": "0"}},
                "data": {"template": {"spec": {"initContainers": [sidecar], "volumes": [volume]}}},
            }]},
            "secret": {},
        }));
        fs::create_dir_all(cluster.path(VOLUME)).unwrap();
        fs::write(cluster.path(VOLUME).join("ledger"), ledger()).unwrap();
        cluster
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn set_objects(&self, objects: &Value) {
        fs::write(self.path("objects.json"), objects.to_string()).unwrap();
    }

    /// Runs `byz` with these variables of the stand-in, and checks its exit code and its output.
    #[track_caller]
    fn check(&self, line: &str, variables: &[&str], code: i32, words: &str) {
        let search = std::env::var("PATH").unwrap();
        let mut byz = Command::new(program("byz"));
        byz.args(line.split(' ')).current_dir(&self.0);
        byz.env("PATH", format!("{}:{search}", self.0.path().display()));
        byz.env("SIDECAR", program("byzantine-sidecar"));
        byz.envs(variables.iter().map(|it| (it, "1")));
        let output = byz.output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let is_expected = output.status.code() == Some(code) && text.contains(words);
        assert!(is_expected, "byz {line}: {}: {text}", output.status);
    }
}

/// Many frames long.
fn ledger() -> Vec<u8> {
    (0..250_000_u32).flat_map(u32::to_le_bytes).collect()
}

fn backs_up_and_restores(variables: &[&str]) {
    let cluster = Cluster::new();
    cluster.check(BACKUP, variables, 0, "backed up wallet");
    cluster.set_objects(&json!({}));
    // The pod refuses before it has read the archive.
    cluster.check(RESTORE, variables, 1, "it is not empty: it holds ledger");
    let file = cluster.path(VOLUME).join("ledger");
    fs::remove_file(&file).unwrap();
    cluster.check(RESTORE, variables, 0, "restored wallet");
    assert!(fs::read(file).unwrap() == ledger());
}

#[test]
fn a_volume_is_copied_both_ways() {
    backs_up_and_restores(&[]);
}

#[test]
fn an_earlier_sidecar_copies_a_volume_over_a_fast_link() {
    backs_up_and_restores(&["EARLIER", "FAST"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_online_backup_arrives_whole() {
    let mut service = Launch::wallet().start().await;
    Wallet::open(&service.following(None), 4).await;
    let (cluster, recipient) = (Cluster::new(), backups::recipient());
    caught_up(&mut service, 0).await;
    let config = service.data().join("replica-0/sidecar.json");
    symlink(&config, cluster.path("sidecar.json")).unwrap();
    let line = format!("online-backup wallet.age wallet -n bank -r {recipient}");
    cluster.check(&line, &[], 0, "backed up replica 0");
    let [file, plain] = ["wallet.age", "plain"].map(|it| cluster.path(it));
    backups::unpack(&file, &service.policy_file(), &plain);

    // An earlier `byz` closes the input after its request.
    let mut relay = Command::new(program("byzantine-sidecar"));
    relay.args(["backup", "--config"]).arg(config);
    relay.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut relay = relay.spawn().unwrap();
    let request = json!({"recipients": [recipient]});
    writeln!(relay.stdin.take().unwrap(), "{request}").unwrap();
    let output = relay.wait_with_output().unwrap();
    let response = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && response.contains("{\"done\":"));
}
