//! What an app sees besides the request: the agreed time, and randomness made with a secret.
//!
//! All of it follows from the batch and the secret that the replicas share, so it is alike on each
//! of them and at each replay. Nothing random follows from the batch alone: that is public, and a
//! reader of the log could compute every token that the app ever made.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::{App, StateKind};
use byzantine_base::error::SidecarError;
use byzantine_behavior::{Feature, LibraryVersion};
use byzantine_config::{Config, Upstream};
use byzantine_consensus::{Execution, UnixMicros, UnixMillis};
use byzantine_determinism::reader::ReaderRecord;
use byzantine_determinism::timers::Agenda;
use byzantine_determinism::{Key, Outbound, OutboundPolicy, Page, Secret, Start, UpstreamFile};
use byzantine_proof::Digest;
use byzantine_store::directory_snapshots::RestartPoint;
use byzantine_store::ledger::History;

/// Why the app gets a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Occasion {
    /// It is not certified yet.
    New,
    /// The app is rebuilt, catches up, is on trial or is audited.
    Replay,
}

impl Occasion {
    /// A batch that is not certified counts as new even in a rebuild. Nothing checks its replay, so
    /// a blocked connection could undo a write whose first response is then certified.
    pub(super) fn of(batch: &Execution, history: &dyn History) -> Self {
        if batch.recorded.is_some() || history.was_fetched(batch.sequence) {
            Self::Replay
        } else {
            Self::New
        }
    }
}

/// The time and randomness of one request.
pub(super) struct Moment {
    time: UnixMicros,
    key: Key,
}

impl Moment {
    pub(super) const fn millis(&self) -> u64 {
        self.time.millis().0
    }
}

/// The time and randomness of one app.
#[derive(Debug)]
pub struct Inputs {
    secret: Secret,
    /// Takes the place of `secret` at the starts and stops of a version that began with a snapshot.
    version_secret: Option<Secret>,
    /// The digest of the last recovery before the app's start, if the key of that start covers it.
    recovery: Option<Digest>,
    /// Whether the app starts by itself, with the agreed key.
    starts_agreed: bool,
    /// Absent where the app reads the headers.
    page: Option<Page>,
    /// Absent where nothing watches the app's connections.
    outbound: Option<Outbound>,
    /// Absent without a page or upstreams.
    upstreams: Option<Arc<UpstreamFile>>,
    /// Present for a reader with a page, from its first start on.
    reader: Option<ReaderRecord>,
    /// The agreed time of the app's first start.
    first_start: u64,
    /// What it finds at its next start, or found at its last.
    start: Start,
    behavior: LibraryVersion,
    policy: OutboundPolicy,
    occasion: Occasion,
}

impl Inputs {
    /// Reads the secret, and lays out what an unmodified app of this version is started with.
    pub fn open(app: &App, behavior: LibraryVersion) -> Result<Self, SidecarError> {
        Self::open_version(app, behavior, false)
    }

    /// Like `open`, for an app version that may have keys of its own.
    pub fn open_version(
        app: &App,
        behavior: LibraryVersion,
        has_own_keys: bool,
    ) -> Result<Self, SidecarError> {
        let secret = Secret::read(&app.secret)?;
        let version_secret = has_own_keys.then(|| secret.of_version(app.label()));
        let page = prepare(app, version_secret.as_ref().unwrap_or(&secret), behavior);
        let page = page.map_err(|source| SidecarError::Page { source })?;
        let first_start = app.determinism.as_ref().map_or(0, |it| it.start);
        Ok(Self {
            secret,
            version_secret,
            recovery: None,
            starts_agreed: page.is_some() && app.state.kind == StateKind::Memory,
            page,
            outbound: None,
            upstreams: None,
            reader: None,
            first_start,
            start: Start::Fresh,
            behavior,
            policy: OutboundPolicy::default(),
            occasion: Occasion::Replay,
        })
    }

    /// Has the app's connections to other services counted, and blocked as `config` says.
    pub fn watching_outbound(self, config: &Config) -> Result<Self, SidecarError> {
        let mut policy = OutboundPolicy {
            refuses_direct: !config.outbound.allow_direct,
            blocks_replays: config.outbound.block_replays,
            owns_loopback: config.enrolment.is_some(),
            has_database: config.app.state.kind == StateKind::Durable,
            ..OutboundPolicy::default()
        };
        policy
            .database_ports
            .clone_from(&config.outbound.database_ports);
        let mut inputs = self.watching(&config.app, &policy)?;
        inputs.lead_to(&config.app, &config.outbound.upstreams)?;
        Ok(inputs)
    }

