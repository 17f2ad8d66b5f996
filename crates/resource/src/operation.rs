//! `spec.exec` and `spec.purge`: an operation on the data of a `Directory` app, which runs once.

use byzantine_config::{Command, CommandError};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The condition of the resource whose message is the ticket for the next operation.
pub const TICKET_CONDITION: &str = "Ticket";

/// `spec.exec`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Exec {
    /// The message of the condition `Ticket`. Each ticket is good for one attempt.
    pub ticket: String,
    /// The program and its arguments, of up to 64 KiB in all. No shell is involved.
    #[schemars(length(min = 1, max = 1024))]
    pub command: Vec<String>,
    /// The command's standard input, of up to 512 KiB.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    #[schemars(length(max = 524_288))]
    pub input: String,
    /// Whether to stop after the trial, so that nothing changes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// `spec.purge`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Purge {
    /// The message of the condition `Ticket`. Each ticket is good for one attempt.
    pub ticket: String,
}

impl Exec {
    /// One without input. Takes any texts; validation checks them.
    pub fn new(ticket: impl Into<String>, command: Vec<String>) -> Self {
        Self {
            ticket: ticket.into(),
            command,
            input: String::new(),
            dry_run: false,
        }
    }

    /// What the replicas are given.
    ///
    /// # Errors
    /// Why it cannot be run.
    pub fn salted(&self, salt: String) -> Result<Command, CommandError> {
        Command::new(self.command.clone(), self.input.clone().into(), salt)
    }
}

impl Purge {
    /// One with this ticket.
    pub fn new(ticket: impl Into<String>) -> Self {
        let ticket = ticket.into();
        Self { ticket }
    }
}
