//! Where two answers to one request differ, in words that lead to the cause.
//!
//! The order is status, header fields by name, content, state. JSON content is compared by value,
//! so the pointer (RFC 6901) names the member that differs.

use std::collections::BTreeSet;

use byzantine_consensus::Answer;
use byzantine_proof::{Digest, FieldBlock, ResponseLeaf};
use serde_json::Value;

use super::order::is_reordered;
use crate::telemetry::status::Differs;

/// Places that are named; more would only repeat themselves.
const LIMIT: usize = 20;

/// The longest excerpt of either side, in bytes.
const EXCERPT: usize = 80;

/// The deepest JSON that is walked; deeper values are compared as wholes.
const MAX_DEPTH: usize = 64;

/// Every place where two answers differ, up to a limit; none when they are equal.
pub fn differences(ours: &Answer, theirs: &Answer) -> Vec<Differs> {
    let mut found = Vec::new();
    if let (Some(our), Some(their)) = (leaf(ours), leaf(theirs)) {
        if our.status != their.status {
            let (our, their) = (our.status.to_string(), their.status.to_string());
            found.push(differs("status", our, their));
        }
        headers(ours, theirs, &mut found);
        if [ours, theirs].iter().all(|it| has_content(it)) {
            content(&ours.content, &theirs.content, &mut found);
        } else if our.content != their.content {
            found.push(differs("content", outline(&our), outline(&their)));
        }
        if our.state != their.state {
            let side = |leaf: ResponseLeaf| shown(leaf.state.map(Digest::to_base64));
            found.push(differs("state", side(our), side(their)));
        }
    }
    if found.is_empty() && ours.leaf != theirs.leaf {
        let (our, their) = (line_beside(ours, theirs), line_beside(theirs, ours));
        found.push(differs("leaf", our, their));
    }
    found.truncate(LIMIT);
    found
}

/// Whether two answers differ only in the order of the parts of their content or their header
/// fields. An `ETag` may follow the content.
pub fn differ_only_in_order(ours: &Answer, theirs: &Answer) -> bool {
    let has_moved = is_reordered(&ours.content, &theirs.content);
    let values = |answer: &Answer, name: &str| {
        let lines = block(answer).map(|it| it.values(name).collect::<Vec<_>>().join(&b'\n'));
        lines.unwrap_or_default()
    };
    let found = differences(ours, theirs);
    let is_order = |it: &Differs| match it.name.as_deref() {
        Some("etag") => has_moved,
        Some(name) => is_reordered(&values(ours, name), &values(theirs, name)),
        None => it.part == "content" && has_moved,
    };
    !found.is_empty() && found.iter().all(is_order)
}

fn block(answer: &Answer) -> Option<FieldBlock> {
    FieldBlock::parse(std::str::from_utf8(&answer.fields).ok()?).ok()
}

fn differs(part: &str, ours: String, theirs: String) -> Differs {
    Differs {
        part: part.to_owned(),
        name: None,
        pointer: None,
        ours,
        theirs,
    }
}

/// Parses the response leaf of `answer`, or returns `None` if the leaf is malformed.
pub fn leaf(answer: &Answer) -> Option<ResponseLeaf> {
    ResponseLeaf::parse(std::str::from_utf8(&answer.leaf).ok()?).ok()
}

/// A long content is kept apart from its answer.
fn has_content(answer: &Answer) -> bool {
    !answer.content.is_empty() || answer.blob().is_none()
}

/// What a leaf says of its content. `byz status` tells that from an excerpt by the leading digit.
fn outline(leaf: &ResponseLeaf) -> String {
    let (length, digest) = (leaf.content_length, leaf.content);
    format!("{length} bytes with the digest {:.12}…", digest.to_string())
}

/// The first line of a leaf that the other lacks.
fn line_beside(answer: &Answer, other: &Answer) -> String {
    let mut lines = answer.leaf.split(|byte| *byte == b'\n');
    let mut others = other.leaf.split(|byte| *byte == b'\n');
    let found = lines.find(|line| Some(*line) != others.next());
    found.map_or_else(|| "nothing".to_owned(), excerpt)
}

fn headers(ours: &Answer, theirs: &Answer, found: &mut Vec<Differs>) {
    let (Some(ours), Some(theirs)) = (block(ours), block(theirs)) else {
        return;
    };
    let fields = ours.fields().iter().chain(theirs.fields());
    let names: BTreeSet<&str> = fields.map(|field| field.name.as_str()).collect();
    for name in names {
        let side = |block: &FieldBlock| {
            let values: Vec<String> = block.values(name).map(excerpt).collect();
            let absent = values.is_empty().then(|| "absent".to_owned());
            absent.unwrap_or_else(|| values.join(", "))
        };
        if !ours.values(name).eq(theirs.values(name)) {
            let header = differs("header", side(&ours), side(&theirs));
            let name = Some(name.to_owned());
            found.push(Differs { name, ..header });
        }
    }
}

