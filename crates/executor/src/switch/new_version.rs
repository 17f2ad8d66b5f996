//! The new app version's part in a switch: it takes over the old version's state in the trial, and
//! again at the pause.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::StateKind;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_consensus::Sequence;
use byzantine_proof::{Digest, Handover};
use byzantine_store::directory_snapshots::DirectorySnapshots;
use byzantine_store::snapshots::{Snapshots, Stored};
use byzantine_store::version_settings::is_conversion;
use tokio::time::Instant;

use super::{Switching, compare_paths};
use crate::app::instance::Instance;
use crate::app::probe::LONGEST_PAUSE;
use crate::lifecycle::Lifecycle;
use crate::lifecycle::directory::MAX_STARTS;
use crate::lifecycle::upload::{Cause, upload};
use crate::snapshots::take_snapshot;
use crate::switch_role::{Pause, Reached, Role};

/// How often a version that replays looks for new certified calls, or another for a certified handover.
const FOLLOW_INTERVAL: Duration = Duration::from_millis(100);

/// How many differing files a message names.
pub(super) const SHOWN_PATHS: usize = 5;

const STATE_IN_MEMORY: &str = "Every restart point would lose what the app keeps only in memory. \
    Make it store that in its directory, or keep the state type Memory.";

/// An app version other than the one that the service currently runs.
pub(super) struct Candidate<'a> {
    pub(super) lifecycle: &'a mut Lifecycle,
    pub(super) switching: &'a Switching,
}

