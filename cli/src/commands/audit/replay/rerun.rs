//! Sends the copied calls to a new app, and finds the first response that differs.

use std::collections::BTreeSet;

use byzantine_base::config::StateKind;
use byzantine_base::message::diff::differences;
use byzantine_base::message::point_request::read_point_request;
use byzantine_base::message::void_vote::is_vote;
use byzantine_cli_base::files;
use byzantine_config::{Operation, Seal, StateDirectory};
use byzantine_consensus::limits::BLOB_BYTES;
use byzantine_consensus::{Answer, Execution, ExecutionItem, Judgement, OutcallVote, Sequence};
use byzantine_executor::Rerun;
use byzantine_proof::{Chain, Digest, Handover, INITIAL_VERSION, ResponseLeaf};
use byzantine_recovery::{Pause, PointRequest, Position};
use byzantine_store::directory_snapshots::RestartPoint;
use byzantine_store::ledger_copy::LedgerCopy;
use byzantine_store::replay_settings::ReplaySettings;
use byzantine_store::version_settings::is_conversion;

use super::app::AuditedApp;
use super::apps::Apps;
use super::outcome::{Cause, Finding, Kind, Stop, is_equal, request_line};
use super::progress::Progress;
use super::source::Source;
use crate::error::CliError;

/// The most calls that are left out because the app does not survive them. Each costs a replay.
const MAX_SKIPPED: usize = 16;

const ON_A_READER: &str = "readers served this call: if the app has a cache in memory, they may have \
    certified a stale response";

/// What a replay has covered.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Counts {
    /// Calls whose certified response the app gave.
    pub(super) equal: u64,
    /// Calls with a certified 502 that the app did not give, and the first of them.
    pub(super) lost: u64,
    pub(super) first_lost: Option<u64>,
    /// The first of them that may have changed the state.
    lost_write: Option<u64>,
    /// Void calls that were left out, other than those with a 502.
    pub(super) void: u64,
    /// The first of them that was acknowledged.
    withdrawn: Option<Position>,
}

/// The replays of one ledger.
pub(super) struct Replays<'a> {
    copy: &'a LedgerCopy,
    source: &'a Source,
    apps: &'a Apps,
    settings: &'a ReplaySettings,
    /// Calls with a certified 502 that replicas leave out of their replays too.
    skipped: BTreeSet<u64>,
    void: BTreeSet<Position>,
}

/// The version that is running.
struct Running {
    label: String,
    app: AuditedApp,
    rerun: Rerun,
    /// Present for a `Directory` app.
    directory: Option<StateDirectory>,
}

/// Why a replay ends early.
enum Break {
    /// With the leaf that the app's response made.
    Differs(Box<Finding>, bytes::Bytes),
    /// The app did not survive this call, which has a certified 502.
    Skip(u64),
    Stop(Stop),
}

impl<T: Into<Stop>> From<T> for Break {
    fn from(stop: T) -> Self {
        Self::Stop(stop.into())
    }
}

impl<'a> Replays<'a> {
    pub(super) const fn new(
        copy: &'a LedgerCopy,
        source: &'a Source,
        apps: &'a Apps,
        settings: &'a ReplaySettings,
    ) -> Self {
        Self {
            copy,
            source,
            apps,
            settings,
            skipped: BTreeSet::new(),
            void: BTreeSet::new(),
        }
    }

    /// A response is wrong only if a second new app gives the same other response.
    pub(super) async fn compare(mut self, counts: &mut Counts) -> Result<(), Stop> {
        if self.settings.state.kind != StateKind::None {
            self.void = self.copy.void_requests()?;
        }
        let first = Box::pin(self.replay("replaying", self.copy.checked().calls, counts));
        let Some((finding, leaf)) = first.await? else {
            return counts.withdrawn.map_or(Ok(()), |it| Err(withdrawn(it)));
        };
        if let Some(doubt) = self.doubt(&finding, counts) {
            return Err(doubt.about(finding));
        }
        let (call, mut again) = (finding.call.unwrap_or_default(), Counts::default());
        match Box::pin(self.replay("confirming", call, &mut again)).await? {
            Some((_, second)) if second == leaf => Err(Stop::Wrong(Box::new(finding))),
            _ => {
                let why = "two replays disagree with each other, so the app is not deterministic";
                let next = "find the cause with `byz doctor`";
                Err(Stop::undecided(Cause::ReplaysDisagree, why, next).about(finding))
            }
        }
    }

