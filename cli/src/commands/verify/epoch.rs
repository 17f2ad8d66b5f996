//! Which epoch's policy a saved response is verified with.

use std::time::Duration;

use byzantine_proof::{EpochError, Epochs, Origin, Policy, VerifyError};
use http::Uri;

use super::rejection::Advice;
use crate::client::epochs::{ACCEPT_RECOVERY, FollowError, KnownEpochs};
use crate::client::error::ClientError;
use crate::client::http_client::HttpClient;
use crate::error::CliError;

/// The time limit for all proofs from one gateway.
const FETCH_TIMEOUT: Duration = Duration::from_secs(30);

/// The policy of the claimed epoch, or the current one if no proofs lead there.
pub(super) fn policy(
    known: &KnownEpochs,
    claimed: Option<&Origin>,
    gateways: &[Uri],
) -> Result<Policy, CliError> {
    let later = claimed.filter(|it| known.get().missing_before(it).is_some());
    if let Some(claimed) = later.filter(|_| !gateways.is_empty()) {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime = runtime.enable_all().build();
        let runtime = runtime.map_err(|source| CliError::Runtime { source })?;
        runtime.block_on(fetch(known, claimed, gateways))?;
    }
    let epochs = known.get();
    let policy = claimed.and_then(|it| epochs.policy_of(it));
    Ok(policy.unwrap_or(epochs.current()).clone())
}

async fn fetch(known: &KnownEpochs, claimed: &Origin, gateways: &[Uri]) -> Result<(), CliError> {
    let (http, mut attempts) = (HttpClient::of(gateways.iter())?, Vec::new());
    let (mut refused, mut is_recovered) = (false, false);
    for gateway in gateways {
        let Err(error) = known.follow(&http, gateway, claimed, FETCH_TIMEOUT).await else {
            return Ok(());
        };
        refused |= matches!(error, FollowError::Invalid(_));
        is_recovered |= matches!(error, FollowError::Invalid(EpochError::Recovered { .. }));
        attempts.push(format!("  {gateway}: {error}"));
    }
    Err(ClientError::NoAnswer {
        attempts: attempts.join("\n"),
        next: if is_recovered {
            ACCEPT_RECOVERY.to_owned()
        } else {
            format!(
                "name another gateway; if none leads to {claimed}, the response is forged or the \
             service was recreated"
            )
        },
        refused,
    }
    .into())
}

/// What to do about a response from another epoch of the same service.
pub(super) fn advice(epochs: &Epochs, error: &VerifyError) -> Option<Advice> {
    let VerifyError::Origin { proof, .. } = error else {
        return None;
    };
    let (first, epoch) = (epochs.first().origin(), proof.epoch()?);
    if let Some(known) = epochs.missing_before(proof) {
        return Some((
            format!("the proof is for epoch {epoch}, and nothing proves the end of epoch {known}"),
            "fetch the reconfiguration proofs with --gateway URL, or get the sender's \
             policy.epochs file and add --epochs FILE; neither source has to be trusted"
                .to_owned(),
        ));
    }
    (proof.service() == first.service() && epoch < first.epoch()?).then(|| {
        (
            format!("the proof is for epoch {epoch}, which is older than the policy"),
            format!(
                "get that epoch's policy from the operator, who prints it with `byz policy \
                 --epoch {epoch}`"
            ),
        )
    })
}

/// What a reader should know about the epoch of a verified response.
pub(super) fn note(epochs: &Epochs, policy: &Policy) -> Option<String> {
    let (epoch, first) = (policy.origin().epoch()?, epochs.first().origin().epoch()?);
    let derived = (epoch > first).then(|| {
        format!("reconfiguration proofs lead from the policy's epoch {first} to epoch {epoch}")
    });
    let ended = (policy != epochs.current() || policy.has_ended()).then(|| {
        format!("epoch {epoch} has ended, so the proof relies on its retired keys being secret")
    });
    let parts: Vec<String> = derived.into_iter().chain(ended).collect();
    (!parts.is_empty()).then(|| parts.join("; "))
}
