//! The versions of the app that a run can start: the one that serves, and the one to switch to.

use std::collections::BTreeMap;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use byzantine_base::config::Behavior;
use byzantine_behavior::LibraryVersion;
use byzantine_cli_base::files::paths::{
    ACCOMPANIED_FILE, LABEL_FILE, NEXT_VERSION_FILE, SERVING_FILE, UNPROVEN_FILE,
};
use byzantine_cli_base::output::summary;
use byzantine_cli_base::{files, output};
use byzantine_config::{Operation, next_library};
use byzantine_host::app::command::Template;
use byzantine_host::executable;
use byzantine_host::project::{self, Base, Scan, Stage};
use byzantine_proof::{Configuration, INITIAL_VERSION};
use byzantine_resource::{Application, StateType};
use byzantine_store::directory_snapshots::Listing;
use byzantine_switch::Terms;

use super::changes::{self, Changes};
use super::directory::RunDirectory;
use super::plan::Plan;
use super::upstreams::{self, wired};
use super::{ChangeArguments, creation, sealing, variables};
use crate::error::CliError;
use crate::local::operation::Request;
use crate::local::reconfiguration::Local;
use crate::local::stored_fields::StoredFields;
use crate::local::versions::{Description, discard_next};

/// In the data directory, the descriptions; in a replica's directory, the data of versions that are
/// not running.
const VERSIONS: &str = "versions";

/// All that is needed to start the replicas with one version of the app.
#[derive(Clone)]
pub(super) struct Version {
    pub(super) label: String,
    pub(super) plan: Plan,
    pub(super) run: RunDirectory,
}

/// What a run does about the app.
pub(super) enum Intent {
    /// Edited files are all that may lead to a switch.
    Unchanged,
    /// The command or a setting differs, and the user wants the switch.
    Switch,
    /// An earlier run was interrupted after it had approved a switch.
    Resume,
}

impl Intent {
    /// Asks for consent if the command or a setting of the version has changed.
    pub(super) fn of(
        plan: &Plan,
        changes: Option<&Changes>,
        options: &ChangeArguments,
    ) -> Result<Self, CliError> {
        let serving = changes.map_or(INITIAL_VERSION, |it| it.current.app());
        sealing::check_confirmation(options.confirm_conversion.as_deref(), serving)?;
        let Some(changes) = changes else {
            return Ok(Self::Unchanged);
        };
        let approved = Local::new(&plan.directory).successor()?;
        let approved = approved.filter(|it| it.number() > changes.current.number());
        let switch = approved.as_ref().unwrap_or(&changes.current).switch();
        let next = Description::read(&plan.directory.join(NEXT_VERSION_FILE))?;
        if next.is_some_and(|next| switch.is_some_and(|it| it.version == next.label)) {
            return Ok(Self::Resume);
        }
        upstreams::check(plan)?;
        discard_next(&plan.directory)?;
        // This comes before the request for consent, whose advice to add --switch could not work.
        sealing::check_generation(plan, changes.record.identity.secret_generation)?;
        if !changes::consent_to_version(plan, changes)? {
            return Ok(Self::Unchanged);
        }
        sealing::check(plan, &Description::serving(plan, changes)?)?;
        Ok(Self::Switch)
    }
}