    fn doubt(&self, finding: &Finding, counts: &Counts) -> Option<Stop> {
        let lost = counts.lost_write;
        let lost = lost.filter(|_| self.settings.state.kind != StateKind::None);
        let doubt = self
            .apps
            .doubt(finding)
            .or_else(|| purged(self.copy.chain()));
        doubt.or(counts.withdrawn.map(withdrawn)).or_else(|| {
            let why = format!(
                "call {} has a certified 502, so the log does not say what it did to the state",
                lost?
            );
            let next = "compare the difference with what that call would have changed";
            Some(Stop::undecided(Cause::AfterLostResponse, why, next))
        })
    }

    /// The first difference up to the call `last`, and the leaf that the app made there.
    async fn replay(
        &mut self,
        task: &'static str,
        last: u64,
        counts: &mut Counts,
    ) -> Result<Option<(Finding, bytes::Bytes)>, Stop> {
        loop {
            let (mut running, mut progress) = (None, Progress::new(task, last, "calls"));
            *counts = Counts::default();
            let ended = Box::pin(self.walk(&mut running, last, counts, &mut progress)).await;
            if let Some(Running { app, .. }) = running {
                app.finish().await?;
            }
            match ended {
                Ok(()) => return Ok(None),
                Err(Break::Differs(finding, leaf)) => return Ok(Some((*finding, leaf))),
                Err(Break::Skip(call)) => self.skipped.insert(call),
                Err(Break::Stop(stop)) => return Err(stop),
            };
        }
    }

    async fn walk(
        &self,
        running: &mut Option<Running>,
        last: u64,
        counts: &mut Counts,
        progress: &mut Progress,
    ) -> Result<(), Break> {
        let (mut sequence, mut done) = self.copy.checked().pruned;
        while done < last {
            let batch = self.batch_after(sequence)?;
            let running = self.version_for(running, batch.sequence, done).await?;
            for (item, certified, call) in calls(&batch).take_while(|it| it.2 <= last) {
                let answer = self.call(running, &batch, item, certified).await?;
                match answer {
                    Some(answer) if answer.leaf == certified.leaf => {
                        counts.equal += u64::from(!is_vote(&item.request) && !is_record(item));
                    }
                    None if !is_lost(certified) => {
                        counts.void += 1;
                        if status(certified) < Some(500) {
                            counts.withdrawn.get_or_insert(position(item));
                        }
                    }
                    Some(answer) if !is_lost(certified) => {
                        return Err(self.differs(running, item, certified, answer).await);
                    }
                    _ => {
                        counts.lost += 1;
                        counts.first_lost.get_or_insert(call);
                        if !running.rerun.is_for_reader(item) {
                            counts.lost_write.get_or_insert(call);
                        }
                    }
                }
                done = call;
                progress.show(done);
            }
            sequence = batch.sequence;
        }
        Ok(())
    }

    fn batch_after(&self, sequence: Sequence) -> Result<Execution, Stop> {
        let batch = self.copy.calls_from(sequence.next())?;
        Ok(batch.expect("the copy has every call that it has checked"))
    }

