//! Ledgers of providers that break the protocol, and of gateways that serve something else.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::process::Command;
use std::time::Duration;

use byzantine_base::message::migrated::MigratedCall;
use byzantine_consensus::{
    Batch, Certified, Content, ReplicaId, Request, Sequence, Settled, SettledAnswer,
};
use byzantine_harness::Service;
use byzantine_harness::exchange::Http;
use byzantine_harness::programs::{byz, program};
use byzantine_proof::tree::leaf_hash;
use byzantine_proof::{BatchLeaf, Checkpoint, Cosignature, Digest, ResponseLeaf};
use byzantine_store::keystore::Keystore;

use super::undecided::{cause, ledger};
use super::{APP, add, project, public, report, single, stopped, text, till};

/// Signs and appends a sequence that calls the app with an `edit` of the first request.
fn append_call(service: &Service, edit: impl FnOnce(Request) -> Request) {
    let ledger = ledger(service);
    let first = ledger.entries(Sequence(1)).unwrap().unwrap().entries;
    let first = first.into_iter().find(|it| !it.answers.is_empty()).unwrap();
    let (end, request) = (ledger.tip(), Request::decode(&first.requests[0]).unwrap());
    let (request, sequence, time) = (edit(request), end.sequence.next(), end.time);
    let ids = vec![request.id()];
    let content = Content::Requests { time, ids };
    let (batch, mut answer) = (Batch { sequence, content }, first.answers[0].clone());
    let mut leaf = ResponseLeaf::parse(str::from_utf8(&answer.leaf).unwrap()).unwrap();
    (leaf.sequence, leaf.time_ms, leaf.id) = (sequence.0, time.0, request.identity().0);
    answer.leaf = leaf.to_text().into();
    let mut last = BatchLeaf::parse(str::from_utf8(&first.batch_leaf).unwrap()).unwrap();
    (last.sequence, last.time_ms) = (sequence.0, time.0);
    (last.batch, last.calls) = (batch.id().digest, end.ordinal + 1);
    let mut frontier = end.frontier.clone();
    frontier.append(leaf_hash(&answer.leaf));
    frontier.append(last.hash());
    let (size, root) = (frontier.size(), frontier.root());
    let origin = service.membership().origin().clone();
    let keys = Keystore::load(&service.replica_directory(0).join("keys")).unwrap();
    let signed = Cosignature::cosign(&keys.cosigner, &Checkpoint { origin, size, root }, 1);
    let mut checkpoint = end.checkpoint.unwrap();
    let certificate = &mut checkpoint.certificate;
    (certificate.sequence, certificate.size, certificate.root) = (sequence, size, root);
    certificate.cosignatures = vec![(ReplicaId(0), signed)];
    let answer = SettledAnswer {
        request_id: request.identity(),
        key_hash: leaf.key,
        call: Some(last.calls),
        until: time,
        answer,
    };
    let sequences = vec![Settled {
        sequence,
        time,
        batch: batch.encode(),
        requests: vec![request.encode()],
        answers: vec![answer],
        batch_leaf: last.to_text().into(),
        size_before: size - 2,
        size,
        root,
        ordinal: last.calls,
    }];
    let certified = Certified {
        sequences,
        frontier,
        checkpoint,
    };
    ledger.append(certified).unwrap();
    ledger.make_durable().unwrap();
}

