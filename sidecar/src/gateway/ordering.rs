//! Has a request ordered, in whichever configuration is current when its turn comes.

use std::net::IpAddr;
use std::sync::Arc;

use byzantine_consensus::Request;
use byzantine_proof::{LeafKind, ResponseLeaf};
use http::request::Parts;
use tokio::time::timeout;

use super::front::Front;
use super::{Gateway, gone, not_accepted, undecided};
use crate::config::limits::DISPATCH_WAIT;
use crate::message::problem::Problem;
use crate::submission::{NotAccepted, Proved, SubmitError};

impl Gateway {
    /// Rule 39: submits a request, and again after each reconfiguration that it did not run before.
    pub(super) async fn submit(
        &self,
        mut front: Arc<Front>,
        head: &Parts,
        mut request: Request,
        client: IpAddr,
    ) -> Result<Proved, Problem> {
        loop {
            let submitted = front.driver.submit(request.clone(), client).await;
            if submitted
                .as_ref()
                .is_ok_and(|it| !front.earlier.is_empty() && is_reuse(it))
                && let Some(original) = original(&front, head, &request).await
            {
                return Ok(original);
            }
            let open = matches!(
                submitted,
                Err(SubmitError::Undecided | SubmitError::NotAccepted(NotAccepted::ShuttingDown))
            );
            if !open || !front.driver.has_stopped() {
                return submitted.map_err(problem);
            }
            let Some(next) = self.front_after(&front).await.filter(|it| it.member) else {
                return submitted.map_err(problem);
            };
            let recalled = next
                .driver
                .recall(request.clone(), front.rules.signatures());
            if let Some(proved) = recalled.await.map_err(problem)? {
                return Ok(proved);
            }
            next.check_open()?;
            // The HTTP settings may have changed. The key stays, so the request runs at most once.
            request = Request {
                key: request.key,
                ..next.canonical(head, request.body)?
            };
            front = next;
        }
    }

    async fn front_after(&self, ended: &Arc<Front>) -> Option<Arc<Front>> {
        let mut fronts = self.fronts.clone();
        let next = fronts.wait_for(|it| !Arc::ptr_eq(it, ended));
        let next = timeout(DISPATCH_WAIT, next).await.ok()?.ok()?;
        Some(Arc::clone(&next))
    }
}

fn is_reuse(proved: &Proved) -> bool {
    ResponseLeaf::parse(&proved.proof.leaf).is_ok_and(|leaf| leaf.kind == LeafKind::Reused)
}

/// The response that the same bytes got under earlier HTTP settings. Other headers were dropped then,
/// so the retry has another identity and looks like a reuse of its key.
async fn original(front: &Front, head: &Parts, request: &Request) -> Option<Proved> {
    for earlier in &front.earlier {
        let (rules, now) = (earlier.responder.rules(), front.driver.now());
        if let Ok(before) = rules.canonicalise_at(head, request.body.clone(), now)
            && let Ok(Some(proved)) = front.driver.recall(before, rules.signatures()).await
            && !is_reuse(&proved)
        {
            return Some(proved);
        }
    }
    None
}

fn problem(error: SubmitError) -> Problem {
    match error {
        SubmitError::NotAccepted(why) => not_accepted(why),
        SubmitError::Undecided => undecided(),
        SubmitError::Gone | SubmitError::NotKept => gone(error),
    }
}
