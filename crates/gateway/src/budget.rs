//! A pool of memory that client addresses share. A request that does not fit waits for its turn.
//!
//! An address may use at most as much as remains free for all others: the first gets half of the
//! pool, the next a quarter, and a new address always finds room.
//!
//! A charge can grow in steps, as a body arrives. A step is granted only if everything that the
//! charge may still need would fit as well. The charge that grew last can therefore always finish,
//! so partial uploads never deadlock, and a slow upload holds only what it has sent.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use byzantine_base::runtime::connection_limit::Visitor;
use byzantine_base::runtime::tasks::lock;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// A number of bytes for all clients together.
pub(super) struct Budget {
    /// How long one charge may wait in total.
    wait_limit: Duration,
    state: Mutex<State>,
}

/// No memory became free in time, or the gateway is stopping.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Exhausted;

type ChargeId = u64;

#[derive(Default)]
struct State {
    limit: usize,
    used: usize,
    next: ChargeId,
    closed: bool,
    clients: BTreeMap<IpAddr, Client>,
    /// Waiting charges that already hold memory. They go first, because they free it.
    growing: BTreeMap<ChargeId, Waiter>,
    /// Waiting charges that hold nothing yet, by address and age.
    starting: BTreeMap<IpAddr, BTreeMap<ChargeId, Waiter>>,
    /// The keys of `starting`, in the order in which they are served.
    turns: VecDeque<IpAddr>,
}

#[derive(Default)]
struct Client {
    used: usize,
    charges: BTreeMap<ChargeId, usize>,
    /// The one charge that may exceed the address's share in order to finish. The share shrinks
    /// when other addresses arrive, which would otherwise strand every partial upload.
    overdrawn: Option<ChargeId>,
}

#[derive(Clone, Copy)]
struct Step {
    address: IpAddr,
    charge: ChargeId,
    bytes: usize,
    /// The most that the charge may still need, including `bytes`.
    remaining: usize,
}

struct Waiter {
    step: Step,
    granted: oneshot::Sender<()>,
}

impl Budget {
    /// An unused pool of `limit` bytes.
    pub(super) fn new(limit: usize, wait_limit: Duration) -> Arc<Self> {
        let state = Mutex::new(State {
            limit,
            ..State::default()
        });
        Arc::new(Self { wait_limit, state })
    }

    /// An empty charge for a connection's address.
    pub(super) fn open(self: &Arc<Self>, visitor: &Visitor) -> Charge {
        let mut state = lock(&self.state);
        state.next += 1;
        Charge {
            budget: Arc::clone(self),
            visitor: visitor.clone(),
            id: state.next,
            waited: Duration::ZERO,
        }
    }

    /// Waits for `bytes`.
    pub(super) async fn charge(
        self: &Arc<Self>,
        visitor: &Visitor,
        bytes: usize,
    ) -> Result<Charge, Exhausted> {
        let mut charge = self.open(visitor);
        charge.grow(bytes, bytes).await.map(|()| charge)
    }

    /// Takes `bytes` without waiting, for memory that is already in use.
    pub(super) fn try_charge(
        self: &Arc<Self>,
        visitor: &Visitor,
        bytes: usize,
    ) -> Result<Charge, Exhausted> {
        let charge = self.open(visitor);
        charge.try_grow(bytes).map(|()| charge)
    }

    /// Ends all waits, now and in the future. What fits at once is still granted.
    pub(super) fn close(&self) {
        let mut state = lock(&self.state);
        state.closed = true;
        state.growing.clear();
        state.starting.clear();
        state.turns.clear();
    }
}

/// Memory in use; it is released on drop.
pub(super) struct Charge {
    budget: Arc<Budget>,
    visitor: Visitor,
    id: ChargeId,
    waited: Duration,
}

impl Charge {
    /// Waits for `bytes` more. `remaining` is the most that the charge may still need, including
    /// `bytes`. After an error, the charge must be dropped.
    pub(super) async fn grow(&mut self, bytes: usize, remaining: usize) -> Result<(), Exhausted> {
        let step = self.step(bytes, remaining);
        let Some(granted) = lock(&self.budget.state).request(step) else {
            return Ok(());
        };
        // The client waits for the gateway, so its connection does not count as idle.
        let _work = self.visitor.work();
        let left = self.budget.wait_limit.saturating_sub(self.waited);
        let started = Instant::now();
        let granted = tokio::time::timeout(left, granted).await;
        self.waited += started.elapsed();
        granted.ok().and_then(Result::ok).ok_or(Exhausted)
    }

    /// Takes `bytes` more without waiting. Memory that is already in use must not wait uncharged.
    pub(super) fn try_grow(&self, bytes: usize) -> Result<(), Exhausted> {
        let granted = lock(&self.budget.state).grant(self.step(bytes, bytes));
        granted.then_some(()).ok_or(Exhausted)
    }

