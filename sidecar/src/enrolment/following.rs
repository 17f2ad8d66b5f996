//! Follows the operator, which administers every member: stores the successor that it approves,
//! and enrols keys for the next epoch when it asks for them.

use std::time::Duration;

use byzantine_proof::{Configuration, Membership};

use super::exchange::Directive;
use super::obstacle::Obstacle;
use super::{Enroller, FIRST_PAUSE};
use crate::runtime::backoff::Backoff;
use crate::runtime::tasks::jittered;

/// After an answer without news. A busy operator gives it without waiting.
const QUIET_PAUSE: Duration = Duration::from_secs(1);

/// The longest delay that a restart of the operator adds to a reconfiguration.
const LONGEST_PAUSE: Duration = Duration::from_secs(5);

impl Enroller {
    /// Follows the operator for ever. While it is unreachable, the last approval stands.
    pub async fn follow(self, genesis: Membership) {
        let mut known = String::new();
        let mut backoff = Backoff::new(FIRST_PAUSE, LONGEST_PAUSE);
        loop {
            match self.obey_next(&genesis, &known).await {
                Ok(Some(tag)) => {
                    known = tag;
                    backoff.reset();
                }
                Ok(None) => {
                    backoff.reset();
                    tokio::time::sleep(jittered(QUIET_PAUSE)).await;
                }
                Err(obstacle) => {
                    if !backoff.has_failed() {
                        tracing::info!(%obstacle, "cannot follow the operator; retrying");
                    }
                    tokio::time::sleep(jittered(backoff.fail())).await;
                }
            }
        }
    }

    /// Waits for a directive other than the known one, carries it out, and returns its tag.
    async fn obey_next(
        &self,
        genesis: &Membership,
        known: &str,
    ) -> Result<Option<String>, Obstacle> {
        let Some(directive) = self.operator.directive(&self.volume.service, known).await? else {
            return Ok(None);
        };
        let successor = directive.successor.as_deref().map(Configuration::parse);
        let successor = successor
            .transpose()
            .map_err(|source| Obstacle::Successor { source })?;
        self.volume
            .keep_successor(successor.as_ref(), directive.approved)?;
        self.offer_keys(genesis, &directive).await?;
        Ok(Some(directive.tag))
    }

    async fn offer_keys(
        &self,
        genesis: &Membership,
        directive: &Directive,
    ) -> Result<(), Obstacle> {
        let replica = self.volume.replica;
        let joins = directive.awaited_keys.contains(&replica.0);
        let rotates = directive.awaited_next_keys.contains(&replica.0);
        let Some(text) = directive.membership.as_ref().filter(|_| joins || rotates) else {
            return Ok(());
        };
        let current = Membership::parse(text).map_err(|source| Obstacle::Membership { source })?;
        // A rotation changes the keys on the volume.
        let keys = self.volume.keys_of_member()?;
        let is_member = current.member(replica) == Some(&keys.member(replica));
        if is_member && rotates {
            let next = self.volume.next_keys()?;
            let next = Some((current.epoch() + 1, &next));
            self.enrol(&keys, Some(genesis), next).await?;
        } else if !is_member && joins {
            self.enrol(&keys, Some(genesis), None).await?;
        }
        Ok(())
    }
}
