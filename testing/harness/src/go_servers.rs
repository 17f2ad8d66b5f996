//! Go servers on four replicas, with one app killed in the middle of the requests.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use crate::comeback::caught_up;
use crate::eventually::within;
use crate::installed::{installed, run};
use crate::programs::{byz, repository};
use crate::service::Part;
use crate::unmodified::call;
use crate::{Launch, Service};

/// An app written for this test, the example that reads the headers, and a third-party server.
pub const NAMES: [&str; 3] = ["go", "go-headers", "gitea"];

const GITEA: &str = "gitea=1.25.5";

const VICTIM: u8 = 1;

/// Gitea generates an RSA key at each start, and the killed app then replays its history.
const START: Duration = Duration::from_mins(15);

#[derive(Debug)]
pub struct Outcome {
    /// Responses with a valid proof and a status below 400.
    pub certified: usize,
    /// Whether any replica gave another response, also in the replay.
    pub differs: bool,
}

/// Sends `count` requests to the server of that name; `None` if its installation may be skipped.
pub async fn check(name: &str, count: usize) -> Option<Outcome> {
    let scratch = tempfile::tempdir().expect("a temporary directory can be created");
    let launch = launch(name, scratch.path())?.with_options(&["--no-project"]);
    let mut service = launch.prepare().await;
    service.spawn();
    await_readiness(&service).await;
    let (setup, repeated) = requests(name, &service);
    let all = setup.iter().chain(repeated.iter().cycle()).take(count);
    let (client, mut certified) = (service.client(), 0);
    for (number, request) in all.enumerate() {
        if number == count / 2 {
            service.kill(VICTIM, Part::App);
        }
        // The restarted app answers the last tenth too.
        if number == count - count / 10 {
            await_readiness(&service).await;
            caught_up(&mut service, VICTIM).await;
        }
        let call = call(request, format!("request-{number}"));
        certified += usize::from(client.call(&call, number).await.status() < 400);
    }
    caught_up(&mut service, VICTIM).await;
    let status = byz(["status", "--data", &text(&service.data())]);
    service.stop().await;
    let differs = status.code != Some(0) || status.output.contains("responses that differed");
    if differs {
        eprintln!("{}", status.output);
    }
    Some(Outcome { certified, differs })
}

fn launch(name: &str, scratch: &Path) -> Option<Launch> {
    let apps = repository().join("testing/acceptance/apps");
    Some(match name {
        "go" => Launch::command(&[&build(&apps.join("go"), scratch)]),
        "go-headers" => {
            let program = build(&repository().join("examples/go-headers"), scratch);
            Launch::command(&[&program]).with_options(&["--determinism", "own"])
        }
        _ => {
            let script = text(&apps.join("gitea/start.sh"));
            Launch::command(&["sh", &script, &text(&gitea()?)])
        }
    })
}

fn build(source: &Path, scratch: &Path) -> String {
    let program = scratch.join("server");
    let mut go = Command::new("go");
    go.args(["build", "-buildvcs=false", "-o"]).arg(&program);
    let built = run(go.current_dir(source).env("CGO_ENABLED", "0"));
    built.expect("Go 1.27 or later is on PATH, as .ci/run arranges");
    text(&program)
}

/// It needs only Git, which the machine has.
fn gitea() -> Option<PathBuf> {
    let directory = installed("gitea", GITEA, |directory| {
        let mut create = Command::new("micromamba");
        create.args(["create", "-qy", "--no-deps", "-c", "conda-forge", GITEA]);
        run(create.arg("-p").arg(directory.join("prefix")))
    });
    Some(directory?.join("prefix/bin/gitea"))
}

async fn await_readiness(service: &Service) {
    for replica in service.replicas() {
        let what = format!("replica {replica} is ready");
        within(START, &what, async || {
            service.is_ready(replica).await.then_some(())
        })
        .await;
    }
}

/// The requests that are sent once, and those that are repeated.
fn requests(name: &str, service: &Service) -> (Vec<String>, Vec<String>) {
    let (setup, repeated) = match name {
        "go" => ("", include_str!("../../acceptance/apps/go/requests.txt")),
        "go-headers" => ("", "POST /tickets {}\nGET /tickets"),
        _ => (
            r#"POST /api/v1/user/repos?TOKEN {"name":"tea"}"#,
            include_str!("../../acceptance/apps/gitea/requests.txt"),
        ),
    };
    // Each replica generates the token itself, so it works only if they agree on it.
    let logs = service.logs();
    let token = logs.lines().find(|line| line.starts_with("token="));
    let fill = |line: &str| line.replace("TOKEN", token.unwrap_or_default());
    let lines = |text: &str| text.lines().map(fill).collect();
    (lines(setup), lines(repeated))
}

fn text(path: &Path) -> String {
    path.display().to_string()
}
