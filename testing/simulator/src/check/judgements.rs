//! Exactly once: each request of the log came to what rule 11 says, by a table of this checker's
//! own. And whatever that table says: a change with an end runs once, and nothing after its 408.
//! From behavior version 4 on, its key gets no 408 once it has run.
//! It verifies no signature: a signed request is genuine if a client sent exactly that.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use byzantine_consensus::limits::{BATCH_BLOB_BYTES, BATCH_BYTES, KEY_GRACE};
use byzantine_consensus::{
    Digest, KnownRequest, OutcallVote, Request, RequestId, Settled, SettledAnswer, UnixMillis,
};
use byzantine_proof::{Chain, Configuration, LeafKind};

use super::Violation;
use super::outcalls::Positions;
use super::ticks::Ticks;
use crate::client::Call;
use crate::executor::LATE;
use crate::signers::looks_signed;

/// What can become of a request under the expired key of a write that ran.
pub const AROUND_EXPIRY: [&str; 4] = [EXPIRED_KEY_REUSED, COPY, COPY_AFTER_ADOPTION, EARLIER_408];

/// It got a 422, whoever sent it.
pub const EXPIRED_KEY_REUSED: &str = "expired key reused";
const COPY: &str = "late copy refused";
const COPY_AFTER_ADOPTION: &str = "late copy of a call before the adoption";
const EARLIER_408: &str = "408 after a call in an earlier version";

/// The first behavior version in which a key with a call gets no 408.
const TRUE_408: u32 = 4;

/// Judges the whole log once more, each sequence with the settings of its configuration. It also
/// tells what occurred of [`AROUND_EXPIRY`].
pub fn judged_rightly(
    log: &[Rc<Settled>],
    chain: &Chain,
    calls: &[Call],
    outcalls: Positions,
) -> Result<(Signed, Ticks, BTreeSet<&'static str>), Violation> {
    let signed = calls.iter().filter(|call| looks_signed(&call.request));
    let mut table = Table {
        signed_keys: signed.map(|call| (call.id, call.key)).collect(),
        sent: calls.iter().map(|call| call.id).collect(),
        outcalls,
        ..Table::default()
    };
    for settled in log {
        let configuration = chain.at(settled.sequence.0);
        table.retention = Duration::from_millis(configuration.http().key_retention_ms);
        table.behavior = configuration.http().behavior;
        table.follow(settled, configuration)?;
    }
    Ok((table.signed, table.ticks, table.expired))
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
    behavior: u32,
    /// Until when each key and each request is remembered.
    keys: BTreeMap<Digest, UnixMillis>,
    ids: BTreeMap<RequestId, UnixMillis>,
    /// Requests that must never run from now on.
    barred: BTreeSet<RequestId>,
    /// The keys with an end under which a write was called, and the version then. None is forgotten.
    written: BTreeMap<Digest, u32>,
    /// The requests of clients.
    sent: BTreeSet<RequestId>,
    expired: BTreeSet<&'static str>,
    /// The key hash of each request that a client signed.
    signed_keys: BTreeMap<RequestId, Digest>,
    signed: Signed,
    ticks: Ticks,
    outcalls: Positions,
}

impl Table {
    fn follow(&mut self, settled: &Settled, rules: &Configuration) -> Result<(), Violation> {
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
                    let until = self.ticks.judge(&tick, rules.schedules(), settled.time);
                    until.map(|until| (LeafKind::App, until))
                }
                None if rules.outcalls().is_some() && claims_to_be_record(&request) => {
                    let is_due = self.outcalls.recorded.get(&sequence) == Some(&request.id);
                    is_due.then(|| {
                        (
                            LeafKind::App,
                            settled.time.after(self.retention + KEY_GRACE),
                        )
                    })
                }
                None => self.judge(&request, settled.time).filter(|_| !forged),
            };
            if let Some(found) = found {
                self.check_expired(&request, found.0, settled.time)?;
                self.remember(&request, found)?;
            }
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
        let is_used = remembered(self.keys.get(&request.key_hash));
        match request.end {
            Some(end) if end.after(KEY_GRACE) < time || end > latest => None,
            _ if remembered(self.ids.get(&request.identity)) => None,
            _ if is_used && self.behavior >= TRUE_408 => Some((LeafKind::Reused, soon)),
            Some(end) if end < time => Some((LeafKind::Late, soon)),
            _ if is_used => Some((LeafKind::Reused, soon)),
            _ if request.safe => Some((LeafKind::App, soon)),
            end => Some((
                LeafKind::App,
                end.map_or(latest, |end| end.after(KEY_GRACE)),
            )),
        }
    }

    /// No 408 denies a write that ran. A key names its end, so no retention enters into this.
    fn check_expired(
        &mut self,
        request: &KnownRequest,
        kind: LeafKind,
        time: UnixMillis,
    ) -> Result<(), Violation> {
        let Some(called_in) = self.written.get(&request.key_hash).copied() else {
            return Ok(());
        };
        if kind == LeafKind::Late {
            self.expired.insert(EARLIER_408);
            return Violation::unless(self.behavior < TRUE_408, "true-408", || {
                format!("{:?} gets a 408, but a write ran under its key", request.id)
            });
        }
        if kind == LeafKind::Reused && request.end.is_some_and(|end| end < time) {
            let is_copy = !self.sent.contains(&request.identity);
            let is_earlier = is_copy && called_in < TRUE_408;
            self.expired.insert(EXPIRED_KEY_REUSED);
            self.expired.extend(is_copy.then_some(COPY));
            self.expired
                .extend(is_earlier.then_some(COPY_AFTER_ADOPTION));
        }
        Ok(())
    }

    fn remember(&mut self, request: &KnownRequest, (kind, until): Judged) -> Result<(), Violation> {
        let (id, called) = (request.identity, kind == LeafKind::App);
        Violation::unless(
            !called || !self.barred.contains(&id),
            "exactly-once",
            || format!("{id:?} has an end, and runs after its call or its 408"),
        )?;
        let writes = called && request.end.is_some() && !request.safe;
        if kind == LeafKind::Late || writes {
            self.barred.insert(id);
        }
        if writes {
            self.written.insert(request.key_hash, self.behavior);
        }
        if called {
            self.keys.insert(request.key_hash, until);
        }
        self.ids.insert(id, until);
        Ok(())
    }
}

fn claims_to_be_record(request: &KnownRequest) -> bool {
    Request::decode(&request.bytes).is_some_and(|it| OutcallVote::claimed_by(&it).is_some())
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
