//! One order from its payer to its outcome and back, carried by couriers that misbehave.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use fastrand::Rng;
use tokio::sync::Mutex;

use super::ledgers::Ledgers;
use super::order::{Draft, Order, Owner, Receipt, Request, State};
use crate::signing::now;

/// The bounds on the lifetime of an order that is meant to expire, in milliseconds. Between them it
/// follows the speed of the banks, so that most such orders reach their last bank in time.
const SHORT_MS: (u64, u64) = (1_000, 30_000);

/// The lifetime of every other order.
pub const LONG_MS: u64 = 86_400_000;

/// Between two attempts to expire an order, while the agreed time lags behind the clock.
const PAUSE: Duration = Duration::from_millis(100);

/// The most receipts that the couriers keep to deliver again later.
const KEPT_RECEIPTS: usize = 200;

/// The most orders that are left to `bank courier`. Their escrow must not use up the wallets' money.
const LEFT_ORDERS: usize = 40;

/// What happens to an order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Plan {
    Accept,
    Reject,
    AcceptTwice,
    AcceptAndReject,
    /// A stranger accepts it, and then the receiver rejects it.
    Stranger,
    /// The receiver does nothing.
    Expire,
    AcceptAtDeadline,
    /// The outcome comes back after the deadline, when the earlier banks were asked for a refund.
    AcceptAndDelay,
    /// One bank gets the order only after it has certified that the order expired.
    Lose,
    /// The outcome is left for `bank courier`.
    AcceptAndLeave,
    /// The expiry is left for `bank courier`.
    Leave,
}

pub struct Payment {
    pub payer: Owner,
    pub receiver: Owner,
    pub amount: i64,
    pub currency: String,
    pub route: Vec<usize>,
    pub plan: Plan,
}

/// Couriers that drop, repeat, reorder and misdirect receipts.
pub struct Couriers<'a> {
    ledgers: &'a Ledgers,
    /// Earlier receipts, each with the bank that it was for.
    kept: Mutex<Vec<(usize, Receipt)>>,
    /// The orders that are left to `bank courier`, each with the banks that it has reached.
    left: Mutex<VecDeque<(Order, Vec<usize>)>>,
    /// How long the latest order through three banks took to reach the last, in milliseconds.
    trip_ms: AtomicU64,
}

impl Plan {
    /// Every plan, as often as it should be drawn.
    pub const MIX: [Self; 16] = [
        Self::Accept,
        Self::Accept,
        Self::Accept,
        Self::Accept,
        Self::Reject,
        Self::Reject,
        Self::AcceptTwice,
        Self::AcceptTwice,
        Self::AcceptAndReject,
        Self::Stranger,
        Self::Expire,
        Self::AcceptAtDeadline,
        Self::AcceptAndDelay,
        Self::Lose,
        Self::AcceptAndLeave,
        Self::Leave,
    ];

    const fn reaches_deadline(self) -> bool {
        matches!(
            self,
            Self::Expire | Self::AcceptAtDeadline | Self::AcceptAndDelay | Self::Lose | Self::Leave
        )
    }
}

impl Payment {
    /// Places the order with a lifetime in milliseconds; `None` if the payer cannot afford it.
    pub async fn place(&self, ledgers: &Ledgers, mut lifetime: u64) -> Option<Order> {
        loop {
            let route = self.route.iter();
            let draft = Draft {
                receiver: self.receiver.key(),
                amount: self.amount,
                currency: self.currency.clone(),
                route: route.map(|bank| ledgers.clients[*bank].origin()).collect(),
                deadline: now().0 + lifetime,
            };
            let deadline = draft.deadline;
            let request = Request::Place(self.payer.clone(), draft);
            let answer = ledgers.send(self.route[0], request).await;
            if answer.time < deadline {
                return answer.order().ok();
            }
            // The deadline passed while the bank was down or busy.
            lifetime *= 2;
        }
    }
}

impl<'a> Couriers<'a> {
    pub fn new(ledgers: &'a Ledgers) -> Self {
        Self {
            ledgers,
            kept: Mutex::default(),
            left: Mutex::default(),
            trip_ms: AtomicU64::default(),
        }
    }

    /// Places an order and follows its plan. Returns whether the payer could afford it.
    pub async fn pay(&self, payment: &Payment, random: &mut Rng) -> bool {
        let short = (self.trip_ms.load(Relaxed) * 3 / 2).clamp(SHORT_MS.0, SHORT_MS.1);
        let lifetime = if payment.plan.reaches_deadline() {
            short
        } else {
            LONG_MS
        };
        let started = Instant::now();
        let Some(order) = payment.place(self.ledgers, lifetime).await else {
            return false;
        };
        let route = &payment.route[..];
        let lost_at = (payment.plan == Plan::Lose).then(|| random.usize(1..=route.len()));
        let (mut reached, mut state) = (0, State::Pending);
        while state == State::Pending && reached + 1 < route.len() {
            let (from, to) = (route[reached], route[reached + 1]);
            reached += 1;
            state = if lost_at == Some(reached) {
                self.lose(&order, from, to, random).await
            } else {
                self.carry(&order, from, to, random).await
            };
        }
        if state == State::Pending {
            if route.len() == 3 {
                let trip = u64::try_from(started.elapsed().as_millis());
                self.trip_ms.store(trip.unwrap_or(SHORT_MS.1), Relaxed);
            }
            self.decide(payment, &order, random).await;
        }
        if matches!(payment.plan, Plan::AcceptAndLeave | Plan::Leave) {
            self.leave(order, &route[..=reached], random).await;
        } else {
            self.carry_back(&order, &route[..=reached], random).await;
        }
        true
    }

