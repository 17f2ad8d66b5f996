//! Asks a `Durable` app for the last call in a survivor's data. The app runs on a copy.

use std::path::Path;
use std::time::Duration;

use byzantine_cli_base::files::paths::ReplicaDirectory;
use byzantine_host::app::command::Template;
use byzantine_host::app::instance::{Instance, free_port};
use byzantine_host::app::launch::{AppLaunch, Variables, Workspace};
use byzantine_host::app::opt_outs::OptOuts;
use byzantine_host::project::{Base, ProjectArguments, ProjectCopy};
use serde::Deserialize;
use tokio::time::{Instant, sleep};

use crate::client::http_client::{HttpClient, document, parse_url};
use crate::error::CliError;
use crate::local::versions::{Description, is_confined};

/// How long an app that listens may take to answer, and the pause between two questions.
const PATIENCE: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(250);

#[derive(Deserialize)]
struct Applied {
    ordinal: u64,
}

/// Runs the version `serving` of the service in `directory` as the app of `replica`, on the files in
/// `copy`. The error says why there is no answer.
pub(super) async fn last_call(
    directory: &Path,
    serving: &Description,
    (replica, copy): (u8, &Path),
) -> Result<u64, String> {
    let started = start(directory, serving, (replica, copy)).await;
    let (instance, _view) = started.map_err(|it| format!("the app does not start on it: {it}"))?;
    let path = serving.app.state.applied_path.as_deref();
    let applied = ask(instance.port(), path.unwrap_or_default()).await;
    instance.stop().await;
    applied
}

/// The view holds the app's mount point.
async fn start(
    directory: &Path,
    serving: &Description,
    (replica, copy): (u8, &Path),
) -> Result<(Instance, Option<ProjectCopy>), CliError> {
    let command = Template::recorded(serving.program.clone().into(), serving.command.clone());
    OptOuts::refuse_variables()?;
    let command = command.with(OptOuts::recorded(directory)?);
    let arguments = ProjectArguments::with_copy(serving.in_copy);
    let base = Base::serving(&arguments, directory, command.layout())?;
    let view = base.map(|base| ProjectCopy::new(&base, copy));
    let (port, home) = (free_port()?, ReplicaDirectory(copy.to_owned()));
    let workspace = view
        .as_ref()
        .map_or(Workspace::Legacy(&home), Workspace::Project);
    let launch = AppLaunch::new(&command, workspace, replica.into(), port)
        .variables(&variables(serving, replica))
        .sparing_home(true)
        .confining(is_confined(directory)?)
        .build()?;
    Ok((Instance::start(&launch, port).await?, view))
}

async fn ask(port: u16, path: &str) -> Result<u64, String> {
    let url = parse_url(&format!("http://127.0.0.1:{port}{path}")).map_err(|it| it.to_string())?;
    let (client, end) = (HttpClient::new(), Instant::now() + PATIENCE);
    loop {
        let response = client.get(&url, PATIENCE).await.ok();
        if let Some(response) = response.filter(|it| it.status().is_success()) {
            let applied = document::<Applied>(&response).map(|it| it.ordinal);
            return applied.ok_or_else(|| format!("GET {path} returns no ordinal"));
        }
        if Instant::now() >= end {
            return Err(format!("GET {path} fails"));
        }
        sleep(PAUSE).await;
    }
}

/// The variables of the manifest, followed by the replica's own.
fn variables(serving: &Description, replica: u8) -> Variables {
    let overrides = serving.overrides.iter();
    let own = overrides.filter(|it| u8::try_from(it.ordinal) == Ok(replica));
    let all = serving.app.env.iter().chain(own.flat_map(|it| &it.env));
    all.filter_map(|it| Some((it.name.clone(), it.value.clone()?)))
        .collect()
}
