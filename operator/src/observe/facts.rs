//! The facts on which f+1 sidecars agree, so that at least one correct replica vouches for each.
//!
//! The operator needs that much agreement before it replaces a pod or blames a replica in the
//! status. With `spec.members` it can ask only its own sidecars, and if these are fewer than f+1,
//! all must agree.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZero;

use byzantine_behavior::{Feature, LibraryVersion, Version};
use byzantine_status::{AdoptionSummary, BehaviorAdoption};

use super::sidecar_status::{Divergence, PeerReport, Report};

/// Answers questions about a service from the reports of f+1 sidecars.
#[derive(Clone, Copy, Debug)]
pub struct Facts<'a> {
    reports: &'a BTreeMap<u32, Report>,
    faults: u32,
    /// The service's f. Unlike `faults`, it is not lowered when few replicas are local.
    tolerated: u32,
    lag: u64,
    /// Whether some replicas run elsewhere, and give no report.
    partial: bool,
}

impl<'a> Facts<'a> {
    /// Takes the reports by ordinal, f, and the number of sequences by which a replica may lag and
    /// still count as caught up.
    pub fn new(reports: &'a BTreeMap<u32, Report>, faults: u32, lag: u64) -> Self {
        Self {
            reports,
            faults,
            tolerated: faults,
            lag,
            partial: false,
        }
    }

    /// Sets how many replicas can be asked. If they are f or fewer, all must agree.
    #[must_use]
    pub(crate) fn among(self, local: u32) -> Self {
        Self {
            faults: self.faults.min(local.saturating_sub(1)),
            partial: true,
            ..self
        }
    }

    /// The latest view that f+1 sidecars report, and its primary.
    pub fn view(&self) -> Option<(u64, u32)> {
        let reported = self.named(|report| BTreeSet::from([(report.view, report.primary)]));
        reported.last().copied()
    }

    /// The behavior version of the service. Sidecars that report none run version 1.
    pub fn behavior(&self) -> Option<u32> {
        // A sidecar without versions reports 0.
        let version = |report: &Report| NonZero::new(report.behavior).map_or(1, NonZero::get);
        let reported = self.named(|report| BTreeSet::from([version(report)]));
        reported.first().copied()
    }

    /// The library of the serving app version, which has this label, if f+1 sidecars report it.
    pub(crate) fn library(&self, label: &str) -> Option<LibraryVersion> {
        let reported = self.named(|report| {
            let serves = report
                .app_version
                .as_ref()
                .is_some_and(|it| it.label == label);
            let known = serves && byzantine_behavior::is_known(report.library);
            known.then_some(report.library).into_iter().collect()
        });
        reported.first().map(|it| Version::of(*it).library)
    }

