//! The code of `docs/guides/verifying-from-rust.md`.

use std::error::Error;

use byzantine_proof::{
    Client, Conditions, Epochs, IdempotencyKey, OwnRequest, Policy, ReceivedResponse, SavedFile,
    Verified, claimed_origin, verify,
};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

pub(super) fn verify_transfer(
    policy: &Policy,
    key: &IdempotencyKey,
    sent_body: &[u8],
    response: &ReceivedResponse<'_>,
) -> Result<Verified> {
    let request = OwnRequest {
        method: "POST",
        url: "/transfers",
        // Include the fields that your HTTP library adds by itself.
        headers: &[("accept", b"*/*"), ("content-type", b"application/json")],
        partial: false,
        body: sent_body,
        key: Some(key),
        client: Client::Anonymous,
    };
    let conditions = Conditions {
        request: Some(request),
        ..Conditions::default()
    };
    Ok(verify(policy, response, &conditions)?)
}

pub(super) fn follow(
    epochs: &mut Epochs,
    response: &ReceivedResponse<'_>,
    get: impl Fn(&str) -> Result<String>,
) -> Result<()> {
    if let Some(origin) = claimed_origin(response, None) {
        while let Some(epoch) = epochs.missing_before(&origin) {
            epochs.extend(&get(&format!("/.well-known/byzantine/epoch/{epoch}"))?)?;
        }
    }
    Ok(())
}

pub(super) fn verify_file(policy: &[u8], epochs_file: &str, saved: &[u8]) -> Result<Verified> {
    let mut epochs = Epochs::new(Policy::from_bytes(policy)?);
    epochs.load(epochs_file)?;
    let file = SavedFile::new(saved);
    let response = file.response()?;
    let response = response.received();
    let known = claimed_origin(&response, None).and_then(|origin| epochs.policy_of(&origin));
    let policy = known.unwrap_or(epochs.current());
    Ok(verify(policy, &response, &Conditions::default())?)
}
