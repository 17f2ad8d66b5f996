//! Rule 95: removes every copy of the app's data from before the latest purge.
//!
//! Each step can be repeated, so after a crash or a reconfiguration it begins again. The ledger
//! records the end: a ledger that was fetched or restored may hold earlier bodies once more.

use std::error::Error;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_config::Config;
use byzantine_proof::{Chain, Digest};
use byzantine_status::PurgeStatus;
use byzantine_store::disk_space::Space;
use byzantine_store::leftovers;
use byzantine_store::purge::Purge;
use byzantine_submission::AppHealth;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::Instant;

use super::{Foundation, Stores};
use crate::transfer::HorizonCommand;

/// In the data directory: the label of the last purge that was completed there. With it, the purge
/// of a new ledger spares what a later recovery or quarantine has set aside.
const RECORD: &str = "purged";

/// Between two looks at what it waits for.
const INTERVAL: Duration = Duration::from_millis(200);

/// After a step has failed.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Between two lines about the progress of the ledger's copy.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Between two sweeps. A new request's large body must reach the driver within two of them.
const SWEEP_PAUSE: Duration = Duration::from_secs(1);

/// A large body that outlasts so many sweeps belongs to a current request.
const SWEEPS: usize = 10;

type Result<T = ()> = std::result::Result<T, Box<dyn Error + Send + Sync>>;

/// Performs a purge in one configuration.
pub(super) struct Purger {
    purge: Purge,
    config: Arc<Config>,
    stores: Stores,
    /// Whether this sidecar has the service's version.
    is_current: bool,
    health: watch::Receiver<AppHealth>,
    driver: mpsc::Sender<HorizonCommand>,
    status: watch::Sender<PurgeStatus>,
}

impl Foundation {
    pub(super) fn purger(
        &self,
        chain: &Chain,
        health: &watch::Receiver<AppHealth>,
        driver: mpsc::Sender<HorizonCommand>,
    ) -> Option<Purger> {
        let (config, stores) = (&self.config, &self.stores);
        let purge = Purge::latest(chain).filter(|_| !config.http.public_ledger)?;
        let mut status = PurgeStatus::default();
        (status.label, status.unix_ms) = (purge.label().to_owned(), purge.pause.time);
        status.is_done = (stores.ledger.purged()).is_ok_and(|it| it >= purge.pause.sequence);
        Some(Purger {
            purge,
            config: Arc::clone(config),
            stores: stores.clone(),
            is_current: config.app.label() == chain.current().app(),
            health: health.clone(),
            driver,
            status: watch::Sender::new(status),
        })
    }
}

impl Purger {
    pub(super) fn status(&self) -> watch::Receiver<PurgeStatus> {
        self.status.subscribe()
    }

    /// Returns once the purge is done.
    pub(super) async fn run(self) {
        let (this, mut is_rewritten) = (Arc::new(self), false);
        while !this.status.borrow().is_done {
            if let Err(error) = this.attempt(&mut is_rewritten).await {
                this.report(format!("it has failed, and is tried again: {error}"));
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        }
    }

    async fn attempt(self: &Arc<Self>, is_rewritten: &mut bool) -> Result {
        self.wait(|it| Ok(it.awaited())).await?;
        self.report("removing earlier files".to_owned());
        self.blocking(Self::remove_files).await?;
        if !*is_rewritten {
            self.rewrite_ledger().await?;
            *is_rewritten = true;
        }
        self.report("removing large bodies and the journal's past".to_owned());
        self.remove_bodies().await?;
        if let Some(store) = self.stores.snapshots.directories().cloned() {
            store.request_collection();
            let awaited = "the removal of unused snapshot content";
            self.wait(move |_| Ok((!store.has_collected()?).then_some(awaited)))
                .await?;
        }
        self.blocking(Self::record).await?;
        self.ask(HorizonCommand::Renew).await?;
        tracing::info!(label = self.purge.label(), "the purge is complete");
        self.status
            .send_modify(|it| (it.is_done, it.detail) = (true, String::new()));
        Ok(())
    }

    /// What must happen before anything is removed. It has a corrupt snapshot fetched again.
    fn awaited(&self) -> Option<&'static str> {
        let (snapshots, pause) = (&self.stores.snapshots, &self.purge.pause);
        let store = snapshots.directories();
        // Such a copy may hold the old version's files. An app that serves releases it.
        let kept = store.and_then(|it| it.kept());
        let has_old_copy = kept.is_some_and(|it| it.extent.finished <= pause.ordinal);
        let has_snapshot = || match store {
            Some(store) => store.has_intact_from(pause.sequence),
            None => snapshots.covered() >= Some(pause.sequence),
        };
        if !self.is_current {
            Some("this replica's restart with the service's version")
        } else if self.stores.ledger.sequence() < self.purge.resumed {
            Some("this replica to catch up")
        } else if !self.health.borrow().healthy || has_old_copy {
            // Until then, a restore may still displace the old version's files.
            Some("the app to start from the purge's snapshot")
        } else if !has_snapshot() {
            if store.is_some_and(|it| it.newest().is_none()) {
                snapshots.want(pause.sequence);
            }
            Some("an intact, certified snapshot")
        } else {
            if snapshots.wanted() == Some(pause.sequence) {
                snapshots.satisfied();
            }
            None
        }
    }

