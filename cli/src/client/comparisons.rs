//! Lets concurrent calls share the comparison of two checkpoints. All responses of a batch need the
//! same consistency proof.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use byzantine_proof::Checkpoint;
use tokio::sync::watch;

const MAX_REMEMBERED: usize = 64;

/// How long a call waits for another's comparison, whose gateway may be slow on purpose.
const PATIENCE: Duration = Duration::from_millis(100);

/// The smaller checkpoint, and the larger one.
type Pair = [Checkpoint; 2];

/// The newest first. Each has the value `true` once a proof has connected its pair.
#[derive(Default)]
pub(super) struct Comparisons(Mutex<VecDeque<(Pair, watch::Receiver<bool>)>>);

/// The duty to compare a pair. If it is dropped, those who wait compare the pair themselves.
pub(super) struct Comparison(Option<watch::Sender<bool>>);

impl Comparisons {
    /// `None` if a proof has connected the two checkpoints.
    pub(super) async fn begin(&self, one: &Checkpoint, other: &Checkpoint) -> Option<Comparison> {
        let mut pair = [one, other];
        pair.sort_by_key(|it| it.size);
        let mut result = match self.join(pair) {
            Ok(result) => result,
            Err(sender) => return Some(Comparison(Some(sender))),
        };
        let connected = tokio::time::timeout(PATIENCE, result.wait_for(|it| *it)).await;
        (!matches!(connected, Ok(Ok(_)))).then_some(Comparison(None))
    }

    /// The result of an earlier comparison, or else the place for that of a new one.
    fn join(&self, pair: [&Checkpoint; 2]) -> Result<watch::Receiver<bool>, watch::Sender<bool>> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, result)) = all.iter().find(|(known, _)| known.each_ref() == pair) {
            return Ok(result.clone());
        }
        let (sender, result) = watch::channel(false);
        all.truncate(MAX_REMEMBERED - 1);
        all.push_front((pair.map(Checkpoint::clone), result));
        Err(sender)
    }
}

impl Comparison {
    pub(super) fn connected(self) {
        if let Some(sender) = self.0 {
            sender.send_replace(true);
        }
    }
}

#[cfg(test)]
mod tests {
    use byzantine_proof::Digest;

    use super::*;

    fn checkpoint(size: u64, root: &str) -> Checkpoint {
        let root = Digest::of(root.as_bytes()).to_base64();
        let origin = "example.com/log";
        Checkpoint::parse(&format!("{origin}\n{size}\n{root}\n")).unwrap()
    }

    #[tokio::test]
    async fn only_a_proof_for_the_same_two_trees_is_shared() {
        let (all, old, new) = (
            Comparisons::default(),
            checkpoint(1, "a"),
            checkpoint(2, "b"),
        );
        let first = all.begin(&old, &new).await.unwrap();
        assert!(all.begin(&old, &new).await.is_some(), "the first is slow");
        let (waiting, ()) =
            tokio::join!(biased; all.begin(&new, &old), async { first.connected() });
        assert!(waiting.is_none() && all.begin(&old, &new).await.is_none());

        let fork = checkpoint(2, "c");
        drop(all.begin(&old, &fork).await.unwrap());
        assert!(all.begin(&old, &fork).await.is_some(), "the first failed");
    }
}
