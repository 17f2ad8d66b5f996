//! What a gateway serves under `/.well-known/byzantine/`: the page, proofs, the tree, and the policy
//! for comparison. All of it is public and nothing of it is certified by its transport.

use std::sync::Arc;

use byzantine_base::message::problem::{Problem, ProblemKind};
use byzantine_base::telemetry::Telemetry;
use byzantine_proof::{Chain, Digest, Policy, ReplicaId, Tile};
use byzantine_store::ledger::LedgerError;
use byzantine_submission::Driver;
use http::{HeaderValue, Method, header};
use serde_json::json;

use super::RETRY_SECONDS;
use super::reply::{self, Reply};

/// Where everything here lives.
pub(super) const PREFIX: &str = "/.well-known/byzantine";

const TEXT: &str = "text/plain; charset=utf-8";
const JAVASCRIPT: &str = "text/javascript; charset=utf-8";

const MODULE: &str = include_str!("../assets/byzantine.js");
const EPOCHS_MODULE: &str = include_str!("../assets/byzantine-epochs.js");
const IDENTITY_MODULE: &str = include_str!("../assets/byzantine-identity.js");
const READS_MODULE: &str = include_str!("../assets/byzantine-reads.js");
const PAGE: &str = include_str!("../assets/index.html");
const SCRIPT: &str = include_str!("../assets/page.js");
const STYLE: &str = include_str!("../assets/page.css");

/// What the page may do. It connects anywhere, since its user may name further gateways.
const PAGE_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src data:; \
    connect-src *; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// What the page is told about this replica and the others.
#[derive(Clone)]
pub(super) struct About {
    pub(super) replica: ReplicaId,
    /// Explains a broken upload to clients whose HTTP library lost the 413.
    pub(super) max_body_bytes: usize,
    /// The ports of all gateways, where they listen on loopback alone.
    pub(super) ports: Vec<u16>,
    /// The origins of all gateways, where they are configured.
    pub(super) gateways: Vec<String>,
    pub(super) telemetry: Arc<Telemetry>,
    pub(super) chain: Option<Chain>,
}

/// The answer for a path below [`PREFIX`]; may read from disk.
pub(super) fn respond(driver: &Driver, about: &About, method: &Method, path: &str) -> Reply {
    if !matches!(*method, Method::GET | Method::HEAD) {
        let detail = format!("{method} is not allowed below {PREFIX}/.");
        let mut reply = reply::problem(&Problem::new(ProblemKind::MethodNotAllowed, detail));
        reply
            .headers_mut()
            .insert(header::ALLOW, HeaderValue::from_static("GET, HEAD"));
        return reply;
    }
    let name = path
        .strip_prefix(PREFIX)
        .and_then(|rest| rest.strip_prefix('/'));
    find(driver, about, name.unwrap_or_default()).unwrap_or_else(|problem| reply::problem(&problem))
}

fn find(driver: &Driver, about: &About, name: &str) -> Result<Reply, Problem> {
    match name {
        "" => Ok(page()),
        "byzantine.js" => Ok(reply::document(MODULE, JAVASCRIPT)),
        "byzantine-epochs.js" => Ok(reply::document(EPOCHS_MODULE, JAVASCRIPT)),
        "byzantine-identity.js" => Ok(reply::document(IDENTITY_MODULE, JAVASCRIPT)),
        "byzantine-reads.js" => Ok(reply::document(READS_MODULE, JAVASCRIPT)),
        "page.js" => Ok(reply::document(SCRIPT, JAVASCRIPT)),
        "page.css" => Ok(reply::document(STYLE, "text/css; charset=utf-8")),
        "service" => Ok(service(driver, about)),
        "policy" => Ok(reply::document(
            Policy::of(driver.membership()).to_string(),
            TEXT,
        )),
        "checkpoint" => checkpoint(driver, about),
        "evidence" => Ok(evidence_list(about)),
        _ => match name.split_once('/') {
            Some(("tile", _)) => tile(driver, name),
            Some(("evidence", name)) => evidence(about, name),
            Some(("proof", hashes)) => proof(driver, hashes),
            Some((kind @ ("configuration" | "epoch"), number)) => ending(about, kind, number),
            Some(("consistency", sizes)) => consistency(driver, sizes),
            _ => Err(missing("There is no such page.")),
        },
    }
}

fn page() -> Reply {
    let mut reply = reply::document(PAGE, "text/html; charset=utf-8");
    let policy = HeaderValue::from_static(PAGE_POLICY);
    reply
        .headers_mut()
        .insert(header::CONTENT_SECURITY_POLICY, policy);
    reply
}

/// Observations go without their details, which may quote answers.
fn service(driver: &Driver, about: &About) -> Reply {
    let noticed = about.telemetry.observations().into_iter();
    let noticed = noticed
        .filter_map(|it| Some(json!({"kind": it.kind, "replica": it.replica?, "count": it.count})));
    let mut document = json!({
        "replica": about.replica.0,
        "faults": driver.membership().f(),
        "maxBodyBytes": about.max_body_bytes,
        "ports": about.ports,
        "noticed": noticed.collect::<Vec<_>>(),
    });
    if !about.gateways.is_empty() {
        document["gateways"] = json!(about.gateways);
    }
    let evidence = about.telemetry.evidence();
    if !evidence.is_empty() {
        document["evidence"] = json!(evidence);
    }
    reply::document(document.to_string(), "application/json")
}

