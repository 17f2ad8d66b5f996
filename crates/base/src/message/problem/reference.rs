//! Generates `docs/reference/errors.md`.

use std::fmt::Write as _;
use std::path::Path;

use byzantine_proof::ERROR_CODES;
use strum::VariantArray as _;

use super::ProblemKind;

const HEAD: &str = "\
# Errors

<!-- Generated from the source. Run `BYZANTINE_REWRITE=1 cargo test -p byzantine-base` to update. -->

## Verification errors

`byz verify`, `byz call`, `byz proxy` and the clients report one of these codes when a response does not verify. The
[JavaScript](../../clients/js/README.md) and [Python](../../clients/python/README.md) clients add codes for timeouts and connection failures.

| Code | Meaning | What to do |
|---|---|---|
";

const PROBLEMS: &str = "
## HTTP errors

A gateway's own errors are `application/problem+json` documents (RFC 9457) with the members `type`, `title`, `status`, `detail`
and `nextStep`. `type` is `https://byzantine.dev/problems/` followed by the name below. A certified error is the agreed result
of the request and carries a proof: a retry with the same `Idempotency-Key` gets it again. The text of these errors is
part of the proof format, and does not change between releases.

| Status | Name | Certified | Title | What to do |
|---|---|---|---|---|
";

const fn is_certified(kind: ProblemKind) -> bool {
    use ProblemKind::{
        ApplicationError, EventStream, KeyEnded, KeyReused, NoResponse, ReplicasDiffer,
        TooFewResponses, UnusableAnswer,
    };
    matches!(
        kind,
        ApplicationError
            | EventStream
            | KeyEnded
            | KeyReused
            | NoResponse
            | ReplicasDiffer
            | TooFewResponses
            | UnusableAnswer
    )
}

fn page() -> String {
    let mut page = HEAD.to_owned();
    for error in ERROR_CODES {
        let (code, meaning, next) = (error.code, error.meaning, error.next_step);
        writeln!(page, "| `{code}` | {meaning} | {next} |").unwrap();
    }
    page += PROBLEMS;
    for &kind in ProblemKind::VARIANTS {
        let (status, next) = (kind.status().as_u16(), kind.next_step());
        let (name, title) = (<&str>::from(kind), kind.title());
        let certified = if is_certified(kind) { "yes" } else { "no" };
        writeln!(
            page,
            "| {status} | `{name}` | {certified} | {title} | {next} |"
        )
        .unwrap();
    }
    page
}

#[test]
fn the_error_reference_is_up_to_date() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/errors.md");
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        std::fs::write(&path, page()).unwrap();
    }
    let written = std::fs::read_to_string(&path).unwrap_or_default();
    assert_eq!(written, page(), "BYZANTINE_REWRITE=1 updates the page");
}
