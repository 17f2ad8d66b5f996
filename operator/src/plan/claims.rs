//! Creates and enlarges the replicas' volume claims. A lost ledger claim that held pinned keys is
//! reported, and not created again.

use byzantine_resource::Quantity;

use super::record;
use crate::action::Action;
use crate::render::{self, Volume};
use crate::shared::names::RECORD_ANNOTATION;
use crate::shared::object::{Existing, Object};
use crate::situation::claims::{existing, trouble};
use crate::situation::{ClaimTrouble, Claims, Situation};

impl Claims {
    /// Plans the claims of all local replicas.
    pub fn new(situation: &Situation<'_>) -> Self {
        let mut claims = Self::default();
        let record = record::text(situation);
        for ordinal in situation.local() {
            claims.ledger(situation, ordinal, record.as_deref());
            claims.app(situation, ordinal);
        }
        claims
    }

    fn ledger(&mut self, situation: &Situation<'_>, ordinal: u32, record: Option<&str>) {
        let Some(incarnation) = situation.incarnations().get(ordinal) else {
            return;
        };
        let (name, number) = (incarnation.claims.ledger(), incarnation.number);
        self.incarnations.insert(ordinal, number);
        let trouble = match existing(situation, &name) {
            Some(existing) => trouble(situation, existing, ordinal),
            None => incarnation.is_lost.then_some(ClaimTrouble::LedgerLost),
        };
        self.troubles.extend(trouble.map(|it| (ordinal, it)));
        if !incarnation.is_lost {
            let subject = situation.subject();
            let object = render::named_claim(subject, ordinal, Volume::Ledger, number, name);
            let object = record::annotated(object, record);
            self.claim(situation, ordinal, Volume::Ledger, object);
        }
    }

    /// Plans a replica's app claims. A missing one is created again, because the app's data can be
    /// rebuilt from the ledger.
    fn app(&mut self, situation: &Situation<'_>, ordinal: u32) {
        let own = situation.desired.label(ordinal);
        // A switch has its claims made during the trial, which shortens the pause.
        let attempt = situation.observed.status().app.switch;
        let next = attempt.filter(|it| it.includes(it.trial) && it.version != own);
        for version in [own]
            .into_iter()
            .chain(next.as_ref().map(|it| &*it.version))
            .filter(|it| situation.as_version(it).spec.app.state.kind.has_volume())
        {
            let name = situation.claim_names(ordinal).app(version);
            let object = render::named_claim(situation.subject(), ordinal, Volume::App, 1, name);
            let existing = existing(situation, &object.name);
            if existing.is_some_and(|existing| !situation.owns_claim(existing, ordinal)) {
                self.troubles.insert(ordinal, ClaimTrouble::Foreign);
            }
            self.claim(situation, ordinal, Volume::App, object);
        }
    }

    fn claim(
        &mut self,
        situation: &Situation<'_>,
        ordinal: u32,
        volume: Volume,
        mut object: Object,
    ) {
        let existing = situation.observed.object(object.kind, &object.name);
        let Some(existing) = existing else {
            self.actions.push(Action::Apply { object, uid: None });
            return;
        };
        if existing.is_going() || !situation.owns_claim(existing, ordinal) {
            return;
        }
        if keep_what_cannot_change(&mut object, existing) {
            self.larger = capacity(existing).map(|size| (volume, size.to_owned()));
        }
        // The API server may refuse a resize, so a new record is written without one.
        let record = object.body["metadata"]["annotations"][RECORD_ANNOTATION].as_str();
        if record.is_some() && record != existing.annotation(RECORD_ANNOTATION) {
            let size = serde_json::json!(render::size_of(&existing.body));
            object.body["spec"]["resources"]["requests"]["storage"] = size;
        }
        if !object.is_in(&existing.body) {
            let uid = Some(existing.uid().to_owned());
            self.actions.push(Action::Apply { object, uid });
        }
    }
}

/// Keeps the size that `existing` requests if `object` asks for less, because a claim cannot
/// shrink. Returns true if the volume is really larger than the spec asks, so that reverting a
/// resize that never happened is not an error.
fn keep_what_cannot_change(object: &mut Object, existing: &Existing) -> bool {
    let bytes = |size: Option<&str>| size.and_then(|size| Quantity::new(size).bytes());
    let wanted = bytes(render::size_of(&object.body));
    let has = render::size_of(&existing.body);
    if wanted >= bytes(has) {
        return false;
    }
    object.body["spec"]["resources"]["requests"]["storage"] = serde_json::json!(has);
    wanted < bytes(capacity(existing))
}

/// The size that the volume really has.
fn capacity(existing: &Existing) -> Option<&str> {
    existing.body.pointer("/status/capacity/storage")?.as_str()
}
