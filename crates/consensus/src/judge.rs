//! Judges the requests of a certified log again, with the code that replicas judge them with.
//!
//! A replica that follows a log believes its leaves, since a quorum signed them. An auditor cannot:
//! it looks for the case in which that quorum lied.

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_proof::LeafKind;

use crate::state::State;
use crate::{
    Batch, Blob, Certified, Config, Context, Digest, Entries, Execution, ExecutionItem, Found,
    Frame, Judgement, KnownRequest, LedgerState, Members, Notice, Outcome, Recipients, Record,
    ReplicaId, RequestId, Sequence, Settled, SettledAnswer, Stopped, Time, WholeBatch, World,
    parse_leaf,
};

/// Judges consecutive sequences.
pub struct Judge {
    cx: Context,
    state: State,
}

/// Why a sequence is not what correct replicas would have certified.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum Misjudgement {
    #[error("it lacks a request or a response that it names")]
    Incomplete,
    #[error("its batch holds a request that no replica may accept")]
    InvalidBatch,
    #[error("the log has {certified} for a request that should get {expected}")]
    Leaf {
        index: u32,
        request: Option<RequestId>,
        certified: &'static str,
        expected: &'static str,
    },
    #[error("its batch leaf does not match its batch")]
    BatchLeaf,
    #[error("the earlier requests cannot be looked up")]
    Lookup,
}

/// What the log before the judged sequences remembers of a key and of a request.
pub type Find<'a> = &'a mut dyn FnMut(&Digest, &RequestId) -> Result<Found, Stopped>;

impl Judge {
    /// Goes on from where a log ends, with the members and settings of the next sequence.
    pub fn new(config: Config, members: Members, end: &LedgerState) -> Self {
        let now = Time {
            monotonic: Duration::ZERO,
            unix: end.time,
        };
        Self {
            cx: Context::new(config, members, now),
            state: State::new(end),
        }
    }

    /// Judges under the next configuration from now on.
    pub fn reconfigure(&mut self, config: Config, members: Members) {
        self.cx = Context::new(config, members, self.cx.time);
    }

    /// Judges the next sequence, and returns what a correct replica would have executed.
    ///
    /// # Errors
    /// The first difference from its leaves. The judge must not be used again.
    pub fn judge(&mut self, settled: &Settled, find: Find<'_>) -> Result<Execution, Misjudgement> {
        if !settled.entry().is_whole() {
            return Err(Misjudgement::Incomplete);
        }
        let requests: Option<Vec<_>> = settled.requests.iter().map(KnownRequest::parse).collect();
        let batch = Batch::decode(&settled.batch).filter(|it| it.sequence == settled.sequence);
        let (batch, requests) = batch.zip(requests).ok_or(Misjudgement::InvalidBatch)?;
        let whole = WholeBatch::new(batch.id(), batch, requests);
        let keys = BTreeMap::new();
        let mut lookups = Lookups { find, keys };
        let started = self.state.start(&self.cx, &whole, &mut lookups);
        let execution = started.map_err(|Stopped| Misjudgement::Lookup)?;
        let count = execution.items.len().max(settled.answers.len());
        for (index, place) in (0..).zip(0..count) {
            let item = execution.items.get(place);
            compare(index, item, settled.answers.get(place), &lookups.keys)?;
        }
        let leaf = self.state.batch_leaf(&self.cx, &whole, count);
        let agrees = leaf.to_text().as_bytes() == settled.batch_leaf;
        agrees.then_some(execution).ok_or(Misjudgement::BatchLeaf)
    }
}

fn compare(
    index: u32,
    item: Option<&ExecutionItem>,
    settled: Option<&SettledAnswer>,
    keys: &BTreeMap<RequestId, Digest>,
) -> Result<(), Misjudgement> {
    const NOTHING: &str = "no response";
    let leaf = settled.and_then(|it| parse_leaf(&it.answer.leaf));
    let certified = leaf.as_ref().map_or(NOTHING, |leaf| match leaf.kind {
        LeafKind::Reused => REUSED,
        LeafKind::Late => LATE,
        _ => CALL,
    });
    let expected = item.map_or(NOTHING, |item| match item.judgement {
        Judgement::Call(_) => CALL,
        Judgement::Reused(..) => REUSED,
        Judgement::Late => LATE,
    });
    let (certified, expected) = match item.zip(settled.zip(leaf.as_ref())) {
        Some((item, (settled, _))) if item.request_id != settled.request_id => {
            (certified, "none at this place")
        }
        Some((item, (settled, leaf))) if certified == expected => {
            let place = item.place;
            let fits = keys.get(&item.request_id) == Some(&settled.key_hash)
                && (place.sequence.0, place.index) == (leaf.sequence, leaf.index)
                && (place.time.0, place.until) == (leaf.time_ms, settled.until);
            if fits {
                return Ok(());
            }
            ("a leaf with another key, place or time", expected)
        }
        _ => (certified, expected),
    };
    let request = settled.map(|it| it.request_id);
    Err(Misjudgement::Leaf {
        index,
        request: request.or(item.map(|it| it.request_id)),
        certified,
        expected,
    })
}

const CALL: &str = "a call to the app";
const REUSED: &str = "a 422 (key reused)";
const LATE: &str = "a 408 (key expired)";

/// The surroundings of a judge: a log to look things up in, and no journal, link or app.
struct Lookups<'a> {
    find: Find<'a>,
    /// The key that each request was looked up under, which its leaf must name.
    keys: BTreeMap<RequestId, Digest>,
}

impl World for Lookups<'_> {
    fn find(&mut self, key: &Digest, id: &RequestId) -> Result<Found, Stopped> {
        self.keys.insert(*id, *key);
        (self.find)(key, id)
    }

    fn entries(&mut self, _: ReplicaId, _: Sequence) -> Result<Option<Entries>, Stopped> {
        Err(Stopped)
    }

    fn outcomes(&self, _: Sequence) -> Option<&[Outcome]> {
        None
    }

    fn has(&mut self, _: &Blob, _: ReplicaId) -> bool {
        false
    }

    fn write(&mut self, _: &Record) -> Result<(), Stopped> {
        Err(Stopped)
    }

    fn sync(&mut self) -> Result<(), Stopped> {
        Err(Stopped)
    }

    fn renew(&mut self, _: Vec<Record>) -> Result<(), Stopped> {
        Err(Stopped)
    }

    fn send(&mut self, _: Recipients, _: Frame) -> Result<(), Stopped> {
        Err(Stopped)
    }

    fn run(&mut self, _: Execution) -> Result<(), Stopped> {
        Err(Stopped)
    }

    fn keep(&mut self, _: Certified) -> Result<(), Stopped> {
        Err(Stopped)
    }

    fn tell(&mut self, _: Notice) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A world that was written before one of these methods existed must behave as it did then.
    #[test]
    fn a_world_with_only_the_required_methods_opts_in_to_nothing() {
        let world = Lookups {
            find: &mut |_, _| Err(Stopped),
            keys: BTreeMap::new(),
        };
        let request = crate::Request {
            method: "GET".into(),
            target: "/".into(),
            headers: vec![],
            body: crate::Body::of(bytes::Bytes::new()),
            key: "key".into(),
        };
        assert!(!world.takes_extended_requests());
        assert!(!world.executes_tentatively());
        assert!(!world.has_no_effect(&request));
        assert!(!world.serves_read(&request));
        assert_eq!(world.quiet_time(1), None);
        assert!(!world.is_idle(ReplicaId(1)));
    }
}
