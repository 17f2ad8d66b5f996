//! The agent, the auditor and `byz`, run as a user runs them.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use byzantine_harness::Service;
use byzantine_harness::installed::{installed, python_packages, run};
use byzantine_harness::programs::{Ran, byz, program, repository};
use serde_json::Value;
use tempfile::TempDir;

use super::services::example;
use super::shown;
use crate::narration::say;

/// What the Python client needs.
const PACKAGES: [&str; 3] = ["anyio", "cryptography", "httpx"];

/// In seconds; long enough that a busy machine causes no loss.
const DEADLINE: &str = "120";

pub(crate) struct Tools {
    python: PathBuf,
    home: TempDir,
}

impl Tools {
    pub(crate) fn prepare() -> Self {
        let home = tempfile::tempdir().expect("a temporary directory can be made");
        let python = python();
        Self { python, home }
    }

    pub(crate) fn home(&self) -> &Path {
        self.home.path()
    }

    /// Writes a private key, and returns the public one.
    pub(crate) fn keygen(&self, file: &str) -> String {
        let ran = byz(["keygen", "--client", &self.file(file)]);
        assert_eq!(ran.code, Some(0), "{}", ran.errors);
        ran.output.trim().to_owned()
    }

    /// Writes the file for `--indexes`.
    pub(crate) fn pin(&self, file: &str, indexes: &[(&str, &Service)]) {
        let mut text = String::new();
        for (name, index) in indexes {
            // JSON strings and arrays are also TOML.
            let policy = Value::from(shown(&index.policy_file()));
            let gateways: Value = index.replicas().map(|it| index.gateway(it)).collect();
            let _ = writeln!(text, "[{name}]\npolicy = {policy}\ngateways = {gateways}");
        }
        fs::write(self.file(file), text).expect("the temporary directory can be written");
    }

    /// Audits a provider for index a, expects an exit code, and returns the messages.
    pub(crate) fn audit(&self, provider: &Service, code: i32) -> String {
        let mut command = self.script("auditor.py", "a.toml");
        command.args(["--identity", &self.file("auditor.pem")]);
        command.args(["--gateway", &provider.gateway(0), "--membership"]);
        command.arg(provider.data().join("membership"));
        command.arg("--byz").arg(program("byz"));
        command.arg("--project").arg(example("factor"));
        let ran = output(command.args(["--", "python3", "factor.py"]));
        say(&format!("{}:", provider.membership().service()));
        for line in ran.errors.lines() {
            say(&format!("  {line}"));
        }
        assert_eq!(ran.code, Some(code), "the auditor's exit code");
        assert!(ran.errors.contains("index a: reported"));
        ran.errors
    }

    /// One round for each target.
    pub(crate) fn agent(&self, indexes: &str, targets: &[&str]) -> Ran {
        let mut command = self.script("agent.py", indexes);
        let check = format!("'{}' -S factor/check.py", shown(&self.python));
        command.args(["--attempts", "1", "--check", &check]);
        output(command.current_dir(example("")).args(targets))
    }

    pub(crate) fn probability(&self, indexes: &str, name: &str) -> f64 {
        let ran = output(self.script("agent.py", indexes).arg("--show"));
        let mut lines = ran.output.lines();
        let found = lines.find_map(|line| line.strip_suffix(name)?.trim().parse().ok());
        found.unwrap_or_else(|| panic!("the agent shows no probability: {}", ran.errors))
    }

    /// The agent's command for a shell in the repository, without a target.
    pub(crate) fn agent_line(&self, indexes: &str) -> String {
        format!(
            "PYTHONPATH=clients/python/src {} examples/index/python/agent.py --indexes {} \
             --app factor --check examples/index/factor/check.py",
            shown(&self.python),
            self.file(indexes)
        )
    }

    /// Sends a signed request, which must succeed.
    pub(crate) fn post(&self, index: &Service, target: &str, body: &Value, identity: &str) {
        let mut command = Command::new(program("byz"));
        command.args(["call", &format!("{}{target}", index.gateway(0))]);
        command.args(["--fail-with-body", "--json", &body.to_string()]);
        command.args(["--identity", &self.file(identity), "--policy"]);
        let ran = output(command.arg(index.policy_file()));
        assert_eq!(ran.code, Some(0), "{}{}", ran.output, ran.errors);
    }

    fn script(&self, name: &str, indexes: &str) -> Command {
        let mut command = Command::new(&self.python);
        command.env("PYTHONPATH", repository().join("clients/python/src"));
        command.arg("-B").arg(example("python").join(name));
        command.args(["--indexes", &self.file(indexes), "--app", "factor"]);
        command.args(["--deadline", DEADLINE]);
        command
    }

    fn file(&self, name: &str) -> String {
        shown(&self.home().join(name))
    }
}

/// Replays an index with the auditor that it has announced.
pub(crate) fn replay(index: &Service, auditor: &str) -> (Option<i32>, Value) {
    let mut command = Command::new(program("byz"));
    command.args(["audit", "--replay", &index.gateway(0), "--no-project"]);
    command.args(["--output", "json", "--membership"]);
    command.arg(index.data().join("membership"));
    let ran = output(command.args(["--", "index", "--auditor", auditor]));
    let audit = serde_json::from_str(&ran.output);
    let audit = audit.unwrap_or_else(|_| panic!("byz audit failed: {}", ran.errors));
    (ran.code, audit)
}

/// The system's Python if it has the client's packages, and otherwise one in `target/tmp`.
fn python() -> PathBuf {
    let runs = |code: &str| run(Command::new("python3").args(["-c", code])).is_ok();
    assert!(
        runs("import sys; sys.exit(sys.version_info < (3, 15))"),
        "this demo needs Python 3.15 or later as `python3`"
    );
    let has_packages = "import sys; sys.path[0] = sys.argv[1]; import byzantine";
    let mut probe = Command::new("python3");
    probe.args(["-B", "-c", has_packages]);
    if run(probe.arg(repository().join("clients/python/src"))).is_ok() {
        return "python3".into();
    }
    let missing = format!(
        "this demo needs the Python packages {}",
        PACKAGES.join(", ")
    );
    assert!(
        runs("import venv, ensurepip"),
        "{missing}, or the module venv to install them"
    );
    let list = fs::read_to_string(repository().join("clients/python/tests/requirements.txt"));
    let list = list.expect("the client lists its requirements");
    let is_needed = |line: &&str| PACKAGES.iter().any(|name| line.starts_with(name));
    let pinned: Vec<_> = list.lines().filter(is_needed).collect();
    let directory = installed("index-agent", &pinned.join(" "), |directory| {
        println!("Installing {} in {}", pinned.join(", "), shown(directory));
        python_packages(directory, &pinned).map_err(|why| panic!("{missing}: {why}"))
    });
    directory
        .expect("a failure has panicked")
        .join("bin/python")
}

fn output(command: &mut Command) -> Ran {
    let output = command.env("NO_COLOR", "1").output();
    let output = output.unwrap_or_else(|error| panic!("cannot run {command:?}: {error}"));
    Ran {
        code: output.status.code(),
        output: String::from_utf8_lossy(&output.stdout).into_owned(),
        errors: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}
