//! `byz reconfigure` as administrators run it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_base::config::Behavior;
use byzantine_base::telemetry::status::{AdoptionDelay, ConfigurationStatus};
use tokio::process::Command;

use crate::eventually::until;
use crate::programs::{Ran, program};
use crate::service::Service;

/// `approve` and `apply` wait without a limit of their own.
const DEADLINE: Duration = Duration::from_mins(3);

pub async fn reconfigure(arguments: &[&str]) -> Ran {
    let mut command = Command::new(program("byz"));
    command.arg("reconfigure").args(arguments);
    let output = command.env("NO_COLOR", "1").kill_on_drop(true).output();
    let output = tokio::time::timeout(DEADLINE, output).await;
    let output = output.unwrap_or_else(|_| panic!("{arguments:?} does not end"));
    let output = output.expect("byz starts");
    Ran {
        code: output.status.code(),
        output: String::from_utf8_lossy(&output.stdout).into_owned(),
        errors: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}

/// Runs a subcommand for all replicas of `byz run`.
pub async fn for_all(service: &Service, arguments: &[&str]) -> Ran {
    let data = service.data().display().to_string();
    reconfigure(&[arguments, &["--data", &data]].concat()).await
}

/// Runs a subcommand as the administrator of one replica.
pub async fn for_one(service: &Service, replica: u8, arguments: &[&str]) -> Ran {
    let file = service.replica_directory(replica).join("sidecar.json");
    reconfigure(&[arguments, &["--config", &file.display().to_string()]].concat()).await
}

/// Makes a change under `byz run`.
pub async fn apply(service: &Service, change: &[&str]) {
    let ran = for_all(service, &[&["apply"], change].concat()).await;
    assert!(ran.output.contains("is in effect"), "{change:?}: {ran:#?}");
}

/// Saves the output of a successful command in a file beside the service's data.
pub fn save(service: &Service, name: &str, ran: &Ran) -> String {
    assert_eq!(ran.code, Some(0), "{ran:#?}");
    let file: PathBuf = service.data().with_file_name(name);
    std::fs::write(&file, &ran.output).expect("the service's directory is writable");
    file.display().to_string()
}

/// Runs `byz keygen`, and returns the file with the public keys.
pub fn keygen(service: &Service, name: &str, options: &[&str], directory: &Path) -> String {
    let directory = directory.display().to_string();
    let arguments = [&["keygen", &directory], options].concat();
    save(service, name, &crate::programs::byz(arguments))
}

/// What a replica reports about its configuration, once that satisfies `enough`.
pub async fn configuration(
    service: &Service,
    replica: u8,
    enough: impl Fn(&ConfigurationStatus) -> bool,
) -> ConfigurationStatus {
    let reported = async || service.status(replica).await?.configuration;
    let what = format!("replica {replica} reports the expected configuration");
    let found = until(&what, reported, |it| it.as_ref().is_some_and(&enough)).await;
    found.expect("the condition requires one")
}

/// Waits until every replica is a ready member of a configuration and an epoch.
pub async fn all_in(service: &mut Service, number: u64, epoch: u64) {
    for replica in service.replicas() {
        let found = configuration(service, replica, |it| it.number >= number).await;
        assert_eq!((found.number, found.epoch), (number, epoch));
        configuration(service, replica, |it| it.member).await;
        service.ready(replica).await;
    }
}

/// Waits until every replica is ready, and has the latest behavior version.
pub async fn adopted(service: &mut Service) {
    for replica in service.replicas() {
        let reported = async || {
            let status = service.status(replica).await?;
            Some((status.behavior, status.behavior_adoption))
        };
        let done = Some((Behavior::LATEST.number(), None));
        until("the adoption", reported, |it| *it == done).await;
        service.ready(replica).await;
    }
}

/// Waits until a replica reports this delay of its adoption.
pub async fn delayed(service: &Service, replica: u8, delay: AdoptionDelay) {
    let reported = async || Some(service.status(replica).await?.behavior_adoption?.delay);
    let what = format!("replica {replica} reports {delay:?}");
    until(&what, reported, |it| *it == Some(delay)).await;
}
