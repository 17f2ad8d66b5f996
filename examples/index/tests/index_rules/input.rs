//! Malformed, oversized and re-saved input, and snapshots.

use bytes::Bytes;
use index::limits::MAX_BODY_BYTES;
use serde_json::json;

use crate::evidence::epochs;
use crate::service::{Log, Service};
use crate::world::{AUDITOR, DAY_MS, World, path, report};

/// A valid request of each kind, in an order in which each is accepted.
fn submissions() -> Vec<(String, String)> {
    let service = Service::new();
    let to = |kind| format!("POST {}/{kind}", path(&service));
    let reports = ["passed", "undecided", "wrong"].map(|it| report(service.membership(), it));
    let mut all = Vec::from(reports.map(|it| ("POST /reports".to_owned(), format!("{it:#}"))));
    all.push((to("epochs"), epochs(&service.replacing(3, 4))));
    let note = service.note(&Log::of(&["a"]));
    all.push((to("complaints"), note.to_string()));
    all.extend(service.files().map(|it| (to("evidence"), it.1.to_text())));
    all
}

fn filled(save: impl Fn(&str) -> Vec<u8>) -> World {
    let mut world = World::new();
    for (line, body) in submissions() {
        let (status, response) = world.raw(&line, Some(AUDITOR), &save(&body));
        assert_eq!(status, 200, "{line}: {response:?}");
    }
    world
}

#[test]
fn files_may_be_saved_as_on_windows() {
    let expected = filled(|text| text.into()).snapshot();
    let windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let wide = |text: &str| {
        let text = windows(text);
        text.encode_utf16().flat_map(u16::to_le_bytes).collect()
    };
    assert_eq!(filled(|text| windows(text).into()).snapshot(), expected);
    assert_eq!(filled(wide).snapshot(), expected);
    assert_eq!(filled(|text| text.trim().into()).snapshot(), expected);
    let spaced = |text: &str| format!("{text}\n\n").into();
    assert_eq!(filled(spaced).snapshot(), expected);
}

#[test]
fn a_malformed_report_is_refused_with_its_cause() {
    let mut world = World::new();
    let valid = report(Service::new().membership(), "passed");
    for (pointer, value, cause) in [
        ("/app", json!("<b>\u{1b}"), "`app`"),
        ("/app", json!("a".repeat(64)), "`app`"),
        ("/membership", json!("policy"), "`membership`"),
        ("/gateways", json!([]), "`gateways`"),
        ("/gateways", json!(vec!["http://a"; 33]), "`gateways`"),
        ("/gateways/0", json!("ftp://a"), "`gateways`"),
        ("/gateways/0", json!("http://a/path"), "`gateways`"),
        ("/gateways/0", json!("http://user@a"), "`gateways`"),
        ("/gateways/0", json!("http://a:65536"), "`gateways`"),
        ("/audit/result", json!("fine"), "unknown variant"),
        ("/audit/result", json!("wrong"), "do not agree"),
        ("/audit/service", json!(null), "do not agree"),
        ("/audit/service", json!("other"), "another service"),
        ("/audit/leaves", json!(-1), "the report"),
        ("/audit/root", json!("a".repeat(9000)), "`root`"),
    ] {
        let mut report = valid.clone();
        *report.pointer_mut(pointer).unwrap() = value;
        let (status, problem) = world.send("POST /reports", Some(AUDITOR), &report.to_string());
        let detail = problem["detail"].as_str().unwrap();
        assert!(status == 400 && detail.contains(cause), "{detail}");
        assert!(!detail.contains(char::is_control));
    }
    assert_eq!(world.get("/")["providers"], 0);
}

#[test]
fn oversized_bodies_and_unknown_targets_change_nothing() {
    let mut world = World::listing(&[&Service::new()]);
    let before = world.snapshot();
    for (line, _) in submissions() {
        let mut status = |body: &[u8]| world.raw(&line, Some(AUDITOR), body).0;
        assert_eq!(status(&vec![b' '; MAX_BODY_BYTES + 1]), 413);
        for body in [&vec![b'['; MAX_BODY_BYTES][..], b"\xff\0", b"x"] {
            assert!([400, 422].contains(&status(body)), "{line}");
        }
    }
    for (line, expected) in [
        ("GET /providers", 400),
        ("GET /providers?app=a&limit=0", 400),
        ("GET /providers?app=a&limit=51", 400),
        ("GET /providers?app=a&ofset=1", 400),
        ("GET /providers/unknown", 404),
        ("GET /byzantine/snapshot", 404),
        ("PUT /byzantine/snapshot", 404),
    ] {
        let (status, _) = world.send(line, Some(AUDITOR), r#"{"providers":{}}"#);
        assert_eq!(status, expected, "{line}");
    }
    assert_eq!(world.restore(Bytes::from("{}")), 400);
    assert_eq!(world.snapshot(), before);
}

/// One index is restored from the other's snapshot before every request.
#[test]
fn mutated_requests_get_the_same_responses_after_a_snapshot() {
    let (valid, record) = (submissions(), path(&Service::new()));
    for seed in 0..10 {
        let (mut random, mut world) = (fastrand::Rng::with_seed(seed), World::new());
        let mut accepted = 0;
        for _ in 0..60 {
            let (line, body) = &valid[random.usize(..valid.len())];
            let (mut body, at) = (body.clone().into_bytes(), random.usize(..body.len()));
            match random.u8(..4) {
                0 => body[at] = random.u8(..),
                1 => body.truncate(at),
                _ => {}
            }
            world.time += random.u64(..3 * DAY_MS);
            let (before, mut restored) = (world.snapshot(), World::new());
            restored.time = world.time;
            assert_eq!(restored.restore(before.clone()), 200, "seed {seed}");
            let [ours, theirs] = [&mut world, &mut restored].map(|it| {
                let response = it.raw(line, Some(AUDITOR), &body);
                let record = it.raw(&format!("GET {record}"), None, b"");
                (response, record, it.snapshot())
            });
            assert_eq!(ours, theirs, "seed {seed}");
            let ((status, _), _, after) = ours;
            assert!(status == 200 || after == before, "seed {seed}");
            accepted += usize::from(status == 200);
        }
        assert!((10..55).contains(&accepted), "seed {seed}: {accepted}");
    }
}
