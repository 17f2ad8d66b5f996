//! The numbers of the protocol, each a type of its own so that none is taken for another.

use std::fmt;
use std::ops::Add;
use std::time::Duration;

use borsh::{BorshDeserialize, BorshSerialize};
use byzantine_proof::{Digest, ReplicaId};

macro_rules! numbers {
    ($($(#[$doc:meta])* $name:ident;)*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[derive(BorshSerialize, BorshDeserialize)]
        pub struct $name(pub u64);

        impl fmt::Display for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(formatter)
            }
        }
    )*};
}

numbers! {
    /// The period in which one replica, `view mod n`, is primary. (OSDI'99 §4)
    View;
    /// The number of a batch in the agreed order; the first is 1.
    Sequence;
    /// Milliseconds since 1970, as one replica's clock or as agreed.
    UnixMillis;
    /// Microseconds since 1970: the time of one call.
    UnixMicros;
}

impl View {
    /// The view after this one.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// The primary of this view among the `n` members of a membership.
    pub fn primary(self, n: usize) -> ReplicaId {
        let primary = self.0 % n as u64;
        ReplicaId(u8::try_from(primary).expect("a membership has at most 256 members"))
    }
}

impl Sequence {
    /// The sequence after this one.
    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// The sequence before this one.
    #[must_use]
    pub const fn previous(self) -> Self {
        Self(self.0.saturating_sub(1))
    }
}

impl Add<u64> for Sequence {
    type Output = Self;

    fn add(self, distance: u64) -> Self {
        Self(self.0.saturating_add(distance))
    }
}

impl UnixMillis {
    /// This time plus a duration.
    #[must_use]
    pub fn after(self, duration: Duration) -> Self {
        let milliseconds = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        Self(self.0.saturating_add(milliseconds))
    }

    /// The same time.
    pub const fn micros(self) -> UnixMicros {
        UnixMicros(self.0.saturating_mul(1000))
    }
}

impl UnixMicros {
    /// This time, rounded down.
    pub const fn millis(self) -> UnixMillis {
        UnixMillis(self.0 / 1000)
    }
}

/// What the driver's clocks say as an event is handled. The core reads no clock itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Time {
    /// Never goes back; only differences mean anything. For clocks that run out.
    pub monotonic: Duration,
    /// The wall clock. For agreed time only.
    pub unix: UnixMillis,
}

/// What names a request: the digest of every byte that the app will see.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize,
)]
pub struct RequestId(pub Digest);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_primary_goes_round() {
        let primaries: Vec<u8> = (0..6).map(|view| View(view).primary(4).0).collect();
        assert_eq!(primaries, [0, 1, 2, 3, 0, 1]);
    }
}
