//! What the operator asks about a service. [`Reports`] decides which answers are believed.
//!
//! The operator needs f+1 sidecars to agree before it replaces a pod or blames a replica in the
//! status. With `spec.members` it can ask only its own, and if these are fewer, all must agree.

use std::collections::BTreeSet;

use byzantine_behavior::{Feature, LibraryVersion, Version};
use byzantine_status::{
    AdoptionSummary, BehaviorAdoption, Divergence, ObservationKind, PeerStatus, Reports,
    Status as Report,
};

/// Answers questions about a service from the reports of its sidecars.
#[derive(Clone, Debug)]
pub struct Facts<'a> {
    pub(crate) reports: Reports<&'a Report>,
    lag: u64,
    /// Whether some replicas run elsewhere, and give no report.
    partial: bool,
}

impl<'a> Facts<'a> {
    /// `lag` is the number of sequences by which a replica may lag and still count as caught up.
    pub const fn new(reports: Reports<&'a Report>, lag: u64, partial: bool) -> Self {
        Self {
            reports,
            lag,
            partial,
        }
    }

    /// The latest view that f+1 sidecars report, and its primary.
    pub fn view(&self) -> Option<(u64, u32)> {
        let view = |report: &&Report| [(report.view, report.primary.into())];
        self.reports.named(view).pop_last()
    }

    /// The behavior version of the service. Sidecars that report none, as 0, run version 1.
    pub fn behavior(&self) -> Option<u32> {
        let version = |it: &&Report| [std::num::NonZero::new(it.behavior).map_or(1, u32::from)];
        self.reports.named(version).pop_first()
    }

    /// The library of the serving app version, which has this label, if f+1 sidecars report it.
    pub(crate) fn library(&self, label: &str) -> Option<LibraryVersion> {
        let reported = self.reports.named(|report| {
            let serves = report
                .app_version
                .as_ref()
                .is_some_and(|it| it.label == label);
            let known = serves && byzantine_behavior::is_known(report.library);
            known.then_some(report.library)
        });
        reported.first().map(|it| Version::of(*it).library)
    }

    /// What delays the adoption of a later behavior version. A cause that f+1 sidecars report comes
    /// first, and any other is attributed to those that report it.
    pub(crate) fn adoption_delay(&self) -> Option<AdoptionSummary> {
        let of = |report: &&'a Report| Some((report.replica, report.behavior_adoption.as_ref()?));
        let reports: Vec<_> = self.reports.members().filter_map(of).collect();
        let witnesses = self.reports.witnesses();
        let summary = BehaviorAdoption::summary(&reports, witnesses)?;
        // Fewer may all be faulty, and then nobody else need have the version.
        (reports.len() >= witnesses).then_some(summary)
    }

    /// A part of the fingerprint, if f+1 sidecars report one value for it, and only one.
    pub(crate) fn fingerprint(&self, part: &str) -> Option<String> {
        let mut values = self.reports.named(|it| it.fingerprint.get(part).cloned());
        values.pop_first().filter(|_| values.is_empty())
    }

    /// Where apps have connected to whose library cannot refuse that, if f+1 sidecars report any.
    pub(crate) fn direct_connections(&self) -> Vec<String> {
        /// The longest host name, a colon and a port.
        const MAX_BYTES: usize = 253 + 6;
        let is_address =
            |it: &String| it.len() <= MAX_BYTES && it.bytes().all(|it| it.is_ascii_graphic());
        let members = self.reports.members();
        let lenient = members.filter(|it| !Feature::RefusedDirectCalls.is_in(it.library));
        let reports = lenient.flat_map(|it| &it.outbound).map(|report| {
            let addresses = report.destinations.iter().map(|it| it.address.clone());
            addresses.filter(is_address).collect()
        });
        byzantine_switch::witnessed(reports, self.reports.witnesses() - 1)
    }

    /// Whether the sidecars are older than release 0.4.0. `None` unless f+1 members agree.
    pub(crate) fn has_old_sidecars(&self) -> Option<bool> {
        self.reports.named(|report| [is_old(report)]).pop_last()
    }

    /// The last sequence before the configuration of that number.
    pub fn start(&self, number: u64) -> Option<u64> {
        let agreed = self.reports.claimed(|report| {
            let own = report.configuration.as_ref()?;
            (own.number == number).then_some(own.start)
        });
        agreed.map(|(start, _)| start)
    }

