//! The judge of what replicas report. `byz` and the operator believe nothing about a service, or
//! about another replica, unless this says so.
//!
//! Up to f members may report anything, so a statement counts once f+1 members make it. An
//! administrator who can ask only f or fewer members, as on a plain host or in a consortium, runs
//! those replicas, and believes what all of them say. Silence never lowers the bar.
//!
//! A replica's statement about itself, such as a full disk, needs no witness: a faulty replica could
//! as well have that fault. [`Reports::present`] gives those statements.

use std::collections::{BTreeMap, BTreeSet};

use crate::{Remedy, Status, VoidStatus};

/// n and f.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct GroupSize {
    faults: usize,
    members: usize,
}

impl GroupSize {
    /// `None` unless there can be such a membership.
    pub const fn new(members: usize, faults: usize) -> Option<Self> {
        if members == 0 || members > u8::MAX as usize || faults > (members - 1) / 3 {
            return None;
        }
        Some(Self { faults, members })
    }

    /// n.
    pub const fn members(self) -> usize {
        self.members
    }

    /// f.
    pub const fn faults(self) -> usize {
        self.faults
    }

    /// q.
    pub const fn quorum(self) -> usize {
        (self.members + self.faults + 1).div_ceil(2)
    }

    /// How many members a quorum can do without.
    pub const fn spare(self) -> usize {
        self.members - self.quorum()
    }

    /// The size that most of the `asked` replicas claim, unless all those could be faulty. Otherwise
    /// the asked replicas are taken for the whole service.
    fn claimed(claims: impl Iterator<Item = Self>, asked: usize) -> Self {
        let members = asked.max(1);
        let faults = (members - 1) / 3;
        let claims: Vec<Self> = claims.collect();
        let support = |claim: &Self| claims.iter().filter(|other| *other == claim).count();
        // One report cannot deny that other addresses are members.
        let needed = |claim: &Self| 1 + faults.max((claim.members < asked).into());
        // Claims differ only if a replica is faulty, so a size without faults loses a tie.
        let rank = |claim: &&Self| (support(claim), claim.faults > 0, std::cmp::Reverse(**claim));
        let believed = claims.iter().filter(|it| support(it) >= needed(it));
        (believed.max_by_key(rank).copied()).unwrap_or(Self { faults, members })
    }
}

/// A page of the admin port in which a replica reports on the service.
pub trait Document {
    /// The number that its author claims, if it names one.
    fn author(&self) -> Option<usize>;
    /// The size that it claims for the service.
    fn size(&self) -> Option<GroupSize>;
    /// Whether its author claims to have enrolled, and to be no guest.
    fn is_of_member(&self) -> bool;
}

impl Document for Status {
    fn author(&self) -> Option<usize> {
        Some(self.replica.into())
    }

    fn size(&self) -> Option<GroupSize> {
        GroupSize::new(self.members, self.fault_tolerance)
    }

    fn is_of_member(&self) -> bool {
        self.enrolment.is_none() && self.is_member()
    }
}

impl Document for VoidStatus {
    fn author(&self) -> Option<usize> {
        None
    }

    /// It names only q, so this takes the largest f that has that quorum.
    fn size(&self) -> Option<GroupSize> {
        let others = self.members.checked_sub(1)?;
        let overlap = self.quorum.checked_mul(2)?.checked_sub(self.members)?;
        GroupSize::new(self.members, overlap.checked_sub(1)?.min(others / 3))
    }

    fn is_of_member(&self) -> bool {
        true
    }
}

impl<D: Document> Document for &D {
    fn author(&self) -> Option<usize> {
        D::author(self)
    }

    fn size(&self) -> Option<GroupSize> {
        D::size(self)
    }

    fn is_of_member(&self) -> bool {
        D::is_of_member(self)
    }
}

/// What the replicas of one service have responded at one time.
#[derive(Debug, Clone)]
pub struct Reports<D = Status> {
    answers: Vec<(usize, Option<D>)>,
    size: GroupSize,
    /// How many members could be asked.
    pub(crate) reachable: usize,
}

