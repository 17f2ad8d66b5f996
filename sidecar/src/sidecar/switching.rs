//! Connects the executor and the arbiter of an app switch to the configurations.

use std::sync::Arc;

use byzantine_executor::Switching;
use byzantine_executor::switch_role::{Arbiter, ArbiterParts, Roles};
use byzantine_proof::Configuration;
use byzantine_recovery::dissent;
use byzantine_store::version_settings::VersionSettings;
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::{Foundation, Shared};
use crate::driver::Proposal;

impl Foundation {
    /// Returns the executor's part, and the tasks that run until they are dropped.
    pub(super) fn switching(&self, shared: &Shared) -> (Switching, JoinSet<()>) {
        let (successor, attempts) = (watch::Sender::default(), watch::Sender::default());
        let label = self.config.app.label();
        let roles = Roles::new(label, shared.chain.subscribe(), successor.subscribe());
        let roles = roles.unless_misfit(self.version.misfit());
        let approvals = shared.approvals.subscribe();
        let arbiter = Arbiter::new(ArbiterParts {
            roles: roles.clone(),
            attempts: attempts.subscribe(),
            health: shared.health.clone(),
            dissent: Box::new(move || dissent(*approvals.borrow())),
            data: self.config.data.clone(),
            approval: shared.verdict.clone(),
            status: shared.version.clone(),
        });
        let mut tasks = JoinSet::new();
        tasks.spawn(arbiter.run());
        let (proposal, settings) = (shared.proposal.subscribe(), Arc::clone(&self.version));
        tasks.spawn(forward_successor(proposal, settings, successor));
        (
            Switching::new(
                Arc::clone(&self.config),
                roles,
                Arc::clone(&self.version),
                Arc::clone(&self.stores.versions),
                Arc::clone(&self.stores.ledger),
                attempts,
            ),
            tasks,
        )
    }
}

async fn forward_successor(
    mut proposal: watch::Receiver<Proposal>,
    settings: Arc<VersionSettings>,
    successor: watch::Sender<Option<Configuration>>,
) {
    while proposal.changed().await.is_ok() {
        let valid = match &*proposal.borrow_and_update() {
            Proposal::Valid(next) => Some(next.configuration.clone()),
            Proposal::None | Proposal::Invalid(_) => None,
        };
        if let Some(switch) = valid.as_ref().and_then(Configuration::switch) {
            settings.note_proposal(switch);
        }
        successor.send_replace(valid);
    }
}