    /// Whether f+1 other replicas are connected to the replica.
    ///
    /// With remote members, any reported link to or from the replica counts, so that one restarting
    /// sidecar does not make the others seem down.
    pub fn participates(&self, ordinal: u32) -> bool {
        if self.partial {
            return self.reports.members().any(|report| {
                let mut links = report.peers.iter().filter(|peer| peer.connected);
                links.any(|peer| {
                    [peer.replica, report.replica]
                        .map(u32::from)
                        .contains(&ordinal)
                })
            });
        }
        self.others_report(ordinal, |_, peer| peer.connected)
    }

    /// Whether f+1 other replicas are connected to the replica, and see it at most one checkpoint
    /// interval behind.
    pub fn is_caught_up(&self, ordinal: u32) -> bool {
        let near = |report: &Report, peer: &PeerStatus| {
            peer.connected
                && peer.executed_sequence.saturating_add(self.lag) >= report.executed_sequence
        };
        self.others_report(ordinal, near)
    }

    /// The replicas that f+1 sidecars saw sign conflicting messages. Fewer reports never convict a
    /// replica, even if fewer sidecars are local.
    pub fn convicted(&self) -> BTreeSet<u32> {
        let accused = |report: &&'a Report| report.accused_of(ObservationKind::Equivocation);
        let tally = self.reports.tally(accused).into_iter();
        let proven = tally.filter(|(_, by)| by.len() > self.reports.size().faults());
        proven.map(|(replica, _)| replica.into()).collect()
    }

    /// The replicas whose apps were outvoted within the last checkpoint interval. Earlier
    /// divergences do not count.
    ///
    /// In behavior versions where an outvoted app keeps voting, a report counts only while it also
    /// has a `wrong-answer` observation for that replica. A sidecar withdraws the observation if
    /// nondeterminism of the app explains the response.
    pub fn diverged(&self) -> BTreeSet<u32> {
        self.reports.named(|report| {
            let charged = Vec::from_iter(report.accused_of(ObservationKind::WrongAnswer));
            let is_stopped = !Feature::QuorumResponses.is_in(report.behavior);
            let outvoted = self.lately_outvoted(report);
            let counted = outvoted.filter(move |replica| is_stopped || charged.contains(replica));
            counted.map(u32::from)
        })
    }

    /// Whether a replica was outvoted within the last checkpoint interval, whoever is at fault.
    pub(crate) fn has_outvoted(&self) -> bool {
        let outvoted = self.reports.named(|report| self.lately_outvoted(report));
        !outvoted.is_empty()
    }

    fn lately_outvoted(&self, report: &Report) -> impl Iterator<Item = u8> {
        let first = report.executed_sequence.saturating_sub(self.lag);
        let all = report.divergences.iter();
        let settled = all.filter(move |it| it.settled && it.sequence >= first);
        settled.map(|it| it.replica)
    }

    /// The latest request for which no quorum gave the same response. A request that f+1 sidecars
    /// report as settled is excluded, because the other reports may be out of step.
    pub(crate) fn unsettled(&self) -> Option<&'a str> {
        let last = *(&self.differing(false) - &self.differing(true)).last()?;
        let is_it = |found: &&Divergence| !found.settled && place(found) == last;
        let mut found = self
            .reports
            .members()
            .map(|it| it.divergences.iter().rfind(is_it));
        found.find_map(|it| Some(it?.request.as_str()))
    }

    /// The sequence and index of each request for which f+1 sidecars report a divergence with this
    /// value of `settled`.
    fn differing(&self, settled: bool) -> BTreeSet<(u64, u32)> {
        self.reports.named(|report| {
            let found = report.divergences.iter().filter(|it| it.settled == settled);
            found.map(place)
        })
    }

    /// The claim that most replicas make about themselves, with those replicas, if f+1 make it.
    pub(crate) fn claimed<C: Ord>(
        &self,
        claim: impl Fn(&'a Report) -> Option<C>,
    ) -> Option<(C, Vec<u32>)> {
        let (claim, by) = self.reports.claimed(|report| claim(report))?;
        Some((claim, by.into_iter().flat_map(u32::try_from).collect()))
    }

    fn others_report(&self, ordinal: u32, says: impl Fn(&Report, &PeerStatus) -> bool) -> bool {
        let is_it = |replica: u8| u32::from(replica) == ordinal;
        let others = self.reports.count(|report| !is_it(report.replica));
        let saying = self.reports.count(|report| {
            let mut peers = report.peers.iter();
            !is_it(report.replica) && peers.any(|peer| is_it(peer.replica) && says(report, peer))
        });
        let witnesses = self.reports.witnesses();
        if self.partial {
            // Without another local replica, the pod's readiness has to show whether it lags.
            return saying >= witnesses.min(others) && self.participates(ordinal);
        }
        // A single provider has no peer to confirm its report, so its own report suffices.
        let is_alone = witnesses == 1 && others == 0;
        saying >= witnesses || is_alone && self.reports.members().next().is_some()
    }
}

