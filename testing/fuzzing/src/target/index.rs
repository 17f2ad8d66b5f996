//! A request that the example index refuses changes nothing, and its state survives a snapshot.
//! The input is a line with a method and a target, in which `ID` is a listed provider, and a body.

use ::http::Request;
use ::index::Index;
use bytes::Bytes;
use byzantine_proof::Membership;

const MEMBERSHIP: &str = include_str!("../../../../crates/evidence/vectors/membership");

pub(super) fn check(bytes: &[u8]) {
    let membership = Membership::parse(MEMBERSHIP).expect("the vector is a membership");
    let auditor = membership.members()[0].link;
    let send = |index: &mut Index, line: &str, body: &[u8]| {
        let (method, target) = line.split_once(' ')?;
        let request = Request::builder().method(method).uri(target);
        let request = request.header("byzantine-client", auditor.to_base64());
        let request = request.header("byzantine-time", 1);
        Some(index.respond(&request.body(Bytes::copy_from_slice(body)).ok()?))
    };
    let snapshot = |index: &mut Index| {
        let response = send(index, "GET /byzantine/snapshot", b"");
        response.expect("the request is valid").into_body()
    };
    let report = format!(
        r#"{{"app": "a", "membership": {MEMBERSHIP:?}, "gateways": ["http://a"],
            "audit": {{"result": "passed", "service": "{}"}}}}"#,
        membership.service()
    );
    let mut index = Index::new(&[auditor]);
    let listed = send(&mut index, "POST /reports", report.as_bytes());
    assert!(listed.is_some_and(|it| it.status().is_success()));
    let before = snapshot(&mut index);
    let end = bytes.iter().position(|byte| *byte == b'\n');
    let (line, body) = bytes.split_at(end.map_or(bytes.len(), |end| end + 1));
    let line = String::from_utf8_lossy(line).replace("ID", &membership.digest().to_string());
    let Some(response) = send(&mut index, line.trim_end(), body) else {
        return;
    };
    let (after, mut restored) = (snapshot(&mut index), Index::new(&[auditor]));
    assert!(response.status().is_success() || after == before);
    send(&mut restored, "PUT /byzantine/snapshot", &after);
    assert_eq!(snapshot(&mut restored), after);
}
