//! Clients: each sends one request at a time, with a key, and tries again at another gateway when
//! no answer comes. An answer counts only with k cosignatures over a tree that holds its leaf.

mod reads;

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use byzantine_consensus::{
    Authority, Blob, Body, Digest, Membership, Request, RequestId, Sequence, Subject, UnixMillis,
};
use byzantine_proof::tree::verify_inclusion;
use byzantine_proof::{LeafKind, Origin, ResponseLeaf};

use crate::app::{ACCOUNTS, Operation};
use crate::fault::Fault;
use crate::ledger::Proven;
use crate::pages::PagePlan;
use crate::plan::Plan;
use crate::random::Random;
use crate::signers;

pub use reads::ReadReply;

/// Lengths of bodies that requests hold, where they have any; and of those that lie apart.
const BODIES: [usize; 6] = [0, 1, 10, 100, 1000, 8000];
const BLOBS: [u64; 2] = [70_000, 600_000];

/// How far ahead the ends of keys are, in milliseconds.
const ENDS: [u64; 6] = [20, 500, 60_000, 60_000, 60_000, 3_600_000];

/// What a gateway tells a client.
#[derive(Debug, Clone)]
pub struct Reply {
    pub client: usize,
    pub id: RequestId,
    /// `None` is a 410.
    pub proven: Option<Proven>,
}

/// One request in the history that checkers look at.
#[derive(Debug, Clone)]
pub struct Call {
    pub client: usize,
    pub operation: Operation,
    pub request: Request,
    pub id: RequestId,
    pub key: Digest,
    /// When it was sent first.
    pub invoked: u64,
    /// The same on a correct wall clock.
    pub clock: UnixMillis,
    /// Whether it asks to be answered without ordering.
    pub unordered: bool,
    pub returned: Option<Returned>,
}

/// An accepted answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Returned {
    pub at: u64,
    pub content: String,
    pub kind: LeafKind,
    /// The leaf's place. That of an unordered read is filled in at the end, from the log.
    pub position: u64,
    /// The sequence and the time of an unordered read.
    pub read_at: Option<(Sequence, UnixMillis)>,
}

/// All clients of a run.
#[derive(Debug)]
pub struct Clients {
    random: Random,
    /// The history, in the order of invocation.
    pub calls: Vec<Call>,
    /// The call that each client waits for.
    waiting: Vec<Option<usize>>,
    /// What each client knows of gateways.
    known: Vec<Gateways>,
    left: usize,
    reuses: bool,
    /// Whether clients ask for unordered reads.
    reads: bool,
    pages: Option<PagePlan>,
    /// Gateways that nobody asks.
    shunned: Vec<usize>,
    /// Whether requests carry fields and bodies.
    payloads: bool,
    /// What clients sign for, if the service verifies signatures.
    origin: Option<Origin>,
    /// How far ahead some keys end, beyond the retention, as only a faulty gateway allows.
    pub farthest_end: Option<Duration>,
}

/// What a client with several addresses remembers: it stays where it was answered, and keeps away
/// from where it was not.
#[derive(Debug, Clone, Default)]
struct Gateways {
    asked: usize,
    good: Option<usize>,
    silent: BTreeSet<usize>,
}

/// Why a reply was not believed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disbelief {
    /// It is no answer to what the client waits for.
    Stale,
    /// It is about another request or key.
    Foreign,
    /// Fewer than k replicas cosigned, or a cosignature is not theirs.
    Cosignatures,
    /// The leaf is not in the tree.
    Inclusion,
}

impl Clients {
    pub fn new(plan: &Plan) -> Self {
        Self {
            random: Random::new(plan.options.seed, "clients"),
            calls: Vec::new(),
            waiting: vec![None; plan.clients],
            known: vec![Gateways::default(); plan.clients],
            left: plan.options.requests,
            reuses: plan.faults.has(Fault::KeyReuse),
            reads: plan.faults.has(Fault::Reads),
            pages: plan.pages.clone(),
            shunned: if plan.options.shun {
                plan.liars.clone()
            } else {
                Vec::new()
            },
            payloads: plan.payloads,
            origin: (plan.faults.has(Fault::Signatures))
                .then(|| plan.membership().origin().clone()),
            farthest_end: None,
        }
    }

    /// How many requests were not answered yet, sent or not.
    pub fn unanswered(&self) -> usize {
        self.left + self.waiting.iter().flatten().count()
    }

    /// One request more than was planned.
    pub const fn want_one_more(&mut self) {
        self.left += 1;
    }

    /// The next call of an idle client; `None` when all were made. Its key may end by one of the
    /// `clocks`: the client's, or a gateway's, which is never behind the agreed time.
    pub fn next(&mut self, client: usize, now: u64, clocks: [UnixMillis; 2]) -> Option<usize> {
        if self.left == 0 || self.waiting[client].is_some() {
            return None;
        }
        self.left -= 1;
        let operation = self.operation();
        let used = self.used_key(client, operation);
        let unordered = self.reads && used.is_none() && matches!(operation, Operation::Balance(_));
        let key = used.unwrap_or_else(|| self.new_key(clocks));
        let request = self.request(operation, key);
        let (request, key) = signers::sent(client, request, self.origin.as_ref());
        self.waiting[client] = Some(self.calls.len());
        self.calls.push(Call {
            client,
            operation,
            id: request.id(),
            key,
            request,
            invoked: now,
            clock: clocks[0],
            unordered,
            returned: None,
        });
        self.waiting[client]
    }

    /// Now and then the client's last key, unless that would make the same request again.
    fn used_key(&mut self, client: usize, operation: Operation) -> Option<String> {
        if !self.reuses || self.random.chance(900) {
            return None;
        }
        let last = self.calls.iter().rfind(|call| call.client == client)?;
        let mut users = self.calls.iter().filter(|call| call.key == last.key);
        users
            .all(|call| call.operation != operation)
            .then(|| last.request.key.clone())
    }

