//! A recovery of all replicas in a data directory of `byz run`.
//!
//! The reports are stored once the user has consented. From then on `byz run` does not start, and
//! the next `byz recover` continues the same plan.

mod app_data;
mod choice;
mod trial;

use std::fs;
use std::path::{Path, PathBuf};

use app_data::AppData;
use byzantine_cli_base::files::paths::{
    NEXT_VERSION_FILE, RECOVERY_DIRECTORY, RECOVERY_REPORTS, ReplicaDirectory, SERVING_FILE,
};
use byzantine_cli_base::files::{self, write_error};
use byzantine_cli_base::output;
use byzantine_config::{Config, StateKind};
use byzantine_host::project::home;
use byzantine_maintenance::recover::{self, Plan, Report, Service, Site, Survivor};
use byzantine_proof::{Digest, MAX_MEMBERS, ReplicaId};
use byzantine_store::configurations::Configurations;
use choice::Choice;

use super::host::{read_report, refusal};
use super::{RecoverArguments, print_next_steps, print_outcall_risk, repeating};
use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::local::reconfiguration::Local;
use crate::local::versions::Description;
use crate::service::data::{self, ServiceRecord};
use crate::service::error::ServiceError;
use crate::service::membership;
use crate::service::randomness::Replayed;
use crate::service::target::data_words;

/// A stopped service.
struct Stopped {
    directory: PathBuf,
    service: Service,
    is_durable: bool,
    replayed: Option<Replayed>,
    apps: AppData,
    /// The number of replicas that there are, or were.
    count: u8,
}

pub(super) fn recover(arguments: &RecoverArguments) -> Result<(), CliError> {
    let directory = data::find(arguments.data.as_deref())?;
    let _lock = data::lock(&directory).map_err(|error| match error.downcast_ref() {
        Some(ServiceError::DataInUse { .. }) => refusal(
            format!("{} is in use", directory.display()),
            "stop `byz run` first; while it serves, the quorum is not lost",
        ),
        _ => error,
    })?;
    let stopped = Stopped::read(directory)?;
    let recovered = stopped.recover(arguments);
    // Without reports it holds only copies.
    let _ = fs::remove_dir(stopped.directory.join(RECOVERY_DIRECTORY));
    let plan = recovered?;
    output::print(format_args!(
        "recovered. The old files are kept in the directories {} below {}. Start the service with \
         `byz run`.",
        plan.aside(),
        stopped.directory.display()
    ));
    let epoch = plan.chain().current().membership().epoch();
    print_next_steps(
        &plan.digest(),
        Some(epoch),
        repeating(stopped.replayed, &plan),
    );
    let agreed = plan.chain().current().outcalls();
    print_outcall_risk(agreed.map_or(&[], |it| it.upstreams()), plan.may_lose());
    Ok(())
}

impl Stopped {
    fn read(directory: PathBuf) -> Result<Self, CliError> {
        let replicas = || (0..MAX_MEMBERS).map(|it| ReplicaDirectory::of(&directory, it));
        let configured = |replica: ReplicaDirectory| {
            let mut config = Config::load_for(&replica.configuration(), None).ok()?;
            // The directory may have been moved.
            (config.keys, config.data) = (replica.keys(), replica.ledger());
            config.app.secret = directory.join(config.app.secret.file_name()?);
            Some(config)
        };
        let config = replicas().find_map(configured).ok_or_else(|| {
            let why = format!("no replica is left in {}", directory.display());
            refusal(
                why,
                "recover from a backup, or create a new service with --fresh",
            )
        })?;
        if byzantine_determinism::Secret::read(&config.app.secret).is_err() {
            let why = format!(
                "the secret {} is missing or invalid",
                config.app.secret.display()
            );
            return Err(refusal(
                why,
                "restore that file from a backup: no replay works without it",
            ));
        }
        let service = Service::configured(&config, membership::read(&directory)?)?;
        let stored = Local::new(&directory).chain()?;
        let count = [
            ServiceRecord::read(&directory)?.identity.replicas,
            stored.map_or(0, |it| it.current().membership().n()),
            replicas()
                .enumerate()
                .rfind(|(_, it)| it.0.exists())
                .map_or(0, |it| it.0 + 1),
        ];
        Ok(Self {
            service: service.accepting(Configurations::new(&directory).accepted()?),
            is_durable: config.app.state.kind == StateKind::Durable,
            replayed: Replayed::of_config(&config),
            apps: AppData::of(&directory)?,
            count: u8::try_from(count.into_iter().max().unwrap_or(0)).unwrap_or(u8::MAX),
            directory,
        })
    }