fn evidence_list(about: &About) -> Reply {
    let document = json!({"evidence": about.telemetry.evidence()});
    reply::document(document.to_string(), "application/json")
}

fn evidence(about: &About, name: &str) -> Result<Reply, Problem> {
    let text = about.telemetry.evidence_file(name).ok_or_else(|| {
        missing("This replica has no such evidence file. /.well-known/byzantine/evidence lists its files.")
    })?;
    Ok(reply::document(text.to_string(), TEXT))
}

/// Rule 38: the proof that ends a configuration or an epoch.
fn ending(about: &About, kind: &str, number: &str) -> Result<Reply, Problem> {
    let asked = about.chain.as_ref().zip(number.parse::<u64>().ok());
    let step = asked.and_then(|(chain, number)| match kind {
        "epoch" => chain.end_of_epoch(number),
        _ => chain
            .steps()
            .get(usize::try_from(number).ok()?)
            .map(AsRef::as_ref),
    });
    let step =
        step.ok_or_else(|| missing(&format!("This replica knows no end of that {kind}.")))?;
    Ok(reply::document(step.proof().to_text(), TEXT))
}

fn consistency(driver: &Driver, sizes: &str) -> Result<Reply, Problem> {
    let unknown = || missing("The sizes must be those of two certified trees, the smaller first.");
    let sizes = sizes.split_once('/');
    let sizes = sizes.and_then(|(first, second)| first.parse().ok().zip(second.parse().ok()));
    let (first, second) = sizes.ok_or_else(unknown)?;
    let path = match driver.ledger().consistency(first, second) {
        Ok(path) => path.ok_or_else(unknown)?,
        Err(error) => return Err(expired(&error)),
    };
    let lines: String = path.iter().map(|hash| hash.to_base64() + "\n").collect();
    Ok(reply::document(lines, TEXT))
}

/// Rule 74: a checkpoint below the carried batches would make a client believe that they are lost.
fn checkpoint(driver: &Driver, about: &About) -> Result<Reply, Problem> {
    if let Some(chain) = &about.chain
        && let Some(recovery) = chain.current().recovery()
        && driver.ledger().sequence().0 < chain.start() + recovery.carried.len().max(1) as u64
    {
        return Err(missing(
            "The recovered service has not certified its first batches yet.",
        ));
    }
    let note = driver.latest_checkpoint();
    note.map(|note| reply::document(note, TEXT)).ok_or_else(|| {
        missing("No checkpoint is certified yet, because no request has been ordered.")
    })
}

fn tile(driver: &Driver, name: &str) -> Result<Reply, Problem> {
    let tile = Tile::parse(name).ok_or_else(|| missing("This is not a valid tile name."))?;
    let hashes = match driver.ledger().tile(tile) {
        Ok(it) => it.ok_or_else(|| missing("The tree has not grown to this tile yet."))?,
        Err(error) => return Err(expired(&error)),
    };
    let mut reply = reply::document(hashes, "application/octet-stream");
    let forever = HeaderValue::from_static("public, max-age=31536000, immutable");
    reply.headers_mut().insert(header::CACHE_CONTROL, forever);
    Ok(reply)
}

/// Keys can be guessed, and an answer's fields may hold secrets: the leaf's hash shows that the
/// answer is known already.
fn proof(driver: &Driver, name: &str) -> Result<Reply, Problem> {
    let hashes = name.split_once('/');
    let hashes = hashes.and_then(|(key, leaf)| Digest::from_hex(key).zip(Digest::from_hex(leaf)));
    let (key, leaf) = hashes.ok_or_else(|| {
        missing(
            "A proof's path consists of the hashes of its key and its leaf, as in the \
                 response's Link header.",
        )
    })?;
    let found = driver.ledger().answer_of_key(&key);
    let found = found.map_err(|error| unreadable(&error))?;
    let found = found.filter(|certified| Digest::of(&certified.answer.leaf) == leaf);
    let certified = found.ok_or_else(|| {
        missing(
            "No such response is stored: it is unknown, not certified yet or too old, or its \
             key is wrong.",
        )
    })?;
    Ok(reply::document(certified.proof.to_text(), TEXT))
}

/// The response if hashes were pruned, and otherwise the problem with the ledger.
fn expired(error: &LedgerError) -> Problem {
    let LedgerError::Expired { oldest } = error else {
        return unreadable(error);
    };
    let detail = format!("This replica has the hashes for trees of {oldest} leaves or more.");
    Problem::new(ProblemKind::CheckpointExpired, detail)
}

pub(super) fn missing(detail: &str) -> Problem {
    Problem::new(ProblemKind::NotFound, detail)
}

pub(super) fn unreadable(error: &dyn std::error::Error) -> Problem {
    let detail = format!("This replica's ledger cannot be read: {error}. Try another gateway.");
    Problem::new(ProblemKind::NotAccepted, detail).retry_after(RETRY_SECONDS)
}