    /// Whose it is.
    pub(super) fn address(&self) -> IpAddr {
        self.visitor.address()
    }

    /// How long it has waited. This time does not count against the client's timeouts.
    pub(super) const fn waited(&self) -> Duration {
        self.waited
    }

    /// Records how many bytes are actually in use, whether or not they fit.
    pub(super) fn set(&self, bytes: usize) {
        let mut state = lock(&self.budget.state);
        state.set(self.visitor.address(), self.id, bytes);
        state.wake();
    }

    fn step(&self, bytes: usize, remaining: usize) -> Step {
        Step {
            address: self.visitor.address(),
            charge: self.id,
            bytes,
            remaining,
        }
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        let (address, mut state) = (self.visitor.address(), lock(&self.budget.state));
        state.growing.remove(&self.id);
        if let Some(waiters) = state.starting.get_mut(&address) {
            // An empty queue is removed when its turn comes.
            waiters.remove(&self.id);
        }
        state.set(address, self.id, 0);
        state.wake();
    }
}

impl State {
    /// Grants a step at once, or queues it and returns what to wait for.
    fn request(&mut self, step: Step) -> Option<oneshot::Receiver<()>> {
        let is_growing = self.held(step) > 0;
        let queue = self.starting.get(&step.address);
        let is_next = is_growing || queue.is_none_or(BTreeMap::is_empty);
        if is_next && self.grant(step) {
            return None;
        }
        let (granted, wait) = oneshot::channel();
        let waiter = Waiter { step, granted };
        if self.closed {
            drop(waiter);
        } else if is_growing {
            self.growing.insert(step.charge, waiter);
        } else {
            if !self.starting.contains_key(&step.address) {
                self.turns.push_back(step.address);
            }
            let queue = self.starting.entry(step.address).or_default();
            queue.insert(step.charge, waiter);
        }
        Some(wait)
    }

    fn held(&self, step: Step) -> usize {
        let client = self.clients.get(&step.address);
        let held = client.and_then(|client| client.charges.get(&step.charge));
        held.copied().unwrap_or(0)
    }

    /// Takes the step if the rest of its charge would fit too.
    fn grant(&mut self, step: Step) -> bool {
        // Pools are sized for four of their largest charges; a larger one must not wait forever.
        let remaining = step.remaining.min(self.limit / 4);
        let Some(left) = self.limit.checked_sub(self.used + remaining) else {
            return false;
        };
        let (held, client) = (self.held(step), self.clients.get_mut(&step.address));
        if client.as_ref().map_or(0, |client| client.used) + remaining > left {
            let Some(client) = client.filter(|_| held > 0) else {
                return false;
            };
            if *client.overdrawn.get_or_insert(step.charge) != step.charge {
                return false;
            }
        }
        self.set(step.address, step.charge, held + step.bytes);
        true
    }

    fn set(&mut self, address: IpAddr, charge: ChargeId, bytes: usize) {
        let client = self.clients.entry(address).or_default();
        let before = client.charges.remove(&charge).unwrap_or(0);
        client.used = client.used - before + bytes;
        self.used = self.used - before + bytes;
        if bytes > 0 {
            client.charges.insert(charge, bytes);
        } else if client.charges.is_empty() {
            self.clients.remove(&address);
        } else {
            client.overdrawn.take_if(|overdrawn| *overdrawn == charge);
        }
    }

    /// Grants every waiting step that fits now.
    fn wake(&mut self) {
        let mut growing = std::mem::take(&mut self.growing);
        for (_, waiter) in growing.extract_if(.., |_, waiter| self.grant(waiter.step)) {
            // A charge whose wait has ended is about to be dropped.
            let _ = waiter.granted.send(());
        }
        self.growing = growing;
        let mut position = 0;
        while let Some(&address) = self.turns.get(position) {
            if self.start_next(address) {
                self.turns.remove(position);
                let waits = self.starting.contains_key(&address);
                self.turns.extend(waits.then_some(address));
            } else if self.clients.contains_key(&address) {
                // It has used its share, so others may pass it.
                position += 1;
            } else {
                break;
            }
        }
    }

    /// Serves an address's oldest starting charge; false if that has to keep waiting.
    fn start_next(&mut self, address: IpAddr) -> bool {
        let mut queue = self.starting.remove(&address).unwrap_or_default();
        let served = queue.first_entry().is_none_or(|oldest| {
            let granted = self.grant(oldest.get().step);
            if granted {
                // A charge whose wait has ended is about to be dropped.
                let _ = oldest.remove().granted.send(());
            }
            granted
        });
        if !queue.is_empty() {
            self.starting.insert(address, queue);
        }
        served
    }
}

#[cfg(test)]
mod tests {
    use std::pin::{Pin, pin};
    use std::task::{Context, Waker};