    fn new_key(&mut self, clocks: [UnixMillis; 2]) -> String {
        let ahead = Duration::from_millis(self.random.pick(&ENDS));
        let farthest = self.farthest_end.filter(|_| self.random.chance(200));
        let ahead = farthest.unwrap_or(ahead);
        let (end, number) = (self.random.pick(&clocks).after(ahead), self.calls.len());
        if self.random.chance(500) {
            format!("until-{}-{number}", end.0)
        } else {
            format!("key-{number}")
        }
    }

    fn request(&mut self, operation: Operation, key: String) -> Request {
        let (method, target) = operation.line();
        let (headers, body) = if self.payloads {
            (self.headers(), self.body())
        } else {
            (Vec::new(), Body::of(Bytes::new()))
        };
        Request {
            method: method.to_owned(),
            target,
            headers,
            body,
            key,
        }
    }

    fn headers(&mut self) -> Vec<(String, Vec<u8>)> {
        let names = (0..self.random.below(3)).map(|number| format!("x-{number}"));
        names
            .map(|name| (name, self.random.number().to_string().into_bytes()))
            .collect()
    }

    fn body(&mut self) -> Body {
        if self.random.chance(850) {
            return Body::of(Bytes::from(vec![b'b'; self.random.pick(&BODIES)]));
        }
        Body::Blob(Blob {
            digest: Digest::of(&self.random.number().to_be_bytes()),
            length: self.random.pick(&BLOBS),
        })
    }

    fn operation(&mut self) -> Operation {
        if let Some(page) = self.pages.as_ref().and_then(|it| it.next(&mut self.random)) {
            return Operation::Page(page);
        }
        let account = |random: &mut Random| random.place(ACCOUNTS);
        if self.random.chance(if self.reads { 600 } else { 300 }) {
            return Operation::Balance(account(&mut self.random));
        }
        Operation::Transfer {
            from: account(&mut self.random),
            to: account(&mut self.random),
            amount: i64::try_from(self.random.between(1, 60)).unwrap_or(1),
        }
    }

    /// Which gateway is asked next for this call.
    pub fn gateway(&mut self, call: usize, members: usize) -> usize {
        let curious = self.random.chance(100);
        let known = &mut self.known[self.calls[call].client];
        let shunned = &self.shunned;
        known.silent.retain(|gateway| *gateway < members);
        known.good.take_if(|gateway| *gateway >= members);
        if known.silent.len() + shunned.len() >= members {
            known.silent.clear();
        }
        let others: Vec<usize> = (0..members)
            .filter(|gateway| !known.silent.contains(gateway) && !shunned.contains(gateway))
            .collect();
        let drawn = others[self.random.place(others.len())];
        known.asked = known.good.filter(|_| !curious).unwrap_or(drawn);
        known.asked
    }

    /// The time for a call is up: whether its client still waits, and so asks elsewhere.
    pub fn tries_again(&mut self, call: usize) -> bool {
        let client = self.calls[call].client;
        let (waits, known) = (self.waiting[client] == Some(call), &mut self.known[client]);
        if waits {
            known.silent.insert(known.asked);
            known.good = None;
        }
        waits
    }

    /// An answer came. The client checks it as anyone can, offline, and tells its kind.
    pub fn reply(
        &mut self,
        reply: &Reply,
        now: u64,
        judge: (&Membership, &dyn Authority),
    ) -> Result<&'static str, Disbelief> {
        let call = self.waiting[reply.client].map(|number| &mut self.calls[number]);
        let call = call
            .filter(|call| call.id == reply.id)
            .ok_or(Disbelief::Stale)?;
        if let Some(proven) = &reply.proven {
            call.returned = Some(Returned {
                at: now,
                content: String::from_utf8_lossy(&proven.answer.content).into_owned(),
                kind: believe(call, proven, judge)?.kind,
                position: proven.position,
                read_at: None,
            });
        }
        self.waiting[reply.client] = None;
        let known = &mut self.known[reply.client];
        known.good = Some(known.asked);
        Ok(call.returned.as_ref().map_or("gone", |it| it.kind.as_str()))
    }
}

/// The leaf of a proven answer to a call.
fn believe(
    call: &Call,
    proven: &Proven,
    (membership, authority): (&Membership, &dyn Authority),
) -> Result<ResponseLeaf, Disbelief> {
    let text = std::str::from_utf8(&proven.answer.leaf).map_err(|_| Disbelief::Foreign)?;
    let leaf = ResponseLeaf::parse(text).map_err(|_| Disbelief::Foreign)?;
    let about = leaf.request == call.id.0 && leaf.key == call.key;
    if !about || !proven.answer.is_consistent() || leaf.service != *membership.service() {
        return Err(Disbelief::Foreign);
    }
    let certificate = &proven.certificate;
    let (size, root) = (certificate.size, certificate.root);
    let mut signers: Vec<_> = certificate
        .cosignatures
        .iter()
        .filter(|(by, made)| {
            let subject = Subject::Checkpoint((size, root), made.time_seconds);
            authority.verify(*by, subject, &made.signature)
        })
        .map(|(by, _)| *by)
        .collect();
    signers.sort_unstable();
    signers.dedup();
    if signers.len() < membership.reply_quorum() {
        return Err(Disbelief::Cosignatures);
    }
    let hash = proven.answer.leaf_hash();
    if verify_inclusion(hash, proven.position, size, &proven.path, root) {
        Ok(leaf)
    } else {
        Err(Disbelief::Inclusion)
    }
}
