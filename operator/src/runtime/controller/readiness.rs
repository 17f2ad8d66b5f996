//! The operator's readiness. It is ready only while it can list services, which needs the CRD and
//! its RBAC permissions.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use kube::api::ListParams;
use kube::{Api, Client};

use crate::crd::ByzantineService;

/// The interval between checks while the operator is not ready.
const RETRY: Duration = Duration::from_secs(1);

/// The interval between checks while the operator is ready.
const PERIOD: Duration = Duration::from_secs(30);

/// Keeps `ready` up to date, and never returns. `None` stands for all namespaces.
pub(crate) async fn track_readiness(
    client: &Client,
    namespaces: &[Option<&str>],
    ready: &AtomicBool,
) {
    let mut logged = None;
    loop {
        match check(client, namespaces).await {
            Ok(()) => {
                ready.store(true, Ordering::Release);
                logged = None;
            }
            Err(kube::Error::Api(status)) if [403, 404].contains(&status.code) => {
                ready.store(false, Ordering::Release);
                if logged.replace(status.code) != Some(status.code) {
                    let next = next_step(status.code);
                    tracing::error!(error = %status.message, "cannot list ByzantineServices; {next}");
                }
            }
            // An outage of the API server says nothing about this installation.
            Err(error) => {
                tracing::warn!(%error, "cannot list ByzantineServices; retrying");
            }
        }
        let is_ready = ready.load(Ordering::Acquire);
        tokio::time::sleep(if is_ready { PERIOD } else { RETRY }).await;
    }
}

/// Succeeds if services can be listed in any of the namespaces, so that a deleted namespace does
/// not stop enrolment in the others.
async fn check(client: &Client, namespaces: &[Option<&str>]) -> Result<(), kube::Error> {
    let mut result = Ok(());
    for namespace in namespaces {
        let services: Api<ByzantineService> = match namespace {
            Some(namespace) => Api::namespaced(client.clone(), namespace),
            None => Api::all(client.clone()),
        };
        result = services
            .list_metadata(&ListParams::default().limit(1))
            .await
            .map(drop);
        if result.is_ok() {
            break;
        }
    }
    result
}

fn next_step(code: u16) -> &'static str {
    match code {
        404 => "install the CRD, for example with the chart value crds.enabled=true",
        _ => "restore the operator's RBAC permissions from the chart",
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use futures_util::FutureExt as _;
    use kube::client::Body;

    use super::*;

    /// The readiness after one check against an API server that responds with `code`.
    async fn readiness(before: bool, code: u16) -> bool {
        let body = match code {
            200 => r#"{"metadata": {}, "items": []}"#,
            _ => "404 page not found",
        };
        let server = tower::service_fn(move |_: http::Request<Body>| async move {
            let mut response = http::Response::new(Body::from(body.as_bytes().to_vec()));
            *response.status_mut() = code.try_into().unwrap();
            Ok::<_, Infallible>(response)
        });
        let (client, ready) = (Client::new(server, "default"), AtomicBool::new(before));
        let mut tracking = Box::pin(track_readiness(&client, &[None], &ready));
        // The client's worker and this future take turns on one thread.
        for _ in 0..100 {
            assert!((&mut tracking).now_or_never().is_none());
            tokio::task::yield_now().await;
        }
        ready.load(Ordering::Acquire)
    }

    #[tokio::test]
    async fn the_operator_is_ready_only_with_the_crd_and_its_permissions() {
        assert!(readiness(false, 200).await);
        assert!(!readiness(true, 404).await);
        assert!(!readiness(true, 403).await);
        assert!(readiness(true, 503).await);
        assert!(!readiness(false, 503).await);
    }
}