    use byzantine_base::runtime::connection_limit::ConnectionSlots;
    use byzantine_test_support::PATIENCE;
    use tokio::task::JoinSet;

    use super::*;

    fn visitor(last: u8) -> Visitor {
        let slot = ConnectionSlots::new(1, PATIENCE).take(IpAddr::from([10, 0, 0, last]));
        slot.unwrap().visitor().clone()
    }

    fn waits(future: Pin<&mut impl Future>) -> bool {
        let mut context = Context::from_waker(Waker::noop());
        future.poll(&mut context).is_pending()
    }

    /// Takes all that an address may have, in charges of 100 bytes.
    fn fill(budget: &Arc<Budget>, visitor: &Visitor) -> Vec<Charge> {
        std::iter::from_fn(|| budget.try_charge(visitor, 100).ok()).collect()
    }

    fn assert_unused(budget: &Budget) {
        let state = lock(&budget.state);
        assert_eq!((state.used, state.clients.len()), (0, 0));
        assert!(state.growing.is_empty() && state.starting.is_empty() && state.turns.is_empty());
    }

    #[test]
    fn a_new_address_finds_half_of_what_is_left() {
        let budget = Budget::new(800, PATIENCE);
        let all = [1, 2, 3].map(|last| fill(&budget, &visitor(last)));
        assert_eq!(all.each_ref().map(Vec::len), [4, 2, 1]);
        drop(all);
        assert_unused(&budget);
    }

    #[tokio::test]
    async fn an_address_waits_in_order_and_delays_no_other() {
        let (budget, busy) = (Budget::new(800, PATIENCE), visitor(1));
        let mut held = fill(&budget, &busy);
        let mut large = pin!(budget.charge(&busy, 200));
        let mut small = pin!(budget.charge(&busy, 100));
        assert!(waits(large.as_mut()) && waits(small.as_mut()));
        assert!(!waits(pin!(budget.charge(&visitor(2), 100))));
        held.pop();
        assert!(waits(large.as_mut()) && waits(small.as_mut()));
        held.pop();
        let large = large.await.unwrap();
        assert!(waits(small.as_mut()));
        drop(large);
        assert!(small.await.is_ok());
    }

    #[tokio::test]
    async fn waits_end_at_the_time_limit_and_on_close() {
        let (budget, busy) = (Budget::new(800, Duration::from_millis(10)), visitor(1));
        let held = fill(&budget, &busy);
        assert!(budget.charge(&busy, 1).await.is_err());
        drop(held);
        assert_unused(&budget);
        let budget = Budget::new(800, PATIENCE);
        let _held = fill(&budget, &busy);
        let mut waiting = pin!(budget.charge(&busy, 1));
        assert!(waits(waiting.as_mut()));
        budget.close();
        assert!(!waits(waiting));
    }

    #[tokio::test]
    async fn stalled_uploads_hold_only_what_they_have_sent() {
        let (budget, address) = (Budget::new(800, PATIENCE), visitor(1));
        let mut stalled: Vec<Charge> = (0..100).map(|_| budget.open(&address)).collect();
        for charge in &mut stalled {
            assert!(!waits(pin!(charge.grow(1, 200))));
        }
        assert!(!waits(pin!(budget.charge(&address, 200))));
    }

    #[tokio::test]
    async fn a_partial_upload_finishes_after_its_share_has_shrunk() {
        let (budget, address) = (Budget::new(800, PATIENCE), visitor(1));
        let mut uploads = [(); 3].map(|()| budget.open(&address));
        for upload in &mut uploads {
            upload.grow(100, 200).await.unwrap();
        }
        let _others = fill(&budget, &visitor(2));
        let [mut first, mut second, _third] = uploads;
        assert!(!waits(pin!(first.grow(100, 100))));
        let mut next = pin!(second.grow(100, 100));
        assert!(waits(next.as_mut()));
        drop(first);
        assert_eq!(next.await, Ok(()));
    }

    #[tokio::test]
    async fn interleaved_uploads_all_finish_within_the_limit() {
        for addresses in [1, 2, 7, 200] {
            let (budget, mut uploads) = (Budget::new(800, PATIENCE), JoinSet::new());
            for number in 0..200_u8 {
                let mut charge = budget.open(&visitor(number % addresses));
                let (length, step) = (1 + usize::from(number) * 37 % 200, 1 + number % 13);
                uploads.spawn(async move {
                    for remaining in (1..=length).rev().step_by(step.into()) {
                        let bytes = remaining.min(step.into());
                        charge.grow(bytes, remaining).await.unwrap();
                        assert!(lock(&charge.budget.state).used <= 800);
                        tokio::task::yield_now().await;
                    }
                });
            }
            uploads.join_all().await;
            assert_unused(&budget);
        }
    }
}
