//! What sidecar and operator say to each other, in JSON.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use byzantine_proof::{Enrolment, Possession, Signature};
use serde::{Deserialize, Serialize};

/// What the operator answers to an enrolment that it accepts.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// Everybody is in.
    Complete(Complete),
    /// This one is in, these are not.
    Pinned { missing: Vec<u8> },
}

/// The body of an enrolment.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Application {
    service: String,
    namespace: String,
    domain: String,
    replica: u8,
    epoch: u64,
    vote_public_key: String,
    cosigner_public_key: String,
    link_public_key: String,
    possession: Signatures,
    /// The namespace of the pod, if it is not that of the service's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) pod_namespace: Option<String>,
    /// The first membership, if the volume has it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) genesis: Option<String>,
    /// The keys that a member rotates to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) next: Option<Box<Application>>,
}

#[derive(Serialize)]
struct Signatures {
    vote: String,
    cosigner: String,
    link: String,
}

/// The answer 200.
#[derive(Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Complete {
    /// The text of the first membership.
    pub(super) membership: String,
    /// The digests of the recoveries that the administrator has accepted since.
    #[serde(default)]
    pub(super) recoveries: Vec<String>,
}

/// The answer 202.
#[derive(Deserialize)]
pub(super) struct Pinned {
    pub(super) missing: Vec<u8>,
}

/// What the operator asks of the sidecars of a service.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct Directive {
    /// Changes whenever the rest does.
    pub(super) tag: String,
    /// The current membership, as far as the operator knows.
    pub(super) membership: Option<String>,
    /// The next configuration.
    pub(super) successor: Option<String>,
    /// Whether to approve it, or only to prepare for it.
    pub(super) approved: bool,
    /// Replicas that are to enrol the keys with which they join.
    pub(super) awaited_keys: Vec<u8>,
    /// Members that are to enrol new keys.
    pub(super) awaited_next_keys: Vec<u8>,
    /// Present while a switch has a command.
    pub(super) command: Option<CommandNotice>,
}

/// Says who is to fetch a command. A directive is public, so it does not have the command itself.
#[derive(Deserialize)]
pub(super) struct CommandNotice {
    /// The label that names it.
    pub(super) label: String,
    /// The only replica that gets it, while it is tried.
    pub(super) trial: Option<u32>,
}

/// Any other answer (RFC 9457).
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Refusal {
    pub(super) reason: String,
    pub(super) detail: String,
}

impl Application {
    pub(super) fn new(enrolment: &Enrolment, possession: &Possession) -> Self {
        let (service, member) = (&enrolment.service, &enrolment.member);
        Self {
            service: service.name().to_owned(),
            namespace: service.namespace().to_owned(),
            domain: service.domain().to_owned(),
            replica: member.id.0,
            epoch: enrolment.epoch,
            vote_public_key: member.vote.to_base64(),
            cosigner_public_key: member.cosigner.to_base64(),
            link_public_key: member.link.to_base64(),
            possession: Signatures {
                vote: base64(&possession.vote),
                cosigner: base64(&possession.cosigner),
                link: base64(&possession.link),
            },
            pod_namespace: None,
            genesis: None,
            next: None,
        }
    }
}

fn base64(signature: &Signature) -> String {
    STANDARD.encode(signature.as_bytes())
}
