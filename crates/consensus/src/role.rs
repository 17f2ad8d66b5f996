//! What a request means for the order, in a configuration with outcalls.

use crate::limits::OUTCALLS;
use crate::{Context, KnownRequest, Outcall, OutcallVote, WholeBatch};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Ordinary,
    /// The app may make outcalls while it handles the request.
    Calling,
    /// The request claims to be the record of this outcall.
    Record(Outcall),
}

impl Role {
    pub(crate) fn of(cx: &Context, request: &KnownRequest) -> Self {
        let Some(outcalls) = cx.members.outcalls.as_ref().filter(|_| !request.safe) else {
            return Self::Ordinary;
        };
        let request = request.decoded();
        match OutcallVote::claimed_by(&request) {
            Some(vote) => Self::Record(vote.outcall),
            None if outcalls.is_calling(&request.method, &request.target) => Self::Calling,
            None => Self::Ordinary,
        }
    }

    /// That of the only request of a batch.
    pub(crate) fn alone_in(cx: &Context, whole: &WholeBatch) -> Self {
        match &whole.requests[..] {
            [only] => Self::of(cx, only),
            _ => Self::Ordinary,
        }
    }
}

/// Rule 99: whether a request claims to be a record, and the relay has not signed it.
pub(crate) fn is_forged_record(cx: &Context, request: &KnownRequest) -> bool {
    let is_record = matches!(Role::of(cx, request), Role::Record(_));
    let outcalls = cx.members.outcalls.as_ref().filter(|_| is_record);
    outcalls.is_some_and(|it| !OutcallVote::is_signed(&request.decoded(), it.relay()))
}

/// Rule 100: whether an outcall can have a record. The window keeps a slot for the calling request,
/// one for the closing batch and one for a RESOLVE.
pub(crate) fn can_be_recorded(cx: &Context, outcall: Outcall) -> bool {
    outcall.number <= OUTCALLS && u64::from(outcall.number) + 3 <= cx.config.window
}

/// Rule 100: the outcall that the log awaits after a batch, given the one that it awaited before.
pub(crate) fn awaited_after(
    cx: &Context,
    before: Option<Outcall>,
    whole: &WholeBatch,
) -> Option<Outcall> {
    match Role::alone_in(cx, whole) {
        Role::Calling => Some(Outcall::first(whole.id)),
        Role::Record(it) if Some(it) == before && can_be_recorded(cx, it) => Some(it.next()),
        _ => None,
    }
}
