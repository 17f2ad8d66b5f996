//! The data directory of `byz run`: whose it is, keys, membership, policy.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use byzantine_cli_base::files::paths::{
    GIT_IGNORE, LOCK_FILE, RECOVERY_REPORTS, ReplicaDirectory, SERVICE_FILE,
};
use byzantine_cli_base::files::{self, write_error};
use byzantine_cli_base::output::instant::now_ms;
use byzantine_determinism::Secret;
use byzantine_host::app::reserved_port::ReservedPort;
use byzantine_host::app::upstream_ports::{UpstreamPorts, Wiring};
use byzantine_host::project::{Base, ProjectCopy, Scan};
use byzantine_proof::{Member, Membership, Policy, ReplicaId, ServiceName};
use byzantine_resource::Determinism;
use byzantine_store::keystore::Keystore;
use byzantine_store::replay_settings::PUBLIC_SECRET;

use super::changes::{self, Changes};
use super::creation;
use super::error::RunError;
use super::plan::Plan;
use super::sealing::{self, SECRET_FILE};
use crate::client::epochs::acceptance;
use crate::error::CliError;
use crate::local::reconfiguration::Local;
use crate::service::data::{Identity, ServiceRecord};
use crate::service::error::ServiceError;
use crate::service::membership;

/// The library that apps are started with.
const LIBRARY_FILE: &str = "libbyzantine.so";

/// A directory that is ours and that no other run uses.
pub(super) struct Claim {
    path: PathBuf,
    lock: File,
    /// Whether it holds another service that never served, and which this run replaces.
    replaces: bool,
    /// Absent if the service has yet to be created.
    changes: Option<Changes>,
}

/// An open data directory, with the files of one version of the app.
#[derive(Clone)]
pub(super) struct RunDirectory {
    path: PathBuf,
    membership: Membership,
    created: u64,
    /// Where the library is that apps are started with.
    library: Arc<Library>,
    /// What the apps start from; services of behavior version 1 have none.
    base: Option<Arc<Base>>,
    /// By replica. All versions of its app use the same ones.
    upstream_ports: Arc<Mutex<BTreeMap<usize, UpstreamPorts>>>,
    /// Present if this run has a relay.
    relay_port: Option<Arc<ReservedPort>>,
    /// The lock lasts as long as this.
    _lock: Arc<File>,
}

/// A data directory that holds a service.
pub(super) struct Established {
    /// It has no version's files yet.
    pub(super) run: RunDirectory,
    /// The project; services of behavior version 1 have none.
    pub(super) scan: Option<Scan>,
    pub(super) changes: Option<Changes>,
}

impl Claim {
    /// Makes the directory, or checks that the same service runs in it.
    pub(super) fn new(plan: &Plan) -> Result<Self, CliError> {
        let path = plan.directory.clone();
        check_ours(&path)?;
        create(&path)?;
        let lock = crate::service::data::lock(&path)?;
        // A service must also start on a full disk.
        files::ignore_in_git(&path).unwrap_or_else(byzantine_cli_base::output::warn);
        if !plan.fresh && path.join(RECOVERY_REPORTS).exists() {
            return Err(RunError::Recovering { directory: path }.into());
        }
        super::archive::check(plan)?;
        let (mut replaces, mut changes) = (false, None);
        if !plan.fresh && path.join(SERVICE_FILE).exists() {
            let (theirs, ours) = (ServiceRecord::read(&path)?.identity, identity(plan));
            for replica in 0..theirs.replicas {
                byzantine_store::directory::check(&ReplicaDirectory::of(&path, replica).ledger())?;
            }
            let same = changes::check_same(plan, &theirs, &ours);
            if creation::never_served(&path) {
                replaces = same.is_err();
            } else if path.join("membership").exists() {
                check_quorum(&path)?;
                changes = Some(Changes::find(plan, &ours)?);
            } else {
                same?;
            }
        }
        Ok(Self {
            path,
            lock,
            replaces,
            changes,
        })
    }

    pub(super) fn changes(&self) -> Option<&Changes> {
        self.changes.as_ref()
    }

    /// Writes what is missing: the record, keys, membership and policy. Also reads the project.
    pub(super) fn establish(self, plan: &Plan) -> Result<Established, CliError> {
        let Self {
            path,
            lock,
            replaces,
            changes,
        } = self;
        if plan.fresh {
            clear(&path)?;
        } else if replaces {
            creation::retire(&path)?;
        }
        let known = changes.as_ref().map(|changes| changes.record.clone());
        let mut record = known.unwrap_or_else(|| ServiceRecord {
            identity: identity(plan),
            port: plan.port,
            created: ServiceRecord::read(&path).map_or_else(|_| now_ms(), |it| it.created),
            requested_size: None,
        });
        record.port = plan.port;
        super::archive::mark(plan)?;
        let scan = creation::record(&plan.service, &plan.project, &path)?;
        record.write(&path)?;
        let (spec, archive) = (&plan.service.spec, plan.archive.as_deref());
        super::last_run::LastRun::write(&path, spec, archive, plan.no_schedules)?;
        for replica in 0..plan.replicas() {
            let directory = ReplicaDirectory::of(&path, replica);
            create(&directory.0)?;
            make_private(&directory.0)?;
        }
        secret(&path, plan.service.spec.http.public_ledger)?;
        let membership = membership(plan, &path)?;
        super::archive::claim(plan, &membership)?;
        write_policy(&path.join("policy"), &membership)?;
        let relay_port = plan.relayed.as_ref().map(|_| ReservedPort::new());
        let relay_port = relay_port.transpose()?;
        let run = RunDirectory {
            library: Arc::new(Library::beside(&path)?),
            base: None,
            upstream_ports: Arc::default(),
            relay_port: relay_port.map(Arc::new),
            path,
            membership,
            created: record.created,
            _lock: Arc::new(lock),
        };
        Ok(Established { run, scan, changes })
    }
}

