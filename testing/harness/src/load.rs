//! Many requests at a time, each until it is acknowledged, through all gateways in turn.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Semaphore, watch};
use tokio::task::{JoinHandle, JoinSet};

use crate::client::{Acknowledged, Call, Client};

/// A load that is running.
pub struct Load {
    progress: watch::Receiver<usize>,
    finished: JoinHandle<Vec<(Call, Acknowledged)>>,
}

impl Load {
    /// Starts sending `calls`, `in_flight` of them at a time.
    pub fn start(client: &Arc<Client>, calls: Vec<Call>, in_flight: usize) -> Self {
        Self::steady(client, calls.into_iter(), in_flight, Duration::ZERO)
    }

    /// The same with a pause before each.
    pub fn steady(
        client: &Arc<Client>,
        calls: impl Iterator<Item = Call> + Send + 'static,
        in_flight: usize,
        pause: Duration,
    ) -> Self {
        let (counter, progress) = watch::channel(0);
        let sending = send_all(Arc::clone(client), calls, in_flight, pause, counter);
        let finished = tokio::spawn(sending);
        Self { progress, finished }
    }

    pub fn progress(&self) -> watch::Receiver<usize> {
        self.progress.clone()
    }

    pub async fn reached(&mut self, count: usize) {
        let reached = self
            .progress
            .wait_for(|acknowledged| *acknowledged >= count)
            .await;
        assert!(
            reached.is_ok(),
            "the load ended before {count} requests were acknowledged"
        );
    }

    /// Waits for so many more acknowledgements.
    pub async fn more(&mut self, count: usize) {
        let so_far = *self.progress.borrow();
        self.reached(so_far + count).await;
    }

    /// Waits until all are acknowledged, and returns them in the order of the calls.
    pub async fn finish(self) -> Vec<(Call, Acknowledged)> {
        self.finished
            .await
            .expect("every request is acknowledged in time")
    }
}

async fn send_all(
    client: Arc<Client>,
    calls: impl Iterator<Item = Call>,
    in_flight: usize,
    pause: Duration,
    counter: watch::Sender<usize>,
) -> Vec<(Call, Acknowledged)> {
    let room = Arc::new(Semaphore::new(in_flight));
    let mut running = JoinSet::new();
    for (number, call) in calls.enumerate() {
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        let permit = Arc::clone(&room).acquire_owned().await;
        let (client, counter) = (Arc::clone(&client), counter.clone());
        running.spawn(async move {
            let acknowledged = client.call(&call, number % client.gateways()).await;
            counter.send_modify(|count| *count += 1);
            drop(permit);
            (number, call, acknowledged)
        });
    }
    let mut done = running.join_all().await;
    done.sort_unstable_by_key(|(number, ..)| *number);
    done.into_iter()
        .map(|(_, call, acknowledged)| (call, acknowledged))
        .collect()
}
