//! The body of an ordered request for a restart point, which any member or gateway may have written.

use byzantine_base::message::point_request::read_point_request;
use byzantine_consensus::{Body, ExecutionItem, Judgement, Place, Request, Sequence, UnixMillis};

use crate::service::chain;

/// Without the members' keys, every body means what an empty one does.
pub(super) fn check(bytes: &[u8]) {
    let chain = chain();
    let meaning = read_point_request(&ordered(bytes), &chain);
    assert!(meaning.is_some());
    assert_eq!(meaning, read_point_request(&ordered(&[]), &chain));
}

fn ordered(body: &[u8]) -> ExecutionItem {
    let request = Request {
        method: "TRACE".to_owned(),
        target: "/.well-known/byzantine/point/1".to_owned(),
        headers: Vec::new(),
        body: Body::Inline(body.to_vec().into()),
        key: "point".to_owned(),
    };
    ExecutionItem {
        place: Place {
            sequence: Sequence(3),
            index: 0,
            time: UnixMillis(1),
            until: UnixMillis(2),
        },
        request_id: request.identity(),
        request,
        judgement: Judgement::Call(8),
    }
}
