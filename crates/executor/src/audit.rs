//! Calls an app for an audit by replay, exactly as a replica's executor called it.
//!
//! This module never rebuilds the app. `byz audit` starts and stops the app, and compares the
//! answers.

mod handover;
mod points;

use std::collections::BTreeSet;
use std::io;
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;

use byzantine_base::config::Config;
use byzantine_base::error::SidecarError;
use byzantine_base::message::rules::{HttpRules, RulesHistory};
use byzantine_base::message::void_vote::for_sidecars;
use byzantine_behavior::LibraryVersion;
use byzantine_config::{Connections, Reader, ReaderPaths};
use byzantine_consensus::limits::BLOB_BYTES;
use byzantine_consensus::{Answer, Blob, Execution, ExecutionItem, Sequence};
use byzantine_proof::Chain;
use byzantine_recovery::Pause;
use byzantine_store::blobs::BlobStore;
use byzantine_store::directory_snapshots::{DirectorySnapshots, RestartPoint};
use byzantine_store::restart_record;
use byzantine_submission::AppHealth;
pub use handover::HandedOver;
use points::{Call, Points};
use tokio::sync::watch;

use super::app::caller::{Caller, CallerParts, OrderedCall};
use super::app::client::AppClient;
use super::app::failure::CallFailure;
use super::app::health::Health;
use super::app::instance::{Instance, Instances};
use super::app::outcalls::Outcalls;
use super::app::outcalls::log::{OutcallLog, Records};
use super::app::outcalls::ports::Ports;
use super::app::stamp::ordinal;
use super::determinism::{Inputs, Occasion};
use super::replay::check::{Expected, recorded};

/// Replays certified calls on one app, from its first start on.
pub struct Rerun {
    app: Caller,
    blobs: Arc<BlobStore>,
    /// The files of a `Directory` app, and its restart points.
    directory: Option<(DirectorySnapshots, Points)>,
    chain: Chain,
    /// The last call before the start of the running app.
    started_after: u64,
    may_lack_save: bool,
    instance: Option<Instance>,
    /// The caller for the app's reader, and the reader instance that has started last.
    reader: Option<(Caller, Option<Instance>)>,
}

impl Rerun {
    /// Whether a call is meant to change the app's state.
    pub fn is_write(item: &ExecutionItem) -> bool {
        super::replay::check::is_write(item)
    }

    /// Prepares the app's start: its time and randomness, and the files of a `Directory` app.
    pub fn open(
        config: &Config,
        library: LibraryVersion,
        chain: &Chain,
    ) -> Result<Self, SidecarError> {
        config.check()?;
        let rules = Arc::new(RulesHistory::new(HttpRules::of(config, chain.at(0))?));
        rules.follow(config, chain)?;
        let (path, first) = (config.data.join("blobs"), rules.at(Sequence(0)));
        let blobs = BlobStore::open(path.clone(), |_| false);
        let blobs = Arc::new(blobs.map_err(|source| SidecarError::DataDirectory { path, source })?);
        let (app, responder) = (config.app.clone(), first.responder.clone());
        let (address, host) = (app.address.clone(), first.host.clone());
        let client = AppClient::new(address, host, responder.clone(), app.timeout);
        client.follow(rules);
        let mut inputs = Inputs::open(&app, library)?.watching_outbound(config)?;
        let mut directory = None;
        if let Some(settings) = &restart_record::settings(config)? {
            let store = DirectorySnapshots::open(&config.data, settings)?;
            store.restore()?;
            inputs.start_at(None);
            let (every, at_most) = (settings.restart_every, settings.restart_at_most);
            let pauses = Pause::places(chain, inputs.not_before_first_start(0));
            directory = Some((store, Points::new(every, at_most).with_pauses(pauses)));
        }
        let (waiting, log) = (inputs.upstreams(), given(Vec::new(), &blobs));
        let mut rerun = Self {
            app: Caller::new(CallerParts {
                instances: Instances::of(&app, config.data.join("instance")),
                late_timeout: app.timeout,
                blobs: Arc::clone(&blobs),
                observer: Box::new(|_| {}),
                app,
                client,
                inputs,
                responder,
            }),
            blobs,
            directory,
            chain: chain.clone(),
            started_after: 0,
            may_lack_save: false,
            instance: None,
            reader: None,
        };
        if let Some(ports) = Ports::open(&config.outbound.upstreams)? {
            (rerun.app).set_outcalls(Outcalls::new(ports, waiting, log, None));
        }
        Ok(rerun)
    }

