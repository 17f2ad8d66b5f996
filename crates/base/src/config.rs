//! The configuration file, whose sections `byzantine-config` defines; behavior versions; and limits.

mod behavior;
pub mod limits;

pub use behavior::Behavior;
pub use byzantine_config::{
    APP_VOLUME_VARIABLE, App, AppState, Config, Enrolment, History, Ledger, MAX_BODY_LIMIT,
    ProofTransport, ReplayCheck, StateDirectory, StateKind, TEST_BEHAVIOR_VARIABLE,
};
pub use byzantine_config::{ConfigError, Determinism, Http, StateRoot};
pub(crate) use byzantine_config::{Listen, Log, LogFormat};

const _: () = assert!(MAX_BODY_LIMIT == byzantine_consensus::limits::BODY_BYTES);