/// Whether a sidecar is older than release 0.4.0, the first to report `heldData`.
pub(crate) const fn is_old(report: &Report) -> bool {
    report.enrolment.is_none() && report.held.is_none()
}

/// Counts an iterator's items as a `u32`, saturating. It is meant for replicas, pods and reports.
pub fn count(all: impl Iterator) -> u32 {
    u32::try_from(all.count()).unwrap_or(u32::MAX)
}

fn place(divergence: &Divergence) -> (u64, u32) {
    (divergence.sequence, divergence.index)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use byzantine_status::{GroupSize, Observation};
    use serde_json::json;

    use super::*;

    fn judged(reports: &BTreeMap<u8, Report>, lag: u64) -> Facts<'_> {
        let answers = (0..4).map(|number| (usize::from(number), reports.get(&number)));
        Facts::new(Reports::new(GroupSize::new(4, 1), answers), lag, false)
    }

    fn charge(kind: &str, replica: u8) -> Observation {
        serde_json::from_value(json!({"kind": kind, "replica": replica})).unwrap()
    }

    fn report(replica: u8, view: u64, executed: u64) -> Report {
        let peer = |replica| PeerStatus {
            replica,
            connected: true,
            executed_sequence: 100,
            view,
        };
        Report {
            replica,
            behavior: byzantine_behavior::LATEST,
            view,
            primary: u8::try_from(view % 4).unwrap(),
            executed_sequence: executed,
            peers: (0..4).filter(|other| *other != replica).map(peer).collect(),
            ..Report::default()
        }
    }

    fn reports() -> BTreeMap<u8, Report> {
        (0..4)
            .map(|replica| (replica, report(replica, 5, 100)))
            .collect()
    }

    #[test]
    fn one_faulty_replica_decides_nothing() {
        let mut reports = reports();
        let liar = reports.get_mut(&3).unwrap();
        liar.view = 9;
        liar.peers[0].connected = false;
        liar.observations = vec![charge("equivocation", 0)];
        let facts = judged(&reports, 128);
        assert_eq!(facts.view(), Some((5, 1)));
        assert!(facts.is_caught_up(0));
        assert!(facts.convicted().is_empty());
    }

    #[test]
    fn f_plus_one_equal_reports_are_believed() {
        let mut reports = reports();
        for other in 0..2 {
            let report = reports.get_mut(&other).unwrap();
            report.divergences = vec![Divergence {
                replica: 3,
                settled: true,
                ..Divergence::default()
            }];
        }
        // The app's nondeterminism could explain it.
        assert!(judged(&reports, 128).diverged().is_empty());
        for other in 0..2 {
            reports.get_mut(&other).unwrap().observations = vec![charge("wrong-answer", 3)];
        }
        assert_eq!(judged(&reports, 128).diverged(), BTreeSet::from([3]));
        for report in reports.values_mut() {
            report.executed_sequence += 200;
        }
        assert!(judged(&reports, 128).diverged().is_empty());
    }

    #[test]
    fn what_f_plus_one_say_was_settled_is_settled() {
        let mut reports = reports();
        let mut say = |replica: u8, settled: bool| {
            let said = Divergence {
                replica: 3,
                sequence: 7,
                settled,
                request: "GET /x".to_owned(),
                ..Divergence::default()
            };
            reports.get_mut(&replica).unwrap().divergences = vec![said];
        };
        say(2, false);
        say(3, false);
        say(0, true);
        assert_eq!(judged(&reports, 128).unsettled(), Some("GET /x"));
        reports.get_mut(&1).unwrap().divergences = reports[&0].divergences.clone();
        assert_eq!(judged(&reports, 128).unsettled(), None);
    }

    #[test]
    fn a_replica_far_behind_or_cut_off_is_not_caught_up() {
        let mut reports = reports();
        for report in reports.values_mut() {
            report.executed_sequence = 300;
        }
        let facts = judged(&reports, 128);
        assert!(facts.participates(0) && !facts.is_caught_up(0));
        reports.retain(|replica, _| *replica < 2);
        let facts = judged(&reports, 200);
        assert!(facts.is_caught_up(3) && !facts.is_caught_up(0));
    }

    #[test]
    fn a_report_under_anothers_name_does_not_count() {
        let mut reports = reports();
        reports.retain(|replica, _| *replica < 2);
        reports.insert(2, report(0, 7, 100));
        reports.insert(3, report(0, 7, 100));
        assert_eq!(judged(&reports, 128).view(), Some((5, 1)));
    }
}
