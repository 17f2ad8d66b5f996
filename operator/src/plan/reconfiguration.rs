//! Chooses the successor: the configuration that the members should approve next.
//!
//! The spec is compared with the current configuration, and one difference at a time becomes a
//! successor. Nothing is kept in memory between reconciles, so a restarted operator continues where
//! the last one stopped.

use byzantine_behavior::Feature;
use byzantine_proof::{
    Change, Configuration, HttpSettings, Member, Membership, ReplicaId, Schedules, Seat,
    SuccessionError,
};
use byzantine_resource::{Http, Schedule};

use super::legacy;
use crate::enrolment::Candidate;
use crate::observe::sizes::Sizes;
use crate::render;
use crate::situation::{Blocker, Intent, Situation, Succession};

impl Succession {
    /// Chooses the next reconfiguration. A blocked change does not hold up the less urgent ones.
    pub(crate) fn new(situation: &Situation<'_>) -> Self {
        let status = situation.observed.status();
        let written = status.successor().map(|it| it.text.as_str());
        let attempt = |intent| (intent, successor(situation, intent, written));
        let attempts: Vec<_> = intents(situation).into_iter().map(attempt).collect();
        let mut succession = Self::default();
        for attempt in &attempts {
            match attempt {
                (Intent::Rotate(_), Err(Blocker::Keys(missing))) => {
                    succession.awaited_next_keys.extend(missing);
                }
                (_, Err(Blocker::Keys(missing))) => succession.awaited_keys.extend(missing),
                _ => {}
            }
        }
        // Prefer the successor that is already in the status, because members may have prepared it.
        succession.next = attempts.into_iter().min_by_key(|(_, next)| match next {
            Ok(next) if written == Some(&next.to_text()) => 0,
            Ok(_) => 1,
            Err(_) => 2,
        });
        succession
    }
}

/// The differences between the spec and the current configuration, the most urgent first.
fn intents(situation: &Situation<'_>) -> Vec<Intent> {
    if situation.pinned.membership.is_none() {
        return Vec::new();
    }
    let spec = &situation.observed.service.spec;
    let (sizes, wanted) = (situation.sizes, Sizes::wanted(spec));
    let staying = 0..sizes.replicas.min(wanted.replicas);
    let replaced = staying.filter(|ordinal| situation.is_abandoned(*ordinal));
    let mut intents: Vec<Intent> = replaced.map(Intent::Replace).collect();
    if sizes != wanted {
        intents.push(Intent::Resize(sizes.step_towards(wanted)));
    }
    if spec.key_generation > situation.key_generation() {
        intents.push(Intent::Rotate(spec.key_generation));
    }
    if situation.has_served() && http_differs(situation) {
        intents.push(Intent::Http);
    }
    if situation.has_served() && schedules_differ(situation) {
        intents.push(Intent::Schedules);
    }
    if situation.has_served() && situation.outcalls_are_due() {
        intents.push(Intent::Outcalls);
    }
    intents
}

/// The schedules of the spec; `None` if it is invalid, so that a mistake removes none.
fn schedules(situation: &Situation<'_>) -> Option<Schedules> {
    Schedule::agreed(&situation.observed.service.spec.schedules).ok()
}

fn schedules_differ(situation: &Situation<'_>) -> bool {
    let both = schedules(situation).zip(situation.pinned.configuration.as_ref());
    both.is_some_and(|(wanted, current)| wanted != *current.schedules())
}

fn http_differs(situation: &Situation<'_>) -> bool {
    let http = &situation.observed.service.spec.http;
    if let Some(current) = &situation.pinned.configuration {
        return http_settings(http, current.http()) != *current.http();
    }
    situation.desired.held_back.http
}

/// The settings that the spec asks of a service that has `current`. The sidecars raise the behavior
/// version by themselves.
fn http_settings(http: &Http, current: &HttpSettings) -> HttpSettings {
    let behavior = current.behavior;
    let http = if Feature::WideLimits.is_in(behavior) {
        http.clone()
    } else {
        legacy::http_of_version_1(http, current)
    };
    let retention = http.key_retention.duration().unwrap_or_default();
    let settings = HttpSettings {
        behavior,
        max_body_bytes: http.max_body_bytes,
        key_retention_ms: u64::try_from(retention.as_millis()).unwrap_or(u64::MAX),
        drop_request_headers: http.drop_request_headers,
        drop_response_headers: http.drop_response_headers,
        hosts: http.hosts,
        client_signatures: http.client_signatures,
    };
    settings.normalized()
}