    /// Sets the records from which the outcalls of the next call are answered. Their large bodies must
    /// be at [`Rerun::place_of`].
    pub fn set_records(&mut self, records: Vec<ExecutionItem>) {
        if let Some(outcalls) = self.app.outcalls() {
            outcalls.set_log(given(records, &self.blobs));
        }
    }

    /// Lets the calls of a batch share a connection, if `connections` says so.
    #[must_use]
    pub fn connecting(self, connections: Connections) -> Self {
        if connections == Connections::Reuse {
            self.app.client().reuse().declare(None);
        }
        self
    }

    /// Makes the calls to these paths on a reader, which starts after each start of the app.
    pub fn with_reader(
        mut self,
        paths: ReaderPaths,
        reader: &Reader,
    ) -> Result<Self, SidecarError> {
        self.reader = Some((self.app.reader(reader)?, None));
        self.app.leave_to_readers(paths);
        Ok(self)
    }

    /// Whether a call runs on the reader.
    pub fn is_for_reader(&self, item: &ExecutionItem) -> bool {
        self.app.is_for_reader(item)
    }

    /// Passes these restart points without a restart, as the replicas did.
    #[must_use]
    pub fn skipping(mut self, points: &[RangeInclusive<u64>]) -> Self {
        if let Some((_, all)) = &mut self.directory {
            all.skip(points);
        }
        self
    }

    /// States that the version was converted from `Memory` after this call.
    #[must_use]
    pub const fn converted_after(mut self, call: u64) -> Self {
        if let Some((_, points)) = &mut self.directory {
            points.begin_after(call);
        }
        self
    }

    /// Waits until the app, which has just been started, is healthy.
    ///
    /// # Errors
    /// The app's last health message, if it was not healthy within its timeout.
    pub async fn started(&mut self) -> Result<(), String> {
        self.instance = Some(up(&self.app).await?);
        if let Some((reader, _)) = &mut self.reader {
            // `call` sets for each read whether the reader is kept separate.
            let started = reader.start_like(&self.app, false);
            started.map_err(|error| format!("cannot prepare its reader: {error}"))?;
        }
        Ok(())
    }

    /// Waits until the reader, which has just been started, is healthy.
    ///
    /// # Errors
    /// The reader's last health message, if it was not healthy within the app's timeout.
    pub async fn reader_started(&mut self) -> Result<(), String> {
        if let Some((reader, instance)) = &mut self.reader {
            *instance = Some(up(reader).await?);
        }
        Ok(())
    }

    /// Returns the restart point before `item`, if there is one, and sets the time and randomness
    /// for the app's shutdown. The app must then be stopped, and started again after
    /// [`Rerun::pass`]. Call this for every item, in order.
    pub async fn stop_before(
        &mut self,
        batch: &Execution,
        item: &ExecutionItem,
    ) -> Option<RestartPoint> {
        let (_, points) = self.directory.as_mut()?;
        let ordinal = ordinal(item)?;
        points.expect_recovery(&self.chain);
        let point = points.before(Call {
            ordinal,
            sequence: item.place.sequence,
            time: batch.times.of(ordinal).millis(),
            request: for_sidecars(item, &self.chain),
        })?;
        self.prepare_stop(point).await;
        Some(point)
    }

    async fn prepare_stop(&mut self, point: RestartPoint) {
        self.may_lack_save |= !self.app.prepare_stop(point).await;
    }

    /// An app whose files may lack a save proves nothing about the replicas.
    fn check_saves(&self) -> Result<(), String> {
        if self.may_lack_save {
            return Err(CallFailure::WithoutTimers.to_string());
        }
        Ok(())
    }

    /// Takes a snapshot of the stopped app's files at `point`, as a replica does, and prepares the
    /// next start.
    pub fn pass(&mut self, point: RestartPoint) -> Result<(), SidecarError> {
        if let Some((store, points)) = &mut self.directory {
            if points.is_reused(point) {
                store.restore()?;
            } else {
                store.capture(point)?;
            }
            store.collect_garbage()?;
            points.count_from(point);
            let recovery = points.renewals(&self.chain).last;
            self.app.inputs().follow_recovery(recovery);
        }
        self.started_after = point.ordinal;
        self.app.inputs().start_at(Some(point));
        Ok(())
    }