    /// What delays the adoption of a later behavior version. A cause that f+1 sidecars report comes
    /// first, and any other is attributed to those that report it.
    pub(crate) fn adoption_delay(&self) -> Option<AdoptionSummary> {
        let of = |it: &'a Report| {
            Some((
                u8::try_from(it.replica).ok()?,
                it.behavior_adoption.as_ref()?,
            ))
        };
        let reports: Vec<_> = self.members().filter_map(of).collect();
        let witnesses = usize::try_from(self.faults + 1).ok()?;
        let summary = BehaviorAdoption::summary(&reports, witnesses)?;
        // Fewer may all be faulty, and then nobody else need have the version.
        (reports.len() >= witnesses).then_some(summary)
    }

    /// A part of the fingerprint, if f+1 sidecars report one value for it, and only one.
    pub(crate) fn fingerprint(&self, part: &str) -> Option<String> {
        let mut values = self.named(|it| it.fingerprint.get(part).cloned().into_iter().collect());
        values.pop_first().filter(|_| values.is_empty())
    }

    /// Where apps have connected to whose library cannot refuse that, if f+1 sidecars report any.
    pub(crate) fn direct_connections(&self) -> Vec<String> {
        /// The longest host name, a colon and a port.
        const MAX_BYTES: usize = 253 + 6;
        let is_address =
            |it: &String| it.len() <= MAX_BYTES && it.bytes().all(|it| it.is_ascii_graphic());
        let members = self.members();
        let lenient = members.filter(|it| !Feature::RefusedDirectCalls.is_in(it.library));
        let reports = lenient.flat_map(|it| &it.outbound).map(|report| {
            let addresses = report.destinations.iter().map(|it| it.address.clone());
            addresses.filter(is_address).collect()
        });
        byzantine_switch::witnessed(reports, self.faults as usize)
    }

    /// Whether the sidecars are older than release 0.4.0. `None` unless f+1 members agree.
    pub(crate) fn has_old_sidecars(&self) -> Option<bool> {
        let is_old = |it: &Report| it.enrolment.is_none().then_some(it.is_old());
        self.named(|it| is_old(it).into_iter().collect()).pop_last()
    }

    /// The last sequence before the configuration of that number.
    pub fn start(&self, number: u64) -> Option<u64> {
        let all = self.members().filter_map(|it| it.configuration.as_ref());
        let starts: Vec<u64> = all
            .filter(|it| it.number == number)
            .map(|it| it.start)
            .collect();
        let attested = |start: &u64| count(starts.iter().filter(|it| *it == start)) > self.faults;
        starts.iter().copied().find(attested)
    }

    /// Whether f+1 other replicas are connected to the replica.
    ///
    /// With remote members, any reported link to or from the replica counts, so that one restarting
    /// sidecar does not make the others seem down.
    pub fn participates(&self, ordinal: u32) -> bool {
        if self.partial {
            return self.members().any(|report| {
                let mut links = report.peers.iter().filter(|peer| peer.connected);
                links.any(|peer| peer.replica == ordinal || report.replica == ordinal)
            });
        }
        self.others_report(ordinal, |_, peer| peer.connected)
    }

    /// Whether f+1 other replicas are connected to the replica, and see it at most one checkpoint
    /// interval behind.
    pub fn is_caught_up(&self, ordinal: u32) -> bool {
        let near = |report: &Report, peer: &PeerReport| {
            peer.connected
                && peer.executed_sequence.saturating_add(self.lag) >= report.executed_sequence
        };
        self.others_report(ordinal, near)
    }

    /// The replicas that f+1 sidecars saw sign conflicting messages. Fewer reports never convict a
    /// replica, even if fewer sidecars are local.
    pub fn convicted(&self) -> BTreeSet<u32> {
        let faults = self.tolerated;
        Self { faults, ..*self }.named(|report| {
            let proofs = report.observations.iter();
            let proofs = proofs.filter(|observation| observation.kind == "equivocation");
            proofs
                .filter_map(|observation| observation.replica)
                .collect()
        })
    }

    /// The replicas whose apps were outvoted within the last checkpoint interval. Earlier
    /// divergences do not count.
    ///
    /// In behavior versions where an outvoted app keeps voting, a report counts only while it also
    /// has a `wrong-answer` observation for that replica. A sidecar withdraws the observation if
    /// nondeterminism of the app explains the response.
    pub fn diverged(&self) -> BTreeSet<u32> {
        self.named(|report| {
            let is_charged = |replica: &u32| {
                let mut seen = report.observations.iter();
                seen.any(|it| it.kind == "wrong-answer" && it.replica == Some(*replica))
            };
            let is_stopped = !Feature::QuorumResponses.is_in(report.behavior);
            let outvoted = self.lately_outvoted(report);
            outvoted.filter(|it| is_stopped || is_charged(it)).collect()
        })
    }

    /// Whether a replica was outvoted within the last checkpoint interval, whoever is at fault.
    pub(crate) fn has_outvoted(&self) -> bool {
        let outvoted = self.named(|report| self.lately_outvoted(report).collect());
        !outvoted.is_empty()
    }

    fn lately_outvoted(&self, report: &Report) -> impl Iterator<Item = u32> {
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
        let mut found = self.members().map(|it| it.divergences.iter().rfind(is_it));
        found.find_map(|it| Some(it?.request.as_str()))
    }

    /// The sequence and index of each request for which f+1 sidecars report a divergence with this
    /// value of `settled`.
    fn differing(&self, settled: bool) -> BTreeSet<(u64, u32)> {
        self.named(|report| {
            let found = report.divergences.iter().filter(|it| it.settled == settled);
            found.map(place).collect()
        })
    }

    /// The claim that most replicas make about themselves, with those replicas, if f+1 make it.
    pub(crate) fn claimed<C: Ord>(
        &self,
        claim: impl Fn(&'a Report) -> Option<C>,
    ) -> Option<(C, Vec<u32>)> {
        let mut claims: BTreeMap<C, Vec<u32>> = BTreeMap::new();
        for report in self.members() {
            if let Some(claim) = claim(report) {
                claims.entry(claim).or_default().push(report.replica);
            }
        }
        let most = claims.into_iter().max_by_key(|(_, by)| by.len());
        most.filter(|(_, by)| count(by.iter()) > self.faults)
    }

    /// The replica's own report, which no other replica has confirmed.
    pub fn own(&self, ordinal: u32) -> Option<&'a Report> {
        self.reports.get(&ordinal)
    }

    /// The reports of members, without any that claims to come from another replica than the one
    /// asked.
    fn members(&self) -> impl Iterator<Item = &'a Report> + use<'a> {
        let own = self
            .reports
            .iter()
            .filter(|(ordinal, report)| **ordinal == report.replica);
        own.map(|(_, report)| report)
            .filter(|report| report.enrolment.is_none() && !report.is_guest())
    }

    fn others_report(&self, ordinal: u32, says: impl Fn(&Report, &PeerReport) -> bool) -> bool {
        let others = self.members().filter(|report| report.replica != ordinal);
        let others: Vec<&Report> = others.collect();
        let saying = others.iter().filter(|report| {
            let mut peers = report.peers.iter();
            peers.any(|peer| peer.replica == ordinal && says(report, peer))
        });
        if self.partial {
            // Without another local replica, the pod's readiness has to show whether it lags.
            let needed = (self.faults + 1).min(count(others.iter()));
            return count(saying) >= needed && self.participates(ordinal);
        }
        // A single provider has no peer to confirm its report, so its own report suffices.
        let is_alone = self.faults == 0 && others.is_empty();
        count(saying) > self.faults || is_alone && self.members().next().is_some()
    }

    fn named<T: Ord>(&self, names: impl Fn(&Report) -> BTreeSet<T>) -> BTreeSet<T> {
        let mut counts: BTreeMap<T, u32> = BTreeMap::new();
        for name in self.members().flat_map(names) {
            *counts.entry(name).or_default() += 1;
        }
        let enough = counts.into_iter().filter(|(_, count)| *count > self.faults);
        enough.map(|(name, _)| name).collect()
    }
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
    use super::*;
    use crate::observe::sidecar_status::Observation;

    fn report(replica: u32, view: u64, executed: u64) -> Report {
        let peer = |replica| PeerReport {
            replica,
            connected: true,
            executed_sequence: 100,
        };
        Report {
            replica,
            behavior: byzantine_behavior::LATEST,
            view,
            primary: u32::try_from(view % 4).unwrap(),
            executed_sequence: executed,
            peers: (0..4).filter(|other| *other != replica).map(peer).collect(),
            ..Report::default()
        }
    }

    fn reports() -> BTreeMap<u32, Report> {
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
        liar.observations = vec![Observation {
            kind: "equivocation".to_owned(),
            replica: Some(0),
        }];
        let facts = Facts::new(&reports, 1, 128);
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
        assert!(Facts::new(&reports, 1, 128).diverged().is_empty());
        for other in 0..2 {
            reports.get_mut(&other).unwrap().observations = vec![Observation {
                kind: "wrong-answer".to_owned(),
                replica: Some(3),
            }];
        }
        assert_eq!(Facts::new(&reports, 1, 128).diverged(), BTreeSet::from([3]));
        for report in reports.values_mut() {
            report.executed_sequence += 200;
        }
        assert!(Facts::new(&reports, 1, 128).diverged().is_empty());
    }

    #[test]
    fn what_f_plus_one_say_was_settled_is_settled() {
        let mut reports = reports();
        let mut say = |replica: u32, settled: bool| {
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
        assert_eq!(Facts::new(&reports, 1, 128).unsettled(), Some("GET /x"));
        reports.get_mut(&1).unwrap().divergences = reports[&0].divergences.clone();
        assert_eq!(Facts::new(&reports, 1, 128).unsettled(), None);
    }

    #[test]
    fn a_replica_far_behind_or_cut_off_is_not_caught_up() {
        let mut reports = reports();
        for report in reports.values_mut() {
            report.executed_sequence = 300;
        }
        let facts = Facts::new(&reports, 1, 128);
        assert!(facts.participates(0) && !facts.is_caught_up(0));
        reports.retain(|replica, _| *replica < 2);
        let facts = Facts::new(&reports, 1, 200);
        assert!(facts.is_caught_up(3) && !facts.is_caught_up(0));
    }

    #[test]
    fn a_report_under_anothers_name_does_not_count() {
        let mut reports = reports();
        reports.retain(|replica, _| *replica < 2);
        reports.insert(2, report(0, 7, 100));
        reports.insert(3, report(0, 7, 100));
        assert_eq!(Facts::new(&reports, 1, 128).view(), Some((5, 1)));
    }
}
