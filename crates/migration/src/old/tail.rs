//! Recovers the sequences that are only in the journals.
//!
//! The old ledger was durable only up to its last stable checkpoint. As in a view change, each
//! later sequence gets the batch that was prepared in the highest view, so that nothing which an
//! app may have executed is lost. Its requests are judged again by the old rules.

use std::collections::BTreeMap;
use std::time::Duration;

use byzantine_base::message::problem::{PROBLEM_MEDIA_TYPE, Problem, ProblemKind};
use byzantine_proof::{Digest, Field, LegacyKind, LegacyLeaf, Membership, ReplicaId};

use super::journal::Journals;
use super::wire::{Admission, Answer, Batch, Entry, Request, seed};
use super::{Call, Exchange, Executed};
use crate::{MigrationError, Result};

/// The most keys that one gateway could have remembered.
const GATEWAY_KEYS: usize = 1 << 18;

/// The longest retention of a key that a gateway made.
const GENERATED_KEY_RETENTION: Duration = Duration::from_mins(10);

/// The most sequences after the ledger; far more than the widest window of the old release.
const MAX_SEQUENCES: u64 = 1 << 20;

/// The replicated state of the old release.
#[derive(Default)]
pub(super) struct State {
    sequence: u64,
    time: u64,
    /// The last sequence of which a key has expired.
    forgotten: u64,
    /// The keys that have not expired, by hash.
    keys: BTreeMap<Digest, Key>,
    /// How many of them each gateway has.
    charged: BTreeMap<ReplicaId, usize>,
}

/// A remembered idempotency key.
pub(super) struct Key {
    pub(super) request_id: Digest,
    pub(super) sequence: u64,
    pub(super) gateway: ReplicaId,
    pub(super) expires: u64,
}

/// What the recovery reads.
pub(super) struct Tail<'a> {
    pub(super) journals: &'a Journals,
    pub(super) membership: &'a Membership,
    pub(super) key_retention: Duration,
}

/// A request that is sent to the app.
struct Admitted {
    /// The place of its leaf, counting refused requests too.
    index: u32,
    id: Digest,
    request: Request,
    key_hash: Digest,
    expires: u64,
}

impl State {
    /// Moves to the end of a ledger entry.
    pub(super) fn follow(&mut self, entry: &Entry, keys: impl Iterator<Item = (Digest, Key)>) {
        (self.sequence, self.time, self.forgotten) = (entry.sequence, entry.time, entry.forgotten);
        keys.for_each(|(hash, key)| self.remember(hash, key));
    }

    fn remember(&mut self, hash: Digest, key: Key) {
        *self.charged.entry(key.gateway).or_default() += 1;
        self.keys.insert(hash, key);
    }

    fn start(&mut self, batch: &Batch) {
        self.sequence += 1;
        self.time = self.time.max(batch.time.unwrap_or(0));
        self.keys.retain(|_, key| {
            let expired = key.expires < self.time;
            if expired {
                self.forgotten = self.forgotten.max(key.sequence);
                *self.charged.entry(key.gateway).or_default() -= 1;
            }
            !expired
        });
    }

    /// Whether a request is a call; `None` if it makes no leaf at all.
    fn judge(&self, key_hash: &Digest, id: Digest, admission: Admission) -> Option<bool> {
        let charged = self.charged.get(&admission.gateway).copied().unwrap_or(0);
        match self.keys.get(key_hash) {
            Some(key) if key.request_id == id => None,
            _ if admission.as_of < self.forgotten => None,
            Some(_) => Some(false),
            None => Some(charged < GATEWAY_KEYS),
        }
    }
}