    fn recover(&self, arguments: &RecoverArguments) -> Result<Plan, CliError> {
        let stored = self.directory.join(RECOVERY_REPORTS);
        let (plan, survivors) = if stored.exists() {
            output::note("continuing an interrupted recovery");
            let plan = Plan::decide(&self.service, read_reports(&stored)?)?;
            let plan = self.as_accepted(plan);
            output::print(&plan);
            (plan, None)
        } else {
            self.apps.discard()?;
            let mut survivors = self.open_all()?;
            self.keep_files(&mut survivors)?;
            let found = (0..self.count).zip(&survivors);
            let reports = found.map(|(replica, it)| Report::inspect(&self.site(replica), it));
            let reports = reports.collect::<Result<Vec<_>, _>>()?;
            let plan = self.propose(arguments, reports.clone())?;
            write_reports(&stored, &reports)?;
            (plan, Some(survivors))
        };
        self.prepare(&plan, survivors)?;
        self.complete(&plan)?;
        files::move_over(&stored, &stored.with_extension("done"))?;
        files::remove_all(&self.directory.join(RECOVERY_DIRECTORY))?;
        Ok(plan)
    }

    /// Copies the files of each survivor's `Directory` app into its data directory.
    fn keep_files(&self, found: &mut [Result<Survivor, String>]) -> Result<(), CliError> {
        for (replica, survivor) in found.iter_mut().enumerate() {
            let replica = ReplicaDirectory::of(&self.directory, replica);
            let config = Config::load_for(&replica.configuration(), None).ok();
            let config = config.filter(|it| it.directory.is_some());
            if let (Ok(survivor), Some(config)) = (survivor, config) {
                home::pack(&replica.0)?;
                survivor.keep_files(&config)?;
            }
        }
        Ok(())
    }

    /// Obtains the consent to a plan, and copies the app data that it names.
    fn propose(
        &self,
        arguments: &RecoverArguments,
        reports: Vec<Report>,
    ) -> Result<Plan, CliError> {
        let (mut plan, mut choice) = (Plan::decide(&self.service, reports)?, Choice::Nothing);
        self.check_version(&plan)?;
        if self.is_durable {
            (plan, choice) = self.apps.choose(plan, arguments.consent.accepts_loss())?;
        }
        output::print(&plan);
        self.ask(arguments, &plan)?;
        let staged = self.apps.stage(&plan, &choice);
        // The cause matters more than a failure to clean up.
        staged.inspect_err(|_| drop(self.apps.discard()))?;
        Ok(plan)
    }

    /// The app data of an interrupted recovery is chosen already.
    fn as_accepted(&self, plan: Plan) -> Plan {
        if !self.is_durable {
            return plan;
        }
        let text = "The apps get the data that the accepted plan named, if any.";
        plan.with_app_data(text.to_owned(), None)
    }

    /// A backup is unpacked by now, so the same command would find the directory in use.
    fn ask(&self, arguments: &RecoverArguments, plan: &Plan) -> Result<(), CliError> {
        let given = match arguments.consent.check(plan.may_lose()) {
            Err(_) if arguments.backup.backup.is_some() => Err(failure(
                "the backup is unpacked, but the service is not recovered",
                format_args!(
                    "look for survivors; to accept the loss of all that followed the backup, run \
                     `byz recover --data {} --accept-loss`",
                    self.directory.display()
                ),
            )),
            answer => answer,
        };
        given?;
        let again = format!("`byz recover{} --accept-loss`", data_words(&self.directory));
        (arguments.consent).check_randomness(repeating(self.replayed, plan), &again)
    }

