//! Follows the operator, which administers every member: stores the successor that it approves
//! and the command of a switch, and enrols keys for the next epoch when it asks for them.

use std::time::Duration;

use byzantine_base::runtime::backoff::Backoff;
use byzantine_base::runtime::tasks::jittered;
use byzantine_proof::{Configuration, Membership};

use super::exchange::{CommandNotice, Directive};
use super::obstacle::Obstacle;
use super::{Enroller, FIRST_PAUSE};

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
        let commanded = self.keep_command(directive.command.as_ref()).await;
        // Requests would wait in a pause whose command cannot be had. Its end needs no command.
        if commanded.is_ok() || successor.as_ref().is_none_or(|it| it.switch().is_none()) {
            self.volume
                .keep_successor(successor.as_ref(), directive.approved)?;
        }
        commanded?;
        self.offer_keys(genesis, &directive).await?;
        Ok(Some(directive.tag))
    }

    /// Rule 94: has the command on the volume exactly while this replica is to run it.
    async fn keep_command(&self, notice: Option<&CommandNotice>) -> Result<(), Obstacle> {
        let (volume, own) = (&self.volume, u32::from(self.volume.replica.0));
        let Some(notice) = notice.filter(|it| it.trial.is_none_or(|trial| trial == own)) else {
            return volume.keep_command(None, false);
        };
        let is_trial = notice.trial.is_some();
        if volume.has_command(&notice.label, is_trial) {
            return Ok(());
        }
        let command = self
            .operator
            .command(&volume.service, volume.replica)
            .await?;
        // The command of a later attempt comes with its own directive.
        let named = Some(&command).filter(|it| it.is_named_by(&notice.label));
        volume.keep_command(named, is_trial)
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