impl<D: Document> Reports<D> {
    /// Takes the number of each replica that was asked, with its response. `size` is that of the
    /// membership, if one is at hand. A report in another replica's name counts as none.
    pub fn new(
        size: Option<GroupSize>,
        answers: impl IntoIterator<Item = (usize, Option<D>)>,
    ) -> Self {
        let mut answers = Vec::from_iter(answers);
        for (number, answer) in &mut answers {
            answer.take_if(|report| report.author().is_some_and(|author| author != *number));
        }
        let size = size.unwrap_or_else(|| {
            let reports = answers.iter().filter_map(|(_, answer)| answer.as_ref());
            GroupSize::claimed(reports.filter_map(D::size), answers.len())
        });
        let asked = answers.iter().filter(|(number, _)| *number < size.members);
        Self {
            reachable: asked.count(),
            answers,
            size,
        }
    }

    /// Takes the responses of addresses whose replicas are unknown. Each address counts once,
    /// whatever number its report claims.
    pub fn of_addresses(answers: Vec<Option<D>>) -> Self {
        let size = GroupSize::claimed(answers.iter().flatten().filter_map(D::size), answers.len());
        let numbered = |(place, answer): (usize, Option<D>)| {
            (answer.as_ref().and_then(D::author).unwrap_or(place), answer)
        };
        Self {
            reachable: answers.len(),
            answers: answers.into_iter().enumerate().map(numbered).collect(),
            size,
        }
    }

    /// n and f.
    pub const fn size(&self) -> GroupSize {
        self.size
    }

    /// How many members must say something before it is believed.
    pub fn witnesses(&self) -> usize {
        self.reachable.clamp(1, self.size.faults + 1)
    }

    /// Says that only so many members could be asked, because the others are in other clusters.
    #[must_use]
    pub fn reaching(self, reachable: usize) -> Self {
        Self { reachable, ..self }
    }

    /// Each replica that was asked, with its report if it gave one.
    pub fn asked(&self) -> impl ExactSizeIterator<Item = (usize, Option<&D>)> + Clone {
        let answers = self.answers.iter();
        answers.map(|(number, answer)| (*number, answer.as_ref()))
    }

    /// Every report, also those of guests. Each speaks only for its own replica.
    pub fn present(&self) -> impl Iterator<Item = &D> + Clone {
        self.asked().filter_map(|(_, answer)| answer)
    }

    /// The reports of members.
    pub fn members(&self) -> impl Iterator<Item = &D> + Clone {
        self.numbered_members().map(|(_, report)| report)
    }

    /// How many members say so.
    pub fn count(&self, says: impl Fn(&D) -> bool) -> usize {
        self.members().filter(|report| says(report)).count()
    }

    /// Whether enough members say so.
    pub fn is_said(&self, says: impl Fn(&D) -> bool) -> bool {
        self.count(says) >= self.witnesses()
    }

    /// Everything that a member names, with the members that name it.
    pub fn tally<'a, T: Ord, I: IntoIterator<Item = T>>(
        &'a self,
        names: impl Fn(&'a D) -> I,
    ) -> BTreeMap<T, Vec<usize>> {
        let mut tally = BTreeMap::<T, Vec<usize>>::new();
        for (number, report) in self.numbered_members() {
            for name in BTreeSet::from_iter(names(report)) {
                tally.entry(name).or_default().push(number);
            }
        }
        tally
    }

    /// What enough members name.
    pub fn named<'a, T: Ord, I: IntoIterator<Item = T>>(
        &'a self,
        names: impl Fn(&'a D) -> I,
    ) -> BTreeSet<T> {
        let tally = self.tally(names).into_iter();
        let believed = tally.filter(|(_, by)| by.len() >= self.witnesses());
        believed.map(|(name, _)| name).collect()
    }

