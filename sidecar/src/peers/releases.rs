//! Rule 54: what the name of a link says about the peer's release.

use std::sync::Arc;

use byzantine_proof::ReplicaId;

use super::lane::Lane;

/// What a peer supports, in the order of the releases.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Release {
    /// It negotiates no name, and cannot reconfigure.
    Unnamed,
    Reconfiguring,
    /// It also has voiding and behavior version 3.
    #[default]
    Voiding,
}

impl Release {
    /// Those with a name, the preferred one first.
    pub(super) const NAMED: [(Self, &str); 2] = [
        (Self::Voiding, "byzantine/3"),
        (Self::Reconfiguring, "byzantine/2"),
    ];
}

/// The releases of some peers, as their present links tell.
#[derive(Clone, Default)]
pub(crate) struct Releases(pub(super) Vec<(ReplicaId, Arc<Lane>)>);

impl Releases {
    /// The peers that are linked, and have neither voiding nor behavior version 3.
    pub(crate) fn outdated(&self) -> impl Iterator<Item = ReplicaId> {
        let is_outdated = |lane: &Lane| lane.release().is_some_and(|it| it < Release::Voiding);
        let lanes = self.0.iter().filter(move |(_, lane)| is_outdated(lane));
        lanes.map(|(id, _)| *id)
    }

    /// Whether every peer has had a link, and had voiding on its latest one.
    pub(crate) fn all_have_voiding(&self) -> bool {
        let mut releases = self.0.iter().map(|(_, lane)| lane.last_release());
        releases.all(|it| it == Some(Release::Voiding))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_without_a_link_has_the_release_of_its_last_one() {
        let lane = Arc::new(Lane::default());
        let releases = Releases(vec![(ReplicaId(1), Arc::clone(&lane))]);
        assert!(!releases.all_have_voiding());
        for (release, has) in [(Release::Reconfiguring, false), (Release::Voiding, true)] {
            lane.open(release);
            assert_eq!(releases.outdated().next().is_none(), has);
            lane.close();
            assert_eq!(releases.all_have_voiding(), has);
            assert_eq!(releases.outdated().next(), None);
        }
    }
}
