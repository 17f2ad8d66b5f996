//! Own requests and responses that differ from the certified ones, in ways that count or do not.

use super::{Lines, VERIFIED, genuine};
use crate::catalogue::{get, gzip};
use crate::service::{Exchange, TIME_MS, transfer};
use crate::vector::{Fields, Vector};

const NEVER_FORWARDED: &str = "connection http2-settings keep-alive proxy-authenticate \
    proxy-authorization proxy-connection te trailer transfer-encoding upgrade accept-encoding \
    cache-control cdn-loop content-length expect forwarded host origin pragma priority referer \
    traceparent tracestate via x-real-ip x-request-id x-varnish idempotency_key Byzantine_Time \
    sec-fetch-site x-forwarded-for x-debug x_debug x-noise";

const FORWARDED: &str = "user-agent section x-forwarded content-digest content_type - __proto__";

/// What the verifier sent, what the gateway ordered, and the endings of a whole and a partial one.
const REQUESTS: &[(&str, &str, [&str; 2])] = &[
    ("a:1|A: 2 ", "a:1, 2", [VERIFIED; 2]),
    ("a:1|a:2", "a:2|a:1", ["E_REQUEST"; 2]),
    ("a:1|a:2", "a:1,2", ["E_REQUEST"; 2]),
    (
        "b:2|a-b:3|a:1|9:|10:",
        "10:|9:|a:1|a-b:3|b:2",
        [VERIFIED; 2],
    ),
    ("a:1|b:2", "a:2|b:1", ["E_REQUEST"; 2]),
    ("cookie:a|cookie:b", "cookie:a; b", [VERIFIED; 2]),
    ("cookie:a|cookie:b", "cookie:a, b", ["E_REQUEST"; 2]),
    ("a:", "", ["E_REQUEST"; 2]),
    ("a:x\ty|-:1", "a:x\ty|-:1", [VERIFIED; 2]),
    ("a_b:1", "a-b:1", ["E_REQUEST"; 2]),
    ("", "a:1", ["E_REQUEST", VERIFIED]),
    ("a:1", "a:2|b:1", ["E_REQUEST", VERIFIED]),
    ("a:ä", "a:2|b:1", ["E_REQUEST", VERIFIED]),
    ("a:\u{7f}", "a:2|b:1", ["E_REQUEST"; 2]),
    ("a:ä", "a:ä", [VERIFIED; 2]),
    ("a:ä", "a:ö", ["E_REQUEST"; 2]),
    ("a:à", "a:à", [VERIFIED; 2]),
    (
        "content-type:ä|content-type:b",
        "content-type:ä, b",
        [VERIFIED; 2],
    ),
    ("authorization:ä", "authorization::w6Q=:", ["E_REQUEST"; 2]),
    ("a:1", "b:1", ["E_REQUEST"; 2]),
    ("", "authorization:x", ["E_REQUEST"; 2]),
    ("connection:close , A|a:1", "", [VERIFIED; 2]),
    ("connection:a-b|a_b:1", "", ["E_REQUEST"; 2]),
    (
        "connection:authorization|authorization:x",
        "",
        ["E_REQUEST"; 2],
    ),
    (
        "connection:content-type|content-type:x",
        "content-type:x",
        [VERIFIED; 2],
    ),
];

/// What the app sent, and what arrived.
const RESPONSES: &[(&str, &str, &str)] = &[
    ("a:1|a:2", "A: 1, 2 ", VERIFIED),
    ("a:1, 2", "a:1|a:2", VERIFIED),
    ("a:1|a:2", "a:2|a:1", "E_FIELDS"),
    ("a:1|a:1", "a:1", "E_FIELDS"),
    ("a:", "", "E_FIELDS"),
    ("a:1|a:", "a:1,", VERIFIED),
    ("a:1|a:", "a:1", "E_FIELDS"),
    ("a:x", "a:X", "E_FIELDS"),
    ("a:1", "a:W/1", "E_FIELDS"),
    ("a:1|a-b:2", "a:1|a-b:2", VERIFIED),
    ("", "set-cookie:a", VERIFIED),
    ("etag:\"1\"", "etag:W/\"1\"", VERIFIED),
    ("etag:W/\"1\"", "etag:\"1\"", "E_FIELDS"),
    ("vary:a", "", VERIFIED),
    ("set-cookie:a|set-cookie:b", "set-cookie:a, b", "E_FIELDS"),
    ("link:</a>", "link:</a>|link:</b>", "E_FIELDS"),
];