    /// The claim that most members make, with those members, if they are enough.
    pub fn claimed<'a, T: Ord>(
        &'a self,
        claim: impl Fn(&'a D) -> Option<T>,
    ) -> Option<(T, Vec<usize>)> {
        let most = self.tally(claim).into_iter().max_by_key(|(_, by)| by.len());
        most.filter(|(_, by)| by.len() >= self.witnesses())
    }

    /// The highest value that enough members have reached, so that a correct one has.
    pub fn reached<'a, T: Ord>(&'a self, value: impl Fn(&'a D) -> Option<T>) -> Option<T> {
        let mut values: Vec<T> = self.members().filter_map(value).collect();
        values.sort_unstable();
        values.into_iter().nth_back(self.witnesses() - 1)
    }

    fn numbered_members(&self) -> impl Iterator<Item = (usize, &D)> + Clone {
        self.asked().filter_map(|(number, answer)| {
            let is_member = |report: &&D| number < self.size.members && report.is_of_member();
            Some((number, answer.filter(is_member)?))
        })
    }
}

/// No replica was asked.
impl<D: Document> Default for Reports<D> {
    fn default() -> Self {
        Self::new(None, [])
    }
}

impl Reports {
    /// The remedy that most of the replicas whose replay differs report, and how many do. Before
    /// acting for the whole service, compare that number with [`Self::witnesses`].
    pub fn remedy(&self) -> Option<(Remedy, usize)> {
        Remedy::most_reported(&Vec::from_iter(self.present().filter_map(Status::remedy)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(replica: u8, members: usize, view: u64) -> Status {
        Status {
            replica,
            members,
            fault_tolerance: (members - 1) / 3,
            view,
            ..Status::default()
        }
    }

    #[test]
    fn silence_does_not_lower_the_bar_but_asking_one_replica_does() {
        let only = || Some(report(0, 4, 7));
        let view = |reports: Reports| reports.reached(|report| Some(report.view));
        assert_eq!(view(Reports::of_addresses(vec![only()])), Some(7));
        let all = vec![only(), None, None, None];
        assert_eq!(view(Reports::of_addresses(all)), None);
    }

    #[test]
    fn a_claimed_size_counts_only_without_a_membership_and_from_enough_replicas() {
        let answers = |sizes: [usize; 4]| {
            let answer = |(number, members): (u8, usize)| {
                let answer = (members > 0).then(|| report(number, members, 0));
                (usize::from(number), answer)
            };
            (0..).zip(sizes).map(answer)
        };
        let members = |size, sizes| Reports::new(size, answers(sizes)).size().members();
        assert_eq!(members(None, [7, 7, 1, 0]), 7);
        assert_eq!(members(None, [1, 0, 0, 0]), 4);
        assert_eq!(members(GroupSize::new(4, 1), [7, 7, 7, 7]), 4);
    }

    #[test]
    fn guests_and_reports_in_another_name_are_no_witnesses() {
        let mut guest = report(2, 4, 7);
        guest.configuration.get_or_insert_default().member = false;
        let all = [report(0, 4, 7), report(0, 4, 7), guest, report(3, 4, 5)];
        let beyond = [report(4, 4, 7)];
        let answers = all.into_iter().chain(beyond).map(Some).enumerate();
        let reports = Reports::new(GroupSize::new(4, 1), answers);
        assert_eq!(reports.count(|report| report.view == 7), 1);
        assert!(reports.named(|report| [report.view; 2]).is_empty());
    }

    #[test]
    fn the_list_of_void_requests_implies_its_quorum_and_no_smaller_f() {
        for members in 1..=32 {
            for size in (0..members).filter_map(|faults| GroupSize::new(members, faults)) {
                let voids = VoidStatus {
                    members,
                    quorum: size.quorum(),
                    ..VoidStatus::default()
                };
                let implied = voids.size().unwrap();
                assert_eq!(implied.quorum(), size.quorum());
                assert!(implied.faults() >= size.faults());
            }
        }
    }
}
