//! Which configuration may follow which.

use byzantine_behavior::Feature;

use super::{Configuration, Handover, HttpSettings, Seat, Switch};
use crate::digest::Digest;
use crate::error::ProofError;
use crate::membership::{Member, Membership};
use crate::outcalls::Outcalls;
use crate::recovery::Recovery;
use crate::replica_id::ReplicaId;
use crate::schedule::Schedules;

/// The most reconfigurations of one service. Replicas hold all proofs in memory.
pub const MAX_RECONFIGURATIONS: u64 = 10_000;

/// The most cosignatures in a reconfiguration proof: a note has 16 lines, and one is the log's.
const MAX_COSIGNATURES: usize = 15;

/// The one thing that a successor changes.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Change {
    /// The members, their keys, f or k. The membership has the next epoch.
    Members(Membership, Vec<Seat>),
    /// Only where members are reached.
    Addresses(Vec<Seat>),
    /// The HTTP settings.
    Http(HttpSettings),
    /// Pauses the service for a new app version.
    Pause(Switch),
    /// Ends the pause with the new version, and its first snapshot if it got one.
    Resume(Option<Digest>),
    /// Ends the pause with the old version.
    Abort,
    /// Replaces all schedules.
    Schedules(Schedules),
    /// Replaces or removes the settings for outcalls.
    Outcalls(Option<Box<Outcalls>>),
}

/// Why a configuration cannot follow another.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages say it")]
pub enum SuccessionError {
    #[error(transparent)]
    Text(#[from] ProofError),
    #[error(
        "it was not made from configuration {current}, which the service has now; propose the \
         change again"
    )]
    Predecessor { current: u64 },
    #[error("it changes nothing")]
    Unchanged,
    #[error(
        "it changes more than one of the members, the app version, the HTTP settings, the \
         schedules and the outcalls; make one change at a time"
    )]
    Mixed,
    #[error("the service is paused for an app switch; wait until that has ended")]
    Paused,
    #[error("the service is not paused for an app switch")]
    NotPaused,
    #[error("only a switch by snapshot names a snapshot, and it must name one")]
    Snapshot,
    #[error("the new membership must be epoch {expected} of the same service")]
    Epoch { expected: u64 },
    #[error(
        "only {kept} members keep their number and incarnation, and {needed} must; make the \
         change in smaller steps"
    )]
    Overlap { kept: usize, needed: usize },
    #[error("the incarnation of replica {replica} is lower than before")]
    Incarnation { replica: ReplicaId },
    #[error("replica {replica} joins with a key that a member has; generate new keys for it")]
    ReusedKey { replica: ReplicaId },
    #[error(
        "a reconfiguration proof would need {needed} cosignatures, and it holds at most \
         {MAX_COSIGNATURES}; use at most 22 members"
    )]
    TooLarge { needed: usize },
    #[error("a service can be reconfigured at most {MAX_RECONFIGURATIONS} times")]
    TooMany,
    #[error("the behavior version cannot be lowered")]
    Behavior,
    #[error("outcalls need behavior version {needed}; `byz status` shows what delays its adoption")]
    OutcallsUnsupported { needed: u32 },
}

impl Configuration {
    /// The configuration that makes this change.
    ///
    /// # Errors
    /// Why the change is not possible in one step.
    pub fn successor(&self, change: Change) -> Result<Self, SuccessionError> {
        let mut next = self.unchanged_successor();
        // A pause can always end.
        let allowed = self.number < MAX_RECONFIGURATIONS || self.switch.is_some();
        ensure(allowed, SuccessionError::TooMany)?;
        self.check_change(&change)?;
        match change {
            Change::Members(membership, seats) => {
                (next.membership, next.seats) = (membership, seats);
            }
            Change::Addresses(seats) => next.seats = seats,
            Change::Http(settings) => next.http = settings.normalized(),
            Change::Pause(switch) => next.switch = Some(switch),
            Change::Resume(snapshot) => {
                next.snapshot = snapshot;
                next.app = self.switch.iter().map(|it| it.version.as_str()).collect();
            }
            Change::Abort => {}
            Change::Schedules(schedules) => next.schedules = schedules,
            Change::Outcalls(outcalls) => next.outcalls = outcalls.map(|it| *it),
        }
        // The parser knows the grammar of labels, addresses and settings.
        let next = Self::parse(&next.to_text())?;
        self.check_members(&next, self.joining(&next))?;
        self.check_overlap(&next).map(|()| next)
    }

    /// Rule 72: the configuration with which a recovery begins the next epoch. All its keys are new,
    /// and a pause ends with the old version.
    ///
    /// # Errors
    /// Why it cannot follow this one.
    pub fn recovered(
        &self,
        recovery: Recovery,
        membership: Membership,
        seats: Vec<Seat>,
    ) -> Result<Self, SuccessionError> {
        let current = self.number;
        let ends_this = recovery.end.origin == *self.membership.origin();
        ensure(ends_this, SuccessionError::Predecessor { current })?;
        self.check_epoch(&membership)?;
        let next = Self {
            recovery: Some(recovery),
            seats,
            membership,
            ..self.unchanged_successor()
        };
        let next = Self::parse(&next.to_text())?;
        self.check_members(&next, next.membership.members())?;
        Ok(next)
    }

