//! The steps of a recovery on plain hosts, where each administrator has one sidecar's configuration.

use std::net::{TcpStream, ToSocketAddrs as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use byzantine_base::error::SidecarError;
use byzantine_cli_base::{files, output};
use byzantine_config::{Config, StateKind};
use byzantine_maintenance::recover::{
    self, MAX_REPORT_BYTES, Plan, RecoveryError, Report, Service, Site, Survivor,
};
use byzantine_proof::{Chain, Digest, HttpSettings, Membership, ReplicaId};
use byzantine_store::configurations::Configurations;
use clap::{Args, Subcommand};

use super::{print_next_steps, print_outcall_risk, repeating};
use crate::client::input::parse_digest;
use crate::error::{CliError, CommandError};
use crate::service::membership;
use crate::service::randomness::{RandomnessConsent, Replayed};

/// For a connection to another member.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The steps on plain hosts.
#[derive(Debug, Subcommand)]
pub(super) enum Step {
    /// Write the report of one stopped replica, and generate its new keys; it may have no data
    Inspect {
        #[command(flatten)]
        replica: Replica,
        /// The file to write; it holds the latest requests
        #[arg(value_name = "REPORT", value_parser = byzantine_cli_base::files::named_path())]
        report: PathBuf,
    },
    /// Say what a recovery from these reports may lose, and print its digest
    Plan(Decision),
    /// Make one stopped replica a member of the recovered service
    Install {
        #[command(flatten)]
        decision: Decision,
        /// A copy of another survivor's data directory; may be repeated
        #[arg(long, value_name = "DIR")]
        from: Vec<PathBuf>,
        #[command(flatten)]
        app: AppArguments,
        #[command(flatten)]
        randomness: RandomnessConsent,
    },
}

/// What the administrator has done with the data of a `Durable` app.
#[derive(Debug, Args)]
#[allow(clippy::struct_field_names, reason = "they name the flags")]
pub(super) struct AppArguments {
    /// Confirm that the data of this replica's Durable app has been moved away
    #[arg(long, conflicts_with = "app_data_of")]
    app_is_empty: bool,
    /// Continue this replica's Durable app from that survivor's data, which is in place
    #[arg(long, value_name = "I", requires = "app_ordinal")]
    app_data_of: Option<u8>,
    /// The ordinal that the app reports with that data
    #[arg(long, value_name = "N", requires = "app_data_of")]
    app_ordinal: Option<u64>,
}

/// What a plan is made from.
#[derive(Debug, Args)]
pub(super) struct Decision {
    #[command(flatten)]
    replica: Replica,
    /// The digest of the recovery to install, or of an earlier one; may be repeated
    #[arg(long, value_name = "DIGEST", value_parser = parse_digest)]
    accept_recovery: Vec<Digest>,
    /// The report of every member
    #[arg(value_name = "REPORT", required = true)]
    reports: Vec<PathBuf>,
}

/// Which replica a step is for.
#[derive(Debug, Args)]
pub(super) struct Replica {
    /// The sidecar's configuration file
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Which replica this is, where all share one configuration
    #[arg(long, value_name = "N")]
    replica: Option<u8>,
}

/// One replica, as its administrator has configured it.
struct Host {
    config: Config,
    first: Membership,
    service: Service,
    site: Site,
}

pub(super) fn run(step: &Step) -> Result<(), CliError> {
    match step {
        Step::Inspect { replica, report } => inspect(replica, report),
        Step::Plan(decision) => plan(decision),
        Step::Install {
            decision,
            from,
            app,
            randomness,
        } => install(decision, from, app, *randomness),
    }
}

pub(super) fn read_report(path: &Path) -> Result<Report, CliError> {
    let report = Report::decode(&files::read_start(path, MAX_REPORT_BYTES)?);
    Ok(report.map_err(|source| UnusableReport {
        path: path.to_owned(),
        source,
    })?)
}

pub(super) fn refusal(why: impl Into<String>, next: &'static str) -> CliError {
    let why = why.into();
    RecoveryError::Refused { why, next }.into()
}

fn inspect(replica: &Replica, file: &Path) -> Result<(), CliError> {
    let host = Host::of(replica)?;
    host.check_quorum_is_silent()?;
    let mut found = host.open(&host.config.data, 0)?;
    if let Ok(survivor) = &mut found {
        survivor.keep_files(&host.config)?;
    }
    let report = Report::inspect(&host.site, &found)?.with_secret(&host.config.app.secret)?;
    files::write_private(file, &report.encode())?;
    output::print(format_args!(
        "wrote {}; keep the replica stopped, and give the file to `byz recover plan`",
        file.display()
    ));
    Ok(())
}

fn plan(decision: &Decision) -> Result<(), CliError> {
    output::print(Host::of(&decision.replica)?.decide(decision)?);
    Ok(())
}

fn install(
    decision: &Decision,
    copies: &[PathBuf],
    app: &AppArguments,
    randomness: RandomnessConsent,
) -> Result<(), CliError> {
    let host = Host::of(&decision.replica)?;
    let (plan, data) = (host.decide(decision)?, &host.config.data);
    if !decision.accept_recovery.contains(&plan.digest()) {
        return Err(refusal(
            "the recovery that these reports give is not accepted",
            "read what `byz recover plan` says about the same reports, and add --accept-recovery \
             with its digest",
        ));
    }
    if host.is_durable() {
        app.check(&plan)?;
    }
    let repeating = repeating(Replayed::of_config(&host.config), &plan);
    if !recover::is_prepared(&plan, &host.site) {
        randomness.check(repeating, false, "this again")?;
        let mut survivors: Vec<Survivor> = host.open(data, 0)?.into_iter().collect();
        for (place, copy) in (1..).zip(copies) {
            survivors.push(host.open(copy, place)?.map_err(|why| {
                let next = "give --from a copy of a survivor's directory with `ledger.redb`";
                refusal(format!("cannot use {}: {why}", copy.display()), next)
            })?);
        }
        recover::prepare(&plan, &host.site, &survivors.iter().collect::<Vec<_>>())?;
    }
    recover::complete(&plan, &host.site)?;
    output::print(format_args!(
        "replica {} is a member of epoch {}, and its old files are in {}. Restart its app, and \
         start it.",
        host.config.replica,
        plan.chain().current().membership().epoch(),
        data.join(plan.aside()).display()
    ));
    let epoch = plan.chain().current().membership().epoch();
    print_next_steps(&plan.digest(), Some(epoch), repeating);
    let agreed = plan.chain().current().outcalls();
    print_outcall_risk(agreed.map_or(&[], |it| it.upstreams()), plan.may_lose());
    Ok(())
}

impl AppArguments {
    fn check(&self, plan: &Plan) -> Result<(), CliError> {
        const INSTEAD: &str = "use the data of another survivor that `byz recover plan` names; or \
            move the app's data away, and give --app-is-empty";
        match self.app_data_of.zip(self.app_ordinal) {
            None if self.app_is_empty => Ok(()),
            None => Err(refusal(
                "the data of a Durable app may hold requests that the recovered log lacks",
                "to continue from a survivor's data, add --app-data-of and --app-ordinal; otherwise \
                 stop the app, move its data away, and add --app-is-empty, and the sidecar rebuilds it",
            )),
            Some((replica, ordinal)) => match plan.last_usable_call(ReplicaId(replica)) {
                Some(limit) if ordinal <= limit => Ok(()),
                Some(limit) => Err(refusal(
                    format!(
                        "the app data has call {ordinal}, and the log allows none after call {limit}"
                    ),
                    INSTEAD,
                )),
                None => Err(refusal(
                    format!(
                        "the report of replica {replica} does not show that its app data is usable"
                    ),
                    INSTEAD,
                )),
            },
        }
    }
}

/// What a plan says about the data of a `Durable` app, which only its administrators can reach.
fn app_data_text(plan: &Plan) -> String {
    let usable = plan.chain().current().membership().ids().filter_map(|id| {
        let limit = plan.last_usable_call(id)?;
        Some(format!(
            "The app data of replica {id} can be used if its ordinal is at most {limit}. Giving it \
             to other members trusts that replica.\n"
        ))
    });
    let rebuilt = "An app without data is rebuilt, which is not rehearsed: if its code or settings \
        have changed, the replay may differ.";
    usable.chain([rebuilt.to_owned()]).collect()
}

impl Host {
    fn is_durable(&self) -> bool {
        self.config.app.state.kind == StateKind::Durable
    }

    fn of(replica: &Replica) -> Result<Self, CliError> {
        let config = Config::load_for(&replica.config, replica.replica);
        let config = config.map_err(SidecarError::from)?;
        let first = membership::read_copy(&config.membership)?;
        let accepted = Configurations::new(&config.keys).accepted()?;
        let (keys, data) = (config.keys.clone(), config.data.clone());
        Ok(Self {
            service: Service::configured(&config, first.clone())?.accepting(accepted),
            site: Site::new(ReplicaId(config.replica), keys, data),
            first,
            config,
        })
    }

    fn open(&self, data: &Path, place: usize) -> Result<Result<Survivor, String>, CliError> {
        let scratch = self.config.data.join(format!("recovery-copy-{place}"));
        Ok(Survivor::open(&self.service, data, &scratch)?)
    }

    fn decide(&self, decision: &Decision) -> Result<Plan, CliError> {
        let reports = decision.reports.iter().map(|it| read_report(it));
        let service = self.service.clone();
        let service = service.accepting(decision.accept_recovery.iter().copied());
        let plan = Plan::decide(&service, reports.collect::<Result<_, _>>()?)?;
        if !self.is_durable() {
            return Ok(plan);
        }
        let text = app_data_text(&plan);
        Ok(plan.with_app_data(text, None))
    }

    /// Reports from empty directories would hide members that still serve.
    fn check_quorum_is_silent(&self) -> Result<(), CliError> {
        let (first, http) = (self.first.clone(), HttpSettings::placeholder());
        let stored = Configurations::new(&self.config.keys).load(first.clone(), http.clone());
        let chain = stored.unwrap_or_else(|_| Chain::new(first, http));
        let seats = chain.current().seats().iter().enumerate();
        let addresses =
            seats.filter_map(|(id, it)| it.address.as_ref().or(self.config.peers.get(id)));
        let running = addresses.filter(|it| accepts_connections(it)).count();
        if running < chain.current().membership().order_quorum() {
            return Ok(());
        }
        Err(refusal(
            format!("{running} members are running, which is a quorum"),
            "if they serve, replace the others with `byz reconfigure`; otherwise stop them all",
        ))
    }
}

fn accepts_connections(address: &str) -> bool {
    let mut resolved = address.to_socket_addrs().into_iter().flatten();
    resolved.any(|it| TcpStream::connect_timeout(&it, CONNECT_TIMEOUT).is_ok())
}

#[derive(Debug, thiserror::Error)]
#[error("cannot use {}: {source}", .path.display())]
struct UnusableReport {
    path: PathBuf,
    source: RecoveryError,
}

impl CommandError for UnusableReport {}