impl Tail<'_> {
    /// The sequences after `state`.
    pub(super) fn recover(&self, mut state: State) -> Result<Vec<Executed>> {
        let last = self.journals.last_prepared();
        if last.saturating_sub(state.sequence) > MAX_SEQUENCES {
            let (sequence, cause) = (last, "it is far beyond the end of the ledger");
            return Err(MigrationError::Journals { sequence, cause });
        }
        let sequences = state.sequence + 1..=last;
        let next = |sequence| {
            let executed = self.next(&mut state);
            executed.map_err(|cause| MigrationError::Journals { sequence, cause })
        };
        sequences.map(next).collect()
    }

    fn next(&self, state: &mut State) -> std::result::Result<Executed, &'static str> {
        let digest = self.journals.prepared(state.sequence + 1);
        let batch = digest.map_or(Some(Batch::default()), |it| self.journals.batch(&it));
        let batch = batch.ok_or("its batch is missing")?;
        state.start(&batch);
        let (admitted, leaves) = self.admit(state, &batch).ok_or("a request is missing")?;
        let outcomes = self.journals.outcomes(state.sequence);
        if !outcomes.is_empty() && outcomes.iter().all(|it| it.len() != leaves as usize) {
            return Err("the replicas executed other requests than the key retention implies");
        }
        let call = |admitted: Admitted| {
            let digest = digest.expect("a null batch has no requests");
            match self.agreed(outcomes, admitted.index) {
                Some(answer) => self.answered(&admitted, answer, state, digest),
                None => Some(self.unanswered(admitted, state, digest)),
            }
        };
        let calls: Option<Vec<_>> = admitted.into_iter().map(call).collect();
        Ok(Executed {
            sequence: state.sequence,
            time: state.time,
            calls: calls.ok_or("a response does not belong to its request")?,
        })
    }

    /// The calls of a batch, and the number of its response leaves.
    fn admit(&self, state: &mut State, batch: &Batch) -> Option<(Vec<Admitted>, u32)> {
        let (mut admitted, mut leaves) = (Vec::new(), 0);
        for (&id, &admission) in batch.requests.iter().zip(&batch.admissions) {
            let request = Request::decode(self.journals.request(&id)?)?;
            let key_hash = request.key_hash()?;
            let Some(is_call) = state.judge(&key_hash, id, admission) else {
                continue;
            };
            if is_call {
                let expires = state.time.saturating_add(self.retention_of(&request));
                let key = Key {
                    request_id: id,
                    sequence: state.sequence,
                    gateway: admission.gateway,
                    expires,
                };
                state.remember(key_hash, key);
                admitted.push(Admitted {
                    index: leaves,
                    id,
                    request,
                    key_hash,
                    expires,
                });
            }
            leaves += 1;
        }
        Some((admitted, leaves))
    }

    /// In milliseconds.
    fn retention_of(&self, request: &Request) -> u64 {
        let mut retention = self.key_retention;
        if request.generated_key {
            retention = retention.min(GENERATED_KEY_RETENTION);
        }
        u64::try_from(retention.as_millis()).unwrap_or(u64::MAX)
    }

    /// The only response that f+1 apps gave, or all of them if fewer journals were read.
    fn agreed<'a>(&self, outcomes: &'a [Vec<Option<Answer>>], index: u32) -> Option<&'a Answer> {
        let needed = self.membership.weak_quorum().min(self.journals.count());
        let answers = outcomes.iter();
        let answers = answers.filter_map(|it| it.get(index as usize)?.as_ref());
        let support = |answer: &Answer| answers.clone().filter(|it| *it == answer).count();
        let mut supported = answers.clone().filter(|it| support(it) >= needed);
        let first = supported.next()?;
        supported.all(|it| it == first).then_some(first)
    }

    fn answered(
        &self,
        admitted: &Admitted,
        answer: &Answer,
        state: &State,
        batch: Digest,
    ) -> Option<Call> {
        let place = (LegacyKind::App, admitted.index, state.time);
        let leaf = answer.leaf();
        let leaf = leaf.filter(|it| (it.kind, it.index, it.time_ms) == place)?;
        let request = self.journals.request(&admitted.id)?;
        Some(Call {
            exchange: Some(answer.body().exchange(&leaf, request, batch)?),
            leaf,
            request_id: admitted.id,
            expires: admitted.expires,
        })
    }

    /// A call that some apps may have executed. All of them replay it, and its response is a 502.
    fn unanswered(&self, admitted: Admitted, state: &State, batch: Digest) -> Call {
        let detail = "The request was executed, but the service was migrated before its replicas \
                      had agreed on a response.";
        let problem = Problem::new(ProblemKind::NoResponse, detail);
        let mut content = problem.to_json();
        if admitted.request.method == "HEAD" {
            content.clear();
        }
        let fields = [
            ("cache-control", "no-store"),
            ("content-type", PROBLEM_MEDIA_TYPE),
        ];
        let fields = fields.map(|(name, value)| Field {
            name: name.to_owned(),
            value: value.into(),
        });
        Call {
            leaf: LegacyLeaf {
                origin: self.membership.origin().clone(),
                sequence: state.sequence,
                index: admitted.index,
                time_ms: state.time,
                kind: LegacyKind::Verdict,
                key: admitted.key_hash,
                // The translation replaces both digests.
                request: admitted.id,
                fields: admitted.id,
                status: problem.kind.status().as_u16(),
                content_length: content.len() as u64,
                content: Digest::of(&content),
                state: None,
            },
            request_id: admitted.id,
            expires: admitted.expires,
            exchange: Some(Exchange {
                request: admitted.request,
                seed: seed(batch, admitted.index),
                sent: true,
                fields: fields.into(),
                content,
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::super::wire::{Record, Vote};
    use super::*;
    use crate::membership::tests::membership;

    fn request(key: &str, body: &str) -> Bytes {
        let fields = ("POST", "/", 0u32, body, key, false);
        borsh::to_vec(&fields).unwrap().into()
    }

    /// The records of a replica that prepared these requests, admitted as of sequence `as_of`.
    fn prepared((view, sequence): (u64, u64), time: u64, as_of: u64, all: &[Bytes]) -> Vec<Record> {
        let ids: Vec<_> = all.iter().map(|it| Request::id_of(it)).collect();
        let admissions = vec![(0u8, as_of); ids.len()];
        let batch = borsh::to_vec(&(sequence, Some(time), ids, admissions, 0u32)).unwrap();
        let digest = Batch::digest_of(&batch);
        vec![
            Record::Requests(all.to_vec()),
            Record::Batch(batch.into()),
            Record::Prepared(Vote {
                view,
                sequence,
                digest,
            }),
        ]
    }

    /// Sequence, leaf index and body of each call.
    fn calls(records: Vec<Vec<Record>>) -> Result<Vec<String>> {
        let mut journals = Journals::default();
        for journal in records {
            journals.add_records(journal);
        }
        let tail = Tail {
            journals: &journals,
            membership: &membership().0,
            key_retention: Duration::from_secs(1),
        };
        let sequences = tail.recover(State::default())?;
        let calls = sequences.into_iter().flat_map(|it| it.calls);
        let shown = calls.map(|Call { leaf, exchange, .. }| {
            let body = String::from_utf8(exchange.unwrap().request.body.to_vec()).unwrap();
            format!("{}.{} {body}", leaf.sequence, leaf.index)
        });
        Ok(shown.collect())
    }

    #[test]
    fn the_highest_view_wins_and_gaps_are_empty() {
        let journals = vec![
            prepared((0, 1), 10, 0, &[request("a", "view 0")]),
            prepared((2, 1), 10, 0, &[request("b", "view 2")]),
            prepared((1, 1), 10, 0, &[request("c", "view 1")]),
            prepared((2, 3), 10, 0, &[request("d", "after the gap")]),
        ];
        assert_eq!(
            calls(journals).unwrap(),
            ["1.0 view 2", "3.0 after the gap"]
        );
    }

    #[test]
    fn requests_are_judged_as_the_old_release_judged_them() {
        let (first, reused) = (request("a", "first"), request("a", "reused"));
        let journals = vec![
            prepared((0, 1), 10, 0, std::slice::from_ref(&first)),
            // A duplicate makes no leaf, and a reused key makes a leaf without a call.
            prepared((0, 2), 1010, 1, &[first, reused.clone(), request("b", "b")]),
            // The first key has expired, so an admission from before it has lapsed.
            prepared((0, 3), 1011, 0, &[request("c", "lapsed")]),
            prepared((0, 4), 1011, 3, &[reused]),
        ];
        let expected = ["1.0 first", "2.1 b", "4.0 reused"];
        assert_eq!(calls(journals).unwrap(), expected);
    }

    #[test]
    fn journals_that_lack_a_request_or_contradict_the_judgement_are_refused() {
        let journal = || prepared((0, 1), 10, 0, &[request("a", "a")]);
        let error = |records| calls(vec![records]).unwrap_err().to_string();
        assert!(error(journal().split_off(1)).contains("a request is missing"));
        let mut contradicting = journal();
        contradicting.push(Record::Executed(1, vec![None, None]));
        assert!(error(contradicting).contains("key retention"));
    }
}
