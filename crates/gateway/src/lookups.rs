//! Reads the gateway's own documents, whose lengths are known only afterwards, within a client's memory.

use std::sync::Arc;

use byzantine_base::message::problem::{Problem, ProblemKind};
use byzantine_base::runtime::tasks::in_turn;
use byzantine_consensus::limits::INLINE_BYTES;
use tokio::sync::Semaphore;

use super::admission::overloaded;
use super::budget::Charge;
use super::reply::{self, Reply};

/// The reply that `read` makes, once `charge` covers it. `expected` bytes are charged beforehand.
///
/// A reply that does not fit is dropped, and read again when its client has room for it.
pub(super) async fn look_up(
    turns: &Arc<Semaphore>,
    charge: &mut Charge,
    mut expected: usize,
    read: impl Fn() -> Reply + Clone + Send + 'static,
) -> Reply {
    // Each round expects more than the one before, and all waits of a charge share one time limit.
    while expected == 0 || charge.grow(expected, expected).await.is_ok() {
        let found = tokio::task::spawn_blocking(in_turn(turns, read.clone()).await).await;
        let found = found.unwrap_or_else(|error| {
            let detail = format!("Reading the ledger failed: {error}.");
            reply::problem(&Problem::new(ProblemKind::NotAccepted, detail))
        });
        // Admission covers a small response.
        let needed = Some(found.body().len()).filter(|it| *it > INLINE_BYTES);
        let needed = needed.unwrap_or(0);
        if needed <= expected || charge.try_grow(needed - expected).is_ok() {
            charge.set(needed);
            return found;
        }
        charge.set(0);
        expected = needed;
    }
    reply::problem(&overloaded())
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;
    use std::sync::Weak;

    use byzantine_base::runtime::connection_limit::ConnectionSlots;
    use byzantine_test_support::PATIENCE;
    use tokio::sync::mpsc;

    use super::super::admission::until_sent;
    use super::super::budget::Budget;
    use super::*;

    const LENGTH: usize = 100_000;

    #[tokio::test]
    async fn a_document_that_does_not_fit_is_not_held_while_its_client_waits() {
        let slot = ConnectionSlots::new(1, PATIENCE).take(Ipv4Addr::LOCALHOST.into());
        let visitor = slot.unwrap().visitor().clone();
        let budget = Budget::new(4 * LENGTH, PATIENCE);
        let unread = [(); 2].map(|()| budget.try_charge(&visitor, LENGTH).unwrap());
        let (told, mut reads) = mpsc::unbounded_channel::<Weak<()>>();
        let read = move || {
            let alive = Arc::new(());
            told.send(Arc::downgrade(&alive)).unwrap();
            Reply::new(until_sent(vec![0; LENGTH].into(), alive))
        };
        let (turns, mut charge) = (Arc::new(Semaphore::new(1)), budget.open(&visitor));
        let lookup = tokio::spawn(async move { look_up(&turns, &mut charge, 0, read).await });
        let first = reads.recv().await.unwrap();
        while first.strong_count() > 0 {
            assert!(!lookup.is_finished(), "it was sent without a charge");
            tokio::task::yield_now().await;
        }
        assert!(reads.is_empty() && !lookup.is_finished());
        drop(unread);
        assert_eq!(lookup.await.unwrap().body().len(), LENGTH);
        assert_eq!(reads.len(), 1);
    }
}
