//! What the driver, the app's outcalls and the task that votes on them tell each other.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::task::{Context, Waker};

use byzantine_base::message::outcall::OutcallRequest;
use byzantine_base::runtime::tasks::lock;
use byzantine_consensus::{Execution, Judgement, Outcall, OutcallVote, Permit, Request, Sequence};
use byzantine_status::OutcallOutcome;
use tokio::sync::watch;

/// One for each process. It outlives configurations and starts of the app.
#[derive(Default)]
pub struct OutcallExchange {
    state: Mutex<State>,
    changed: watch::Sender<()>,
}

#[derive(Default)]
struct State {
    /// Every batch up to here is in the ledger, or was shown to the exchange.
    committed: Sequence,
    /// The committed records that the ledger lacks.
    records: BTreeMap<Sequence, Request>,
    permit: Option<Permit>,
    /// What the app has asked for last.
    asked: Option<(Outcall, Arc<OutcallRequest>)>,
    given_up: Option<(Outcall, OutcallOutcome)>,
    /// Present if the core needs a turn, with the records that the relay has returned.
    news: Option<Vec<Request>>,
    driver: Option<Waker>,
}

/// What the exchange knows about a sequence. The ledger may know more.
pub enum Known {
    /// The sequence has no record here, and is not known to have committed.
    Nothing,
    /// The ordered request that holds the outcall record of the sequence.
    Record(Request),
    /// It has committed, and has no record unless it is in the ledger.
    Committed,
}

/// For the driver.
impl OutcallExchange {
    /// Rule 100: takes note of a committed batch.
    pub fn show(&self, batch: &Execution) {
        if let [item] = &batch.items[..]
            && matches!(item.judgement, Judgement::Call(_))
            && OutcallVote::claimed_by(&item.request).is_some()
        {
            let record = item.request.clone();
            lock(&self.state).records.insert(batch.sequence, record);
        }
    }

    /// Ends a turn, after which the batches up to `committed` were shown or are in the ledger.
    pub fn advance(&self, committed: Sequence, in_ledger: Sequence) {
        let mut state = lock(&self.state);
        state.records.retain(|at, _| *at > in_ledger);
        if committed > state.committed {
            state.committed = committed;
            (state.asked).take_if(|(it, _)| it.sequence() <= committed);
            self.changed.send_replace(());
        }
    }

    /// Grants the right to vote on one outcall, and wakes the waiting tasks.
    pub fn permit(&self, permit: Permit) {
        lock(&self.state).permit = Some(permit);
        self.changed.send_replace(());
    }

    /// Rule 101: why this sidecar expects no record of an outcall any more.
    pub fn given_up(&self, outcall: Outcall) -> Option<OutcallOutcome> {
        let (last, why) = lock(&self.state).given_up?;
        (last == outcall).then_some(why)
    }

    /// The records to submit, if the core needs a turn. Otherwise the task is woken when it does.
    pub fn take_news(&self, context: &Context<'_>) -> Option<Vec<Request>> {
        let mut state = lock(&self.state);
        state.driver = Some(context.waker().clone());
        state.news.take()
    }
}

/// For the app's outcalls.
impl OutcallExchange {
    /// Changes whenever [`Self::known`] may.
    pub fn subscribe(&self) -> watch::Receiver<()> {
        self.changed.subscribe()
    }

    /// Looks up `sequence` in memory, without waiting and without reading the ledger.
    pub fn known(&self, sequence: Sequence) -> Known {
        let state = lock(&self.state);
        match state.records.get(&sequence) {
            Some(record) => Known::Record(record.clone()),
            None if sequence <= state.committed => Known::Committed,
            None => Known::Nothing,
        }
    }

    /// Has these bytes voted for, if a permit comes. The vote outlives the app's execution.
    pub fn ask(&self, outcall: Outcall, request: Arc<OutcallRequest>) {
        let mut state = lock(&self.state);
        if outcall.sequence() > state.committed {
            state.asked = Some((outcall, request));
            self.changed.send_replace(());
        }
    }

    /// The first reason for an outcall is kept.
    pub fn give_up(&self, outcall: Outcall, why: OutcallOutcome) {
        let mut state = lock(&self.state);
        if outcall.sequence() > state.committed && state.given_up.is_none_or(|it| it.0 != outcall) {
            state.given_up = Some((outcall, why));
            state.tell(None);
        }
    }
}

/// For the task that votes.
impl OutcallExchange {
    /// Waits until the app has asked for the outcall of the permit.
    pub async fn next_vote(&self) -> (Permit, Arc<OutcallRequest>) {
        self.until(|state| {
            let (outcall, request) = state.asked.as_ref()?;
            let permit = state.permit.take_if(|it| it.outcall() == *outcall)?;
            Some((permit, Arc::clone(request)))
        })
        .await
    }

    /// Waits until the sequence of `outcall` has committed.
    pub async fn until_decided(&self, outcall: Outcall) {
        self.until(|state| (outcall.sequence() <= state.committed).then_some(()))
            .await;
    }

    /// Its large body must be stored.
    pub fn submit(&self, record: Request) {
        lock(&self.state).tell(Some(record));
    }

    async fn until<T>(&self, found: impl Fn(&mut State) -> Option<T>) -> T {
        let mut changed = self.subscribe();
        loop {
            if let Some(value) = found(&mut lock(&self.state)) {
                return value;
            }
            // The exchange has the sender.
            let _ = changed.changed().await;
        }
    }
}

impl State {
    fn tell(&mut self, record: Option<Request>) {
        self.news.get_or_insert_default().extend(record);
        if let Some(driver) = self.driver.take() {
            driver.wake();
        }
    }
}