    /// Leads the app's connections to the ports of these upstreams.
    pub(super) fn lead_to(
        &mut self,
        app: &App,
        upstreams: &[Upstream],
    ) -> Result<(), SidecarError> {
        let ports = upstreams
            .iter()
            .map(|it| (it.seen_port.unwrap_or(it.port), it.port));
        let file = match (&app.determinism, &ports.collect::<Vec<_>>()[..]) {
            (None, _) => Ok(None),
            (Some(provided), []) => UpstreamFile::clear(&provided.page).map(|()| None),
            (Some(provided), ports) => UpstreamFile::create(&provided.page, ports).map(Some),
        };
        self.upstreams = (file.map_err(|source| SidecarError::Page { source })?).map(Arc::new);
        Ok(())
    }

    pub(super) fn upstreams(&self) -> Option<Arc<UpstreamFile>> {
        self.upstreams.clone()
    }

    /// Applies as much of `policy` as the app's library has, and keeps the app's port on loopback.
    pub(super) fn watching(
        mut self,
        app: &App,
        policy: &OutboundPolicy,
    ) -> Result<Self, SidecarError> {
        self.policy = OutboundPolicy {
            refuses_direct: policy.refuses_direct && self.behavior.has(Feature::RefusedDirectCalls),
            loopback_port: loopback_port(app).filter(|_| self.behavior.has(Feature::LoopbackPort)),
            ..policy.clone()
        };
        let provided = app.determinism.as_ref();
        let opened = provided.map(|it| Outbound::open(&it.page, &self.policy));
        self.outbound = opened
            .transpose()
            .map_err(|source| SidecarError::Page { source })?;
        Ok(self)
    }

    /// The inputs of a reader with these settings. Its connections to other services are blocked in
    /// every call that counts as a replay.
    pub(super) fn of_reader(&self, app: &App) -> Result<Self, SidecarError> {
        let mut policy = self.policy.clone();
        (policy.blocks_replays, policy.refuses_direct) = (true, false);
        Self::open(app, self.behavior)?.watching(app, &policy)
    }

    /// Lets the reader with these settings start as another process did. If it `is_separate`, it
    /// reaches only its own sockets.
    pub(super) fn start_like(
        &mut self,
        other: &Self,
        app: &App,
        is_separate: bool,
    ) -> io::Result<()> {
        self.write(|page| page.set_start(&other.start));
        if let Some(provided) = &app.determinism {
            self.reader = Some(ReaderRecord::create(&provided.page, is_separate)?);
        }
        Ok(())
    }

    /// Changes that for a running reader.
    pub(super) fn separate(&self, is_separate: bool) -> io::Result<()> {
        (self.reader.as_ref()).map_or(Ok(()), |it| it.set_blocks(is_separate))
    }

    fn set_start(&mut self, time: u64, key: Key) {
        if let Some(Err(error)) = self.outbound.as_ref().map(|it| it.set_policy(&self.policy)) {
            tracing::error!(%error, "cannot tell the app which connections are blocked");
        }
        let start = Start::Agreed { time, key };
        self.write(|page| page.set_start(&start));
        self.start = start;
    }

    /// Removes the destinations that an earlier run has recorded.
    pub fn forget_outbound(&self) -> Result<(), SidecarError> {
        let forgotten = self.outbound.as_ref().map_or(Ok(()), Outbound::forget);
        forgotten.map_err(|source| SidecarError::Page { source })
    }

    /// The inputs of an app that reads the headers, with a secret that everybody knows.
    #[cfg(test)]
    pub(crate) fn headers_alone() -> Self {
        let secret = Secret::new([0; 32]);
        Self {
            secret,
            version_secret: None,
            recovery: None,
            starts_agreed: false,
            page: None,
            outbound: None,
            upstreams: None,
            reader: None,
            first_start: 0,
            start: Start::Fresh,
            behavior: LibraryVersion::LATEST,
            policy: OutboundPolicy::default(),
            occasion: Occasion::Replay,
        }
    }

    /// What the header `Byzantine-Seed` says.
    pub(crate) fn seed(&self, public: &Digest) -> [u8; 32] {
        self.secret.seed(public.as_bytes())
    }

