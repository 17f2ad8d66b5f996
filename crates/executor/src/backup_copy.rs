//! Copies the files of a running `Directory` app when a backup asks for them.
//!
//! The backup's log must end at the copy's last call, or a restore would find acknowledged writes that
//! the copy lacks. So the copy is made when the app and the ledger are at the same call.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::runtime::tasks::run_blocking;
use byzantine_store::serving_record::Held;
use tokio::time::Instant;

use super::Executor;
use crate::lifecycle::directory::REPORT_POLL;

/// How long the next batch waits for the certificate of the last one.
const CERTIFICATE_WAIT: Duration = Duration::from_millis(500);

/// After this time, a replica that stays behind the others copies although its ledger is ahead.
const PATIENCE: Duration = Duration::from_secs(5);

impl Executor {
    /// Responds to an open request for a copy, if the app is ready for that. Call this between two
    /// batches.
    pub(crate) async fn copy_for_backup(&mut self) {
        let snapshots = self.lifecycle.snapshots();
        let Some(store) = snapshots.directories().filter(|it| it.is_copy_wanted()) else {
            self.copy_wanted_since = None;
            return;
        };
        let since = *self.copy_wanted_since.get_or_insert_with(Instant::now);
        if self.lifecycle.is_halted() {
            // Its kept files go into the backup instead.
            if let Some(request) = store.take_copy_request() {
                drop(request.send(Err("the app is halted".to_owned())));
            }
            return;
        }
        self.lifecycle.review_failed_writes().await;
        let (Some((instance, applied)), Held::Served(extent)) = (
            self.lifecycle.up_to_date(),
            self.lifecycle.app.serving().held(),
        ) else {
            return;
        };
        let (ledger, began) = (Arc::clone(&self.switching.ledger), Instant::now());
        while ledger.sequence() < self.lifecycle.executing() && began.elapsed() < CERTIFICATE_WAIT {
            tokio::time::sleep(REPORT_POLL).await;
        }
        let end = ledger.tip();
        if end.ordinal < applied || (end.ordinal > applied && since.elapsed() < PATIENCE) {
            return;
        }
        let Some(request) = store.take_copy_request() else {
            return;
        };
        let (store, is_crash_safe) = (Arc::clone(store), self.lifecycle.is_crash_safe());
        let newest = store.newest().map(|point| point.ordinal);
        // A snapshot that is not certified has saved files, and the backup has room for one copy.
        let has_better = extent.begun <= newest.or(Some(0))
            || (!is_crash_safe && newest > store.certified_ordinal());
        let copied = if has_better {
            Ok(None)
        } else {
            let copy = run_blocking(move || store.copy_running(extent, end, is_crash_safe)).await;
            let has_run = self.lifecycle.app.instances().current() == Some(instance);
            has_run
                .then_some(copy)
                .ok_or_else(|| "the app has exited".to_owned())
                .flatten()
        };
        // The backup may have ended.
        drop(request.send(copied));
    }
}