impl RunDirectory {
    /// The same directory with another version's files.
    pub(super) fn with(&self, base: Option<Arc<Base>>) -> Self {
        Self {
            base,
            ..self.clone()
        }
    }

    /// Creates a replica's directories, also those that somebody took away: a replica that lost its
    /// data is no reason for the others not to run.
    pub(super) fn prepare_replica(&self, replica: usize) -> Result<(), CliError> {
        let directory = self.replica(replica);
        create(&directory.0)?;
        make_private(&directory.0)?;
        create(&directory.app())?;
        create(&directory.ledger())
    }

    /// The members of epoch 0.
    pub(super) fn membership(&self) -> &Membership {
        &self.membership
    }

    pub(super) fn membership_file(&self) -> PathBuf {
        self.path.join("membership")
    }

    pub(super) fn policy_file(&self) -> PathBuf {
        self.path.join("policy")
    }

    /// What the randomness of the version with this label is made with.
    pub(super) fn secret(&self, label: &str) -> PathBuf {
        sealing::secret_file(&self.path, label)
    }

    /// What apps are started with, so that they see the agreed time and randomness.
    pub(super) fn library(&self, replica: usize) -> PathBuf {
        // A mounted view can hide all of the data directory except the replica's own part.
        match self.base.as_ref().and_then(|base| base.mount_point()) {
            Some(_) => self.replica(replica).0.join(LIBRARY_FILE),
            None => self.library.path.clone(),
        }
    }

    /// A replica's view of the project; services of behavior version 1 have none.
    pub(super) fn project_copy(&self, replica: usize) -> Option<ProjectCopy> {
        let base = self.base.as_ref()?;
        Some(ProjectCopy::new(base, &self.replica(replica).0))
    }

    pub(super) fn relay_port(&self) -> Option<u16> {
        self.relay_port.as_ref().map(|it| it.number)
    }

    /// How the outcalls of a replica's app reach this run's relay.
    pub(super) fn wiring(&self, plan: &Plan, replica: usize) -> Result<Wiring, CliError> {
        let has_library = plan.service.spec.app.determinism() == Determinism::Provided;
        let all = self.upstream_ports.lock();
        let mut all = all.unwrap_or_else(PoisonError::into_inner);
        let mut wiring = (all.entry(replica).or_default()).wire(plan.outbound(), has_library)?;
        wiring.section.relay = self.relay_port().map(|it| format!("127.0.0.1:{it}"));
        Ok(wiring)
    }

