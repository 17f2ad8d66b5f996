//! The configuration file, whose sections `byzantine-config` defines; behavior versions; and limits.

mod behavior;
pub(crate) mod limits;

pub use behavior::Behavior;
pub use byzantine_config::{
    APP_VOLUME_VARIABLE, App, AppState, Config, ConfigError, Consensus, Determinism, Enrolment,
    History, Http, Ledger, Listen, Log, LogFormat, MAX_BODY_LIMIT, ProofTransport, Proofs,
    ReplayCheck, StateDirectory, StateKind, StateRoot, Storage,
};

const _: () = assert!(MAX_BODY_LIMIT == byzantine_consensus::limits::BODY_BYTES);
