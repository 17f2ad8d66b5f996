//! The user's consent to a recovery.

use byzantine_cli_base::output::prompt;
use clap::Args;

use crate::error::CliError;
use crate::kubernetes::kubectl::failure;
use crate::service::randomness::{RandomnessConsent, Replayed};

/// The options that give consent in advance.
#[derive(Debug, Clone, Copy, Args)]
pub(super) struct Consent {
    /// Do not ask, if no acknowledged request can be lost
    #[arg(short, long)]
    pub(super) yes: bool,
    /// Do not ask, even if acknowledged requests may be lost
    #[arg(long)]
    pub(super) accept_loss: bool,
    #[command(flatten)]
    randomness: RandomnessConsent,
}

impl Consent {
    /// Whether `--accept-loss` was given.
    #[cfg(target_os = "linux")]
    pub(super) const fn accepts_loss(self) -> bool {
        self.accept_loss
    }

    /// Asks on the terminal, unless the options cover the plan.
    pub(super) fn check(self, may_lose: bool) -> Result<(), CliError> {
        let is_given = self.accept_loss || (self.yes && !may_lose);
        let question = "Begin the new epoch? Survivors lose their old keys.";
        if is_given || (!self.yes && prompt::confirm(question, None) == Some(true)) {
            return Ok(());
        }
        let next = if may_lose {
            "look for more survivors; to accept the possible loss, add --accept-loss"
        } else {
            "to begin the new epoch, add --yes"
        };
        Err(failure("the service is not recovered", next))
    }

    /// The separate consent for a `repeating` app. `again` is how the command is run again.
    pub(super) fn check_randomness(
        self,
        repeating: Option<Replayed>,
        again: &str,
    ) -> Result<(), CliError> {
        let may_ask = !self.yes && !self.accept_loss;
        self.randomness.check(repeating, may_ask, again)
    }

    /// Runs both checks on another thread, so that the command can notice a signal while it waits for
    /// the answer.
    pub(super) async fn obtain(
        self,
        may_lose: bool,
        repeating: Option<Replayed>,
    ) -> Result<(), CliError> {
        let (sender, answer) = tokio::sync::oneshot::channel();
        // A blocking task would keep the runtime from shutting down.
        std::thread::spawn(move || {
            let given = self.check(may_lose);
            sender.send(given.and_then(|()| self.check_randomness(repeating, "this again")))
        });
        answer.await.expect("asking does not panic")
    }
}
