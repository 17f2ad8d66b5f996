//! Exactly once: each request of the log came to what rule 11 says, by a table of this checker's
//! own. And whatever that table says: a change with an end runs once, and nothing after its 408.
//! It verifies no signature: a signed request is genuine if a client sent exactly that.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use byzantine_consensus::limits::{BATCH_BLOB_BYTES, BATCH_BYTES, KEY_GRACE};
use byzantine_consensus::{
    Digest, KnownRequest, Request, RequestId, Settled, SettledAnswer, UnixMillis,
};
use byzantine_proof::{Chain, LeafKind, Schedules};

use super::Violation;
use super::ticks::Ticks;
use crate::client::Call;
use crate::executor::LATE;
use crate::signers::looks_signed;

/// Judges the whole log once more, each sequence with the retention of its configuration.
pub fn judged_rightly(
    log: &[Rc<Settled>],
    chain: &Chain,
    calls: &[Call],
) -> Result<(Signed, Ticks), Violation> {
    let signed = calls.iter().filter(|call| looks_signed(&call.request));
    let mut table = Table {
        signed_keys: signed.map(|call| (call.id, call.key)).collect(),
        ..Table::default()
    };
    for settled in log {
        let configuration = chain.at(settled.sequence.0);
        table.retention = Duration::from_millis(configuration.http().key_retention_ms);
        table.follow(settled, configuration.schedules())?;
    }
    Ok((table.signed, table.ticks))
}

/// How many requests with a signature were ordered.
#[derive(Debug, Default)]
pub struct Signed {
    pub genuine: usize,
    pub forged: usize,
}

/// What a leaf is, and until when it is remembered.
type Judged = (LeafKind, UnixMillis);

#[derive(Default)]
struct Table {
    retention: Duration,
    /// Until when each key and each request is remembered.
    keys: BTreeMap<Digest, UnixMillis>,
    ids: BTreeMap<RequestId, UnixMillis>,
    /// Requests that must never run from now on.
    barred: BTreeSet<RequestId>,
    /// The key hash of each request that a client signed.
    signed_keys: BTreeMap<RequestId, Digest>,
    signed: Signed,
    ticks: Ticks,
}

impl Table {
    fn follow(&mut self, settled: &Settled, schedules: &Schedules) -> Result<(), Violation> {
        let (sequence, mut answers) = (settled.sequence, settled.answers.iter().peekable());
        let requests: Vec<_> = settled
            .requests
            .iter()
            .filter_map(KnownRequest::parse)
            .collect();
        Violation::unless(fit_a_batch(&requests), "bounds", || {
            format!("the batch of sequence {sequence} is too long")
        })?;
        for mut request in requests {
            let forged = self.attribute(&mut request);
            let found = answers
                .next_if(|it| it.request_id == request.identity)
                .map(judged);
            let due = match Request::decode(&request.bytes).filter(Ticks::is_marked) {
                Some(tick) => {
                    let until = self.ticks.judge(&tick, schedules, settled.time);
                    until.map(|until| (LeafKind::App, until))
                }
                None => self.judge(&request, settled.time).filter(|_| !forged),
            };
            found.map_or(Ok(()), |found| self.remember(&request, found))?;
            Violation::unless(found == due, "judgement", || {
                format!(
                    "sequence {sequence}, {:?}: {found:?} where {due:?} is due",
                    request.id
                )
            })?;
        }
        Violation::unless(answers.next().is_none(), "validity", || {
            format!("sequence {sequence} has an answer without a request")
        })
    }

    /// Gives a signed request its client's key hash, and the rules of a write. Tells whether it is
    /// forged.
    fn attribute(&mut self, request: &mut KnownRequest) -> bool {
        if let Some(key) = self.signed_keys.get(&request.identity) {
            (request.key_hash, request.safe) = (*key, false);
            self.signed.genuine += 1;
            return false;
        }
        let forged = Request::decode(&request.bytes).is_some_and(|it| looks_signed(&it));
        self.signed.forged += usize::from(forged);
        forged
    }

    fn judge(&self, request: &KnownRequest, time: UnixMillis) -> Option<Judged> {
        let (soon, latest) = (
            time.after(KEY_GRACE),
            time.after(self.retention + KEY_GRACE),
        );
        let remembered = |until: Option<&UnixMillis>| until.is_some_and(|until| *until >= time);
        match request.end {
            Some(end) if end.after(KEY_GRACE) < time || end > latest => None,
            _ if remembered(self.ids.get(&request.identity)) => None,
            Some(end) if end < time => Some((LeafKind::Late, soon)),
            _ if remembered(self.keys.get(&request.key_hash)) => Some((LeafKind::Reused, soon)),
            _ if request.safe => Some((LeafKind::App, soon)),
            end => Some((
                LeafKind::App,
                end.map_or(latest, |end| end.after(KEY_GRACE)),
            )),
        }
    }

    fn remember(&mut self, request: &KnownRequest, (kind, until): Judged) -> Result<(), Violation> {
        let (id, called) = (request.identity, kind == LeafKind::App);
        Violation::unless(
            !called || !self.barred.contains(&id),
            "exactly-once",
            || format!("{id:?} has an end, and runs after its call or its 408"),
        )?;
        if kind == LeafKind::Late || (called && request.end.is_some() && !request.safe) {
            self.barred.insert(id);
        }
        if called {
            self.keys.insert(request.key_hash, until);
        }
        self.ids.insert(id, until);
        Ok(())
    }
}

fn fit_a_batch(requests: &[KnownRequest]) -> bool {
    let bytes: usize = requests.iter().map(|it| it.bytes.len()).sum();
    let blobs: u64 = requests.iter().filter_map(|it| Some(it.blob?.length)).sum();
    requests.len() == 1 || (bytes <= BATCH_BYTES && blobs <= BATCH_BLOB_BYTES)
}

fn judged(settled: &SettledAnswer) -> Judged {
    let kind = match settled.call {
        Some(_) => LeafKind::App,
        None if settled.answer.content == LATE => LeafKind::Late,
        None => LeafKind::Reused,
    };
    (kind, settled.until)
}