impl Version {
    /// The version that serves, and the one to switch to, if any. `changes` is absent for a new
    /// service.
    pub(super) fn choose(
        plan: &Plan,
        run: &RunDirectory,
        scan: Option<Scan>,
        intent: &Intent,
        changes: Option<&Changes>,
    ) -> Result<(Self, Option<Self>), CliError> {
        let label = changes.map_or(INITIAL_VERSION, |it| it.current.app());
        let (serving_file, next_file) = (
            run.path().join(SERVING_FILE),
            run.path().join(NEXT_VERSION_FILE),
        );
        let ours = Description::of(plan, label);
        let serving = Description::read(&serving_file)?;
        let changes_of_unchanged = changes.filter(|_| matches!(intent, Intent::Unchanged));
        let scan = match (changes_of_unchanged, scan) {
            (Some(changes), Some(scan)) if awaits_command(plan, &scan)? => {
                scan.stage()?;
                let serving = Description::serving(plan, changes)?;
                return Ok((serving.open(plan, run, Some(Stage::Serving))?, None));
            }
            (_, scan) => scan,
        };
        let switches = match intent {
            Intent::Unchanged => {
                changes.is_some() && ours.is_wanted(plan, serving.as_ref(), scan.as_ref())
            }
            Intent::Switch | Intent::Resume => true,
        };
        let Some(changes) = changes.filter(|_| switches) else {
            ours.write(&serving_file)?;
            files::remove(&run.path().join(UNPROVEN_FILE))?;
            let base = scan.map(|scan| scan.adopt(&plan.project, plan.command.layout()));
            let (label, plan, run) = (ours.label, plan.clone(), run.with(base.transpose()?));
            return Ok((Self { label, plan, run }, None));
        };
        let serving = Description::serving(plan, changes)?;
        let has_base = scan.is_some();
        let next = if let (Intent::Resume, Some(next)) = (intent, Description::read(&next_file)?) {
            output::note("continuing an interrupted app switch with the files that it recorded");
            next
        } else {
            scan.map(Scan::stage).transpose()?;
            let name = sealing::new_name(&changes.current);
            let label = sealing::new_label(name, plan, &serving.settings(), &changes.current)?;
            Description::of(plan, &label)
        };
        serving.write(&serving_file)?;
        files::write_atomically(&run.path().join(UNPROVEN_FILE), b"")?;
        next.write(&next_file)?;
        let serving = serving.open(plan, run, has_base.then_some(Stage::Serving))?;
        Ok((
            serving,
            Some(next.open(plan, run, has_base.then_some(Stage::Next))?),
        ))
    }

    /// Records the version that an administrator's request leads to from this one, so that an
    /// interrupted switch can continue.
    pub(super) fn stage_operation(
        &self,
        request: &Request,
        current: &Configuration,
    ) -> Result<Self, CliError> {
        let (plan, directory) = (&self.plan, self.run.path());
        let name = sealing::operation_name(request.command.as_ref(), current);
        let label = sealing::new_label(name, plan, &plan.settings(), current)?;
        let mut next = Self {
            label,
            ..self.clone()
        };
        if let Err(hold) = next.terms(self).allowing_replay().handover() {
            let (problem, next) = (hold.to_string(), hold.next_step());
            return Err(CliError::Usage { problem, next });
        }
        next.label = next.label_after(self, current)?;
        if request.takes_project {
            let mut scan = creation::scan(&plan.service, &plan.project, directory)?;
            variables::compare(plan, directory, &mut scan);
            files::write_atomically(&directory.join(ACCOMPANIED_FILE), next.label.as_bytes())?;
            scan.stage()?;
            next = next.with_next_base()?;
        } else {
            Base::stage_unchanged(directory)?;
        }
        Description::of(plan, &next.label).write(&directory.join(NEXT_VERSION_FILE))?;
        Ok(next)
    }

    /// The version of the preloaded library and the launcher that it runs with.
    pub(super) fn library(&self) -> Result<LibraryVersion, CliError> {
        let created = creation::behavior(&self.plan.directory)?;
        Ok(created.unwrap_or(Behavior::LATEST).library(&self.label))
    }

    /// Rule 105: gives this next version the library that is due after `old` in `current`. The service
    /// may have adopted a behavior version since the run began.
    pub(super) fn follow(&mut self, old: &Self, current: &Configuration) -> Result<(), CliError> {
        let (label, file) = (
            self.label_after(old, current)?,
            self.run.path().join(NEXT_VERSION_FILE),
        );
        if let Some(mut stored) = Description::read(&file)?.filter(|_| label != self.label) {
            stored.label = label;
            stored.write(&file)?;
            self.label = stored.label;
        }
        Ok(())
    }

    fn label_after(&self, old: &Self, current: &Configuration) -> Result<String, CliError> {
        let serving = old.library()?;
        let handover = self.terms(old).allowing_replay().handover();
        match handover.map(|it| next_library(current, serving, &self.label, it)) {
            Ok(due) if due != serving => sealing::with_library(&self.label, &self.plan, due),
            _ => Ok(self.label.clone()),
        }
    }

    /// Rule 95: this next version, without the files of its base that a snapshot replaces or deletes.
    pub(super) fn without(&self, listing: &Listing) -> Result<Self, CliError> {
        Base::trim_next(self.run.path(), self.plan.command.layout(), listing)?;
        self.clone().with_next_base()
    }

