//! What `/status` says about the configuration and its successor.

use serde::{Deserialize, Serialize};

/// The configuration that a replica is in.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ConfigurationStatus {
    /// The number of reconfigurations so far.
    pub number: u64,
    /// Its digest in hexadecimal.
    pub digest: String,
    /// The epoch of its membership.
    pub epoch: u64,
    /// The label of the app version that executes requests.
    pub app: String,
    /// The last sequence of the configuration before; 0 in configuration 0.
    pub start: u64,
    /// Whether this replica is a member, and not a guest.
    pub member: bool,
    /// The label of the app version for which the service is paused.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub paused_for: Option<String>,
    /// The successor that this replica was given.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub successor: Option<SuccessorStatus>,
    /// Its text, if the reader has fetched `/configuration` too. `/status` does not have it.
    #[serde(skip)]
    pub text: String,
}

/// A successor that is proposed or approved.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SuccessorStatus {
    /// Its number; 0 if its file cannot be read.
    pub number: u64,
    /// Its digest in hexadecimal; empty if its file cannot be read.
    pub digest: String,
    /// Whether this replica sends APPROVE for it.
    pub approves: bool,
    /// The members that do, this one included. They are counted only while this one does.
    pub approvals: usize,
    /// q.
    pub needed: usize,
    /// What it waits for, or why it is refused.
    pub detail: String,
}