    /// When the service was made, in milliseconds since 1970.
    pub(super) fn created(&self) -> u64 {
        self.created
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    pub(super) fn replica(&self, replica: usize) -> ReplicaDirectory {
        ReplicaDirectory::of(&self.path, replica)
    }
}

/// Nothing that somebody else put there is ever touched.
fn check_ours(path: &Path) -> Result<(), CliError> {
    let Ok(mut entries) = fs::read_dir(path) else {
        return Ok(());
    };
    let ours = path.join(SERVICE_FILE).exists() || path.join(LOCK_FILE).exists();
    if ours || entries.next().is_none() {
        Ok(())
    } else {
        Err(RunError::NotOurs {
            directory: path.to_owned(),
        }
        .into())
    }
}

/// A sidecar without keys cannot tell that most of the others have lost theirs too.
fn check_quorum(path: &Path) -> Result<(), CliError> {
    let local = Local::new(path);
    let members = match local.chain()? {
        Some(chain) => chain.current().membership().clone(),
        None => membership::read(path)?,
    };
    let present = members.members().iter().filter(|member| {
        // A recovery that was only planned creates the directory. A damaged key has its own error.
        let keys = ReplicaDirectory::of(path, member.id.0.into()).keys();
        keys.join("vote.key").exists() || local.is_installed(member) || local.is_waiting(member)
    });
    let (left, quorum) = (present.count(), members.order_quorum());
    if left >= quorum {
        return Ok(());
    }
    Err(RunError::QuorumLost {
        directory: path.to_owned(),
        left,
        members: members.n(),
        quorum,
    }
    .into())
}

fn create(path: &Path) -> Result<(), CliError> {
    Ok(fs::create_dir_all(path).map_err(write_error(path))?)
}

/// Keys, requests and answers lie there: nobody else on this machine may read them.
fn make_private(path: &Path) -> Result<(), CliError> {
    let owner = fs::Permissions::from_mode(0o700);
    Ok(fs::set_permissions(path, owner).map_err(write_error(path))?)
}

/// Removes everything but the lock and the rule for git.
fn clear(path: &Path) -> Result<(), CliError> {
    for entry in fs::read_dir(path).map_err(write_error(path))? {
        let entry = entry.map_err(write_error(path))?.path();
        if !entry.ends_with(LOCK_FILE) && !entry.ends_with(GIT_IGNORE) {
            files::remove_all(&entry)?;
        }
    }
    Ok(())
}

/// `LD_PRELOAD` cannot name a file with a blank or a colon in its path.
struct Library {
    path: PathBuf,
    /// Where there is one, the library is elsewhere, and goes with this run.
    _elsewhere: Option<tempfile::TempDir>,
}

impl Library {
    fn beside(directory: &Path) -> Result<Self, CliError> {
        let can_be_named = !directory.to_string_lossy().contains([' ', ':', '\t', '\n']);
        let elsewhere = (!can_be_named).then(tempfile::tempdir).transpose();
        let elsewhere = elsewhere.map_err(|source| CliError::Runtime { source })?;
        let parent = elsewhere.as_ref().map_or(directory, |it| it.path());
        Ok(Self {
            path: parent.join(LIBRARY_FILE),
            _elsewhere: elsewhere,
        })
    }
}

fn identity(plan: &Plan) -> Identity {
    let (service, spec) = (&plan.service, &plan.service.spec);
    Identity {
        name: service.metadata.name.clone(),
        namespace: service.proof_namespace().to_owned(),
        domain: spec.proofs.domain.clone(),
        replicas: plan.replicas(),
        fault_tolerance: plan.faults_tolerated(),
        reply_quorum: spec.reply_quorum() as usize,
        state: spec.app.state.kind.as_str().to_owned(),
        restart_every: crate::local::versions::restart_interval(&spec.app.state),
        restart_at_most: spec.app.state.restart_at_most,
        secret_generation: spec.app.secret_generation,
        connections: spec.app.connections,
        allows_direct: spec.outbound.allows_direct(),
        reader_paths: crate::local::versions::reader_paths(&plan.settings()),
        determinism: spec.app.determinism(),
        http: super::changes::http_record(&spec.http),
        command: plan.command.words().to_vec(),
    }
}

/// Makes the secret with the service. Never later: with another one, apps that are fed their
/// history would answer otherwise.
fn secret(path: &Path, is_public: bool) -> Result<(), CliError> {
    let file = path.join(SECRET_FILE);
    if path.join("membership").exists() {
        return Ok(());
    }
    let mut bytes = PUBLIC_SECRET;
    if !is_public {
        getrandom::fill(&mut bytes).expect("every supported system has random bytes");
    }
    let text = Secret::new(bytes).to_hex();
    Ok(files::write_private(&file, text.as_bytes())?)
}

/// Clients may use this very file, so the recoveries that it accepts stay.
fn write_policy(file: &Path, membership: &Membership) -> Result<(), CliError> {
    let mut lines = vec![Policy::of(membership).to_string()];
    let old = fs::read(file)
        .ok()
        .and_then(|it| Policy::from_bytes(&it).ok());
    lines.extend(old.map(|it| acceptance(it.accepted_recoveries(), it.ended_epochs())));
    Ok(files::write_atomically(file, lines.concat().as_bytes())?)
}

/// The membership on disk, or a new one over the replicas' keys.
fn membership(plan: &Plan, path: &Path) -> Result<Membership, CliError> {
    let file = path.join("membership");
    let unusable = |source| ServiceError::Membership { source };
    if file.exists() {
        return membership::read(path);
    }
    let service = &plan.service;
    let (name, domain) = (&service.metadata.name, &service.spec.proofs.domain);
    let name = ServiceName::new(name, service.proof_namespace(), domain).map_err(unusable)?;
    let members: Result<Vec<Member>, CliError> = (0..plan.replicas())
        .map(|replica| member(path, replica))
        .collect();
    let small = |size: u32| u8::try_from(size).unwrap_or(u8::MAX);
    let (faults, quorum) = (
        small(service.spec.fault_tolerance),
        small(service.spec.reply_quorum()),
    );
    let membership = Membership::new(name, 0, faults, quorum, members?).map_err(unusable)?;
    files::write_atomically(&file, membership.to_text().as_bytes())?;
    Ok(membership)
}

fn member(path: &Path, replica: usize) -> Result<Member, CliError> {
    let directory = ReplicaDirectory::of(path, replica).keys();
    let id = ReplicaId(u8::try_from(replica).unwrap_or(u8::MAX));
    if directory.exists() {
        if let Ok(keys) = Keystore::load(&directory) {
            return Ok(keys.member(id));
        }
        // A first start was cut short: no membership names these keys yet.
        fs::remove_dir_all(&directory).map_err(write_error(&directory))?;
    }
    Ok(Keystore::generate(&directory)?.member(id))
}
