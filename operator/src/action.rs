//! What a plan wants done.

use crate::crd::Status;
use crate::shared::object::{Kind, Object};

/// One write of an object.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Bring an object about: the one with this UID, or a new one.
    Apply {
        /// As it should be.
        object: Object,
        /// The object that is to be changed; absent when there is none of that name.
        uid: Option<String>,
    },
    /// Make a Secret with random content, unless there is one of that name. It is never read.
    Conceal(Object),
    /// Delete an object, and only that one.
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

    /// Whether it makes an object that is not there.
    pub fn makes_new(&self) -> bool {
        matches!(self, Self::Apply { uid: None, .. })
    }

    /// Whether it makes a volume.
    pub fn makes_volume(&self) -> bool {
        self.makes_new() && self.kind() == Kind::PersistentVolumeClaim
    }
}

/// Something worth an Event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Note {
    /// Whether somebody should look at it.
    pub warning: bool,
    /// One word.
    pub reason: String,
    /// What the operator was doing, in one word.
    pub action: &'static str,
    /// Cause and next step.
    pub message: String,
}

/// What the resource is to say, if it is still as it was read.
#[derive(Clone, Debug, PartialEq)]
pub struct Statement {
    /// All of it, but for what comes of the actions.
    pub status: Status,
    /// What it said when it was read.
    pub before: Option<Status>,
    /// The resource's version when it was read.
    pub resource_version: String,
    /// Seconds since 1970 at which it was read.
    pub now: i64,
}

/// What is to be done.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// Writes, in this order.
    pub actions: Vec<Action>,
    /// What the resource says after them; nothing, if it is being deleted.
    pub statement: Option<Statement>,
    /// Seconds after which to reconcile again, if nothing happens before.
    pub again: u64,
}

impl Plan {
    /// Whether it writes nothing.
    pub fn is_idle(&self) -> bool {
        let is_new = |it: &Statement| it.before.as_ref() != Some(&it.status);
        self.actions.is_empty() && !self.statement.as_ref().is_some_and(is_new)
    }

    /// Whether it makes a volume.
    pub fn makes_volumes(&self) -> bool {
        self.actions.iter().any(Action::makes_volume)
    }
}
