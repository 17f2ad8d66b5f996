//! Client signatures: a faulty gateway cannot act in a client's name, and a reconfiguration turns them
//! on and off.

use std::process::Command;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use byzantine_consensus::{Body, Frame, Request, Submitted};
use byzantine_harness::eventually::until;
use byzantine_harness::exchange::{Http, Received};
use byzantine_harness::liar::Liar;
use byzantine_harness::programs::{program, repository};
use byzantine_harness::reconfigure::{all_in, apply};
use byzantine_harness::service::Part;
use byzantine_harness::signing::{now, post, to_http};
use byzantine_harness::{Launch, Service};
use byzantine_proof::{Origin, SecretKey};
use serde_json::Value;
use sha2::{Digest as _, Sha512};

const LIAR: u8 = 3;
const TIMEOUT: Duration = Duration::from_mins(1);
const TEN: Bytes = Bytes::from_static(b"10");

fn callers(options: &[&str]) -> Launch {
    let app = repository().join("testing/acceptance/apps/callers.py");
    Launch::command(&["python3", &app.display().to_string()]).with_options(options)
}

fn ada() -> SecretKey {
    SecretKey::from_seed(&[1; 32])
}

fn signed(service: &Service, request: &Request) -> Request {
    let signed = request.signed(&ada(), service.policy().origin());
    signed.expect("its key has an expiry")
}

async fn send(service: &Service, request: &Request, body: &Bytes) -> Received {
    let request = to_http(request, body, &service.gateway(1));
    let received = Http::default().send(request, TIMEOUT).await;
    received.expect("the gateway responds")
}

/// Every call that the apps have seen, as `CLIENT METHOD TARGET`.
async fn calls(service: &Service) -> Vec<String> {
    let page = send(service, &post("/calls", &TEN), &TEN).await;
    let calls: Vec<Value> = serde_json::from_slice(&page.body).expect("the apps agree");
    let line = |call: &Value| {
        let client = match call["client"].as_str() {
            None => "-",
            Some(key) if key == ada().public_key().to_base64() => "ada",
            Some(other) => other,
        };
        format!("{client} {}", call["request"].as_str().unwrap_or_default())
    };
    calls.iter().map(line).collect()
}

/// Has a request ordered past the gateways' checks, and returns the calls that it caused. A marker
/// follows it, because the requests of one gateway are ordered as they came.
async fn order(service: &Service, liar: &Liar, request: &Request) -> Vec<String> {
    let before = calls(service).await.len();
    let submitted = [request, &post("/marker", &TEN)].map(|it| Submitted {
        since: now(),
        request: it.encode(),
    });
    liar.send(&Frame::Requests(submitted.into()).encode()).await;
    let new = async || calls(service).await.split_off(before);
    let marked = |new: &Vec<String>| new.last().is_some_and(|it| it == "- POST /marker");
    let mut new = until("the marker has run", new, marked).await;
    new.pop();
    new
}

fn edited(request: &Request, edit: impl FnOnce(&mut Request)) -> Request {
    let mut request = request.clone();
    edit(&mut request);
    request
}

fn replaced(request: &Request, old: &str, new: &str) -> Request {
    edited(request, |it| {
        for (_, value) in &mut it.headers {
            *value = String::from_utf8_lossy(value).replace(old, new).into();
        }
    })
}

fn with_field(request: &Request, name: &str, value: &str) -> Request {
    edited(request, |it| {
        it.headers.push((name.to_owned(), value.into()));
        it.headers.sort();
    })
}

/// With the neutral element as key and as R, and S = 0, lax verifiers accept every message.
fn with_small_order_key(request: &Request) -> Request {
    let neutral = [&[1][..], &[0; 63]].concat();
    let key = BASE64_STANDARD.encode(&neutral[..32]);
    let mut request = replaced(request, &ada().public_key().to_base64(), &key);
    request.headers.retain(|(name, _)| name != "signature");
    let signature = format!("byzantine=:{}:", BASE64_STANDARD.encode(neutral));
    with_field(&request, "signature", &signature)
}

