//! One replica as Kubernetes runs it: a sidecar and an app that are replaced together.

use std::fs::{self, File};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::SystemTime;

use byzantine_harness::Service;
use byzantine_harness::eventually::eventually;
use serde_json::{Value, json};

use crate::released_byz;

/// Both processes end when their standard input is closed, also if the test is killed.
pub(crate) struct Pod {
    sidecar: Child,
    app: Child,
    guard: Command,
    directory: PathBuf,
    pub(crate) app_address: String,
}

impl Pod {
    /// Starts the sidecar in `byz` on the files that the release's `byz run` wrote, and then the app.
    pub(crate) async fn start(service: &Service, replica: u8, byz: &Path, app: &[String]) -> Self {
        let directory = service.data().join(format!("replica-{replica}"));
        let config = prepare(&directory);
        let mut sidecar = Command::new(byz);
        sidecar
            .args(["sidecar", "--config"])
            .arg(directory.join("sidecar.json"));
        let sidecar = spawn(&mut sidecar, &directory.join("sidecar.log"));
        eventually("the sidecar starts", async || service.status(replica).await).await;

        let app_address = config["app"]["address"].as_str().unwrap().to_owned();
        let mut guard = Command::new(released_byz());
        guard
            .args(["guard", "--pid-file"])
            .arg(directory.join("app.pid"));
        for (name, value) in provided(&config["app"]["determinism"]) {
            guard.arg("--variable").arg(format!("{name}={value}"));
        }
        guard.arg("--").args(app).current_dir(directory.join("app"));
        guard.env("PORT", app_address.rsplit_once(':').unwrap().1);
        guard.env("BYZANTINE_REPLICA", replica.to_string());
        Self {
            sidecar,
            app: spawn(&mut guard, &directory.join("app.log")),
            guard,
            directory,
            app_address,
        }
    }

    pub(crate) fn restart_app_if_ended(&mut self) {
        if self.app.try_wait().unwrap().is_some() {
            mark_instance(&self.directory);
            self.app = spawn(&mut self.guard, &self.directory.join("app.log"));
        }
    }

    /// Stops the sidecar gracefully, and then the app.
    pub(crate) async fn stop(mut self) {
        for process in [&mut self.sidecar, &mut self.app] {
            drop(process.stdin.take());
            eventually("a process stops", async || process.try_wait().unwrap()).await;
        }
    }
}

/// Gives the pod a library and a page of its own, and returns the sidecar's configuration.
fn prepare(directory: &Path) -> Value {
    let file = directory.join("sidecar.json");
    let mut config: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    if let Some(determinism) = config["app"].get_mut("determinism") {
        let volume = directory.join("inputs");
        if volume.exists() {
            fs::remove_dir_all(&volume).unwrap();
        }
        fs::create_dir(&volume).unwrap();
        determinism["library"] = json!(volume.join("libbyzantine.so"));
        determinism["page"] = json!(volume.join("page"));
    }
    fs::write(file, config.to_string()).unwrap();
    mark_instance(directory);
    config
}

fn mark_instance(directory: &Path) {
    let now = format!("{:?}", SystemTime::now());
    fs::write(directory.join("instance"), now).unwrap();
}

fn provided(determinism: &Value) -> Vec<(&'static str, String)> {
    let path = |name: &str| determinism[name].as_str().map(PathBuf::from);
    let paths = path("library").zip(path("page"));
    let environment = |(library, page): (PathBuf, PathBuf)| {
        byzantine_determinism::environment(&library, &page, None)
    };
    paths.map(environment).unwrap_or_default()
}

fn spawn(command: &mut Command, log: &Path) -> Child {
    let log = File::options().create(true).append(true).open(log).unwrap();
    command
        .stdin(Stdio::piped())
        .stdout(log.try_clone().unwrap());
    // The guard ends by killing its process group, which must not be the test's.
    command.stderr(log).process_group(0).spawn().unwrap()
}
