//! The result of the plan stage: the writes to make, and the status to report afterwards.

use crate::crd::Status;
use crate::shared::object::{Kind, Object};

/// One write of an object.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Create an object, or update the one with this UID.
    Apply {
        /// The desired object.
        object: Object,
        /// The UID of the object to update, or `None` to create one.
        uid: Option<String>,
    },
    /// Create a Secret with random content, unless one of that name exists. The operator never
    /// reads it.
    Conceal(Object),
    /// Delete an object if it still has this UID.
    Delete {
        /// Its kind.
        kind: Kind,
        /// Its name.
        name: String,
        /// Its UID.
        uid: String,
    },
}

impl Action {
    /// The kind of its object.
    pub fn kind(&self) -> Kind {
        match self {
            Self::Apply { object, .. } | Self::Conceal(object) => object.kind,
            Self::Delete { kind, .. } => *kind,
        }
    }

    /// The name of its object.
    pub fn name(&self) -> &str {
        match self {
            Self::Apply { object, .. } | Self::Conceal(object) => &object.name,
            Self::Delete { name, .. } => name,
        }
    }

    /// Whether the action applies an object that does not exist yet.
    pub(crate) fn makes_new(&self) -> bool {
        matches!(self, Self::Apply { uid: None, .. })
    }

    /// Whether the action creates a volume claim.
    pub(crate) fn makes_volume(&self) -> bool {
        self.makes_new() && self.kind() == Kind::PersistentVolumeClaim
    }
}

/// An Event to publish on the resource.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// Whether the Event has the type `Warning`.
    pub warning: bool,
    /// The Event's reason, in one word.
    pub reason: String,
    /// What the operator was doing, in one word.
    pub action: &'static str,
    /// Cause and next step.
    pub message: String,
}

/// The planned status. It is written only if the resource has not changed since it was read.
#[derive(Clone, Debug, PartialEq)]
pub struct Statement {
    /// The new status, before any refused writes are added to it.
    pub status: Status,
    /// The status that the resource had when it was read.
    pub before: Option<Status>,
    /// The resource's version when it was read.
    pub resource_version: String,
    /// Seconds since 1970 at which it was read.
    pub now: i64,
}

/// The writes and the status that one reconcile decides on.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// Writes, in this order.
    pub actions: Vec<Action>,
    /// The status to write after the actions, or `None` if the resource is being deleted.
    pub statement: Option<Statement>,
    /// Seconds after which to reconcile again, if nothing happens before.
    pub again: u64,
}

impl Plan {
    /// Whether the plan has no actions and leaves the status unchanged.
    pub(crate) fn is_idle(&self) -> bool {
        let is_new = |it: &Statement| it.before.as_ref() != Some(&it.status);
        self.actions.is_empty() && !self.statement.as_ref().is_some_and(is_new)
    }

    /// Whether any action creates a volume claim.
    pub fn makes_volumes(&self) -> bool {
        self.actions.iter().any(Action::makes_volume)
    }
}