fn content(ours: &[u8], theirs: &[u8], found: &mut Vec<Differs>) {
    if ours == theirs {
        return;
    }
    let (range, our, their) = bytes(ours, theirs);
    let (our, their) = (excerpt(our), excerpt(their));
    let pointer = match (json(ours), json(theirs)) {
        (Some(ours), Some(theirs)) if ours != theirs => {
            return members(Some(&ours), Some(&theirs), "", found);
        }
        // Equal values in other bytes.
        (Some(_), Some(_)) => None,
        _ => Some(range),
    };
    let content = differs("content", our, their);
    found.push(Differs { pointer, ..content });
}

/// Objects and arrays only: of a bare number or string the byte range says as much.
fn json(content: &[u8]) -> Option<Value> {
    let value: Value = serde_json::from_slice(content).ok()?;
    (value.is_object() || value.is_array()).then_some(value)
}

/// Every innermost pair that differs.
fn members(ours: Option<&Value>, theirs: Option<&Value>, place: &str, found: &mut Vec<Differs>) {
    if ours == theirs || found.len() >= LIMIT {
        return;
    }
    let steps = steps(ours, theirs);
    if steps.is_empty() || place.matches('/').count() >= MAX_DEPTH {
        let side = |value: Option<&Value>| shown(value.map(Value::to_string));
        let pointer = Some(place.to_owned());
        let content = differs("content", side(ours), side(theirs));
        return found.push(Differs { pointer, ..content });
    }
    for step in steps {
        let step = format!("/{}", step.replace('~', "~0").replace('/', "~1"));
        let our = ours.and_then(|value| value.pointer(&step));
        let their = theirs.and_then(|value| value.pointer(&step));
        members(our, their, &format!("{place}{step}"), found);
    }
}

/// The members of two values of one container type.
fn steps(ours: Option<&Value>, theirs: Option<&Value>) -> Vec<String> {
    match (ours, theirs) {
        (Some(Value::Object(ours)), Some(Value::Object(theirs))) => {
            let names: BTreeSet<&String> = ours.keys().chain(theirs.keys()).collect();
            names.into_iter().cloned().collect()
        }
        (Some(Value::Array(ours)), Some(Value::Array(theirs))) => (0..ours.len().max(theirs.len()))
            .map(|index| index.to_string())
            .collect(),
        _ => Vec::new(),
    }
}

/// The range that differs, and what either side has there; equal ends are left out.
fn bytes<'a>(ours: &'a [u8], theirs: &'a [u8]) -> (String, &'a [u8], &'a [u8]) {
    let pairs = ours.iter().zip(theirs);
    let from = pairs.take_while(|(our, their)| our == their).count();
    let room = ours.len().min(theirs.len()) - from;
    let backwards = ours.iter().rev().zip(theirs.iter().rev()).take(room);
    let tail = backwards.take_while(|(our, their)| our == their).count();
    let range = format!("bytes {from} to {}", ours.len().max(theirs.len()) - tail);
    let side = |content: &'a [u8]| &content[from..content.len() - tail];
    (range, side(ours), side(theirs))
}

fn shown(value: Option<impl AsRef<[u8]>>) -> String {
    value.map_or_else(|| "absent".to_owned(), |value| excerpt(value.as_ref()))
}