fn successor(
    situation: &Situation<'_>,
    intent: Intent,
    written: Option<&str>,
) -> Result<Configuration, Blocker> {
    let current = reconfigurable(situation)?;
    let spec = &situation.observed.service.spec;
    let draft = Draft::new(situation, current);
    let change = match intent {
        Intent::Replace(ordinal) => draft.replace(ordinal),
        Intent::Resize(sizes) => draft.resize(sizes),
        Intent::Rotate(_) => draft.rotate(),
        Intent::Http => Ok(Change::Http(http_settings(&spec.http, current.http()))),
        Intent::Schedules => schedules(situation)
            .map(Change::Schedules)
            .ok_or(Blocker::Invalid(SuccessionError::Unchanged)),
        Intent::Outcalls => Ok(Change::Outcalls(situation.next_outcalls().map(Box::new))),
    };
    let next = change.and_then(|change| current.successor(change).map_err(Blocker::Invalid));
    match next {
        Ok(next) if written == Some(&next.to_text()) => Ok(next),
        _ if spec.paused => Err(Blocker::Paused),
        next => next,
    }
}

/// The current configuration, if the members can be given a successor of it.
pub(super) fn reconfigurable<'a>(
    situation: &'a Situation<'_>,
) -> Result<&'a Configuration, Blocker> {
    match &situation.pinned.configuration {
        None => Err(Blocker::Unknown),
        Some(current) if current.switch().is_some() || situation.is_switching() => {
            Err(Blocker::Switching)
        }
        Some(current) => Ok(current),
    }
}

/// The next epoch's members while they are being put together.
struct Draft<'a> {
    situation: &'a Situation<'a>,
    current: &'a Membership,
    sizes: Sizes,
    members: Vec<Member>,
    seats: Vec<Seat>,
}

impl<'a> Draft<'a> {
    fn new(situation: &'a Situation<'a>, current: &'a Configuration) -> Self {
        Self {
            situation,
            current: current.membership(),
            sizes: situation.sizes,
            members: current.membership().members().to_vec(),
            seats: current.seats().to_vec(),
        }
    }

    fn replace(mut self, ordinal: u32) -> Result<Change, Blocker> {
        // Do not admit keys before the replica has moved to its new claims. Keys that it enrolled
        // on a volume that is now gone would hold up every other change.
        let own = self.situation.incarnations().get(ordinal);
        if own.is_some_and(|it| it.waits) {
            return Err(Blocker::Keys(vec![ordinal]));
        }
        for member in self.enrolled(Candidate::Joining, ordinal..ordinal + 1)? {
            let place = usize::from(member.id.0);
            self.seats[place].incarnation = self.incarnation(member.id);
            self.members[place] = member;
        }
        self.finish()
    }

    fn resize(mut self, sizes: Sizes) -> Result<Change, Blocker> {
        let joining = self.sizes.replicas..sizes.replicas;
        if !joining.is_empty() && !self.situation.leaving.is_empty() {
            return Err(Blocker::Leaving);
        }
        for member in self.enrolled(Candidate::Joining, joining)? {
            let address = render::peer_address(self.situation.subject(), member.id.0.into());
            // Each cluster has its own route to a replica, so no address is agreed.
            let is_agreed = !self.situation.observed.service.spec.is_distributed();
            self.seats.push(Seat {
                incarnation: self.incarnation(member.id),
                address: is_agreed.then_some(address),
            });
            self.members.push(member);
        }
        let replicas = usize::try_from(sizes.replicas).unwrap_or(usize::MAX);
        self.members.truncate(replicas);
        self.seats.truncate(replicas);
        self.sizes = sizes;
        self.finish()
    }

    fn rotate(mut self) -> Result<Change, Blocker> {
        self.members = self.enrolled(Candidate::Next, 0..self.sizes.replicas)?;
        self.finish()
    }

    fn incarnation(&self, id: ReplicaId) -> u64 {
        let spec = &self.situation.observed.service.spec;
        spec.incarnation_of(id.0.into())
    }

    /// The keys that these replicas have enrolled for the next epoch.
    fn enrolled(
        &self,
        candidate: Candidate,
        ordinals: std::ops::Range<u32>,
    ) -> Result<Vec<Member>, Blocker> {
        let (mut members, mut missing) = (Vec::new(), Vec::new());
        let pins = &self.situation.pinned.pins;
        for ordinal in ordinals {
            let id = ReplicaId(u8::try_from(ordinal).unwrap_or(u8::MAX));
            let keys = if self.situation.is_remote(ordinal) {
                self.situation.offered_keys(ordinal)
            } else {
                pins.candidate(candidate, id, self.current.epoch(), self.incarnation(id))
            };
            match keys {
                Some(member) => members.push(member),
                None => missing.push(ordinal),
            }
        }
        if missing.is_empty() {
            Ok(members)
        } else {
            Err(Blocker::Keys(missing))
        }
    }

    fn finish(self) -> Result<Change, Blocker> {
        let small = |number: u32| u8::try_from(number).unwrap_or(u8::MAX);
        let (service, epoch) = (self.current.service().clone(), self.current.epoch() + 1);
        let (faults, quorum) = (small(self.sizes.faults), small(self.sizes.reply_quorum));
        match Membership::new(service, epoch, faults, quorum, self.members) {
            Ok(membership) => Ok(Change::Members(membership, self.seats)),
            Err(error) => Err(Blocker::Invalid(error.into())),
        }
    }
}
