//! Rule 54: what the name of a link says about the peer's release.

use byzantine_behavior::{LATEST, Version};

/// The N of the link name `byzantine/N`. A release has all that those with a lower one have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Release(u32);

impl Release {
    /// It negotiates no name, and cannot reconfigure.
    pub(super) const UNNAMED: Self = Self(1);
    pub(super) const RECONFIGURING: Self = Self(2);
    pub(super) const VOIDING: Self = Self(3);
    pub(super) const SCHEDULING: Self = Self(4);

    /// The first release that is sure to have a behavior version.
    pub(super) const fn first_with(number: u32) -> Self {
        Self(Version::of(number).link)
    }

    /// The releases that have a protocol name, the preferred one first.
    pub(super) fn named() -> impl Iterator<Item = (Self, String)> {
        let all = Self::RECONFIGURING.0..=Self::first_with(LATEST).0;
        all.rev().map(|it| (Self(it), format!("byzantine/{it}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_names_of_released_sidecars_are_offered_latest_first() {
        let names: Vec<_> = Release::named().map(|(_, name)| name).collect();
        let released = [8, 7, 6, 5, 4, 3, 2].map(|it| format!("byzantine/{it}"));
        assert!(names.ends_with(&released), "{names:?}");
    }
}