    fn unchanged_successor(&self) -> Self {
        Self {
            number: self.number + 1,
            previous: Some(self.digest()),
            snapshot: None,
            switch: None,
            initial_http: (self.number == 0).then(|| self.http.clone()),
            recovery: None,
            ..self.clone()
        }
    }

    /// Rule 34: what `next` changes, if it may follow this configuration.
    ///
    /// # Errors
    /// Why it may not.
    pub fn change_to(&self, next: &Self) -> Result<Change, SuccessionError> {
        let initial = (self.number == 0).then_some(&self.http);
        if next.number != self.number + 1
            || next.previous != Some(self.digest())
            || next.initial_http.as_ref() != initial
        {
            let current = self.number;
            return Err(SuccessionError::Predecessor { current });
        }
        let change = match &next.switch {
            _ if next.membership != self.membership => {
                Change::Members(next.membership.clone(), next.seats.clone())
            }
            _ if next.seats != self.seats => Change::Addresses(next.seats.clone()),
            _ if next.http != self.http => Change::Http(next.http.clone()),
            _ if next.schedules != self.schedules => Change::Schedules(next.schedules.clone()),
            _ if next.outcalls != self.outcalls => {
                Change::Outcalls(next.outcalls.clone().map(Box::new))
            }
            Some(switch) => Change::Pause(switch.clone()),
            None if next.app != self.app => Change::Resume(next.snapshot),
            None if self.switch.is_some() => Change::Abort,
            None => return Err(SuccessionError::Unchanged),
        };
        let rebuilt = self.successor(change.clone())?;
        ensure(rebuilt == *next, SuccessionError::Mixed).map(|()| change)
    }

    fn check_change(&self, change: &Change) -> Result<(), SuccessionError> {
        use SuccessionError as Error;
        match (change, &self.switch) {
            (Change::Resume(snapshot), Some(switch)) => {
                let by_snapshot = switch.handover == Handover::Snapshot;
                ensure(snapshot.is_some() == by_snapshot, Error::Snapshot)
            }
            (Change::Abort, Some(_)) => Ok(()),
            (Change::Resume(_) | Change::Abort, None) => Err(Error::NotPaused),
            (_, Some(_)) => Err(Error::Paused),
            (Change::Members(membership, _), None) => self.check_epoch(membership),
            (Change::Addresses(seats), None) => {
                let incarnations =
                    |all: &[Seat]| all.iter().map(|it| it.incarnation).collect::<Vec<_>>();
                let expected = self.membership.epoch() + 1;
                let same = incarnations(seats) == incarnations(&self.seats);
                ensure(same, Error::Epoch { expected })?;
                ensure(*seats != self.seats, Error::Unchanged)
            }
            (Change::Http(settings), None) => {
                let adopted =
                    byzantine_behavior::adopted(self.http.behavior, Some(settings.behavior));
                ensure(adopted == settings.behavior, Error::Behavior)?;
                ensure(settings.clone().normalized() != self.http, Error::Unchanged)
            }
            (Change::Schedules(all), None) => ensure(*all != self.schedules, Error::Unchanged),
            (Change::Outcalls(outcalls), None) => {
                ensure(outcalls.as_deref() != self.outcalls(), Error::Unchanged)?;
                let needed = Feature::Outcalls.since();
                let is_supported = self.http.has(Feature::Outcalls);
                ensure(is_supported, Error::OutcallsUnsupported { needed })
            }
            (Change::Pause(switch), None) => ensure(switch.version != self.app, Error::Unchanged),
        }
    }

    fn check_epoch(&self, next: &Membership) -> Result<(), SuccessionError> {
        let expected = self.membership.epoch() + 1;
        let follows = next.service() == self.membership.service() && next.epoch() == expected;
        ensure(follows, SuccessionError::Epoch { expected })
    }

    /// `renewed` are the members of `next` that must have new keys.
    fn check_members<'a>(
        &self,
        next: &Self,
        renewed: impl IntoIterator<Item = &'a Member>,
    ) -> Result<(), SuccessionError> {
        let (old, new) = (&self.membership, &next.membership);
        for members in [old, new] {
            let needed = members.order_quorum().max(members.reply_quorum());
            ensure(
                needed <= MAX_COSIGNATURES,
                SuccessionError::TooLarge { needed },
            )?;
        }
        for (replica, (before, after)) in old.ids().zip(self.seats.iter().zip(&next.seats)) {
            let rises = before.incarnation <= after.incarnation;
            ensure(rises, SuccessionError::Incarnation { replica })?;
        }
        let known = || {
            old.members()
                .iter()
                .flat_map(|it| [it.vote, it.cosigner, it.link])
        };
        for member in renewed {
            let (keys, replica) = ([member.vote, member.cosigner, member.link], member.id);
            let fresh = known().all(|key| !keys.contains(&key));
            ensure(fresh, SuccessionError::ReusedKey { replica })?;
        }
        Ok(())
    }

    /// Of the q members that prepared the change, enough stay that a correct one has the log.
    fn check_overlap(&self, next: &Self) -> Result<(), SuccessionError> {
        let (old, new) = (&self.membership, &next.membership);
        let kept = old.ids().filter(|id| self.keeps(*id, next)).count();
        let needed = old.n() - old.order_quorum() + old.f().min(new.f()) + 1;
        ensure(kept >= needed, SuccessionError::Overlap { kept, needed })
    }
}

fn ensure(holds: bool, otherwise: SuccessionError) -> Result<(), SuccessionError> {
    if holds { Ok(()) } else { Err(otherwise) }
}
