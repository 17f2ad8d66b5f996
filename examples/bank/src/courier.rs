//! The courier, which carries receipts, reconfiguration proofs and recovery records between banks.
//!
//! Nobody trusts it, and it stores nothing: each pass starts from the banks' lists of pending
//! orders. Any number of couriers can run. A faulty gateway can mislead one pass, so each pass
//! starts at the next gateway of every bank. It cannot tell which of several banks that claim one
//! origin is the real one, so it serves them all.

mod gateways;
mod transport;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::pin::pin;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::order::{Order, State};
use crate::peers::SELF;
use gateways::Peer;
pub use gateways::{Delivery, Failure, Gateways, Pending, Receipt, gateway_url};

/// The orders that are carried at the same time.
const MAX_CONCURRENT: usize = 32;

/// The time for each of the three phases of a pass. What is left waits for a later pass.
const MAX_PHASE: Duration = Duration::from_mins(1);

/// Carries receipts among a set of banks.
pub struct Courier {
    banks: Vec<Gateways>,
}

/// What happened in one pass.
#[derive(Debug, Default)]
pub struct Pass {
    /// How many deliveries changed a bank.
    pub moved: usize,
    /// The cause of each failure, by the bank, peer or order that it concerns.
    pub problems: BTreeMap<String, String>,
    /// The origins that the banks claimed.
    pub reached: BTreeSet<String>,
    /// The origins that pending orders need and no bank claimed.
    pub missing: BTreeSet<String>,
}

/// A bank as one of its gateways described it at the start of a pass.
struct Survey<'a> {
    gateways: &'a Gateways,
    origin: String,
    /// The gateway that stated the origin.
    claimed_by: &'a str,
    peers: Vec<Peer>,
    pending: Pending,
    pending_ids: BTreeSet<String>,
}

/// What changed, if anything, or why the attempt failed.
type Step = Result<Option<String>, Box<dyn std::error::Error + Send + Sync>>;

impl Courier {
    /// A courier for these banks.
    pub fn new(banks: Vec<Gateways>) -> Self {
        Self { banks }
    }

    /// The number of passes in which every gateway has its turn.
    pub fn rotation(&self) -> usize {
        let counts = self.banks.iter().map(|bank| bank.urls().len());
        counts.max().unwrap_or(1)
    }

    /// Moves each pending order one hop, if it can move. `turn` selects the first gateway of each
    /// bank, and `report` gets a line for each change.
    pub async fn pass(&self, turn: usize, report: impl Fn(&str)) -> Pass {
        let mut pass = Pass::default();
        let mut record = |subject: String, step: Step| match step {
            Ok(None) => {}
            Ok(Some(change)) => {
                pass.moved += 1;
                report(&format!("{subject}: {change}"));
            }
            Err(cause) => drop(pass.problems.insert(subject, cause.to_string())),
        };

        let surveys = self.banks.iter().map(|bank| Survey::take(bank, turn));
        let mut banks = Vec::new();
        for (bank, survey) in self.banks.iter().zip(join_all(surveys).await) {
            match survey {
                Ok(survey) => banks.push(survey),
                Err(cause) => record(format!("bank at {}", bank.urls()[0]), Err(cause.into())),
            }
        }

        let claimants = by_origin(&banks);
        for (origin, banks) in claimants.iter().filter(|(_, banks)| banks.len() > 1) {
            record(format!("duplicate origin {origin}"), duplicate(banks));
        }

        let mut peers = Vec::new();
        let (mut orders, mut missing) = (Vec::new(), BTreeSet::new());
        for bank in &banks {
            for peer in &bank.peers {
                let subject = format!("peer {} of {}", peer.name, bank.name());
                for source in claimants.get(peer.origin.as_str()).into_iter().flatten() {
                    peers.push((subject.clone(), follow(source, bank, peer)));
                }
            }
            for order in &bank.pending.orders {
                let subject = format!("order {} at {}", order.id, bank.name());
                let next = order
                    .terms
                    .neighbors(&bank.origin)
                    .ok()
                    .and_then(|it| it.next);
                match next.and_then(|it| claimants.get(it)) {
                    None => {
                        missing.extend(next.map(str::to_owned));
                        orders.push((subject, (bank, order, None)));
                    }
                    Some(all) => {
                        let hops = all.iter().map(|next| (bank, order, Some(*next)));
                        orders.extend(hops.map(|hop| (subject.clone(), hop)));
                    }
                }
            }
        }
        run_all(peers, |step| step, &mut record).await;
        let start = |(bank, order, next)| carry(bank, order, next);
        run_all(orders, start, &mut record).await;
        let reached = claimants.into_keys().map(str::to_owned).collect();
        Pass {
            reached,
            missing,
            ..pass
        }
    }
}

