//! Has a request ordered, in whichever configuration is current when its turn comes.

use std::net::IpAddr;
use std::sync::Arc;

use byzantine_base::config::limits::DISPATCH_WAIT;
use byzantine_base::message::problem::{Problem, ProblemKind};
use byzantine_base::message::request::has_empty_query;
use byzantine_behavior::Feature;
use byzantine_consensus::Request;
use byzantine_proof::{LeafKind, ResponseLeaf};
use byzantine_submission::{NotAccepted, Proved, SubmitError};
use http::request::Parts;
use tokio::time::timeout;

use super::front::Front;
use super::{Gateway, gone, not_accepted, undecided};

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
            if let Some(leaf) = submitted.as_ref().ok().and_then(refusal) {
                if let Some(original) = Box::pin(original(&front, head, &request)).await {
                    return Ok(original);
                }
                check_refusal(&front, &request, &leaf)?;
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

/// The leaf of a 408 or 422 that took the place of a call.
fn refusal(proved: &Proved) -> Option<ResponseLeaf> {
    let leaf = ResponseLeaf::parse(&proved.proof.leaf).ok()?;
    matches!(leaf.kind, LeafKind::Reused | LeafKind::Late).then_some(leaf)
}

/// The response to the same request under another identity: with the fields that earlier HTTP
/// settings dropped, or with and without an empty query.
async fn original(front: &Front, head: &Parts, request: &Request) -> Option<Proved> {
    let earlier = front.earlier.iter().map(|it| it.responder.rules());
    for rules in std::iter::once(&front.rules).chain(earlier) {
        let body = request.body.clone();
        let Ok(before) = rules.canonicalise_at(head, body, front.driver.now()) else {
            continue;
        };
        let twin = twin(&before).filter(|_| !rules.has(Feature::DigestIdentity));
        for candidate in std::iter::once(before).chain(twin) {
            if let Ok(Some(proved)) = front.driver.recall(candidate, rules.signatures()).await
                && refusal(&proved).is_none()
            {
                return Some(proved);
            }
        }
    }
    None
}

/// The other request with the same digests, if there is one.
fn twin(request: &Request) -> Option<Request> {
    let mut twin = request.clone();
    if has_empty_query(&twin.target) {
        twin.target.pop();
    } else {
        twin.target.push('?');
        has_empty_query(&twin.target).then_some(())?;
    }
    Some(twin)
}

/// Withholds a 408 that denies a call under its key, and a 422 that would not verify.
fn check_refusal(front: &Front, request: &Request, leaf: &ResponseLeaf) -> Result<(), Problem> {
    let is_sound = match leaf.kind {
        LeafKind::Late => !front.driver.had_call(leaf),
        _ => (front.rules.check(request)).is_ok_and(|it| it.digest == leaf.request),
    };
    let detail = "A request with this key was executed earlier. Its response is not available \
                  for this request, which was not executed again.";
    let withheld = || Problem::new(ProblemKind::KeyGone, detail);
    is_sound.then_some(()).ok_or_else(withheld)
}

fn problem(error: SubmitError) -> Problem {
    match error {
        SubmitError::NotAccepted(why) => not_accepted(why),
        SubmitError::Undecided => undecided(),
        SubmitError::Gone | SubmitError::NotKept => gone(error),
    }
}