    /// Whether one request must have ended before the next is sent: two would draw from one
    /// stream of random numbers.
    pub(crate) fn are_provided(&self) -> bool {
        self.page.is_some()
    }

    /// Whether the app may serve only if the library or the launcher reaches it. Otherwise nothing would
    /// refuse its direct calls.
    pub(super) fn must_reach_app(&self) -> bool {
        self.outbound.is_some() && self.policy.refuses_direct
    }

    pub(super) const fn page(&self) -> Option<&Page> {
        self.page.as_ref()
    }

    /// What a request with this time and public seed finds.
    pub(super) fn moment(&self, time: UnixMicros, public: &Digest) -> Moment {
        let key = self.secret.key(public.as_bytes());
        Moment { time, key }
    }

    /// What the timers find that fire just before `moment`.
    pub(super) fn timers_before(&self, moment: &Moment) -> Moment {
        let (time, key) = (moment.time, self.secret.timer_key(&moment.key));
        Moment { time, key }
    }

    /// What the app reports of its timers.
    pub(super) fn agenda(&self) -> Agenda {
        let read = self.page.as_ref().and_then(|it| it.agenda().ok());
        read.unwrap_or_default()
    }

    /// Whether the app can have agreed timers.
    pub(super) fn may_have_timers(&self) -> bool {
        self.page.is_some() && self.behavior.has(Feature::AgreedTimers)
    }

    /// Tells an unmodified app what the next request finds.
    pub(super) fn enter(&mut self, Moment { time, key }: &Moment, occasion: Occasion) {
        self.write(|page| page.begin_at(Duration::from_micros(time.0), key));
        self.declare(occasion);
    }

    /// Puts a time and randomness into force without a request.
    pub(super) fn interrupt(&mut self, Moment { time, key }: &Moment) {
        self.write(|page| page.interrupt(time.millis().0, key));
    }

    /// Tells an unmodified app that its response has arrived.
    pub(super) fn leave(&mut self) {
        self.write(|page| page.finish());
    }

    /// Why the app has got its last call.
    pub(super) const fn occasion(&self) -> Occasion {
        self.occasion
    }

    fn declare(&mut self, occasion: Occasion) {
        self.occasion = occasion;
        if let (Some(outbound), Some(page)) = (&mut self.outbound, &self.page)
            && let Err(error) = outbound.begin(page, occasion == Occasion::Replay)
        {
            tracing::error!(%error, "cannot tell the app whether a call is a replay; check the free space \
                        at `app.determinism.page`");
        }
    }

    /// What the app finds while it shuts down at a restart point. The clock of the last request has
    /// run on since, differently on each replica.
    pub(super) fn stop_at(&self, point: RestartPoint) -> Moment {
        let key = self.starts().stop_key(point.ordinal);
        let time = UnixMillis(point.time).micros();
        Moment { time, key }
    }

    /// Sets what the app finds when it starts at a restart point, or at the first base.
    pub(super) fn start_at(&mut self, point: Option<RestartPoint>) {
        let (time, key) = match point {
            Some(point) => {
                let renewed =
                    (self.recovery).map(|digest| self.starts().of_recovery(digest.as_bytes()));
                let secret = renewed.as_ref().unwrap_or(self.starts());
                (point.time, secret.restart_key(point.ordinal))
            }
            None => (self.first_start, self.starts().start_key()),
        };
        self.set_start(time, key);
    }

    /// Rule 107: lets the keys of the next starts at restart points cover this recovery.
    pub(super) const fn follow_recovery(&mut self, digest: Option<Digest>) {
        self.recovery = digest;
    }

    /// Rule 48: uses the keys of a version for starts, or else those of the service. Returns whether
    /// a running app may have started with another key.
    pub(super) fn use_keys_of(&mut self, version: Option<&str>) -> bool {
        let changes = self.version_secret.is_some() != version.is_some();
        self.version_secret = version.map(|label| self.secret.of_version(label));
        if changes && self.starts_agreed {
            self.start_at(None);
        }
        changes && self.starts_agreed
    }

    /// The agreed time is 0 until the first request.
    pub(super) fn not_before_first_start(&self, time: u64) -> u64 {
        time.max(self.first_start)
    }

