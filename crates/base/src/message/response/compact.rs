//! Keeps a field block readable for clients of release c1146d4 (behavior version 2).
//!
//! Those clients reject a block of more than 4,096 bytes. Version 2 adds two things to a block: the
//! names of retry counters that the request did not have, and the `Content-Length` of a response to
//! HEAD. They are left out where they alone would push it over that limit.

use byzantine_consensus::Request;
use byzantine_proof::{FieldBlock, RequestFields};

use crate::message::request::RequestRules;

/// The block with as few omissions as make it fit, or unchanged if it fits already or cannot fit.
pub(super) fn compact(block: FieldBlock, request: &Request, rules: &RequestRules) -> FieldBlock {
    let fits = |block: &FieldBlock| block.as_str().len() <= FieldBlock::V1_MAX_BYTES;
    if fits(&block) {
        return block;
    }
    let without = |omitted: Option<&str>| {
        let request_fields = RequestFields {
            dropped: rules.dropped_from(request).ok()?,
            ..block.request_fields().clone()
        };
        let fields = block.fields().iter();
        let fields = fields.map(|field| (field.name.as_str(), field.value.as_slice()));
        let kept = fields.filter(|(name, _)| Some(*name) != omitted);
        FieldBlock::build(request_fields, kept).ok().filter(fits)
    };
    let smaller = without(None).or_else(|| without(Some("content-length")));
    smaller.unwrap_or(block)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use byzantine_consensus::{Sequence, UnixMillis};
    use byzantine_proof::{FieldNames, ServiceName};

    use super::super::{AppBody, AppResponse, Place, Responder};
    use super::*;
    use crate::config::Behavior;

    /// The field block of a response with an `ETag` of this length.
    fn block(rules: &RequestRules, method: &str, length: usize) -> String {
        let sent = http::Request::builder().method(method).uri("/");
        let sent = sent.header("host", "localhost").header("x-scheme", "https");
        let (head, ()) = sent.body(()).unwrap().into_parts();
        let request = rules.canonicalise(&head, Bytes::new()).unwrap();
        let response = http::Response::builder().header("etag", "x".repeat(length));
        let response = response.header("content-length", 0).body(());
        let (head, ()) = response.unwrap().into_parts();
        let response = AppResponse {
            status: head.status,
            headers: head.headers,
            body: AppBody::Whole(Bytes::new()),
        };
        let place = Place {
            sequence: Sequence(1),
            index: 0,
            time: UnixMillis(1),
            until: UnixMillis(2),
        };
        let responder = Responder::new(ServiceName::parse("a.b.c").unwrap(), rules.clone(), []);
        String::from_utf8(responder.answer(place, &request, response).fields.into()).unwrap()
    }

    /// Old data: the blocks that versions 1 and 2 certified.
    #[test]
    fn a_block_that_fits_in_version_1_fits_in_later_ones() {
        let rules = RequestRules::new(FieldNames::new(["x-dropped"]).unwrap(), 1000);
        let old = rules.clone().of_version(Behavior::V1);
        check_blocks(&old, &rules.clone().of_version(Behavior::V2), 52);
        check_blocks(&old, &rules, 79);
    }

    /// `counters` is the length of the names of retry counters that each block of `new` lists.
    fn check_blocks(old: &RequestRules, new: &RequestRules, counters: usize) {
        for (method, length_line) in [("GET", 0), ("HEAD", "content-length: 0\n".len())] {
            let longest = 4097 - block(old, method, 1).len();
            for length in longest - 110..=longest + 1 {
                let (block, room) = (block(new, method, length), longest.checked_sub(length));
                assert_eq!(block.len() <= 4096, room.is_some(), "{method} {length}");
                assert!(block.contains(" x-dropped") && block.contains(" x-scheme"));
                assert_eq!(
                    block.contains(" x-retry-count"),
                    room.is_none_or(|room| room >= counters + length_line)
                );
                assert_eq!(
                    block.contains("content-length"),
                    method == "HEAD" && room.is_none_or(|room| room >= length_line)
                );
            }
        }
    }
}