    /// `byz run` would start the version that it has stored under the label of the recovered one.
    fn check_version(&self, plan: &Plan) -> Result<(), CliError> {
        let label = |file: &str| {
            Description::read(&self.directory.join(file)).map(|it| it.map(|it| it.label))
        };
        let recovered = plan.chain().current().app();
        match (label(SERVING_FILE)?, label(NEXT_VERSION_FILE)?) {
            (Some(serving), next) if serving != recovered && next.as_deref() != Some(recovered) => {
                Err(refusal(
                    format!(
                        "the survivors' log ends before the last app switch: it needs version \
                         {recovered}, and only {serving} is stored"
                    ),
                    "look for a survivor that ran after the switch, or recover from a backup into \
                     a new directory",
                ))
            }
            _ => Ok(()),
        }
    }

    /// All replicas are prepared before any is completed, so the survivors are still in place.
    fn prepare(
        &self,
        plan: &Plan,
        opened: Option<Vec<Result<Survivor, String>>>,
    ) -> Result<(), CliError> {
        if self.members(plan).all(|it| recover::is_prepared(plan, &it)) {
            return Ok(());
        }
        let opened = opened.map_or_else(|| self.open_all(), Ok)?;
        let survivors: Vec<&Survivor> = opened.iter().flatten().collect();
        let prepared =
            (self.members(plan)).try_for_each(|it| recover::prepare(plan, &it, &survivors));
        if let Err(recover::RecoveryError::Refused { .. }) = &prepared {
            // Repeating this plan cannot help, and nothing is replaced yet.
            self.members(plan)
                .try_for_each(|it| recover::abandon(plan, &it))?;
            drop(opened);
            files::remove_all(&self.directory.join(RECOVERY_DIRECTORY))?;
        }
        Ok(prepared?)
    }

    fn complete(&self, plan: &Plan) -> Result<(), CliError> {
        let steps = plan.chain().steps().iter();
        let digests: Vec<Digest> = steps
            .filter_map(|it| it.proof().recovery_digest())
            .collect();
        Configurations::new(&self.directory).accept(&digests)?;
        self.apps.set_aside(plan)?;
        self.members(plan)
            .try_for_each(|it| recover::complete(plan, &it))?;
        self.apps.install(plan)?;
        Local::new(&self.directory).withdraw()
    }

    fn open_all(&self) -> Result<Vec<Result<Survivor, String>>, CliError> {
        let open = |replica: u8| {
            let data = ReplicaDirectory::of(&self.directory, replica.into()).ledger();
            let scratch = self
                .directory
                .join(RECOVERY_DIRECTORY)
                .join(format!("copy-{replica}"));
            Ok(Survivor::open(&self.service, &data, &scratch)?)
        };
        (0..self.count).map(open).collect()
    }

    fn members(&self, plan: &Plan) -> impl Iterator<Item = Site> {
        let ids = plan.chain().current().membership().ids();
        let sites: Vec<_> = ids.map(|id| self.site(id.0)).collect();
        sites.into_iter()
    }

    fn site(&self, replica: u8) -> Site {
        let directory = ReplicaDirectory::of(&self.directory, replica.into());
        Site::new(ReplicaId(replica), directory.keys(), directory.ledger())
    }
}

fn write_reports(directory: &Path, reports: &[Report]) -> Result<(), CliError> {
    let partial = byzantine_files::temporary_path(directory);
    files::remove_all(&partial)?;
    fs::create_dir_all(&partial).map_err(write_error(&partial))?;
    for (place, report) in reports.iter().enumerate() {
        files::write_private(&partial.join(place.to_string()), &report.encode())?;
    }
    byzantine_files::sync_directory(&partial).map_err(write_error(&partial))?;
    files::move_over(&partial, directory)?;
    let parent = directory.with_file_name("");
    Ok(byzantine_files::sync_parent(&parent).map_err(write_error(&parent))?)
}

fn read_reports(directory: &Path) -> Result<Vec<Report>, CliError> {
    let files = (0..).map(|place: usize| directory.join(place.to_string()));
    files
        .take_while(|it| it.exists())
        .map(|it| read_report(&it))
        .collect()
}
