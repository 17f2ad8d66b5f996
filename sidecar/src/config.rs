//! The configuration file, whose sections `byzantine-config` defines; behavior versions; and limits.

mod behavior;
mod document;
pub(crate) mod limits;

pub use behavior::Behavior;
pub use byzantine_config::{
    APP_VOLUME_VARIABLE, App, AppState, ConfigError, Consensus, Determinism, Enrolment, History,
    Http, Ledger, Listen, Log, LogFormat, MAX_BODY_LIMIT, ProofTransport, Proofs, ReplayCheck,
    StateDirectory, StateKind, StateRoot, Storage,
};
pub use document::Config;

const _: () = assert!(MAX_BODY_LIMIT == byzantine_consensus::limits::BODY_BYTES);