    /// The version that executed a sequence, in the state that it had after `done` calls.
    async fn version_for<'r>(
        &self,
        running: &'r mut Option<Running>,
        sequence: Sequence,
        done: u64,
    ) -> Result<&'r mut Running, Break> {
        let chain = self.copy.chain();
        let runs = |label: &str| running.as_ref().is_some_and(|it| it.label == label);
        let (mut label, mut pauses) = (chain.at(sequence.0).app(), Vec::new());
        while !runs(label)
            && let Some(pause) = repeated_handover(chain, label, sequence, pauses.last())
        {
            label = chain.at(pause.sequence.0).app();
            pauses.push(pause);
        }
        if !runs(label) {
            self.begin(running, label, sequence, done).await?;
        }
        for pause in pauses.iter().rev() {
            self.hand_over(running, pause).await?;
        }
        Ok(running.as_mut().expect("a version has been started"))
    }

    /// Lays out a version in place of the running one, whose files go.
    async fn replace<'r>(
        &self,
        running: &'r mut Option<Running>,
        label: &str,
        sequence: Sequence,
        adapt: impl FnOnce(Rerun) -> Rerun,
    ) -> Result<&'r mut Running, Break> {
        if let Some(old) = running.take() {
            old.app.finish().await?;
        }
        let chain = self.copy.chain();
        let (app, rerun, directory) = self.apps.prepare(label, sequence.0, self.settings, chain)?;
        Ok(running.insert(Running {
            label: label.to_owned(),
            app,
            rerun: adapt(rerun),
            directory,
        }))
    }

    /// Rule 43: replaces the running version by the next, which loads its snapshot.
    async fn hand_over(&self, running: &mut Option<Running>, pause: &Pause) -> Result<(), Break> {
        let failed = |why: String| {
            let why = format!("the switch at sequence {} failed: {why}", pause.sequence);
            Stop::undecided(Cause::AppFailed, why, "check the commands of both versions")
        };
        let old = running.as_mut().expect("the old version has been started");
        if let Some(point) = old.rerun.stop_before_pause(pause).await {
            old.restart(point).await?;
        }
        if old.directory.is_some() {
            old.rerun.stop_at(pause).await;
            old.app.terminate().await;
        }
        let place = self.apps.handover_directory()?;
        let given = old.rerun.hand_over(pause, old.directory.as_ref(), &place);
        let given = given.await.map_err(failed)?;
        let label = &pause.switch.version;
        let with_keys = |it: Rerun| it.with_keys_of(label);
        let new = self.replace(running, label, pause.sequence, with_keys);
        let new = Box::pin(new).await?;
        if new.directory.is_none() {
            new.start().await?;
            return Ok(new.rerun.load(given).await.map_err(failed)?);
        }
        new.rerun.import(&given).map_err(failed)?;
        new.start().await?;
        let point = new.rerun.end_migration(pause).await;
        Ok(new.restart(point).await?)
    }

    /// Starts a version that began without a snapshot, and gives it the calls up to `done`.
    async fn begin(
        &self,
        running: &mut Option<Running>,
        label: &str,
        sequence: Sequence,
        done: u64,
    ) -> Result<(), Break> {
        let catches_up = self.catches_up(label, sequence)?;
        let pause = Pause::before(self.copy.chain(), label).map(|(pause, _)| pause);
        let conversion = pause.filter(|it| is_conversion(label, it.switch.handover));
        let converted = |it: Rerun| it.converted_after(conversion.map_or(0, |it| it.ordinal));
        let running = Box::pin(self.replace(running, label, sequence, converted)).await?;
        running.start().await?;
        let (mut sequence, mut repeated) = (Sequence(0), 0);
        while catches_up && repeated < done {
            let batch = self.batch_after(sequence)?;
            for (item, certified, call) in calls(&batch) {
                self.call(running, &batch, item, certified).await?;
                repeated = call;
            }
            sequence = batch.sequence;
        }
        Ok(())
    }

    /// Rule 43: whether a version got its state by executing all earlier calls.
    fn catches_up(&self, label: &str, sequence: Sequence) -> Result<bool, Stop> {
        let earlier = self.copy.chain().steps().iter();
        let earlier = earlier.take_while(|step| step.sequence() < sequence.0);
        let switches = earlier.filter_map(|step| step.configuration().switch());
        let handover = switches.filter(|it| it.version == label).last();
        match handover.map(|it| it.handover) {
            _ if self.settings.state.kind == StateKind::None => Ok(false),
            None if label == INITIAL_VERSION => Ok(false),
            Some(Handover::Replay) => Ok(true),
            _ if Operation::of_label(label) == Some(Operation::Exec) => {
                let why = format!(
                    "before sequence {sequence} the administrators applied a command to the app's \
                     files, of which the log has only the digest in the label {label}"
                );
                let next = "ask them why, and compare the replicas' ledgers with `byz audit`, without --replay";
                Err(Stop::undecided(Cause::SnapshotSwitch, why, next))
            }
            _ => {
                let why = format!(
                    "from sequence {sequence} on, version {label} of the app ran on a snapshot of \
                     the version before it, and a replay does not repeat such a switch"
                );
                let next = "compare the replicas' ledgers with `byz audit`, without --replay";
                Err(Stop::undecided(Cause::SnapshotSwitch, why, next))
            }
        }
    }

    /// The app's answer; `None` for a call that is left out.
    async fn call(
        &self,
        running: &mut Running,
        batch: &Execution,
        item: &ExecutionItem,
        certified: &Answer,
    ) -> Result<Option<Answer>, Break> {
        if running.directory.is_some()
            && let Some(PointRequest::Adoption(files)) = read_point_request(item, self.copy.chain())
        {
            return Err(adopted(ordinal(item), files).into());
        }
        if let Some(point) = running.rerun.stop_before(batch, item).await {
            running.restart(point).await?;
        }
        let call = ordinal(item);
        // A void read changes nothing, so its response can still be compared.
        let is_void = Rerun::is_write(item) && self.void.contains(&position(item));
        let is_for_reader = running.rerun.is_for_reader(item);
        if self.skipped.contains(&call) || is_void || is_for_reader && is_lost(certified) {
            running.rerun.omit(batch, item).await;
            return Ok(None);
        }
        let discarded = running.rerun.discard_responses();
        discarded.map_err(|source| CliError::Runtime { source })?;
        let body = item.request.body.blob();
        let body = body.map(|body| (running.rerun.place_of(&body), body));
        if let Some((path, body)) = &body {
            self.source.fetch(body, path).await?;
        }
        self.give_records(running, item).await?;
        let answer = running.call(batch, item, certified).await?;
        // A response that echoes the body is stored in the same file.
        let echoes = |body| answer.as_ref().is_ok_and(|it| it.blob() == Some(body));
        if let Some((path, _)) = body.filter(|it| !echoes(it.1) || is_equal(&answer, certified)) {
            files::remove(&path)?;
        }
        match answer {
            Ok(answer) => Ok(Some(answer)),
            Err(_) if is_lost(certified) && self.skipped.len() < MAX_SKIPPED => {
                Err(Break::Skip(call))
            }
            Err(why) => {
                let why = format!(
                    "call {call}, {}, failed: {why}",
                    request_line(&item.request)
                );
                let next = "check the app's command, and raise --timeout if the app is slow";
                Err(Stop::undecided(Cause::AppFailed, why, next).into())
            }
        }
    }

    /// Gives a calling request the outcall records that follow it. The copy is complete before a replay
    /// begins, and each record removes its large body in its own turn.
    async fn give_records(&self, running: &mut Running, item: &ExecutionItem) -> Result<(), Stop> {
        let (configuration, request) = (self.copy.chain().at(item.place.sequence.0), &item.request);
        let agreed = configuration.outcalls();
        if !agreed.is_some_and(|it| it.is_calling(&request.method, &request.target)) {
            return Ok(());
        }
        self.apps.check_upstreams(configuration)?;
        let (mut records, mut sequence) = (Vec::new(), item.place.sequence.next());
        while let Some(batch) = self.copy.calls_from(sequence)?
            && batch.sequence == sequence
            && let [record] = &batch.items[..]
            && is_record(record)
        {
            if let Some(body) = record.request.body.blob() {
                self.source
                    .fetch(&body, &running.rerun.place_of(&body))
                    .await?;
            }
            records.push(record.clone());
            sequence = sequence.next();
        }
        running.rerun.set_records(records);
        Ok(())
    }

    /// A content that is too large or unavailable is compared by its line in the leaf.
    async fn differs(
        &self,
        running: &Running,
        item: &ExecutionItem,
        certified: &Answer,
        answer: Answer,
    ) -> Break {
        let replayed = running.rerun.with_content(answer.clone());
        let both = self.with_content(running, certified).await.zip(replayed);
        let without = |it: &Answer| Answer {
            content: bytes::Bytes::new(),
            ..it.clone()
        };
        let (ours, theirs) = both.unwrap_or_else(|| (without(certified), without(&answer)));
        let finding = Finding {
            kind: Kind::Response,
            sequence: item.place.sequence.0,
            index: Some(item.place.index),
            call: Some(ordinal(item)),
            request: Some(request_line(&item.request)),
            detail: (running.rerun.is_for_reader(item)).then(|| ON_A_READER.to_owned()),
            differences: differences(&ours, &theirs),
        };
        Break::Differs(Box::new(finding), answer.leaf)
    }

    async fn with_content(&self, running: &Running, certified: &Answer) -> Option<Answer> {
        if let Some(body) = certified.blob().filter(|it| it.length <= BLOB_BYTES as u64) {
            let path = running.rerun.place_of(&body);
            self.source.fetch(&body, &path).await.ok()?;
        }
        running.rerun.with_content(certified.clone())
    }
}

