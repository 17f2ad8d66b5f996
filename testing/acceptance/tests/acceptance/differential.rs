//! Generated exchanges with a bare app and through a gateway differ only as `docs/reference/http-api.md` says.

mod documented;
mod generate;

use std::collections::BTreeSet;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;

use byzantine_harness::eventually::eventually;
use byzantine_harness::group::Group;
use byzantine_harness::message::Message;
use byzantine_harness::ports::free_block;
use byzantine_harness::programs::repository;
use byzantine_harness::{Launch, Service};

use documented::Documented;
use generate::Exchange;

#[tokio::test(flavor = "multi_thread")]
async fn every_difference_from_a_bare_app_is_documented() {
    let cases = std::env::var_os("BYZANTINE_FULL").map_or(400, |_| 10_000);
    let directory = tempfile::tempdir().expect("a temporary directory can be made");
    let (files, app) = (
        directory.path(),
        repository().join("testing/acceptance/apps/mirror.py"),
    );
    let words = [Path::new("python3"), &app, files].map(|it| it.to_str().expect("it is text"));
    let mut service = Launch::command(&words).sharing(files).start().await;
    let bare = SocketAddr::from((Ipv4Addr::LOCALHOST, free_block(1)));
    let mut command = Command::new(words[0]);
    let process = Group::start(
        command
            .args(&words[1..])
            .env("PORT", bare.port().to_string()),
    );
    eventually("the bare app listens", async || {
        TcpStream::connect(bare).ok()
    })
    .await;

    let (documented, mut refused) = (Documented::read(), 0);
    for case in 1..=cases {
        refused += u64::from(!passes(case, (&service, bare), files, &documented));
    }
    assert!(
        refused > 0 && refused < cases / 8,
        "{refused} of {cases} were refused"
    );
    println!("{cases} exchanges, {refused} refused as documented, no undocumented difference");
    process.kill();
    service.stop().await;
}

/// Compares one exchange; false if the gateway refuses it, as documented.
fn passes(
    case: u64,
    (service, bare): (&Service, SocketAddr),
    files: &Path,
    documented: &Documented,
) -> bool {
    let gateway = service.gateway_address(u8::try_from(case % 4).expect("it is small"));
    let Exchange {
        request,
        response,
        refusal,
    } = Exchange::generate(case, gateway);
    let file = |name: &str| files.join(format!("{case}.{name}"));
    let reached = || {
        service
            .replicas()
            .map(|it| it.to_string())
            .find(|it| file(it).exists())
    };
    std::fs::write(file("response"), response.to_bytes()).expect("the directory is writable");
    let (direct, replicated) = (request.send(bare), request.send(gateway));
    if let Some((status, reason)) = refusal {
        assert_eq!(replicated.status(), status, "case {case}");
        assert!(documented.refuses(reason, status), "case {case}: {reason}");
        assert_eq!(reached(), None, "case {case}");
        return false;
    }
    let why = String::from_utf8_lossy(&replicated.body[..replicated.body.len().min(600)]);
    assert_eq!(replicated.status(), direct.status(), "case {case}: {why}");
    let verified = replicated.verified(&request, &service.policy(), gateway);
    verified.unwrap_or_else(|error| panic!("case {case}: {error}"));
    assert!(
        replicated.body == direct.body,
        "case {case}: the response's body differs"
    );
    compare_responses(case, (&direct, &replicated), request.word(0), documented);

    let received =
        |name: &str| Message::parse(&std::fs::read(file(name)).expect("it was recorded"));
    let (direct, replicated) = (
        received("bare"),
        received(&reached().expect("a quorum ran it")),
    );
    let line = match direct.word(1).split_once('?') {
        Some((_, "")) => direct.line.replacen("? ", " ", 1),
        _ => direct.line.clone(),
    };
    assert_eq!(replicated.line, line, "case {case}");
    assert!(
        replicated.body == direct.body,
        "case {case}: the request's body differs"
    );
    compare_requests(case, (&direct, &replicated), documented);
    true
}

fn compare_requests(
    case: u64,
    (direct, replicated): (&Message, &Message),
    documented: &Documented,
) {
    for name in names(direct, replicated) {
        let separator: &[u8] = if name == "cookie" { b"; " } else { b", " };
        let joined = |it: &Message| {
            Some(it.values(&name))
                .filter(|it| !it.is_empty())
                .map(|it| it.join(separator).trim_ascii().to_vec())
        };
        let (sent, arrived) = (joined(direct), joined(replicated));
        // These are set, but to the client's value where it has one.
        let kept = ["host", "idempotency-key"].contains(&name.as_str()) && sent.is_some();
        let allowed = (arrived.is_none()
            && documented.lists("Request fields that are removed", &name))
            || (!kept && documented.lists("Request fields that are set", &name));
        assert!(
            sent == arrived || allowed,
            "case {case}: the request's {name} differs"
        );
    }
}

fn compare_responses(
    case: u64,
    (direct, replicated): (&Message, &Message),
    method: &str,
    documented: &Documented,
) {
    for name in names(direct, replicated) {
        let (sent, arrived) = (direct.values(&name), replicated.values(&name));
        let removed = documented.lists("Response fields that are removed", &name);
        let added = documented.lists("Response fields that are added", &name);
        let framing = name == "connection" || (name == "content-length" && method != "HEAD");
        let allowed = framing
            || (removed && (arrived.is_empty() || added))
            || (added && name != "content-length" && arrived.starts_with(&sent));
        assert!(
            sent == arrived || allowed,
            "case {case}: the response's {name} differs"
        );
    }
}

fn names(one: &Message, other: &Message) -> BTreeSet<String> {
    let fields = one.fields.iter().chain(&other.fields);
    fields.map(|(name, _)| name.to_ascii_lowercase()).collect()
}
