//! Both ends of the protocol between the sidecars and a relay, and the translation of an upstream's URLs.
//! `byz relay` supplies the rest.
//!
//! Each vote has a TLS connection of its own, in which the sidecar proves its link key and the relay the
//! key in the configuration. A vote is not signed, so nobody can present it a second time.

#![allow(clippy::missing_errors_doc, reason = "the error type says it")]

mod base_url;
mod client;
mod server;
mod wire;

pub use base_url::{BaseUrl, Elsewhere, localizes};
pub use byzantine_base::message::outcall::{
    FAITHFUL_FIELD, OUTCALL_BODY_BYTES, OutcallFailure, OutcallRequest, OutcallResponse,
    SHOULD_RETRY_FIELDS,
};
pub use client::{RelayClient, Unrecorded};
pub use server::{Surroundings, serve};
pub use wire::decodes;