    /// The path at which a request's large body must be stored during its call.
    pub fn place_of(&self, body: &Blob) -> PathBuf {
        self.blobs.directory().join(body.digest.to_string())
    }

    /// Leaves a call out, as the replicas' replays do.
    pub async fn omit(&mut self, batch: &Execution, item: &ExecutionItem) {
        if let Some((ordinal, instance)) = ordinal(item).zip(self.instance.as_ref()) {
            let call = OrderedCall {
                batch,
                item,
                ordinal,
            };
            self.app.omit(call, instance, Occasion::Replay).await;
        }
    }

    /// Calls the app, and returns the answer that a replica with this app would have given.
    ///
    /// # Errors
    /// Why the app gave no response. The app must not be called again.
    pub async fn call(
        &mut self,
        batch: &Execution,
        item: &ExecutionItem,
    ) -> Result<Answer, String> {
        self.check_saves()?;
        let (app, instance) = match &mut self.reader {
            Some((reader, instance)) if self.app.is_for_reader(item) => {
                let is_separate = self.app.separates_readers(batch.sequence);
                let prepared = reader.inputs().separate(is_separate);
                prepared.map_err(|error| format!("cannot prepare the reader: {error}"))?;
                (reader, &*instance)
            }
            _ => (&mut self.app, &self.instance),
        };
        let both = ordinal(item).zip(instance.clone());
        let (ordinal, instance) = both.ok_or("it is no call, or the app has not started")?;
        let rules = app.rules(item.place);
        let base = match rules.responder.admit(item.place, &item.request) {
            Ok(base) => base,
            Err(refusal) => return Ok(*refusal),
        };
        let request = app.begin(batch, item, ordinal, Occasion::Replay);
        let request = request
            .ok()
            .flatten()
            .ok_or("the request's body cannot be read")?;
        let result = app.call(request, &instance, ordinal).await;
        let answer = app.answer(item, &base, ordinal, result);
        app.failed_writes().clear();
        app.finish_call().await;
        answer.or_else(|failure| {
            // The app has executed the call and is still usable. A certified 502 is not compared.
            let position = batch.items.iter().position(|it| it.place == item.place);
            let goes_on = failure.is_lost_answer() || matches!(failure, CallFailure::OnReuse);
            let unchecked = position.filter(|it| goes_on && Expected::of(batch, *it).is_none());
            let certified = unchecked.and_then(|it| recorded(batch, it)).cloned();
            certified.ok_or_else(|| match failure {
                CallFailure::OnReuse => format!(
                    "{failure}; audit with `--connections {}=per-call`",
                    self.chain.at(batch.sequence.0).app()
                ),
                _ => failure.to_string(),
            })
        })
    }

    /// Adds the content to the last call's answer. Returns `None` if the content is unreadable, or
    /// too large to compare in memory.
    pub fn with_content(&self, mut answer: Answer) -> Option<Answer> {
        if let Some(blob) = answer.blob().filter(|_| answer.content.is_empty()) {
            let fits = blob.length <= BLOB_BYTES as u64;
            answer.content = fits.then(|| self.blobs.read(&blob).ok())??;
        }
        Some(answer)
    }

    /// Removes the large responses of earlier calls.
    pub fn discard_responses(&self) -> io::Result<()> {
        let (named, certified) = (BTreeSet::new(), (Sequence(0), Sequence(0)));
        self.blobs.sweep(&named, certified, |_| false)
    }
}

fn given(records: Vec<ExecutionItem>, blobs: &Arc<BlobStore>) -> OutcallLog {
    OutcallLog {
        records: Records::Given(records.into_iter().map(|it| it.request).collect()),
        blobs: Arc::clone(blobs),
    }
}

/// Waits until a process that has just been started is healthy.
async fn up(app: &Caller) -> Result<Instance, String> {
    app.instances().advance();
    let (sender, seen) = watch::channel(AppHealth::default());
    let health = Health::new(sender);
    let up = tokio::time::timeout(app.timeout(), app.prober().wait_until_up(&health));
    let instance = up.await.map_err(|_| seen.borrow().detail.clone())?;
    app.wait_until_idle().await;
    Ok(instance)
}