    fn with_next_base(self) -> Result<Self, CliError> {
        let (plan, directory) = (&self.plan, self.run.path());
        let base = Base::open(Stage::Next, &plan.project, directory, plan.command.layout())?;
        let run = self.run.with(Some(base));
        Ok(Self { run, ..self })
    }

    /// The terms that the manifest sets for a switch from `old` to this version.
    pub(super) fn terms(&self, old: &Self) -> Terms {
        let (old, new, service) = (
            old.plan.settings(),
            self.plan.settings(),
            &self.plan.service,
        );
        let terms = Terms::between(&old, &new, &service.spec);
        Operation::of_label(&self.label).map_or(terms, |it| terms.for_operation(it, &service.spec))
    }

    /// Whether a replica last ran this version.
    pub(super) fn is_active(&self, replica: usize) -> bool {
        self.run.replica(replica).active_label() == self.label
    }

    /// Rule 43: puts this version's data in place, which is none at first, and keeps that of the
    /// other one. Can be repeated after a crash.
    pub(super) fn activate(&self, replica: usize) -> Result<(), CliError> {
        let directory = self.run.replica(replica);
        let active = directory.active_label();
        let kept = |label: &str| directory.0.join(VERSIONS).join(label);
        let move_all = |from: &Path, to: &Path| {
            let mut names = project::APP_FILES.into_iter();
            names.try_for_each(|name| files::move_over(&from.join(name), &to.join(name)))
        };
        move_all(&kept(&active), &directory.0)?;
        if active != self.label {
            move_all(&directory.0, &kept(&active))?;
            files::write_atomically(&directory.0.join(LABEL_FILE), self.label.as_bytes())?;
            move_all(&kept(&self.label), &directory.0)?;
        }
        Ok(())
    }

    /// Deletes the data that a replica has kept of this version, which it does not run.
    pub(super) fn forget(&self, replica: usize) -> Result<(), CliError> {
        let kept = self.run.replica(replica).0.join(VERSIONS);
        Ok(files::remove_all(&kept.join(&self.label))?)
    }

    /// About how many more bytes a replica's directories take once a version like this one has its own,
    /// in place of those that [`Self::forget_others`] deletes.
    pub(super) fn growth_in_switch(&self, replica: usize) -> u64 {
        let directory = self.run.replica(replica).0;
        let own = project::APP_FILES.map(|name| bytes_below(directory.join(name)));
        (own.iter().sum::<u64>()).saturating_sub(bytes_below(directory.join(VERSIONS)))
    }

    /// Deletes the data that a replica has kept of other versions.
    pub(super) fn forget_others(&self, replica: usize) -> Result<(), CliError> {
        Ok(files::remove_all(
            &self.run.replica(replica).0.join(VERSIONS),
        )?)
    }
}

/// The disk space of a tree that may be changing. Links are not followed, and what cannot be read is
/// not counted.
fn bytes_below(top: PathBuf) -> u64 {
    let (mut bytes, mut pending) = (0, vec![top]);
    while let Some(path) = pending.pop() {
        let Ok(about) = path.symlink_metadata() else {
            continue;
        };
        bytes += about.blocks() * 512;
        if about.is_dir() {
            let entries = path.read_dir().into_iter().flatten().flatten();
            pending.extend(entries.map(|entry| entry.path()));
        }
    }
    bytes
}

/// Whether the project's edits must be left out, because they were meant to come with a command that
/// has not taken effect. Without it, that code could not even undo what the serving version has done.
fn awaits_command(plan: &Plan, scan: &Scan) -> Result<bool, CliError> {
    let file = plan.directory.join(ACCOMPANIED_FILE);
    if plan.consent.switch.is_some() || scan.edits().is_empty() {
        files::remove(&file)?;
    }
    let awaits = file.exists();
    if awaits {
        output::warn(
            "the project's edits are left out, because the `byz exec --switch` that they came with \
             has not taken effect\n  next: run that again, or start with --switch to use them \
             without its command",
        );
    }
    Ok(awaits)
}