impl Candidate<'_> {
    /// Does the work of `role`, and returns when the role has ended.
    pub(super) async fn play(&mut self, role: &Role) {
        let roles = self.switching.roles.clone();
        let ended = roles.until(|now| now != role);
        let Some(switch) = role.candidacy() else {
            let detail = "This replica has another app version than the service. Restart it with \
                          the service's version.";
            let misfit = self.switching.roles.misfit();
            self.lifecycle.health().unhealthy(misfit.unwrap_or(detail));
            return ended.await;
        };
        self.switching.report(role, None);
        tokio::pin!(ended);
        let result = match self.check(switch.handover) {
            // A replay must not be interrupted in the middle of a call.
            Ok(()) if switch.handover == Handover::Replay => match self.replay().await {
                Some(why) => Err(why),
                None => return,
            },
            Ok(()) => tokio::select! {
                result = self.take_over(role.pause(), switch.handover) => result,
                () = &mut ended => return self.lifecycle.forget_state(),
            },
            Err(why) => Err(why),
        };
        match &result {
            Ok(_) => self.lifecycle.health().healthy(),
            Err(why) => self.lifecycle.health().unhealthy(why.as_str()),
        }
        self.switching.report(role, Some(result));
        ended.await;
    }

    /// Checks that this version can receive its state by `handover`.
    fn check(&self, handover: Handover) -> Result<(), String> {
        let Switching {
            roles,
            settings,
            ledger,
            ..
        } = self.switching;
        if let Some(why) = settings.obstacle(&roles.chain(), handover, ledger.first_bodies()) {
            return Err(why);
        }
        let kind = self.lifecycle.app.kind();
        let has_snapshots =
            kind == StateKind::Directory || self.lifecycle.app.snapshot_path().is_some();
        let obstacle = match handover {
            Handover::Nothing if kind != StateKind::None => {
                "The switch hands over no state, but the new version has some (app.state.type)."
            }
            Handover::Snapshot | Handover::Replay if kind == StateKind::None => {
                "The switch hands over state, but the new version has none (app.state.type)."
            }
            Handover::Snapshot if !has_snapshots => {
                "The switch hands over a snapshot, but the new version has no \
                 app.state.snapshotPath."
            }
            Handover::Replay if roles.floor().is_some() || ledger.first_bodies() > Sequence(1) => {
                "A switch by replay needs every call, but earlier calls were pruned or precede a \
                 switch by snapshot. Keep app.state.snapshotPath in the new version, and its type."
            }
            _ => return Ok(()),
        };
        Err(obstacle.to_owned())
    }

    /// Rule 44: replays the certified calls as they come, until the switch is decided or withdrawn.
    /// Returns why the version has failed, if it has.
    async fn replay(&mut self) -> Option<String> {
        let roles = self.switching.roles.clone();
        if self.lifecycle.app.kind() != StateKind::Directory {
            tokio::select! {
                up = self.wait_until_up() => if let Err(why) = up { return Some(why) },
                () = roles.clone().until(|it| it.candidacy().is_none()) => return None,
            }
        }
        self.lifecycle.check_as_new_version(true);
        let mut compares = is_conversion(roles.label(), Handover::Replay);
        let is_single = roles.chain().current().membership().n() == 1;
        let failure = loop {
            // Read the tip before the role, so that the tip cannot lie beyond the end of the pause.
            let (tip, role) = (self.switching.ledger.tip(), roles.current());
            if role.candidacy().is_none() {
                break None;
            }
            self.lifecycle.advance(tip.sequence, tip.ordinal);
            self.lifecycle.check_app().await;
            self.lifecycle.catch_up().await;
            if let Some(why) = self.lifecycle.mismatch() {
                break Some(why);
            }
            let sequence = role.pause().map_or(tip.sequence, |it| it.sequence);
            let passed = tip.sequence >= sequence && self.lifecycle.up_to_date().is_some();
            // A single provider has no separate trial, so it compares during the pause.
            if passed && compares && (role.pause().is_none() || is_single) {
                compares = false;
                let result = tokio::select! {
                    result = self.compare(tip.sequence) => result,
                    () = roles.clone().until(|it| it.candidacy().is_none()) => {
                        self.lifecycle.forget_state();
                        break None;
                    }
                };
                self.lifecycle.forget_state();
                match result {
                    Err(why) => break Some(why),
                    // The rebuild can still fail, if the app has left state outside its directory.
                    Ok(()) => continue,
                }
            }
            let snapshot = None;
            let result = passed.then_some(Ok(Reached { sequence, snapshot }));
            self.switching.report(&role, result);
            let ended = roles.clone().until(|now| *now != role);
            // A timeout only leads to another round.
            let _ = tokio::time::timeout(FOLLOW_INTERVAL, ended).await;
        };
        self.lifecycle.check_as_new_version(false);
        failure
    }

    /// Rule 75: restarts the app from its files, and compares the responses at
    /// `rollout.comparePaths` before and after.
    async fn compare(&mut self, sequence: Sequence) -> Result<(), String> {
        let Switching {
            roles,
            settings,
            versions,
            ledger,
            ..
        } = self.switching;
        let current = self.lifecycle.up_to_date();
        let (instance, ordinal) = current.ok_or("The app exited after the replay. See its log.")?;
        let point = self.lifecycle.point(sequence, ordinal, ledger.time().0);
        let scratch = versions.handover(roles.label());
        let scratch = scratch.map_err(|error| error.to_string())?;
        let paths = settings.compare_paths();
        let before =
            compare_paths::read_all(&mut self.lifecycle.app, &instance, paths, point).await;
        let before = before.map_err(|why| {
            format!("{why}. Name paths that show the app's state without credentials.")
        })?;
        let instance = self.lifecycle.rehearse(&scratch, point).await?;
        let after = compare_paths::read_all(&mut self.lifecycle.app, &instance, paths, point).await;
        let after = after.map_err(|why| format!("After a restart, {why}. {STATE_IN_MEMORY}"))?;
        let mut all = paths.iter().zip(before.iter().zip(&after));
        match all.find(|(_, (before, after))| before != after) {
            None => Ok(()),
            Some((path, _)) => Err(format!(
                "GET {path} (rollout.comparePaths) gave another response after a restart. \
                 {STATE_IN_MEMORY}"
            )),
        }
    }

    async fn take_over(
        &mut self,
        pause: Option<&Pause>,
        handover: Handover,
    ) -> Result<Reached, String> {
        self.lifecycle.forget_state();
        let detail = "Waiting for the new version to start.";
        self.lifecycle.health().rebuilding(detail);
        if handover == Handover::Nothing {
            self.wait_until_up().await?;
            return Ok(Reached {
                sequence: pause.map_or(self.switching.ledger.sequence(), |it| it.sequence),
                snapshot: None,
            });
        }
        let chain = self.switching.roles.chain();
        let source = self.switching.versions.handover(chain.current().app());
        let source = source.map_err(|error| error.to_string())?;
        let (sequence, digest) = match pause {
            Some(pause) => (pause.sequence, self.load(&source, pause).await?),
            None => self.trial(&source).await?,
        };
        self.start_from(sequence).await?;
        let snapshot = Some(digest);
        Ok(Reached { sequence, snapshot })
    }

    /// Rule 45: migrates this replica's snapshot twice. Results that differ here would also differ
    /// between replicas.
    async fn trial(&mut self, source: &Arc<Snapshots>) -> Result<(Sequence, Digest), String> {
        let (sequence, _) = source.report().newest.ok_or(
            "The old version left no snapshot for the trial. Wait until this replica is Prepared \
             before you restart it with the new version.",
        )?;
        let (own, time) = (self.lifecycle.snapshots(), self.switching.ledger.time().0);
        own.clear();
        let first = self.migrate(source, sequence, time).await?;
        let before = own.directories().and_then(|it| it.newest_summary());
        if self.migrate(source, sequence, time).await? == first {
            return Ok((sequence, first));
        }
        let paths = own.directories().zip(before).and_then(|(store, before)| {
            let after = store.newest_summary()?;
            let paths = store.differing_paths(&before, &after, SHOWN_PATHS).ok()?;
            Some(format!(" They differ in {}.", paths.join(", ")))
        });
        Err(format!(
            "The new version loaded the snapshot of sequence {sequence} twice, and gave two \
             different snapshots.{} Its migration must not depend on anything but the old state.",
            paths.unwrap_or_default()
        ))
    }

    /// Rule 43: migrates the snapshot at the pause, preferably a certified one. An existing result is
    /// never replaced, because an earlier sidecar process may have approved it.
    async fn load(&mut self, source: &Arc<Snapshots>, pause: &Pause) -> Result<Digest, String> {
        let own = self.lifecycle.snapshots();
        if let Some(digest) = own.digest_at(pause.sequence) {
            return Ok(digest);
        }
        own.clear();
        let mut changes = source.changes();
        while source.digest_at(pause.sequence).is_none() {
            let detail = "Fetching the old version's snapshot from the other replicas.";
            self.lifecycle.health().rebuilding(detail);
            source.want(pause.sequence);
            // A timeout only leads to another round.
            let _ = tokio::time::timeout(LONGEST_PAUSE, changes.changed()).await;
        }
        // This replica may have been restarted before its own handover got the common times.
        let deadline = Instant::now() + Duration::from_millis(pause.switch.max_pause_ms / 4);
        let is_uncertified = |store: &Arc<DirectorySnapshots>| store.certified().is_none();
        while source.directories().is_some_and(is_uncertified) && Instant::now() < deadline {
            source.want(pause.sequence);
            tokio::time::sleep(FOLLOW_INTERVAL).await;
        }
        source.satisfied();
        self.migrate(source, pause.sequence, pause.time).await
    }

    /// Gives the app a snapshot of the old version, and stores the app's own snapshot of the result.
    async fn migrate(
        &mut self,
        source: &Arc<Snapshots>,
        sequence: Sequence,
        time: u64,
    ) -> Result<Digest, String> {
        let detail = format!("Loading the old version's snapshot of sequence {sequence}.");
        self.lifecycle.health().rebuilding(detail);
        if let Some(store) = source.directories() {
            let summary = store
                .summary_at(sequence)
                .ok_or_else(|| missing(sequence))?;
            return self.lifecycle.migrate_files(store, summary).await;
        }
        let stored = source
            .stored_at(sequence)
            .ok_or_else(|| missing(sequence))?;
        let point = self
            .lifecycle
            .point(sequence, stored.manifest.ordinal, time);
        let loaded = self.upload(source, &stored, Some(point.time)).await;
        let instance = loaded.map_err(|why| {
            let why = why.trim_end_matches('.');
            format!("The new version did not load the snapshot of sequence {sequence}: {why}.")
        })?;
        let own = self.lifecycle.snapshots();
        let taken = take_snapshot(&own, &self.lifecycle.app, &instance, point).await;
        let taken = taken.map_err(|why| format!("The new version gave no snapshot: {why}."))?;
        Ok(taken.digest())
    }

    /// Starts the app from its own snapshot, as every rebuild will. A version that cannot do that
    /// must not be approved.
    async fn start_from(&mut self, sequence: Sequence) -> Result<(), String> {
        let detail = "Starting the new version from its own snapshot.";
        self.lifecycle.health().rebuilding(detail);
        let own = self.lifecycle.snapshots();
        if let Some(store) = own.directories().cloned() {
            // Nothing else collects the garbage of this store yet.
            let collected = run_blocking(move || store.collect_garbage()).await;
            collected.map_err(|error| error.to_string())?;
            return self.lifecycle.start_migrated().await;
        }
        let stored = own.stored_at(sequence).ok_or_else(|| missing(sequence))?;
        let loaded = self.upload(&own, &stored, None).await;
        let instance = loaded
            .map_err(|why| format!("The new version did not load its own snapshot: {why}."))?;
        self.lifecycle
            .set_applied(instance, stored.manifest.ordinal);
        Ok(())
    }

    /// Uploads a snapshot, and retries if the upload is interrupted. For a snapshot of the old
    /// version, `migration` is the agreed time that the app sees while loading it.
    async fn upload(
        &mut self,
        store: &Arc<Snapshots>,
        stored: &Stored,
        migration: Option<u64>,
    ) -> Result<Instance, String> {
        let mut attempts = 1;
        loop {
            let instance = self.wait_until_up().await?;
            self.lifecycle.health().rebuilding("Loading a snapshot.");
            self.lifecycle.app.instances().mark_used(&instance);
            if let Some(time) = migration {
                self.lifecycle.app.wait_until_idle().await;
                self.lifecycle.app.inputs().migrate_now(time);
            }
            match upload(store, stored, &self.lifecycle.app, &instance).await {
                Ok(()) => return Ok(instance),
                Err(it) if it.cause != Cause::Interrupted || attempts == MAX_STARTS => {
                    return Err(it.why);
                }
                Err(_) => attempts += 1,
            }
        }
    }

    /// Waits until the app is healthy. Fails if it keeps exiting before that.
    async fn wait_until_up(&self) -> Result<Instance, String> {
        let instances = self.lifecycle.app.instances();
        let crashes = async {
            let mut seen = Vec::new();
            while seen.len() <= MAX_STARTS {
                let named = instances
                    .current()
                    .filter(|it| matches!(it, Instance::Named(_)));
                seen.extend(named.filter(|it| !seen.contains(it)));
                tokio::time::sleep(instances.check_interval()).await;
            }
        };
        tokio::select! {
            instance = self.lifecycle.app.prober().wait_until_up(self.lifecycle.health()) => Ok(instance),
            () = crashes => Err(format!(
                "The new version exited {MAX_STARTS} times before it was healthy. See its log."
            )),
        }
    }
}

fn missing(sequence: Sequence) -> String {
    format!("The snapshot of sequence {sequence} is no longer on this replica's disk.")
}
