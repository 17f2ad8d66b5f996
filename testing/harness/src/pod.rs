//! One replica as Kubernetes runs it: a sidecar and an app that are replaced together.

use std::fs::{self, File};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::SystemTime;

use serde_json::{Value, json};

use crate::eventually::eventually;
use crate::service::Service;

/// Both processes end when their standard input is closed, also if the test is killed.
pub struct Pod {
    sidecar: Child,
    app: Child,
    pub app_address: String,
}

impl Pod {
    /// Starts the sidecar in `byz` on the files that `byz run` wrote, and then the app under the
    /// guard in the `byz` at `guard`.
    pub async fn start(
        service: &Service,
        replica: u8,
        mut byz: Command,
        guard: &Path,
        app: &[String],
    ) -> Self {
        let directory = service.data().join(format!("replica-{replica}"));
        let config = prepare(&directory);
        byz.args(["sidecar", "--config"])
            .arg(directory.join("sidecar.json"));
        byz.envs(service.kept_version());
        let sidecar = spawn(&mut byz, &directory.join("sidecar.log"));
        eventually("the sidecar starts", async || service.status(replica).await).await;

        let app_address = config["app"]["address"].as_str();
        let app_address = app_address.expect("an app has an address").to_owned();
        let mut guard = Command::new(guard);
        guard
            .args(["guard", "--pid-file"])
            .arg(directory.join("app.pid"));
        for (name, value) in provided(&config["app"]["determinism"]) {
            guard.arg("--variable").arg(format!("{name}={value}"));
        }
        guard.arg("--").args(app).current_dir(directory.join("app"));
        guard.env("PORT", app_address.rsplit_once(':').expect("a port").1);
        guard.env("BYZANTINE_REPLICA", replica.to_string());
        Self {
            sidecar,
            app: spawn(&mut guard, &directory.join("app.log")),
            app_address,
        }
    }

    /// Stops the sidecar gracefully, and then the app.
    pub async fn stop(mut self) {
        for process in [&mut self.sidecar, &mut self.app] {
            drop(process.stdin.take());
            eventually("a process stops", async || {
                process.try_wait().expect("our child")
            })
            .await;
        }
    }
}

/// Gives the pod a library and a page of its own, and returns the sidecar's configuration.
fn prepare(directory: &Path) -> Value {
    let file = directory.join("sidecar.json");
    let config = fs::read(&file).expect("byz run has written it");
    let mut config: Value = serde_json::from_slice(&config).expect("it is JSON");
    if let Some(determinism) = config["app"].get_mut("determinism") {
        let volume = directory.join("inputs");
        if volume.exists() {
            fs::remove_dir_all(&volume).expect("a writable directory");
        }
        fs::create_dir(&volume).expect("a writable directory");
        determinism["library"] = json!(volume.join("libbyzantine.so"));
        determinism["page"] = json!(volume.join("page"));
    }
    fs::write(file, config.to_string()).expect("a writable file");
    mark_instance(directory);
    config
}

fn mark_instance(directory: &Path) {
    let now = format!("{:?}", SystemTime::now());
    fs::write(directory.join("instance"), now).expect("a writable file");
}

fn provided(determinism: &Value) -> Vec<(&'static str, String)> {
    let path = |name: &str| determinism[name].as_str().map(PathBuf::from);
    let paths = path("library").zip(path("page"));
    let environment = |(library, page): (PathBuf, PathBuf)| {
        byzantine_determinism::environment(&library, &page, None)
    };
    paths.map_or_default(environment)
}

fn spawn(command: &mut Command, log: &Path) -> Child {
    let log = File::options().create(true).append(true).open(log);
    let log = log.expect("a writable file");
    command
        .stdin(Stdio::piped())
        .stdout(log.try_clone().expect("a free descriptor"));
    // The guard ends by killing its process group, which must not be the test's.
    let child = command.stderr(log).process_group(0).spawn();
    child.unwrap_or_else(|error| panic!("{command:?} starts: {error}"))
}