    fn record_path(&self) -> PathBuf {
        self.config.data.join(RECORD)
    }

    fn remove_files(&self) -> Result {
        let (data, record) = (&self.config.data, self.record_path());
        // An unreadable record only repeats the removal.
        let is_recorded = fs::read(record).is_ok_and(|it| it == self.purge.label().as_bytes());
        if is_recorded && self.stores.ledger.first_bodies() > self.purge.pause.sequence {
            return Ok(());
        }
        leftovers::remove_entries(data, |name| name == RECORD)?;
        (self.stores.versions).remove_except(&self.purge.later_versions)?;
        leftovers::remove_from_data(data)?;
        if let Some(store) = self.stores.snapshots.directories() {
            store.remove_displaced()?;
        }
        if let Some(seed) = leftovers::unused_seed(&self.config) {
            leftovers::remove_entries(&seed, |_| true)?;
        }
        Ok(())
    }

    async fn rewrite_ledger(self: &Arc<Self>) -> Result {
        let last = self.purge.pause.sequence;
        self.wait(move |it| Ok(it.stores.ledger.rewrite_awaits(last)))
            .await?;
        self.report("copying the ledger".to_owned());
        let copy = self.blocking(move |this| {
            let mut logged = Instant::now();
            let progress = |bytes| this.note_copied(bytes, &mut logged);
            Ok(this.stores.ledger.begin_rewrite(last, progress)?)
        });
        let copy = Box::new(copy.await?);
        let replaced = self.ask(|done| HorizonCommand::Rewrite(copy, done));
        let replaced = replaced.await??;
        run_blocking(move || drop(replaced)).await;
        Ok(())
    }

    /// Ends the copying with its driver, and before clients would be refused for lack of space.
    fn note_copied(&self, bytes: u64, logged: &mut Instant) -> io::Result<()> {
        let (space, megabytes) = (Space::of(&self.config.data), bytes >> 20);
        if self.driver.is_closed() {
            return Err(io::ErrorKind::Interrupted.into());
        }
        if space.free < space.low() {
            let why = "there is no space for a copy of the ledger; enlarge the ledger's volume";
            return Err(io::Error::new(io::ErrorKind::StorageFull, why));
        }
        let detail = format!("copying the ledger: {megabytes} MiB so far");
        self.status.send_modify(|it| it.detail = detail);
        if logged.elapsed() >= LOG_INTERVAL {
            *logged = Instant::now();
            tracing::info!(megabytes, "the purge is copying the ledger");
        }
        Ok(())
    }

    /// Each renewal of the journal is followed by a sweep.
    async fn remove_bodies(self: &Arc<Self>) -> Result {
        let unnamed = self.blocking(|this| {
            let in_ledger = |it: &Digest| this.stores.ledger.names_blob(it).unwrap_or(true);
            Ok(this.stores.blobs.sweep_unnamed(in_ledger)?)
        });
        let mut unnamed = unnamed.await?;
        for _ in 0..SWEEPS {
            self.ask(HorizonCommand::Renew).await?;
            unnamed.retain(|it| self.stores.blobs.awaits_sweep(it));
            if unnamed.is_empty() {
                break;
            }
            tokio::time::sleep(SWEEP_PAUSE).await;
        }
        self.blocking(|it| Ok(it.stores.blobs.erase_removed()?))
            .await
    }

    fn record(&self) -> Result {
        byzantine_files::write_atomically(&self.record_path(), self.purge.label().as_bytes())?;
        Ok(self.stores.ledger.record_purge(self.purge.pause.sequence)?)
    }

    /// Waits until `awaited` names nothing.
    async fn wait(
        self: &Arc<Self>,
        awaited: impl Fn(&Self) -> Result<Option<&'static str>> + Clone + Send + 'static,
    ) -> Result {
        loop {
            let Some(what) = self.blocking(awaited.clone()).await? else {
                return Ok(());
            };
            self.report(format!("waiting for {what}"));
            tokio::time::sleep(INTERVAL).await;
        }
    }

    async fn blocking<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let this = Arc::clone(self);
        run_blocking(move || work(&this)).await
    }

    async fn ask<T>(
        &self,
        command: impl FnOnce(oneshot::Sender<T>) -> HorizonCommand,
    ) -> Result<T> {
        let (tell, done) = oneshot::channel();
        // A command that is not taken drops its sender.
        drop(self.driver.send(command(tell)).await);
        Ok(done.await.map_err(|_| "the replica has stopped ordering")?)
    }

    fn report(&self, detail: String) {
        if self.status.borrow().detail != detail {
            tracing::info!(detail, "purging earlier data");
            self.status.send_modify(|it| it.detail = detail);
        }
    }
}
