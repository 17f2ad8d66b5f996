//! The time from which the key of a signed request expires.
//!
//! The agreed time never goes back, so it stays ahead of clocks that were wrong, and a key that
//! expires by the client's clock has already ended. The time is read before signing: to sign again
//! after a refusal could run a request twice. It is taken from cosignatures, so that no gateway can
//! prolong a signature.

use std::time::{Duration, Instant};

use byzantine_cli_base::output::instant::now_ms;
use byzantine_proof::{Cosignature, Policy, SignedNote};
use tokio::sync::Mutex;
use tokio::task::JoinSet;

use super::{Client, Gateway};

const CHECKPOINT_PAGE: &str = "/.well-known/byzantine/checkpoint";

/// Far more than a checkpoint with all its signatures takes.
const MAX_NOTE_BYTES: usize = 64 << 10;

/// How long the gateways get to send their checkpoints. After that, the local clock must do.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

/// How long their answer is used.
const FRESH_FOR: Duration = Duration::from_secs(10);

/// The latest certified time in milliseconds, and when the gateways were asked for it.
#[derive(Default)]
pub(super) struct AgreedTime(Mutex<(u64, Option<Instant>)>);

impl Client {
    /// The local clock or the agreed time, whichever is later.
    pub(super) async fn service_time_ms(&self) -> u64 {
        let mut known = self.agreed_time.0.lock().await;
        if known.1.is_none_or(|asked| asked.elapsed() > FRESH_FOR) {
            let _ = tokio::time::timeout(ASK_TIMEOUT, self.ask_for_time(&mut known.0)).await;
            known.1 = Some(Instant::now());
        }
        now_ms().max(known.0)
    }

    /// Hears more gateways than may be faulty, since one can send an old checkpoint.
    async fn ask_for_time(&self, latest: &mut u64) {
        let mut asked = JoinSet::new();
        for (place, gateway) in self.gateways.iter().enumerate() {
            let (http, url) = (self.http.clone(), gateway.url(CHECKPOINT_PAGE));
            asked.spawn(async move {
                let page = http.get_at_most(&url, ASK_TIMEOUT, MAX_NOTE_BYTES).await;
                (place, page)
            });
        }
        let mut heard = 0;
        while heard <= self.faults()
            && let Some(done) = asked.join_next().await
        {
            if let Ok((place, Ok(page))) = done {
                let time = self.time_of(&self.gateways[place], page.body()).await;
                *latest = time.unwrap_or(0).max(*latest);
                heard += 1;
            }
        }
    }

    async fn time_of(&self, gateway: &Gateway, page: &[u8]) -> Option<u64> {
        let note = SignedNote::parse(std::str::from_utf8(page).ok()?).ok()?;
        let (mut policy, origin) = (self.epochs.current(), &note.checkpoint.origin);
        if origin != policy.origin() {
            policy = self.policy_for(gateway, origin).await.ok()?;
        }
        certified_time_ms(&note, &policy)
    }
}

/// The latest time that a quorum of the policy's replicas has cosigned.
fn certified_time_ms(note: &SignedNote, policy: &Policy) -> Option<u64> {
    let cosigned = policy.cosigners().iter().filter_map(|key| {
        let line = note.signatures.iter().find(|line| key.claims(line))?;
        let cosignature = Cosignature::from_bytes(line.bytes.as_slice().try_into().ok()?)?;
        let verified = cosignature.verify(key.public_key(), &note.checkpoint);
        verified.is_ok().then_some(cosignature.time_seconds)
    });
    let mut times: Vec<u64> = cosigned.collect();
    times.sort_unstable();
    let seconds = times.iter().rev().nth(policy.quorum().checked_sub(1)?)?;
    seconds.checked_mul(1000)
}