/// Ada's request whose only digest is sha-512. Replicas know a large body by its SHA-256 alone.
fn signed_by_sha512(origin: &Origin, body: &Bytes) -> Request {
    let request = edited(&post("/upload", body), |it| it.headers.clear());
    let digest = format!("sha-512=:{}:", BASE64_STANDARD.encode(Sha512::digest(body)));
    let (client, key) = (ada().public_key(), &request.key);
    let parameters = format!(
        r#"("@method" "@path" "@query" "idempotency-key" "content-digest");keyid="{client}";tag="{origin}""#
    );
    let base = format!(
        "\"@method\": POST\n\"@path\": /upload\n\"@query\": ?\n\"idempotency-key\": \"{key}\"\n\
         \"content-digest\": {digest}\n\"@signature-params\": {parameters}"
    );
    let signature = BASE64_STANDARD.encode(ada().sign(base.as_bytes()).as_bytes());
    let request = with_field(&request, "content-digest", &digest);
    let request = with_field(&request, "signature", &format!("byzantine=:{signature}:"));
    with_field(
        &request,
        "signature-input",
        &format!("byzantine={parameters}"),
    )
}

/// What a gateway can make of a signed request, and must not get to the app at all.
fn forgeries(service: &Service, own: &Request, large: &Bytes) -> Vec<(&'static str, Request)> {
    let origin = service.policy().origin().clone();
    let namesake = Origin::parse(&format!("{}/0-0123456789abcdef", origin.service()));
    let namesake = own.signed(&ada(), &namesake.expect("it is an origin"));
    let eve = SecretKey::from_seed(&[2; 32]);
    let invented = own.signed(&eve, &origin).expect("its key has an expiry");
    let keys = [&eve, &ada()].map(|it| it.public_key().to_base64());
    let old = edited(own, |it| {
        it.key = format!("until-{}-a", now().0 - 2 * 3_600_000);
    });
    let (intended, swap) = (Bytes::from(vec![b'a'; large.len()]), |it: &mut Request| {
        it.body = Body::of(large.clone());
    });
    let upload = signed(service, &post("/upload", &intended));
    vec![
        (
            "signed with another key",
            replaced(&invented, &keys[0], &keys[1]),
        ),
        (
            "another body",
            edited(own, |it| it.body = Body::of("99".into())),
        ),
        ("another key", edited(own, |it| it.key.push('0'))),
        (
            "another field value",
            replaced(own, "text/plain", "text/html"),
        ),
        ("other spacing", replaced(own, "\" \"", "\"  \"")),
        ("an added ?", edited(own, |it| it.target.push('?'))),
        ("an added field", with_field(own, "x-to", "eve")),
        (
            "an added Byzantine-Client",
            with_field(own, "byzantine-client", &keys[0]),
        ),
        ("a swapped 9 KiB body", edited(&upload, swap)),
        (
            "the same under sha-512 alone",
            edited(&signed_by_sha512(&origin, &intended), swap),
        ),
        ("replayed after the retention", signed(service, &old)),
        (
            "from a service of the same name",
            namesake.expect("its key has an expiry"),
        ),
        ("a key of small order", with_small_order_key(own)),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_faulty_gateway_cannot_forge_alter_or_replay_a_signed_request() {
    let mut service = callers(&["--client-signatures"]).start().await;
    // Replicas order a large body only once they have it.
    let large = Bytes::from(vec![b'e'; 9 << 10]);
    assert_eq!(send(&service, &post("/", &large), &large).await.status, 200);
    service.pause(LIAR);
    let liar = Liar::in_place_of(&service, LIAR).await;
    let control = order(&service, &liar, &post("/large", &large)).await;
    assert_eq!(control, ["- POST /large"], "the liar can order this body");
    let unsigned = post("/pay", &TEN);
    let own = signed(&service, &unsigned);
    let claiming = with_field(&post("/pay", &TEN), "byzantine-client", "ada");
    let mut rows = forgeries(&service, &own, &large);
    rows.push(("unsigned with Byzantine-Client", claiming));
    for (name, request) in rows {
        let caused = order(&service, &liar, &request).await;
        println!("{name}: {caused:?}");
        assert_eq!(caused, [""; 0], "{name}");
    }
    let relabeled = replaced(
        &signed(&service, &post("/pay", &TEN)),
        "byzantine=",
        "sig1=",
    );
    for (name, request) in [("stripped", unsigned), ("another label", relabeled)] {
        let caused = order(&service, &liar, &request).await;
        println!("{name}: {caused:?}");
        assert_eq!(caused, ["- POST /pay"], "{name}");
    }
    let first = send(&service, &own, &TEN).await;
    assert_eq!(first.status, 200, "{}", first.text());
    assert_eq!(order(&service, &liar, &own).await, [""; 0], "a replay");
    assert_eq!(send(&service, &own, &TEN).await.body, first.body);
    let mut seen = calls(&service).await;
    seen.retain(|call| !call.starts_with("- "));
    println!("in a client's name: {seen:?}");
    assert_eq!(seen, ["ada POST /pay"]);
    service.kill_everything();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reconfiguration_turns_signatures_on_and_off_and_replays_keep_each_call_as_it_was() {
    let mut service = callers(&[]).start().await;
    let own = signed(&service, &post("/pay", &TEN));
    let refusal = send(&service, &own, &TEN).await;
    assert!(
        refusal.text().contains("signatures-disabled"),
        "{refusal:?}"
    );
    // A forgery that nobody verified must not become Ada's when it is replayed later.
    let forged = replaced(
        &edited(&own, |it| it.target = "/planted".into()),
        "/0-",
        "/9-",
    );
    let claiming = with_field(&forged, "byzantine-client", "ada");
    assert_eq!(send(&service, &claiming, &TEN).await.status, 200);

    apply(&service, &["--client-signatures", "on"]).await;
    all_in(&mut service, 1, 0).await;
    let refusal = send(&service, &edited(&own, |it| it.target.push('2')), &TEN).await;
    assert_eq!(
        (refusal.status, refusal.header("www-authenticate")),
        (401, Some("Signature"))
    );
    let claiming = with_field(&own, "byzantine-client", "eve");
    let first = send(&service, &claiming, &TEN).await;
    apply(&service, &["--rotate", "all"]).await;
    all_in(&mut service, 2, 1).await;
    assert_eq!(send(&service, &own, &TEN).await.body, first.body);
    let later = signed(&service, &post("/later", &TEN));
    assert_eq!(send(&service, &later, &TEN).await.status, 200);

    apply(&service, &["--client-signatures", "off"]).await;
    all_in(&mut service, 3, 1).await;
    assert_eq!(send(&service, &own, &TEN).await.status, 400);
    let expected = ["- POST /planted", "ada POST /pay", "ada POST /later"];
    assert_eq!(calls(&service).await, expected);
    for replica in service.replicas() {
        service.kill(replica, Part::App);
    }
    let replayed = async || {
        let page = send(&service, &post("/calls", &TEN), &TEN).await;
        page.status
    };
    until("the apps are rebuilt", replayed, |status| *status == 200).await;
    assert_eq!(calls(&service).await, expected);
    service.stop().await;
    an_audit_names_the_same_clients(&service);
}

/// The app's responses hold the client's key, so they differ unless each call is judged as it was.
fn an_audit_names_the_same_clients(service: &Service) {
    let mut audit = Command::new(program("byz"));
    audit.args(["audit", "--replay", "--recorded-base", "--data"]);
    audit.arg(service.data()).args(["--", "python3"]);
    audit.arg(repository().join("testing/acceptance/apps/callers.py"));
    let output = audit.output().expect("byz runs");
    assert!(output.status.success(), "{output:?}");
}