pub(super) fn add(lines: &mut Lines) {
    requests(lines);
    keys(lines);
    targets(lines);
    responses(lines);
    codings(lines);
}

fn requests(lines: &mut Lines) {
    for (expect, names) in [(VERIFIED, NEVER_FORWARDED), ("E_REQUEST", FORWARDED)] {
        for name in names.split(' ') {
            lines.add(
                &format!("Sent, not ordered: {name}"),
                expect,
                asked(&format!("{name}:1"), "", false),
            );
        }
    }
    for (sent, ordered, endings) in REQUESTS {
        for (partial, expect) in [false, true].into_iter().zip(endings) {
            lines.add(
                &format!("Sent {sent:?}, ordered {ordered:?}, partial: {partial}"),
                expect,
                asked(sent, ordered, partial),
            );
        }
    }
}

fn asked(sent: &str, ordered: &'static str, partial: bool) -> Vector {
    let dropped = vec!["authorization", "x-debug", "x_noise"];
    let mut vector = genuine(&Exchange {
        request_headers: fields(ordered),
        dropped,
        ..transfer()
    });
    let request = vector.request.as_mut().unwrap();
    (request.headers, request.partial) = (fields(sent), partial);
    vector
}

fn keys(lines: &mut Lines) {
    let longest: &str = "k".repeat(255).leak();
    for key in ["a:b", "YQ+/==", "?1", r#"a"\b"#, "a b", longest] {
        let vector = genuine(&Exchange { key, ..transfer() });
        lines.add(&format!("The key {key}"), VERIFIED, vector);
    }
}

fn targets(lines: &mut Lines) {
    let same = ["/", "HTTPS://a", "http://a?", "http://a/#b?c"];
    let other = ["http://a/b/..", "/%2e", "http://a//", "ftp://a/"];
    for (expect, urls) in [(VERIFIED, same), ("E_REQUEST", other)] {
        for url in urls {
            let mut vector = genuine(&Exchange {
                path: "/",
                ..transfer()
            });
            vector.request.as_mut().unwrap().url = url.to_owned();
            lines.add(&format!("Asked for {url}, ordered /"), expect, vector);
        }
    }
}

fn responses(lines: &mut Lines) {
    for (certified, wire, expect) in RESPONSES {
        let mut vector = genuine(&Exchange {
            fields: fields(certified),
            ..transfer()
        });
        let proof = vector.headers.pop();
        vector.headers = fields(wire).into_iter().chain(proof).collect::<Fields>();
        lines.add(
            &format!("Certified {certified:?}, received {wire:?}"),
            expect,
            vector,
        );
    }
    for status in [204, 206, 304, 999] {
        lines.add(
            &format!("Status {status}"),
            VERIFIED,
            genuine(&Exchange {
                status,
                body: Vec::new(),
                ..get()
            }),
        );
    }
    for (now, expect) in [(0, VERIFIED), (TIME_MS, VERIFIED), (TIME_MS + 1, "E_STALE")] {
        lines.add(
            &format!("No age is allowed at {now}"),
            expect,
            Vector {
                max_age: Some((now, 0)),
                ..genuine(&transfer())
            },
        );
    }
}

fn codings(lines: &mut Lines) {
    for (coding, times, length, expect) in [
        ("X-GZIP", 1, 3, VERIFIED),
        ("br", 0, 3, VERIFIED),
        ("br", 1, 3, "E_BODY"),
        ("identity", 1, 3, "E_BODY"),
        ("gzip, identity,gzip", 2, 99, VERIFIED),
        ("gzip, gzip", 2, 3, "E_BODY"),
        ("gzip, identity, identity, identity", 1, 99, "E_BODY"),
    ] {
        let mut vector = genuine(&Exchange {
            body: vec![b'x'; length],
            ..transfer()
        });
        vector.body = (0..times).fold(vector.body, |body, _| gzip(&body));
        vector
            .headers
            .push(("content-encoding".to_owned(), coding.into()));
        lines.add(
            &format!("{length} bytes, {times} times gzip, called {coding}"),
            expect,
            vector,
        );
    }
}

/// Reads `name:value|name:value`.
fn fields<'a, Name: From<&'a str>>(text: &'a str) -> Vec<(Name, Vec<u8>)> {
    let pairs = text.split('|').filter_map(|field| field.split_once(':'));
    pairs
        .map(|(name, value)| (name.into(), value.into()))
        .collect()
}
