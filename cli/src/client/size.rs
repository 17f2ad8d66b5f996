//! Asks the gateways for the service's limit before a large body is read or sent.

use http::StatusCode;
use serde_json::Value;

use super::{CallFailure, Client, Failure, Refusal};
use crate::client::http_client::document;

/// A shorter body is sent without asking.
const ASK_ABOVE_BYTES: u64 = 8 << 20;

const SERVICE_PAGE: &str = "/.well-known/byzantine/service";

impl Client {
    /// Fails if the gateways agree that a body of this length is too large. As with any refusal,
    /// that takes more of them than may be faulty.
    #[expect(clippy::result_large_err, reason = "it ends a network call")]
    pub(crate) async fn check_size(&self, length: u64) -> Result<(), CallFailure> {
        if length <= ASK_ABOVE_BYTES {
            return Ok(());
        }
        let mut failures = Vec::new();
        for gateway in self.gateways.iter().filter(|it| !it.has_failed_lately()) {
            let Ok(page) = self
                .http
                .get(&gateway.url(SERVICE_PAGE), *self.options.timeout)
                .await
            else {
                gateway.note_failure();
                continue;
            };
            let limit = document::<Value>(&page).and_then(|it| it["maxBodyBytes"].as_u64());
            let Some(limit) = limit.filter(|limit| length > *limit) else {
                break;
            };
            failures.push((gateway.address.clone(), too_large(length, limit)));
            if let Some(refusal) = self.tally(&failures).agreed() {
                return Err(CallFailure {
                    failures,
                    refusal: Some(refusal),
                    local: None,
                });
            }
        }
        Ok(())
    }
}

/// What the gateway would respond.
fn too_large(length: u64, limit: u64) -> Failure {
    let refusal = Refusal {
        status: StatusCode::PAYLOAD_TOO_LARGE,
        type_url: "https://byzantine.dev/problems/body-too-large".to_owned(),
        title: "The body is too large".to_owned(),
        detail: format!("The body has {length} bytes, and the service accepts at most {limit}."),
        next_step: "Send less at a time, or ask the operator to raise spec.http.maxBodyBytes."
            .to_owned(),
    };
    let Refusal {
        title,
        detail,
        next_step,
        ..
    } = &refusal;
    let failure = Failure::unanswered(format_args!("413 {title}: {detail} {next_step}"));
    Failure {
        refusal: Some(Box::new(refusal)),
        ..failure
    }
}
