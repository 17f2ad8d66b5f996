//! Follows the replicas while they adopt a later behavior version by themselves.

use std::time::{Duration, Instant};

use byzantine_behavior::Feature;
use byzantine_proof::{Change, Configuration, HttpSettings};
use byzantine_status::{AdoptionDelay, Status};

use super::Reconciler;
use crate::commands::run::changes;
use crate::error::CliError;
use crate::service::data::ServiceRecord;

/// How long another change waits for an adoption that nothing holds up.
const PATIENCE: Duration = Duration::from_secs(30);

/// How long a link may be missing after all replicas have started.
const LINKING: Duration = Duration::from_secs(3);

impl Reconciler {
    /// Lets an imminent adoption go first, because it would take the number of any other change.
    pub(super) async fn await_adoption(&mut self) {
        let began = Instant::now();
        loop {
            let statuses = self.statuses::<Status>().await;
            let present = || statuses.iter().flatten();
            let adopting = present().filter_map(|it| it.behavior_adoption);
            let passes = |it: &AdoptionDelay| match it {
                AdoptionDelay::Unreachable { .. } => began.elapsed() < LINKING,
                other => other.is_brief(),
            };
            let is_imminent = adopting.map(|it| it.delay).filter(passes).count()
                >= self.current.membership().order_quorum();
            let numbers = present().filter_map(|it| Some(it.configuration.as_ref()?.number));
            let is_behind = numbers.max() > Some(self.current.number());
            if !(is_imminent || is_behind) || began.elapsed() >= PATIENCE {
                return;
            }
            self.tick().await;
        }
    }

    /// Orders the hosts of the options, which a service has ignored for as long as it had version 1.
    pub(super) async fn admit_ignored_hosts(&mut self) -> Result<(), CliError> {
        if !self.may_ignore_hosts || !self.current.http().has(Feature::ClientHost) {
            return Ok(());
        }
        let record = ServiceRecord::read(self.local.path())?;
        let wanted = changes::settings(
            &changes::recorded_http(&record),
            self.current.http().behavior,
        );
        let never_had_any = self.local.chain()?.is_some_and(|chain| {
            let has_none = |it: &Configuration| it.http().hosts.is_empty();
            !chain.at(0).http().has(Feature::ClientHost) && chain.configurations().all(has_none)
        });
        if !never_had_any || wanted.hosts.is_empty() {
            self.may_ignore_hosts = false;
            return Ok(());
        }
        let current = self.settled().await?;
        let settings = HttpSettings {
            hosts: wanted.hosts,
            ..current.http().clone()
        };
        let ordered = self.order(&current, Change::Http(settings)).await;
        self.may_ignore_hosts = ordered.is_ok();
        ordered
    }
}