impl<'a> Survey<'a> {
    async fn take(gateways: &'a Gateways, turn: usize) -> Result<Self, String> {
        gateways.start_turn(turn);
        let read = async {
            let peers = gateways.peers().await?;
            Ok::<_, Failure>((peers, gateways.preferred(), gateways.pending().await?))
        };
        let read = timeout(MAX_PHASE, read).await;
        let read = read.map_err(|_| format!("its lists did not arrive within {MAX_PHASE:?}"))?;
        let (peers, claimed_by, pending) = read.map_err(|failure| failure.to_string())?;
        let own = peers.iter().find(|peer| peer.name == SELF);
        let own = own.ok_or("it is not set up; its administrator must PUT /banks/self")?;
        Ok(Self {
            gateways,
            origin: own.origin.clone(),
            claimed_by,
            pending_ids: pending.orders.iter().map(|it| it.id.clone()).collect(),
            peers,
            pending,
        })
    }

    fn name(&self) -> &str {
        self.origin.split('/').next().unwrap_or_default()
    }
}

/// The problem that several banks claim one origin.
fn duplicate(banks: &[&Survey<'_>]) -> Step {
    let urls: Vec<_> = banks.iter().map(|bank| bank.claimed_by).collect();
    let urls = urls.join(" and ");
    Err(format!("{urls} claim it, and all are served; remove the wrong one from --bank").into())
}

fn by_origin<'a, 'b>(banks: &'a [Survey<'b>]) -> BTreeMap<&'a str, Vec<&'a Survey<'b>>> {
    let mut claimants = BTreeMap::<_, Vec<_>>::new();
    for bank in banks {
        claimants
            .entry(bank.origin.as_str())
            .or_default()
            .push(bank);
    }
    claimants
}

/// Runs steps in random order, so that neither a backlog nor a second courier starves any of them.
async fn run_all<T, F: Future<Output = Step>>(
    mut steps: Vec<(String, T)>,
    start: impl Fn(T) -> F,
    record: &mut impl FnMut(String, Step),
) {
    let random = RandomState::new();
    steps.sort_by_cached_key(|(subject, _)| random.hash_one(subject));
    let mut left = steps.len();
    let started = stream::iter(steps).map(|(subject, input)| {
        let step = start(input);
        async { (subject, step.await) }
    });
    let finished = started.buffer_unordered(MAX_CONCURRENT);
    let mut finished = pin!(finished.take_until(sleep(MAX_PHASE)));
    while let Some((subject, step)) = finished.next().await {
        left -= 1;
        record(subject, step);
    }
    if left > 0 {
        let cause = format!("{left} deliveries wait for a later pass; run more couriers");
        record("backlog".to_owned(), Err(cause.into()));
    }
}

/// Tells a bank that a peer, or the bank itself, has entered its next epoch.
async fn follow(source: &Survey<'_>, bank: &Survey<'_>, peer: &Peer) -> Step {
    let Some(proof) = source.gateways.end_of_epoch(peer.epoch).await else {
        return Ok(None);
    };
    let epoch = match bank.gateways.announce(&peer.name, proof).await {
        // Anybody can write a record, so the digest must not come from here.
        Err(Failure::Refused { detail, .. }) if detail.starts_with("E_RECOVERED") => {
            return Err(format!(
                "a gateway says that it was recovered; this bank's administrator must get the \
                 recovery's digest from its operator, and PUT it to /banks/{}/recoveries",
                peer.name
            )
            .into());
        }
        other => other?.epoch,
    };
    Ok((epoch > peer.epoch).then(|| format!("now in epoch {epoch}")))
}

/// Takes a pending order to the next bank, or brings back its outcome.
///
/// `next` is a bank that claims the next origin on the route, if any does.
async fn carry(bank: &Survey<'_>, order: &Order, next: Option<&Survey<'_>>) -> Step {
    let Order { id, terms, .. } = order;
    let Some(origin) = terms.neighbors(&bank.origin)?.next else {
        if bank.pending.time <= terms.deadline {
            return Ok(None);
        }
        let state = bank.gateways.expire(terms).await?.order.state;
        return Ok(Some(format!("{state}, after its deadline")));
    };
    let Some(next) = next else {
        return Err(format!("its next bank, {origin}, is down or lacks a --bank option").into());
    };
    if next.pending_ids.contains(id) {
        return Ok(None);
    }
    let receipt = if next.pending.time > terms.deadline {
        Some(next.gateways.expire(terms).await?)
    } else {
        next.gateways.receipt(id).await?
    };
    if let Some(receipt) = receipt {
        if receipt.order.state == State::Pending {
            return Ok(None);
        }
        let Delivery { order, changed } = bank.gateways.deliver(&receipt).await?;
        return Ok(changed.then(|| format!("{}, as at {}", order.state, next.name())));
    }
    // Another courier may have settled the order since it was listed.
    let receipt = bank.gateways.receipt(id).await?;
    let Some(receipt) = receipt.filter(|it| it.order.state == State::Pending) else {
        return Ok(None);
    };
    let Delivery { order, changed } = {
        let delivered = next.gateways.deliver(&receipt).await;
        delivered.map_err(|failure| format!("carrying it to {}: {failure}", next.name()))?
    };
    let reason = order
        .reason
        .map(|it| format!(" for the reason {}", json!(it)));
    let (state, reason) = (order.state, reason.unwrap_or_default());
    Ok(changed.then(|| format!("carried to {}, where it is {state}{reason}", next.name())))
}
