//! Which releases the peers run.

use std::sync::Arc;

use byzantine_proof::ReplicaId;

use super::lane::Lane;
use super::releases::Release;

/// The releases of some peers, as their present links tell.
#[derive(Clone, Default)]
pub(crate) struct Releases(pub(super) Vec<(ReplicaId, Arc<Lane>)>);

impl Releases {
    /// The peers that are linked, and have neither voiding nor behavior version 3.
    pub(crate) fn outdated(&self) -> impl Iterator<Item = ReplicaId> {
        let is_outdated = |lane: &Lane| lane.release().is_some_and(|it| it < Release::VOIDING);
        let lanes = self.0.iter().filter(move |(_, lane)| is_outdated(lane));
        lanes.map(|(id, _)| *id)
    }

    /// Whether every peer has had a link, and had voiding on its latest one.
    pub(crate) fn all_have_voiding(&self) -> bool {
        let mut releases = self.0.iter().map(|(_, lane)| lane.last_release());
        releases.all(|it| it >= Some(Release::VOIDING))
    }

    /// The peers that had no schedules on their latest link.
    pub(crate) fn without_schedules(&self) -> impl Iterator<Item = ReplicaId> {
        self.last_linked(|it| it < Release::SCHEDULING)
    }

    /// The peers that lacked a behavior version on their latest link.
    pub(crate) fn without_behavior(&self, version: u32) -> impl Iterator<Item = ReplicaId> {
        self.last_linked(move |it| it < Release::first_with(version))
    }

    fn last_linked(&self, has: impl Fn(Release) -> bool) -> impl Iterator<Item = ReplicaId> {
        let lanes = self.0.iter();
        let lanes = lanes.filter(move |(_, lane)| lane.last_release().is_some_and(&has));
        lanes.map(|(id, _)| *id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peers::writer::Writer;

    #[test]
    fn a_peer_without_a_link_has_the_release_of_its_last_one() {
        let lane = Arc::new(Lane::default());
        let releases = Releases(vec![(ReplicaId(1), Arc::clone(&lane))]);
        assert!(!releases.all_have_voiding());
        for (release, has) in [(Release::RECONFIGURING, false), (Release::VOIDING, true)] {
            lane.open(release, Writer::new(tokio::io::sink()));
            assert_eq!(releases.outdated().next().is_none(), has);
            lane.close();
            assert_eq!(releases.all_have_voiding(), has);
            assert_eq!(releases.outdated().next(), None);
        }
    }

    #[test]
    fn a_release_has_the_features_of_earlier_ones() {
        let lane = Arc::new(Lane::default());
        let releases = Releases(vec![(ReplicaId(1), Arc::clone(&lane))]);
        for (release, lacking) in [
            (Release::VOIDING, (1, [1, 1, 1, 1])),
            (Release::SCHEDULING, (0, [1, 1, 1, 1])),
            (Release::first_with(4), (0, [0, 1, 1, 1])),
            (Release::first_with(5), (0, [0, 0, 1, 1])),
            (Release::first_with(6), (0, [0, 0, 0, 1])),
            (Release::first_with(7), (0, [0, 0, 0, 0])),
        ] {
            lane.open(release, Writer::new(tokio::io::sink()));
            lane.close();
            let schedules = releases.without_schedules().count();
            let versions = [4, 5, 6, 7].map(|it| releases.without_behavior(it).count());
            assert_eq!((schedules, versions), lacking);
            assert!(releases.all_have_voiding());
        }
    }
}