/// Printable, quoted where it is not plain, and short.
fn excerpt(bytes: &[u8]) -> String {
    let cut = &bytes[..bytes.len().min(EXCERPT)];
    let dots = if cut.len() < bytes.len() { "…" } else { "" };
    let text = String::from_utf8_lossy(cut).escape_debug().to_string();
    format!("`{}{dots}`", text.replace("\\\"", "\""))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use byzantine_proof::{LeafKind, RequestFields, ServiceName};

    use super::*;

    fn answer(status: u16, fields: &[(&str, &str)], content: &str) -> Answer {
        let fields = fields.iter().map(|(name, value)| (*name, value.as_bytes()));
        let block = FieldBlock::build(RequestFields::default(), fields).unwrap();
        let leaf = ResponseLeaf {
            service: ServiceName::parse("a.b.c").unwrap(),
            sequence: 1,
            index: 0,
            time_ms: 0,
            kind: LeafKind::App,
            key: Digest::of(b"k"),
            id: Digest::of(b"id"),
            until_ms: 1,
            request: Digest::of(b"r"),
            status,
            fields: block.digest(),
            content_length: content.len() as u64,
            content: Digest::of(content.as_bytes()),
            state: None,
        };
        Answer {
            leaf: Bytes::from(leaf.to_text()),
            fields: Bytes::from(block.to_text()),
            content: Bytes::from(content.to_owned()),
        }
    }

    /// Each place with both sides, as one text.
    fn told(ours: &Answer, theirs: &Answer) -> Vec<String> {
        let found = differences(ours, theirs).into_iter();
        found
            .map(|one| format!("{}: {} {}", one.place(), one.ours, one.theirs))
            .collect()
    }

    fn of_content(ours: &str, theirs: &str) -> Vec<String> {
        told(&answer(200, &[], ours), &answer(200, &[], theirs))
    }

    #[test]
    fn every_difference_is_named_in_order() {
        let ours = answer(200, &[("x-a", "1"), ("x-b", "2")], "a");
        assert_eq!(told(&ours, &ours), [""; 0]);
        let theirs = answer(500, &[("x-a", "1")], "b");
        let expected = [
            "status: 200 500",
            "header `x-b`: `2` absent",
            "content at `bytes 0 to 1`: `a` `b`",
        ];
        assert_eq!(told(&ours, &theirs), expected);
        let long = "x".repeat(100);
        let headers = |end: &str| answer(200, &[("x-a", &(long.clone() + end))], "a");
        let found = differences(&headers("1"), &headers("2"));
        assert_eq!(found[0].place(), "header `x-a`");
        let lines = answer(200, &[("x-a", "1"), ("x-a", "2")], "a");
        let joined = answer(200, &[("x-a", "1, 2")], "a");
        assert_eq!(told(&joined, &lines), ["header `x-a`: `1, 2` `1`, `2`"]);
    }

    #[test]
    fn json_is_compared_by_value() {
        let cases: [(&str, &str, &[&str]); 6] = [
            (
                r#"{"a":[1,{"b/c":2}],"d":0}"#,
                r#"{"a":[1,{"b/c":3}],"d":9}"#,
                &[
                    "content at `/a/1/b~1c`: `2` `3`",
                    "content at `/d`: `0` `9`",
                ],
            ),
            ("[1]", "[1,2]", &["content at `/1`: absent `2`"]),
            (r#"{"a":null}"#, "{}", &["content at `/a`: `null` absent"]),
            ("{}", "[]", &["content at ``: `{}` `[]`"]),
            (
                r#"{"a":1,"b":2}"#,
                r#"{"b":2,"a":1}"#,
                &[r#"content: `a":1,"b":2` `b":2,"a":1`"#],
            ),
            ("1", "2", &["content at `bytes 0 to 1`: `1` `2`"]),
        ];
        for (ours, theirs, expected) in cases {
            assert_eq!(of_content(ours, theirs), expected);
        }
        let many = format!("[{}0]", "0,".repeat(99));
        assert_eq!(of_content(&many, &many.replace('0', "1")).len(), LIMIT);
    }

    #[test]
    fn other_content_is_a_byte_range() {
        let cases = [
            ("aaXbb", "aaYYbb", "content at `bytes 2 to 4`: `X` `YY`"),
            ("aa", "aaa", "content at `bytes 2 to 3`: `` `a`"),
            ("", "a", "content at `bytes 0 to 1`: `` `a`"),
        ];
        for (ours, theirs, expected) in cases {
            assert_eq!(of_content(ours, theirs), [expected]);
        }
    }

    #[test]
    fn a_content_that_is_kept_apart_is_named_by_length_and_digest() {
        let apart = |letter: &str| Answer {
            content: Bytes::new(),
            ..answer(200, &[], &letter.repeat(9000))
        };
        for other in [apart("b"), answer(200, &[], "b")] {
            let [found] = &told(&apart("a"), &other)[..] else {
                panic!("one place differs");
            };
            assert!(found.starts_with("content: 9000 bytes with the digest "));
        }
        assert_eq!(
            told(&apart("a"), &answer(200, &[], &"a".repeat(9000))),
            [""; 0]
        );
    }

    #[test]
    fn another_order_counts_only_if_nothing_else_differs() {
        let ours = answer(200, &[("allow", "GET, PUT"), ("etag", "1")], "[1,2]");
        for (status, allow, etag, content, expected) in [
            (200, "GET, PUT", "2", "[2,1]", true),
            (200, "PUT, GET", "1", "[1,2]", true),
            (200, "GET, PUT", "1", "[1,2]", false),
            (200, "GET, PUT", "2", "[1,2]", false),
            (200, "GET", "1", "[2,1]", false),
            (201, "GET, PUT", "1", "[2,1]", false),
        ] {
            let theirs = answer(status, &[("allow", allow), ("etag", etag)], content);
            assert_eq!(differ_only_in_order(&ours, &theirs), expected, "{theirs:?}");
        }
    }

    #[test]
    fn unreadable_leaves_still_differ() {
        let odd = Answer {
            leaf: Bytes::from_static(b"odd"),
            ..answer(200, &[], "a")
        };
        let found = differences(&odd, &answer(200, &[], "a"));
        assert_eq!(found[0].part, "leaf");
    }
}