impl Running {
    async fn call(
        &mut self,
        batch: &Execution,
        item: &ExecutionItem,
        certified: &Answer,
    ) -> Result<Result<Answer, String>, Stop> {
        if let Some(reader) = &mut self.app.reader {
            if self.rerun.is_for_reader(item) {
                return reader.read(&mut self.rerun, (batch, item), certified).await;
            }
            reader.count_write();
        }
        Ok(self.rerun.call(batch, item).await)
    }

    async fn restart(&mut self, point: RestartPoint) -> Result<(), Stop> {
        self.app.terminate().await;
        self.rerun.pass(point)?;
        self.start().await
    }

    async fn start(&mut self) -> Result<(), Stop> {
        let next = "check the app's command, and name its directory with --project DIR";
        let started = self.app.start().await;
        started.map_err(|error| Stop::of(Cause::AppFailed, &error, next))?;
        self.rerun.started().await.map_err(|why| {
            Stop::undecided(
                Cause::AppFailed,
                format!("the app is not healthy: {why}"),
                next,
            )
        })
    }
}

/// The pause at which a version with a seal took over a snapshot. It lies before `sequence` and
/// before the `later` pause, even if administrators have used a label twice. No operation is repeated.
fn repeated_handover(
    chain: &Chain,
    label: &str,
    sequence: Sequence,
    later: Option<&Pause>,
) -> Option<Pause> {
    Seal::of_label(label).filter(|_| Operation::of_label(label).is_none())?;
    let (pause, _) = Pause::before(chain, label)?;
    let is_earlier = pause.sequence < later.map_or(sequence, |it| it.sequence);
    (is_earlier && pause.switch.handover == Handover::Snapshot).then_some(pause)
}