    /// Sets what a new version finds when it starts on the old version's files.
    pub(super) fn start_migration(&mut self, time: u64) {
        self.set_start(time, self.starts().migration_key());
    }

    /// Rule 94: sets what the command of the switch to a version finds. It reaches no socket but its
    /// own, not even this replica's gateway. The next start ends that.
    pub(super) fn start_command(&mut self, label: &str, time: u64) -> io::Result<()> {
        // No label has a space, so no version has these random numbers.
        let secret = self.secret.of_version(&format!("{label} command"));
        self.set_start(time, secret.migration_key());
        self.declare(Occasion::Replay);
        let policy = OutboundPolicy {
            refuses_direct: self.policy.refuses_direct,
            loopback_port: self.policy.loopback_port,
            blocks_replays: true,
            is_uncounted: true,
            ..OutboundPolicy::default()
        };
        self.outbound
            .as_ref()
            .ok_or(io::ErrorKind::Unsupported)?
            .set_policy(&policy)
    }

    /// Sets what a running new version finds while it loads the old version's snapshot.
    pub(super) fn migrate_now(&mut self, time: u64) {
        let key = self.starts().migration_key();
        self.declare(Occasion::Replay);
        self.write(|page| page.interrupt(time, &key));
    }

    fn starts(&self) -> &Secret {
        self.version_secret.as_ref().unwrap_or(&self.secret)
    }

    fn write(&mut self, change: impl FnOnce(&mut Page) -> io::Result<()>) {
        if let Some(Err(error)) = self.page.as_mut().map(change) {
            tracing::error!(%error, "cannot set the app's time and randomness, so its response may differ \
                        from the other replicas'; check the free space at \
                        `app.determinism.page`");
        }
    }
}

/// The app's port, if the sidecar reaches it at the address to which the library would move it.
fn loopback_port(app: &App) -> Option<u16> {
    let (host, port) = app.address.rsplit_once(':')?;
    let is_loopback = matches!(host, "127.0.0.1" | "localhost");
    port.parse().ok().filter(|_| is_loopback)
}

/// Installs the launcher, if one is configured. It reads the page, so the page must come first.
pub fn install_launcher(config: &Config) -> Result<(), SidecarError> {
    let Some(path) = &config.launcher else {
        return Ok(());
    };
    byzantine_determinism::install_launcher(path).map_err(|source| SidecarError::Launcher {
        path: path.clone(),
        source,
    })
}

/// An app that is rebuilt by replay must start alike each time. One that keeps its data would make
/// the same identifiers again, so each of its starts is another.
fn prepare(app: &App, secret: &Secret, behavior: LibraryVersion) -> io::Result<Option<Page>> {
    let Some(provided) = &app.determinism else {
        return Ok(None);
    };
    let start = match app.state.kind {
        StateKind::Memory | StateKind::Directory => Start::Agreed {
            time: provided.start,
            key: secret.start_key(),
        },
        StateKind::None | StateKind::Durable => Start::Fresh,
    };
    byzantine_determinism::install(&provided.library)?;
    Page::open(&provided.page, &start, app.timeout, behavior).map(Some)
}

#[cfg(test)]
mod tests {
    use byzantine_base::error::LedgerError;
    use byzantine_consensus::{CallTimes, Sequence};

    use super::*;

    /// Has fetched the batches up to this one.
    struct Fetched(Sequence);

    impl History for Fetched {
        fn calls_from(&self, _: Sequence, _: usize) -> Result<Vec<Execution>, LedgerError> {
            Ok(Vec::new())
        }

        fn batch_of_call(&self, _: u64) -> Result<Sequence, LedgerError> {
            Ok(self.0)
        }

        fn was_fetched(&self, sequence: Sequence) -> bool {
            sequence <= self.0
        }
    }

    #[test]
    fn only_a_batch_with_known_responses_is_a_replay() {
        let occasion = |sequence, recorded| {
            let batch = Execution {
                sequence: Sequence(sequence),
                batch: Digest::of(b""),
                times: CallTimes::default(),
                items: Vec::new(),
                recorded,
                abstains: false,
            };
            Occasion::of(&batch, &Fetched(Sequence(1)))
        };
        assert_eq!(occasion(1, None), Occasion::Replay);
        assert_eq!(occasion(2, Some(Vec::new())), Occasion::Replay);
        assert_eq!(occasion(2, None), Occasion::New);
    }
}
