//! The `ByzantineService` resource: its types, defaults and rules.
//!
//! One manifest runs everywhere: `byz run` and the Kubernetes operator read it with this crate.
//! [`read`] turns text into a resource that obeys every rule; whoever builds one by hand calls
//! [`ByzantineService::problems`]. Errors name the field, what was given, why it is refused and
//! what to do next.
//!
//! [`names`], [`claim_names`] and [`ClaimRecord`] are what the operator and `byz` must agree on about
//! a service's Kubernetes objects.

mod application;
mod check;
pub mod claim_names;
mod claim_record;
mod connections;
mod consensus;
mod conversion;
mod error;
mod exposure;
pub mod format;
mod http;
mod legacy;
mod local;
mod members;
pub mod names;
mod operation;
mod outbound;
mod problem;
mod proofs;
mod reading;
mod references;
mod replica_override;
mod rollout;
mod schedule;
mod schema;
mod security_context;
mod service;
mod settings;
mod sidecar;
mod spec;
mod state_logs;
mod storage;
mod template;
mod text;
mod validation;
mod workload;
mod writable_paths;
mod write_ahead_logs;

pub use application::{
    Application, Determinism, EnvironmentSource, EnvironmentVariable, FileMount, ObjectName,
    Replay, State, StateType,
};
pub use check::{Finding, Report, Severity, check};
pub use claim_record::ClaimRecord;
pub use connections::Connections;
pub use consensus::Consensus;
pub use conversion::CONFIRM_CONVERSION_ANNOTATION;
pub use error::ResourceError;
pub use exposure::{Exposure, ExposureType, GatewayAccess, NetworkPolicy};
pub use http::{Cors, Http};
pub use legacy::annotations::move_annotations;
pub use local::LocalApp;
pub use members::{MemberKeys, PeerService, RemoteMember};
pub use operation::{Exec, Purge, TICKET_CONDITION};
pub use outbound::{
    Credential, Outbound, OutboundDirect, OutboundReplays, Relay, SecretKey, Upstream,
};
pub use problem::Problem;
pub use proofs::{Proofs, Transport};
pub use reading::{MAX_MANIFEST_BYTES, decode, read, read_existing, read_named};
pub use replica_override::ReplicaOverride;
pub use rollout::{AppRollout, OnFailure, Rollout};
pub use schedule::Schedule;
pub use schema::json_schema;
pub use security_context::SecurityContext;
pub use service::{API_VERSION, ByzantineService, KIND, Metadata};
pub use sidecar::{LogFormat, Sidecar};
pub use spec::{MAX_FAULTS, MAX_REPLICAS, Spec};
pub use storage::{Archive, History, LedgerStorage, Retention, Storage, Volume};
pub use template::{PodMetadata, Template};
pub use text::{DurationText, Quantity};
pub use workload::WorkloadRef;

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