impl Description {
    fn of(plan: &Plan, label: &str) -> Self {
        let app = &plan.service.spec.app;
        let (mut rest, mut directory) = (app.clone(), Application::new(""));
        StoredFields::take(&mut rest);
        directory.state.copy_directory_settings(&app.state);
        Self {
            label: label.to_owned(),
            command: plan.command.words().to_vec(),
            program: plan.command.program().display().to_string(),
            app: rest,
            overrides: plan.service.spec.overrides.clone(),
            in_copy: plan.project.wants_copy(),
            restart_at_most: app.state.restart_at_most,
            secret_generation: app.secret_generation,
            readers: app.readers,
            connections: app.connections,
            allows_direct: plan.outbound().allows_direct(),
            upstreams: plan.outbound().upstreams.clone(),
            removed_upstreams: plan.removed_upstreams.clone(),
            directory: StoredFields::take(&mut directory),
            annotations: BTreeMap::new(),
        }
    }

    fn serving(plan: &Plan, changes: &Changes) -> Result<Self, CliError> {
        let identity = &changes.record.identity;
        let stored = Self::read(&plan.directory.join(SERVING_FILE))?;
        let mut serving = match stored.filter(|it| it.command == identity.command) {
            Some(stored) => stored,
            None => Self::earlier(plan, changes)?,
        };
        serving.restart_at_most = identity.restart_at_most;
        serving.secret_generation = identity.secret_generation;
        serving.connections = identity.connections;
        serving.allows_direct = identity.allows_direct;
        Ok(serving)
    }

    /// The version of a service that last ran before versions were described.
    fn earlier(plan: &Plan, changes: &Changes) -> Result<Self, CliError> {
        let (beside, project) = (executable::directory(), plan.project.directory());
        let (mut plan, identity) = (plan.clone(), &changes.record.identity);
        plan.command = Template::in_project(&identity.command, &beside, project)?;
        if plan.readers() > 0 || !identity.reader_paths.is_empty() {
            let paths = &mut plan.service.spec.app.read_only_paths;
            paths.clone_from(&identity.reader_paths);
            plan.service.spec.app.readers = u32::from(!identity.reader_paths.is_empty());
        }
        let state = &mut plan.service.spec.app.state;
        state.restart_every = identity.restart_every;
        if state.kind.as_str() != identity.state {
            state.snapshot_path = None;
            state.kind = match identity.restart_every {
                Some(_) => StateType::Directory,
                None => StateType::Memory,
            };
        }
        Ok(Self::of(&plan, changes.current.app()))
    }

    /// Whether files or variables were edited, and the user wants a switch for that. After a refused
    /// or interrupted switch, only `--no-switch` starts the edited app without a trial.
    fn is_wanted(&self, plan: &Plan, serving: Option<&Self>, scan: Option<&Scan>) -> bool {
        let mut edits = scan.map_or_default(Scan::edits);
        if serving.is_some_and(|serving| serving.app.env != self.app.env) {
            edits.push("spec.app.env or spec.app.agreedTiming (modified)".to_owned());
        }
        if serving.is_some_and(|it| !wired(&it.upstreams).eq(wired(&self.upstreams))) {
            edits.push("spec.outbound.upstreams (modified)".to_owned());
        }
        if edits.is_empty() {
            return false;
        }
        if plan.consent.switch.is_none() && plan.directory.join(UNPROVEN_FILE).exists() {
            output::note(
                "the last switch did not succeed, so the edited app gets a trial first \
                 (--no-switch starts it without one)",
            );
            return true;
        }
        changes::wants_switch(plan, &summary(&edits))
    }

    fn open(
        self,
        plan: &Plan,
        run: &RunDirectory,
        stage: Option<Stage>,
    ) -> Result<Version, CliError> {
        let mut plan = plan.clone();
        let spec = &mut plan.service.spec;
        spec.app = self.whole_app(&spec.app);
        spec.outbound.set_allows_direct(self.allows_direct);
        (spec.overrides, spec.outbound.upstreams) = (self.overrides, self.upstreams);
        plan.removed_upstreams = self.removed_upstreams;
        let opt_outs = plan.command.opt_outs().clone();
        plan.command = Template::recorded(PathBuf::from(self.program), self.command).with(opt_outs);
        let base =
            stage.map(|stage| Base::open(stage, &plan.project, run.path(), plan.command.layout()));
        Ok(Version {
            label: self.label,
            run: run.with(base.transpose()?),
            plan,
        })
    }
}
