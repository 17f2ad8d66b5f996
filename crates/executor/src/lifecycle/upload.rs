//! Uploads a snapshot to a `Memory` or `Durable` app, and checks that the app has restored it.

use std::sync::Arc;

use byzantine_base::config::StateKind;
use byzantine_base::runtime::tasks::run_blocking;
use byzantine_proof::Digest;
pub(crate) use byzantine_recovery::RestoreFailure as Cause;
use byzantine_store::snapshots::{Snapshots, Stored};

use crate::app::caller::Caller;
use crate::app::instance::{Callee, Instance};
use crate::app::snapshot_io::BulkFailure;

/// Why a snapshot was not restored.
pub(crate) struct Failure {
    pub(crate) why: String,
    pub(crate) cause: Cause,
}

impl Failure {
    const fn new(cause: Cause, why: String) -> Self {
        Self { why, cause }
    }
}

/// Uploads a snapshot, and checks the state digest and the last call that the app then reports.
pub(crate) async fn upload(
    snapshots: &Arc<Snapshots>,
    stored: &Stored,
    app: &Caller,
    instance: &Instance,
) -> Result<(), Failure> {
    let (manifest, path) = (&stored.manifest, app.snapshot_path().unwrap_or_default());
    let (shared, wanted) = (Arc::clone(snapshots), manifest.clone());
    let file = run_blocking(move || shared.checked(&wanted)).await;
    let file = file.map_err(|error| Failure::new(Cause::Unreadable, error.to_string()))?;
    app.mark_other_work().await;
    let callee = Callee::new(app.instances(), instance);
    let uploaded = app
        .client()
        .upload(path, file, manifest.bytes, callee)
        .await;
    let state = uploaded.map_err(|failure| match failure {
        BulkFailure::Refused { .. } => Failure::new(Cause::Refused, failure.to_string()),
        _ => Failure::new(Cause::Interrupted, failure.to_string()),
    })?;
    if let Some(expected) = stored.expected.filter(|_| stored.expected != state) {
        return Err(Failure::new(Cause::Mismatch, mismatch(expected, state)));
    }
    check_applied(app, manifest.ordinal).await?;
    if let Err(error) = snapshots.confirm(stored) {
        tracing::warn!(%error, "cannot store a restored snapshot");
    }
    let (sequence, ordinal) = (manifest.sequence.0, manifest.ordinal);
    tracing::info!(sequence, ordinal, "the app was rebuilt from a snapshot");
    snapshots.note_restored(manifest.sequence);
    Ok(())
}

/// Checks that a `Durable` app reports the snapshot's last call as applied.
async fn check_applied(app: &Caller, ordinal: u64) -> Result<(), Failure> {
    if app.kind() != StateKind::Durable {
        return Ok(());
    }
    let applied = app.prober().ask_applied().await;
    let applied = applied.map_err(|why| Failure::new(Cause::Interrupted, why.text))?;
    if applied == ordinal {
        return Ok(());
    }
    Err(Failure::new(
        Cause::Mismatch,
        format!(
            "the app restored a snapshot taken after call {ordinal}, but reports that it has \
         applied call {applied}"
        ),
    ))
}

fn mismatch(expected: Digest, found: Option<Digest>) -> String {
    let found = found.map_or_else(|| "none".to_owned(), Digest::to_base64);
    format!(
        "the leaf of the app's last call has the state {}, but the app reports {found} \
         (Byzantine-State)",
        expected.to_base64()
    )
}
