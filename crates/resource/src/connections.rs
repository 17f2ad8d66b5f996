//! `spec.app.connections`: how calls are spread over connections to the app.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// How calls are spread over connections to the app.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum Connections {
    /// Each call has a connection of its own.
    #[default]
    PerCall,
    /// The calls of a batch share one.
    Reuse,
}

impl Connections {
    /// Whether it is `PerCall`, which stored settings omit so that they keep their released form.
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

impl From<Connections> for byzantine_config::Connections {
    fn from(connections: Connections) -> Self {
        match connections {
            Connections::PerCall => Self::PerCall,
            Connections::Reuse => Self::Reuse,
        }
    }
}
