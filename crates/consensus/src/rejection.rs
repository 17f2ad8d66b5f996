//! What a peer did wrong, as a value: counted and shown, never fatal.

use strum::{IntoStaticStr, VariantArray};
use thiserror::Error;

pub(crate) type Result<T = (), E = Rejection> = std::result::Result<T, E>;

/// Why a message was not accepted. As a string it is a label of `byzantine_rejections_total`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error, IntoStaticStr, VariantArray)]
#[strum(serialize_all = "snake_case")]
#[allow(missing_docs, reason = "the messages say it")]
pub enum Rejection {
    #[error("an invalid signature")]
    Signature,
    #[error("an undecodable message")]
    Malformed,
    #[error("more items than the limit allows")]
    TooMany,
    #[error("a sequence outside the window")]
    OutsideWindow,
    #[error("a vote for another view")]
    WrongView,
    #[error("a message that only the primary may send")]
    NotPrimary,
    #[error("two different votes where only one is allowed")]
    Equivocation,
    #[error("a proposal that contradicts its new view")]
    NotReproposed,
    #[error("a certificate without a quorum")]
    Certificate,
    #[error("a cosignature that does not verify")]
    Cosignature,
    #[error("a proposed time outside the clock bound")]
    Clock,
    #[error("an invalid request")]
    Request,
    #[error("more unexecuted requests than a gateway may have")]
    Quota,
    #[error("supplied data that does not match its digest")]
    Supply,
}

impl Rejection {
    /// Whether no correct replica ever causes it, so that its sender may be named.
    pub const fn convicts(self) -> bool {
        let timing = matches!(self, Self::OutsideWindow | Self::WrongView | Self::Clock);
        !timing && !matches!(self, Self::Quota | Self::Supply)
    }
}

/// Rejects a message unless a condition holds.
pub(crate) const fn ensure(holds: bool, otherwise: Rejection) -> Result {
    if holds { Ok(()) } else { Err(otherwise) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_is_named_for_what_a_slow_link_brings_about() {
        let convicting = [Rejection::Signature, Rejection::Equivocation];
        assert!(convicting.into_iter().all(Rejection::convicts));
        let labels = convicting.map(<&str>::from);
        assert_eq!(labels, ["signature", "equivocation"]);
        let innocent = [Rejection::WrongView, Rejection::Quota, Rejection::Clock];
        assert!(!innocent.into_iter().any(Rejection::convicts));
    }
}
