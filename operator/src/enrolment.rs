//! The enrolment server: it pins the public keys with which a service begins.
//!
//! A sidecar proves with a token which pod it is, and by signatures that it holds the secret keys
//! whose public halves it hands over. Once all members are in, the membership is written and never
//! changed. Keys for later epochs are pinned likewise, and sidecars fetch here the successor that
//! they are to approve. Nothing here can sign for a replica, and a pinned key is never replaced in
//! silence.
//!
//! 1. Each sidecar generates its three keys on its own volume.
//! 2. It sends the public keys to the operator over TLS, with the pod's projected token (audience
//!    `byzantine-operator`) and each key's signature over the service, epoch, pod and keys.
//! 3. The operator submits a `TokenReview`, follows the live pod to its `ByzantineService`, and
//!    pins the keys in the `ConfigMap` `NAME-enrolment`, with optimistic concurrency.
//! 4. When all n have enrolled, it writes the membership to the immutable `NAME-epoch-0`.
//!
//! The operator rejects different keys and records the attempt, unless the spec asks for them with
//! a higher `incarnation` or `keyGeneration`, or a new ordinal. Such keys count once the members
//! have ordered the next epoch. A member that has lost its keys waits for them, and generates no
//! new ones.
//!
//! A resource that was recreated on retained volumes recovers its first membership once f+1
//! replicas report the same one, or fewer that the spec or an administrator confirms. A report
//! stops counting when the replica's incarnation is increased, unless the replica repeats it, and
//! is removed when the replica enrols with an empty volume.

mod admission;
mod application;
mod authority;
mod command;
mod directive;
mod identity;
mod limits;
mod membership;
mod pins;
mod refusal;
mod register;
mod returning;
mod server;
mod writing;

use kube::Client;
use kube::runtime::events::Recorder;
use prometheus::IntCounterVec;

pub use authority::{Authority, AuthorityError};
pub(crate) use membership::POLICY_KEY;
pub(crate) use membership::complete as first_membership;
pub use membership::{MEMBERSHIP_KEY, membership_of};
pub(crate) use pins::{Candidate, Pin, Pins};
pub use refusal::{Reason, Refusal};
pub use server::serve;

/// The epoch in which a service begins.
pub(crate) const GENESIS: u64 = 0;

/// What the enrolment server is made of.
pub struct EnrolmentContext {
    /// The API server.
    pub client: Client,
    /// Vouches for this server, and renews its certificate.
    pub authority: Authority,
    /// `byzantine_operator_enrolments_total{result}`: counts what became of enrolments; `result`
    /// is `complete`, `pinned`, or the refusal's [`Reason`].
    pub results: IntCounterVec,
    /// Writes Events on the services.
    pub recorder: Recorder,
}
