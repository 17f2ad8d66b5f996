//! What a verification says, in plain words and as JSON.

use std::fmt::Write as _;

use byzantine_cli_base::output::instant::rfc3339;
use byzantine_proof::{Freshness, Policy, ReplicaId, VerifyError};
pub(crate) use facts::Facts;
use serde_json::{Value, json};

mod facts;
mod legacy;

/// What was proved, for people.
pub(crate) fn proved(verified: &Facts<'_>, policy: &Policy) -> String {
    let mut text = String::from("verified\n");
    for (label, words) in paragraphs(verified, policy) {
        // Writing to a String cannot fail.
        let _ = writeln!(text, "  {label:<9} {words}");
    }
    if verified.legacy_covered.is_some() {
        text.push_str(
            "  format    legacy: an older proof format that covers less of the request\n",
        );
    }
    text.push_str("it does not prove\n");
    for words in limits(verified, policy) {
        let _ = writeln!(text, "  - {words}");
    }
    text.truncate(text.trim_end().len());
    text
}

/// One line for those who called and want the answer.
pub(crate) fn summary(verified: &Facts<'_>, policy: &Policy) -> String {
    let signers = if is_single(policy) {
        "its only replica".to_owned()
    } else {
        let replicas = policy.cosigners().len();
        format!("replicas {} of {replicas}", listed(verified.signers))
    };
    let place = match verified.logged {
        Some(_) => format!("request {}.{}", verified.sequence, verified.index),
        None => format!("an unordered read after sequence {}", verified.sequence),
    };
    format!(
        "verified: {} answered {} as {place} at {}, signed by {signers}",
        policy.origin().service(),
        verified.status,
        rfc3339(verified.time_ms),
    )
}

fn is_single(policy: &Policy) -> bool {
    policy.cosigners().len() == 1
}

fn paragraphs(verified: &Facts<'_>, policy: &Policy) -> [(&'static str, String); 6] {
    let (replicas, bytes) = (policy.cosigners().len(), verified.body_bytes);
    let (by, clock) = if is_single(policy) {
        let by = "its only replica, which cannot deny it later; no other replica has checked it";
        (by.to_owned(), "that replica's clock")
    } else {
        let by = format!(
            "replicas {} of {replicas}; {} are required, more than the number of faulty replicas \
             that the service tolerates",
            listed(verified.signers),
            policy.quorum()
        );
        (by, "the replicas' agreed clock")
    };
    [
        (
            "what",
            format!("{}; the body has {bytes} bytes", verified.decided),
        ),
        ("service", policy.origin().service().to_owned()),
        ("by", by),
        (
            "when",
            format!(
                "{} by {clock}, as request {} of sequence {}",
                rfc3339(verified.time_ms),
                verified.index,
                verified.sequence
            ),
        ),
        ("request", bound(verified.freshness).to_owned()),
        ("log", entry(verified)),
    ]
}

fn entry(verified: &Facts<'_>) -> String {
    let Some((position, log)) = verified.logged else {
        return "none: it is an unordered read".to_owned();
    };
    format!(
        "entry {position} of {}, root {}",
        log.size,
        log.root.to_base64()
    )
}

fn bound(freshness: Freshness) -> &'static str {
    match freshness {
        Freshness::Unbound => {
            "not compared; to compare it, add --url and the -X, -d, -H and --key that were sent"
        }
        Freshness::GatewayKey => "matches the one given here, with the key from the response",
        Freshness::OwnKey => "matches the one given here, with your key",
    }
}

fn limits(verified: &Facts<'_>, policy: &Policy) -> Vec<String> {
    let mut limits = match verified.freshness {
        Freshness::Unbound => {
            vec!["that this is the response to your request: it could be to any request"]
        }
        Freshness::GatewayKey => vec![
            "that it is fresh: the gateway may have reused an old key; send your own key and give \
             it with --key to be sure",
        ],
        Freshness::OwnKey => Vec::new(),
    };
    limits.push("that it is still current: later requests may have changed the state");
    limits.push(if is_single(policy) {
        "that the app gave this response: a single provider can sign anything, and only `byz audit \
         --replay` checks it"
    } else {
        "that the app is correct: only that the replicas agree on its response"
    });
    limits.push("response headers that are not certified, such as date and server");
    let names = verified.unchecked;
    let unchecked = names.iter().next().map(|_| {
        format!("the values of these request headers; give them all with -H to compare:{names}")
    });
    let limits = limits.into_iter().map(str::to_owned);
    let first = verified
        .legacy_covered
        .map_or_else(|| unchecked.into_iter().collect(), legacy::limits);
    first.into_iter().chain(limits).collect()
}

/// `0, 1 and 3`.
fn listed(replicas: &[ReplicaId]) -> String {
    let words: Vec<String> = replicas.iter().map(ToString::to_string).collect();
    match words.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
        _ => words.concat(),
    }
}

/// What was proved, for programs.
pub(crate) fn proved_json(verified: &Facts<'_>, policy: &Policy) -> Value {
    let fields: Vec<[String; 2]> = verified
        .fields
        .iter()
        .map(|field| {
            [
                field.name.clone(),
                String::from_utf8_lossy(&field.value).into_owned(),
            ]
        })
        .collect();
    let freshness = match verified.freshness {
        Freshness::Unbound => "unbound",
        Freshness::GatewayKey => "gateway-key",
        Freshness::OwnKey => "own-key",
    };
    let mut document = json!({
        "verified": true,
        "legacy": verified.legacy_covered.is_some(),
        "service": policy.origin().service(),
        "origin": policy.origin().as_str(),
        "kind": verified.kind,
        "status": verified.status,
        "headers": fields,
        // `spool::write_json` fills these in.
        "body": null,
        "bodyBase64": null,
        "sequence": verified.sequence,
        "index": verified.index,
        "time": rfc3339(verified.time_ms),
        "timeUnixMs": verified.time_ms,
        "position": verified.logged.map(|(position, _)| position),
        "treeSize": verified.logged.map(|(_, log)| log.size),
        "root": verified.logged.map(|(_, log)| log.root.to_base64()),
        "signers": verified.signers.iter().map(|signer| signer.0).collect::<Vec<_>>(),
        "needed": policy.quorum(),
        "replicas": policy.cosigners().len(),
        "request": if verified.freshness == Freshness::Unbound { "not-compared" } else { "equal" },
        "freshness": freshness,
        "unchecked": verified.unchecked.iter().collect::<Vec<_>>(),
        "doesNotProve": limits(verified, policy),
    });
    if verified.logged.is_none() {
        document["unordered"] = true.into();
    }
    if let Some(covered) = verified.legacy_covered {
        document["coveredRequestHeaders"] = covered.iter().collect();
    }
    document
}

/// Why it is not verified, for programs.
pub(crate) fn refused_json(error: &VerifyError) -> Value {
    json!({
        "verified": false,
        "error": error.name(),
        "message": error.to_string(),
        "certified": error.certified(),
        "received": error.received(),
        "meaning": error.meaning(),
        "nextStep": error.next_step(),
    })
}
