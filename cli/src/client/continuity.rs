//! Forks: every answer's tree must be consistent with the largest one seen (step 16).

use std::time::Duration;

use byzantine_cli_base::output;
use byzantine_proof::{
    Checkpoint, Digest, Origin, SeenCheckpoint, SignedNote, Verified, VerifyError,
};

use super::failure::after_restore;
use super::{Client, Failure, Gateway};

/// Milliseconds between attempts while the only gateway does not know the larger tree. Its address
/// may be a load balancer, which can lead to a correct replica that is slightly behind.
const LAG_PAUSES: [u64; 8] = [20, 50, 100, 200, 400, 800, 1500, 2000];

const AFTER_EXPIRY: &str = "the request has run. If the checkpoint is old enough to have been \
    pruned, delete its file and start byz again, or add --discard-checkpoint-after 0s; then repeat \
    the request with the same key. Otherwise keep the file, and ask the operator";

impl Client {
    /// No lock is held while gateways are asked, or a slow one would hold up all calls. So the
    /// largest tree may grow meanwhile, and is compared anew until it is as large as the answer's.
    /// The `offered` path came with the answer, and counts only for two trees that it connects.
    pub(super) async fn follow(
        &self,
        gateway: &Gateway,
        answer: &Verified,
        offered: Option<&str>,
    ) -> Result<(), Failure> {
        let (checkpoint, signatures) = (answer.checkpoint.clone(), answer.signatures.clone());
        let note = SignedNote {
            checkpoint,
            signatures,
        };
        let mut compared = None;
        let same_log = |origin: &Origin| self.epochs.includes(origin);
        while let Some(seen) = self.largest.advance(compared.as_ref(), &note, same_log) {
            if !offered.is_some_and(|path| self.connects(path, &seen, &note.checkpoint)) {
                self.compare(gateway, &seen, &note).await?;
            }
            if seen.size >= note.checkpoint.size {
                break;
            }
            compared = Some(seen);
        }
        Ok(())
    }

    /// One good path is enough, and it takes more denials than there may be liars to call it a fork.
    /// Once a correct gateway has pruned the path, denials say nothing: a lagging one denies too.
    async fn compare(
        &self,
        first: &Gateway,
        seen: &Checkpoint,
        note: &SignedNote,
    ) -> Result<(), Failure> {
        let new = &note.checkpoint;
        if seen.size == new.size {
            let same = seen.root == new.root;
            return same.then_some(()).ok_or_else(|| self.fork(seen, note));
        }
        let Some(comparison) = self.comparisons.begin(seen, new).await else {
            return Ok(());
        };
        let (small, large) = (seen.size.min(new.size), seen.size.max(new.size));
        let target = format!("/.well-known/byzantine/consistency/{small}/{large}");
        let mut gateways: Vec<&Gateway> = self.gateways.iter().collect();
        gateways.sort_by_cached_key(|it| (it.has_failed_lately(), it.address != first.address));
        let mut pauses = LAG_PAUSES.into_iter();
        loop {
            let (mut denials, mut gone, mut unknown) = (0, 0, false);
            for gateway in &gateways {
                match self.fetch(gateway, &target).await {
                    Ok(Some(path)) if self.connects(&path, seen, new) => {
                        comparison.connected();
                        return Ok(());
                    }
                    Ok(path) => (denials, unknown) = (denials + 1, unknown || path.is_none()),
                    Err(failure) if failure.gone => gone += 1,
                    Err(_) => gateway.note_failure(),
                }
            }
            if gone > self.faults() || gone == gateways.len() {
                return self.expired(seen, new);
            }
            if denials > self.faults() {
                return Err(self.fork(seen, note));
            }
            if denials < gateways.len() {
                let why = format!("too few gateways responded to {target}");
                return Err(Failure::unanswered(why));
            }
            let pause = pauses.next().filter(|_| unknown);
            let pause = pause.ok_or_else(|| self.fork(seen, note))?;
            tokio::time::sleep(Duration::from_millis(pause)).await;
        }
    }

    /// Fails, unless the user's age limit allows `new` to replace `seen` without a path.
    fn expired(&self, seen: &Checkpoint, new: &Checkpoint) -> Result<(), Failure> {
        if new.size < seen.size {
            let why =
                "the response is so old that the gateways have pruned its checkpoint's hashes";
            return Err(Failure::unanswered(why));
        }
        let place = self.largest.path();
        let place = place.map_or("memory".into(), |it| it.to_string_lossy());
        let cause = format!(
            "the gateways have pruned the hashes for the checkpoint of size {} in {place}, so a \
             fork since then cannot be ruled out",
            seen.size
        );
        let ages = self
            .largest
            .age()
            .zip(self.options.discard_checkpoint_after);
        if ages.is_some_and(|(age, limit)| age >= *limit) {
            output::warn(format_args!("{cause}; it is discarded"));
            return Ok(());
        }
        Err(Failure {
            advice: Some(AFTER_EXPIRY),
            ..Failure::unverified(format_args!("E_CHECKPOINT_EXPIRED: {cause}"))
        })
    }

    fn connects(&self, path: &str, checkpoint: &Checkpoint, new: &Checkpoint) -> bool {
        let path: Result<Vec<Digest>, _> = path.lines().map(Digest::from_base64).collect();
        let epochs = self.epochs.get();
        let check = |path| epochs.check_continuity(new, SeenCheckpoint { checkpoint, path });
        path.as_deref().is_ok_and(|path| check(path).is_ok())
    }

    /// The report holds the signed note: with the one that is kept, it is the evidence.
    fn fork(&self, seen: &Checkpoint, note: &SignedNote) -> Failure {
        let (seen, proof) = (seen.size, note.checkpoint.size);
        let mut failure = Failure::from(VerifyError::Rollback { seen, proof });
        let file = self.largest.path();
        let place = file.map_or("memory", |_| "the --checkpoint file");
        failure.why = format!(
            "{}\n  {}\n  the earlier checkpoint is in {place}, and the other is\n{}",
            failure.why,
            after_restore(&[file]),
            note.to_string().trim_end()
        );
        failure
    }
}