/// The bytes of the only replica's ledger, and a way to put them back.
fn saved_ledger(service: &Service) -> impl Fn() + use<> {
    let directory = service.replica_directory(0).join("ledger");
    let (from, saved) = (text(&directory), text(&directory.with_extension("saved")));
    let copy = |from: &str, to: &str| {
        let copied = Command::new("cp").args(["-aT", from, to]).status();
        assert!(copied.unwrap().success());
    };
    copy(&from, &saved);
    move || {
        std::fs::remove_dir_all(&from).unwrap();
        copy(&saved, &from);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_provider_that_runs_a_request_twice_or_shows_two_logs_is_found_out() {
    let mut service = single(till(&[], &[])).await;
    add(&service, 0..2).await;
    service.stop().await;
    let (restore, source) = (saved_ledger(&service), stopped(&service));
    append_call(&service, |request| request);
    let found = report(&source, &[], 1);
    assert_eq!(found["equalResponses"], 2);
    assert_eq!(found["finding"]["kind"], "judgement");
    assert_eq!(found["finding"]["request"], "POST /add");
    restore();
    let (seed, host) = (Digest::of(b"seed"), "till".to_owned());
    append_call(&service, |it| MigratedCall { seed, host }.mark(it));
    assert_eq!(cause(&source, &[]), "migrated");

    restore();
    service.start().await;
    let witnessed = text(&service.data().with_file_name("seen"));
    let (url, policy) = (service.gateway(0), text(&service.policy_file()));
    let called = byz([
        "call",
        &url,
        "--policy",
        &policy,
        "--checkpoint",
        &witnessed,
    ]);
    assert_eq!(called.code, Some(0), "{called:#?}");
    service.stop().await;
    report(&source, &["--checkpoint", &witnessed], 0);
    restore();
    assert_eq!(
        cause(&source, &["--checkpoint", &witnessed]),
        "short-ledger"
    );
    service.start().await;
    add(&service, 2..4).await;
    service.stop().await;
    report(&source, &[], 0);
    let found = report(&source, &["--checkpoint", &witnessed], 1);
    assert_eq!(found["finding"]["kind"], "fork");

    let file = service.replica_directory(0).join("ledger/ledger.redb");
    std::fs::write(file, vec![7; 1 << 16]).unwrap();
    assert_eq!(cause(&source, &[]), "invalid-ledger");
}

/// A gateway with these two pages, for as long as the test runs.
fn gateway(description: Vec<u8>, entries: Vec<u8>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            let (status, body) = match head.concat() {
                head if head.contains("/ledger ") => (200, &description[..]),
                head if head.contains("/ledger/entries/") => (200, &entries[..]),
                _ => (404, &[][..]),
            };
            let head = format!("HTTP/1.1 {status} -\r\nconnection: close\r\n\r\n");
            // The auditor hangs up on what is too long.
            let _ = stream.write_all(&[head.as_bytes(), body].concat());
        }
    });
    url
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_that_serves_anything_else_is_refused_and_convicts_nobody() {
    let service = single(till(&[], &["--public-ledger"])).await;
    add(&service, 0..2).await;
    let get = async |page: &str| {
        let url = format!("{}/.well-known/byzantine/ledger{page}", service.gateway(0));
        let http = Http::default();
        http.get(&url, Duration::from_secs(30)).await.unwrap()
    };
    for page in [
        "/",
        "/entries/0",
        "/entries/x",
        "/entries/99",
        "/bodies/ab/1",
    ] {
        assert_eq!(get(page).await.status, 404, "{page}");
    }
    let description = get("").await.body.to_vec();
    let entries = get("/entries/1").await.body.to_vec();
    let through = |description: &[u8], entries: &[u8]| {
        let mut source = public(&service);
        source[0] = gateway(description.to_vec(), entries.to_vec());
        source
    };
    report(&through(&description, &entries), &[], 0);
    let changed = |from: &[u8]| {
        let (mut bytes, mut all) = (entries.clone(), entries.windows(from.len()));
        bytes[all.position(|it| it == from).unwrap() + from.len() - 1] ^= 1;
        bytes
    };
    let longer = String::from_utf8(description.clone()).unwrap();
    let longer = longer.replace("\"sequence\":", "\"sequence\":99999");
    for (description, entries, expected) in [
        (
            &description[..],
            changed(b"\"balance\": 1"),
            "invalid-ledger",
        ),
        (&description, changed(b"/add"), "invalid-ledger"),
        (&description, changed(b"status 200"), "invalid-ledger"),
        (&description, entries[..99].to_vec(), "invalid-ledger"),
        (&description, vec![0; 32 << 20], "unavailable"),
        (longer.as_bytes(), entries.clone(), "invalid-ledger"),
        (b"<html>", entries.clone(), "invalid-ledger"),
        (&vec![b' '; 1 << 20], entries.clone(), "unavailable"),
    ] {
        assert_eq!(cause(&through(description, &entries), &[]), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ledger_is_public_from_its_creation_or_never() {
    let mut service = single(till(&[], &[])).await;
    add(&service, 0..1).await;
    service.stop().await;
    let mut run = Command::new(program("byz"));
    run.args(["run", "--faults", "0", "--public-ledger", "--reconfigure"]);
    run.arg("--data").arg(service.data());
    let run = run.args(["--", "env"]).args(APP);
    let refused = run.current_dir(project("till")).output().unwrap();
    let errors = String::from_utf8_lossy(&refused.stderr);
    assert_eq!(refused.status.code(), Some(2), "{errors}");
    assert!(errors.contains("--public-ledger was false"), "{errors}");

    let file = service.replica_directory(0).join("sidecar.json");
    let config = std::fs::read_to_string(&file).unwrap();
    let edited = "\"publicLedger\": true, \"maxBodyBytes\"";
    std::fs::write(&file, config.replace("\"maxBodyBytes\"", edited)).unwrap();
    let mut sidecar = Command::new(program("byzantine-sidecar"));
    let refused = sidecar.arg("--config").arg(&file).output().unwrap();
    let said = [refused.stdout, refused.stderr].concat();
    let said = String::from_utf8_lossy(&said);
    assert!(said.contains("may publish its ledger"), "{said}");
}