/// The calls of a batch from the ledger, each with its certified answer and its number.
fn calls(batch: &Execution) -> impl Iterator<Item = (&ExecutionItem, &Answer, u64)> {
    let certified = batch.recorded.iter().flatten().flatten();
    let both = batch.items.iter().zip(certified);
    both.map(|(item, answer)| (item, answer, ordinal(item)))
}

fn is_record(item: &ExecutionItem) -> bool {
    ordinal(item) > 0 && OutcallVote::claimed_by(&item.request).is_some()
}

const fn ordinal(item: &ExecutionItem) -> u64 {
    match item.judgement {
        Judgement::Call(ordinal) => ordinal,
        Judgement::Reused(..) | Judgement::Late => 0,
    }
}

const fn position(item: &ExecutionItem) -> Position {
    Position::new(item.place.sequence.0, item.place.index)
}

fn withdrawn(request: Position) -> Stop {
    let why = format!(
        "the administrators have voided request {request} after it was acknowledged, so the \
         service has lost its effect"
    );
    let next = "ask them why, and compare any difference with what that request had changed";
    Stop::undecided(Cause::VoidRequest, why, next)
}

/// Rule 95: neither the service nor its auditor may still have the files that the app started from.
fn purged(chain: &Chain) -> Option<Stop> {
    let mut labels = chain
        .configurations()
        .map(byzantine_proof::Configuration::app);
    let label = labels.find(|it| Operation::of_label(it) == Some(Operation::Purge))?;
    let why = format!("the purge of version {label} has removed files that the app started from");
    let next = "audit a backup from before that purge";
    Some(Stop::undecided(Cause::NoBase, why, next))
}

/// Rule 85: nothing in the log says what the adopted files contain.
fn adopted(call: u64, files: Digest) -> Stop {
    let why = format!(
        "at call {call} the administrators replaced the app's state by the kept files {files}, \
         which a replay cannot derive from the log; only the calls before it were compared"
    );
    let next = "ask them why, and compare the replicas' ledgers with `byz audit`, without --replay";
    Stop::undecided(Cause::AdoptedFiles, why, next)
}

/// Whether the replicas certified a 502 in place of the app's response. Its cause may have been a
/// crash, a timeout, or a body limit that was raised since.
fn is_lost(certified: &Answer) -> bool {
    status(certified) == Some(502)
}

fn status(certified: &Answer) -> Option<u16> {
    let leaf = ResponseLeaf::parse(&String::from_utf8_lossy(&certified.leaf));
    leaf.ok().map(|leaf| leaf.status)
}
