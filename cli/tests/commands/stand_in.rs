//! A stand-in for `kubectl`, which answers from files and records how it is run.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::limits::DEADLINE;

/// A cluster with the service `wallet`, whose four pods are ready.
pub(crate) struct Cluster(TempDir);

impl Cluster {
    pub(crate) fn new() -> Self {
        let cluster = Self(tempfile::tempdir().unwrap());
        let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/commands/kubectl.sh");
        symlink(script, cluster.path("kubectl")).unwrap();
        cluster.set_resource(&resource("first", 0));
        cluster.set_list("pods", &[0, 1, 2, 3].map(pod));
        cluster
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// The stand-in may be reading the file.
    pub(crate) fn write(&self, name: &str, text: &str) {
        fs::write(self.path("new"), text).unwrap();
        fs::rename(self.path("new"), self.path(name)).unwrap();
    }

    pub(crate) fn set_resource(&self, resource: &Value) {
        self.write("get-byzantineservices.byzantine.dev", &resource.to_string());
    }

    pub(crate) fn set_list(&self, kind: &str, items: &[Value]) {
        self.write(&format!("get-{kind}"), &json!({"items": items}).to_string());
    }

    /// Without this, there is no context, as in a pod.
    pub(crate) fn use_context(&self, name: &str, namespace: Option<&str>) {
        let context = json!({"context": {"namespace": namespace}});
        let config = json!({"current-context": name, "contexts": [context]});
        self.write("config-view", &config.to_string());
    }

    pub(crate) fn byz(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_byz"));
        command.args(line.split(' ')).current_dir(&self.0);
        command.env("PATH", format!("{}:/usr/bin:/bin", self.0.path().display()));
        command.env_remove("BYZANTINE_POLICY");
        command.env_remove("KUBERNETES_SERVICE_HOST");
        command
    }

    /// Checks the exit code, that the output has these words, and that no `kubectl` is left.
    #[track_caller]
    pub(crate) fn check(&self, line: &str, code: i32, words: &str) -> String {
        let output = self.byz(line).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let expected = output.status.code() == Some(code) && text.contains(words);
        assert!(expected, "byz {line}: {}: {text}", output.status);
        assert_eq!(self.running(""), [0; 0]);
        text
    }

    /// The process id and the arguments of each run, a line each.
    pub(crate) fn runs(&self) -> String {
        fs::read_to_string(self.path("runs")).unwrap_or_default()
    }

    /// What each `kubectl patch` has got on standard input.
    pub(crate) fn patches(&self) -> Vec<Value> {
        let all = fs::read_to_string(self.path("patches")).unwrap_or_default();
        let parsed = all.lines().map(|it| serde_json::from_str(it).unwrap());
        parsed.collect()
    }

    /// The processes with these words that still exist.
    pub(crate) fn running(&self, words: &str) -> Vec<i32> {
        let runs = self.runs();
        let runs = runs.lines().filter(|it| it.contains(words));
        let ids = runs.map(|it| it.split(' ').next().unwrap().parse().unwrap());
        ids.filter(|id| Path::new(&format!("/proc/{id}")).exists())
            .collect()
    }
}

pub(crate) fn resource(genesis: &str, epoch: u64) -> Value {
    let members = [0, 1, 2, 3].map(|it| json!({"ordinal": it, "pod": format!("wallet-{it}-0")}));
    json!({
        "kind": "ByzantineService", "metadata": {"name": "wallet"},
        "status": {
            "replicas": 4, "quorum": 3, "members": members, "configuration": {},
            "membership": {"genesis": genesis, "epoch": epoch},
        },
    })
}

pub(crate) fn pod(ordinal: u64) -> Value {
    json!({
        "kind": "Pod",
        "metadata": {
            "name": format!("wallet-{ordinal}-0"),
            "labels": {"byzantine.dev/replica": ordinal.to_string()},
        },
        "spec": {"nodeName": format!("node-{ordinal}")},
        "status": {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]},
    })
}

#[track_caller]
pub(crate) fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let started = Instant::now();
    while !holds() {
        assert!(started.elapsed() < DEADLINE, "not yet: {what}");
        std::thread::sleep(Duration::from_millis(50));
    }
}