    async fn carry_back(&self, order: &Order, route: &[usize], random: &mut Rng) {
        for hop in route.windows(2).rev() {
            self.carry(order, hop[1], hop[0], random).await;
        }
    }

    /// Leaves an order to `bank courier`, and settles the oldest such order if there are too many.
    async fn leave(&self, order: Order, route: &[usize], random: &mut Rng) {
        let mut left = self.left.lock().await;
        left.push_back((order, route.to_vec()));
        let oldest = (left.len() > LEFT_ORDERS).then(|| left.pop_front());
        drop(left);
        let Some((order, route)) = oldest.flatten() else {
            return;
        };
        let last = *route.last().expect("a route is not empty");
        if self.receipt(&order, last).await.order.state == State::Pending {
            self.expire(&order, last).await;
        }
        self.carry_back(&order, &route, random).await;
        self.ledgers.count("orders settled much later");
    }

    /// Brings about the outcome at the last bank.
    async fn decide(&self, payment: &Payment, order: &Order, random: &mut Rng) {
        let (&last, earlier) = payment.route.split_last().expect("a route is not empty");
        let send = |signer: &Owner, outcome| {
            let request = Request::Decide(signer.clone(), order.id.clone(), outcome);
            self.ledgers.send(last, request)
        };
        let accept = || send(&payment.receiver, State::Accepted);
        let reject = || send(&payment.receiver, State::Rejected);
        match payment.plan {
            Plan::Accept | Plan::AcceptAndLeave => drop(accept().await),
            Plan::Reject => drop(reject().await),
            Plan::AcceptTwice => {
                tokio::join!(accept(), accept());
                self.ledgers.count("orders accepted twice at once");
            }
            Plan::AcceptAndReject => drop(tokio::join!(accept(), reject())),
            Plan::Stranger => {
                let stranger = byzantine_proof::SecretKey::from_seed(&[0; 32]);
                send(&Owner::new(&stranger), State::Accepted).await;
                reject().await;
            }
            Plan::Expire | Plan::Lose => drop(self.expire(order, last).await),
            Plan::AcceptAtDeadline => {
                sleep_until(order.terms.draft.deadline - random.u64(..200)).await;
                tokio::join!(accept(), self.expire(order, last));
            }
            Plan::AcceptAndDelay => {
                accept().await;
                for bank in earlier {
                    self.expire(order, *bank).await;
                }
            }
            Plan::Leave => sleep_until(order.terms.draft.deadline).await,
        }
    }

    /// Waits for the deadline, and returns the bank's receipt from `POST /expired`.
    async fn expire(&self, order: &Order, bank: usize) -> Receipt {
        let deadline = order.terms.draft.deadline;
        sleep_until(deadline).await;
        loop {
            let request = Request::Expire(order.clone());
            let answer = self.ledgers.send(bank, request).await;
            if let Some(receipt) = self.ledgers.clients[bank].receipt(&answer) {
                self.ledgers.count("expiries requested");
                return receipt;
            }
            assert!(answer.time <= deadline, "no receipt: {}", answer.json);
            tokio::time::sleep(PAUSE).await;
        }
    }

    /// Holds the pending receipt back until the sender has the rejection, and delivers it then.
    async fn lose(&self, order: &Order, from: usize, to: usize, random: &mut Rng) -> State {
        let pending = self.receipt(order, from).await;
        let rejection = self.expire(order, to).await;
        self.deliver(from, rejection, random).await;
        self.deliver(to, pending, random).await
    }

    /// Carries the order's state at one bank to another, and returns its state there.
    async fn carry(&self, order: &Order, from: usize, to: usize, random: &mut Rng) -> State {
        let mut receipt = self.receipt(order, from).await;
        while random.u8(..100) < 15 {
            self.ledgers.count("receipts dropped");
            receipt = self.receipt(order, from).await;
        }
        if random.u8(..100) < 10 {
            let third = 3 - from - to;
            let request = Request::Deliver(receipt.clone());
            self.ledgers.send(third, request).await;
            self.ledgers.count("receipts sent to the wrong bank");
        }
        self.deliver(to, receipt, random).await
    }

    async fn receipt(&self, order: &Order, bank: usize) -> Receipt {
        let receipt = self.ledgers.fetch(bank, Request::Order(order.id.clone()));
        let receipt = receipt.await;
        receipt.unwrap_or_else(|| panic!("a bank has forgotten {order:?}"))
    }

    /// Delivers a receipt, at times twice at once, and at times together with a much older one.
    async fn deliver(&self, bank: usize, receipt: Receipt, random: &mut Rng) -> State {
        let mut deliveries = vec![(bank, receipt.clone())];
        if random.u8(..100) < 20 {
            self.ledgers.count("receipts repeated");
            deliveries.push((bank, receipt.clone()));
        }
        let (replay, draw) = (random.u8(..100) < 25, random.usize(..KEPT_RECEIPTS));
        let mut kept = self.kept.lock().await;
        if replay && !kept.is_empty() {
            self.ledgers.count("receipts replayed out of order");
            deliveries.push(kept[draw % kept.len()].clone());
        }
        match kept.len() {
            KEPT_RECEIPTS => kept[draw] = (bank, receipt),
            _ => kept.push((bank, receipt)),
        }
        drop(kept);
        let send = |(bank, receipt)| self.ledgers.send(bank, Request::Deliver(receipt));
        let answers = futures_util::future::join_all(deliveries.into_iter().map(send)).await;
        let (order, json) = (answers[0].order(), &answers[0].json);
        let order = order.unwrap_or_else(|_| panic!("a neighbor's receipt was refused: {json}"));
        order.state
    }
}

async fn sleep_until(time_ms: u64) {
    let rest = (time_ms + 1).saturating_sub(now().0);
    tokio::time::sleep(Duration::from_millis(rest)).await;
}
