//! The relay of a run: its files, and its process. No failure of that ends the run.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Instant;

use byzantine_cli_base::{files, output};
use byzantine_host::app::process::{Echo, Launch, Process, describe_exit};
use byzantine_host::app::refusals::Refusals;
use byzantine_host::console::{Console, Label};
use byzantine_host::executable;
use byzantine_proof::{Membership, Policy, PublicKey};
use byzantine_resource::{Application, ByzantineService, Outbound};
use byzantine_status::without_advice;
use tokio::sync::watch;
use tokio::task::block_in_place;

use super::backoff::Backoff;
use super::directory::RunDirectory;
use super::options::LOCAL_IMAGE;
use super::plan::Plan;
use super::shared::Phase;
use crate::client::error::ClientError;
use crate::client::identity;
use crate::error::CliError;
use crate::service::data::gateway_port;

/// In the data directory. No backup includes it.
const DIRECTORY: &str = "relay";

const KEY_FILE: &str = "key.pem";
const MANIFEST_FILE: &str = "manifest.json";
const MEMBERSHIP_FILE: &str = "membership";
const POLICY_FILE: &str = "policy";

/// A relay whose key and manifest are written.
pub(super) struct Relay {
    pub(super) key: PublicKey,
    pub(super) outbound: Outbound,
    directory: PathBuf,
    address: String,
    /// The first gateway's port.
    port: u16,
}

impl Relay {
    /// `None` if the plan has no upstreams.
    pub(super) fn prepare(plan: &Plan, run: &RunDirectory) -> Result<Option<Self>, CliError> {
        let Some((outbound, port)) = plan.relayed.clone().zip(run.relay_port()) else {
            return Ok(None);
        };
        let directory = run.path().join(DIRECTORY);
        files::create_private(&directory)?;
        let relay = Self {
            key: key(&directory.join(KEY_FILE))?,
            address: format!("127.0.0.1:{port}"),
            port: plan.port,
            outbound,
            directory,
        };
        // A relay that restarts must not see later edits of the user's manifest.
        let manifest = relay.manifest(&plan.service);
        files::write_record(&relay.directory.join(MANIFEST_FILE), &manifest)?;
        Ok(Some(relay))
    }

    fn manifest(&self, service: &ByzantineService) -> ByzantineService {
        let mut own = ByzantineService::new(&*service.metadata.name, Application::new(LOCAL_IMAGE));
        own.spec.app.timeout.clone_from(&service.spec.app.timeout);
        own.metadata
            .namespace
            .clone_from(&service.metadata.namespace);
        own.spec
            .proofs
            .domain
            .clone_from(&service.spec.proofs.domain);
        let outbound = &mut own.spec.outbound;
        outbound.clone_from(&self.outbound);
        outbound.relay = Some(byzantine_resource::Relay::new(
            &*self.address,
            self.key.to_base64(),
        ));
        own
    }

    /// Keeps the process alive until the sidecars, which need it for what they have accepted, are gone.
    pub(super) async fn run(
        self,
        members: watch::Receiver<Membership>,
        console: Console,
        mut phase: watch::Receiver<Phase>,
    ) {
        let mut running = None;
        tokio::select! {
            () = self.serve(&mut running, &members, &console) => {}
            _ = phase.wait_for(|phase| *phase >= Phase::StoppingApps) => {}
        }
        if let Some(process) = running {
            process.reap().await;
        }
    }

    /// Never returns.
    async fn serve(
        &self,
        running: &mut Option<Process>,
        members: &watch::Receiver<Membership>,
        console: &Console,
    ) {
        let mut backoff = Backoff::new(true);
        loop {
            let members = members.borrow().clone();
            let how = match block_in_place(|| self.start(&members, console)) {
                Ok(process) => describe_exit(&running.insert(process).ended().await),
                Err(error) => format!("cannot start: {}", without_advice(&error.to_string())),
            };
            if let Some(process) = running.take() {
                process.reap().await;
            }
            let pause = backoff.crashed(Instant::now()).unwrap_or_default();
            let shown = humantime::format_duration(pause);
            let text = format!("the relay {how}; restarting it in {shown}");
            console.announce(text).await;
            tokio::time::sleep(pause).await;
        }
    }

    /// The relay starts from the current members, so it has no recovery to accept: those happen only
    /// between two runs. It follows later changes by itself.
    fn start(&self, members: &Membership, console: &Console) -> Result<Process, CliError> {
        let policy = self.directory.join(POLICY_FILE);
        files::write_atomically(
            &self.directory.join(MEMBERSHIP_FILE),
            members.to_text().as_bytes(),
        )?;
        files::write_atomically(&policy, Policy::of(members).to_string().as_bytes())?;
        Ok(Process::start(
            &self.launch(members.n()),
            console,
            Echo::Immediately,
        )?)
    }

    /// Under a guard, which ends it with this process.
    fn launch(&self, replicas: usize) -> Launch {
        let file = |name| OsString::from(self.directory.join(name));
        let mut arguments = vec!["guard".into(), "--pid-file".into(), file("relay.pid")];
        arguments.extend(["--".into(), executable::path().into(), "relay".into()]);
        for (option, name) in [
            ("-f", MANIFEST_FILE),
            ("--key", KEY_FILE),
            ("--policy", POLICY_FILE),
        ] {
            arguments.extend([option.into(), file(name)]);
        }
        arguments.extend(["--listen".into(), (&self.address).into()]);
        let gateway = |it| format!("http://127.0.0.1:{}", gateway_port(self.port, it)).into();
        arguments.extend((0..replicas).map(gateway));
        Launch {
            what: "the relay".to_owned(),
            label: Label::of_service("relay"),
            program: executable::path(),
            arguments,
            environment: Vec::new(),
            directory: self.directory.clone(),
            log: self.directory.join("relay.log"),
            replay_label: None,
            // The gateways start later, and this run reports on them itself.
            log_only: &["no gateway proves the latest epoch"],
            shared_port: None,
            refusals: Refusals::Unwatched,
        }
    }
}

/// A lost or damaged key is replaced: a reconfiguration names the new one, and no replay needs the old.
fn key(file: &Path) -> Result<PublicKey, CliError> {
    if file.exists() {
        match identity::read(file) {
            Err(error) if matches!(error.downcast_ref(), Some(ClientError::Identity { .. })) => {
                output::warn(format_args!(
                    "{} is damaged, and is replaced",
                    file.display()
                ));
                files::remove(file)?;
            }
            read => return Ok(read?.public_key()),
        }
    }
    Ok(identity::generate(file)?.public_key())
}
