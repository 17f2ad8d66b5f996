//! Puts the manifest's calling paths and upstreams, and the key of this run's relay, into force.

use std::collections::BTreeSet;

use byzantine_cli_base::output::summary;
use byzantine_proof::{Change, Outcalls};

use super::Reconciler;
use crate::error::CliError;
use crate::local::reconfiguration::invalid_outcalls;

impl Reconciler {
    /// Whether the configuration already is what this run wants, and no approved change undoes that.
    pub(super) fn has_outcalls_in_force(&self) -> bool {
        let (wanted, pending) = (self.outcalls.as_ref(), self.pending().unwrap_or_default());
        let mut all = pending.iter().chain([&self.current]);
        all.all(|it| it.outcalls() == wanted)
    }

    /// `serves_manifest` is false while an earlier version of the app serves, which keeps what it has.
    pub(super) async fn change_outcalls(&mut self, serves_manifest: bool) {
        if !self.has_outcalls_in_force()
            && let Err(error) = self.order_outcalls(serves_manifest).await
        {
            self.console.complain(error).await;
        }
        self.announceable.send_replace(true);
    }

    /// The serving version's upstreams that the relay does not know.
    pub(super) fn unrelayed(&self) -> Vec<&str> {
        let relayed = self.outcalls.as_ref().map_or(&[][..], Outcalls::upstreams);
        let all = self.serving.plan.outbound().upstreams.iter();
        let unknown = all.filter(|it| !relayed.contains(&it.name));
        unknown.map(|it| &*it.name).collect()
    }

    pub(super) async fn warn_of_unrelayed(&self) {
        let names = summary(&self.unrelayed());
        if !names.is_empty() {
            let text = format!(
                "the outcalls of the serving version to {names} fail, because this run has no such \
                 upstream\n  next: start again with a manifest that lists it"
            );
            self.console.warn(text).await;
        }
    }

    async fn order_outcalls(&mut self, serves_manifest: bool) -> Result<(), CliError> {
        // Another change may take the number for which this one was approved.
        loop {
            let current = self.settled().await?;
            let wanted = match (&self.outcalls, current.outcalls()) {
                (None, Some(_)) if !serves_manifest => return Ok(()),
                (Some(new), Some(old)) if !serves_manifest => Some(union(new, old)?),
                (wanted, _) => wanted.clone(),
            };
            if current.outcalls() == wanted.as_ref() {
                return Ok(());
            }
            self.order(&current, Change::Outcalls(wanted.map(Box::new)))
                .await?;
        }
    }
}

/// The paths and upstreams of both, with the new key.
fn union(new: &Outcalls, old: &Outcalls) -> Result<Outcalls, CliError> {
    let both = |list: fn(&Outcalls) -> &[String]| {
        let all: BTreeSet<_> = list(new).iter().chain(list(old)).cloned().collect();
        Vec::from_iter(all)
    };
    Outcalls::new(
        *new.relay(),
        both(Outcalls::paths),
        both(Outcalls::upstreams),
    )
    .map_err(|it| invalid_outcalls(&it))
}
