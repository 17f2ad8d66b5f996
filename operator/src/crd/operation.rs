//! The operation that `spec.exec` or `spec.purge` asks for, and the label of the app version that
//! it leads to.
//!
//! Either field takes effect only while it has the current ticket. The ticket is a digest of the
//! resource's UID, the serving version and the latest attempt. So the status write that begins an
//! attempt also uses the ticket up, and a resource that is restored or created again has other
//! tickets.

use byzantine_config::{Command, Operation};
use byzantine_proof::{Configuration, Digest};
use kube::ResourceExt as _;
use serde_json::json;

use super::ByzantineService;
use super::switch::SwitchStatus;
use crate::shared::digest;

/// The prefix of the label of every app version after a purge.
const PURGED: &str = "vp";

/// An operation in the spec.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    ticket: String,
    /// Absent for a purge.
    pub(crate) command: Option<Command>,
    pub(crate) is_dry_run: bool,
}

impl Request {
    /// Reads the operation from a valid spec, if it has one.
    pub(crate) fn of(service: &ByzantineService) -> Option<Self> {
        let Some(exec) = service.spec.exec.clone() else {
            return service.spec.purge.clone().map(|it| Self {
                ticket: it.ticket,
                command: None,
                is_dry_run: false,
            });
        };
        // Clients of the service do not know the UID, so they cannot compute the salt.
        let uid = service.uid().unwrap_or_default();
        let parts = [uid.as_bytes(), exec.ticket.as_bytes()];
        let salt = Digest::tagged("byzantine-command-salt/v1", &parts);
        Some(Self {
            command: Some(exec.salted(salt.to_string()).ok()?),
            ticket: exec.ticket,
            is_dry_run: exec.dry_run,
        })
    }

    pub(crate) fn operation(&self) -> Operation {
        match self.command {
            Some(_) => Operation::Exec,
            None => Operation::Purge,
        }
    }

    /// The path of the operation's field in the manifest.
    pub(crate) fn field(&self) -> &'static str {
        match self.command {
            Some(_) => "spec.exec",
            None => "spec.purge",
        }
    }

    pub(crate) fn has_ticket(&self, ticket: &str) -> bool {
        self.ticket == ticket
    }

    /// The name of the app version that the operation leads to.
    ///
    /// Its stem is short, to leave room for a seal, and is numbered so that no earlier pause has
    /// used it. The salt tells two trials of the same command apart.
    pub(crate) fn name(&self, current: &Configuration) -> String {
        let stem = format!("{}{}", prefix_after(current.app()), current.number() + 2);
        match &self.command {
            Some(command) => command.name(&stem),
            None => Operation::purge_name(&stem),
        }
    }

    /// A digest that changes with any edit of the field.
    pub(crate) fn digest(&self) -> String {
        let command = self.command.as_ref().map(|it| it.name(""));
        digest::short(&json!([self.ticket, command, self.is_dry_run]))
    }
}

/// The ticket for the attempt that follows `last`. It starts with a letter, so that YAML never
/// parses it as a number.
pub(crate) fn ticket(
    service: &ByzantineService,
    current: &Configuration,
    last: Option<&SwitchStatus>,
) -> String {
    let last = last.map(|it| [&it.version, &it.wanted]);
    let digest = digest::short(&json!([service.uid(), current.app(), last]));
    format!("t{digest}")
}

/// Rule 95: whether the version with this label purges or follows a purge, and so has no seed.
pub(crate) fn is_purged(label: &str) -> bool {
    label.starts_with(PURGED) || Operation::of_label(label) == Some(Operation::Purge)
}

/// The label prefix for the version that follows the version `label`.
pub(crate) fn prefix_after(label: &str) -> &'static str {
    if is_purged(label) { PURGED } else { "v" }
}
