//! The ledger's history, and volume sizes, which are Kubernetes quantities.

use super::Findings;
use crate::spec::Spec;
use crate::storage::History;
use crate::text::Quantity;

/// The smallest volume: a ledger of few requests needs some of this for its own structure.
const SMALLEST_VOLUME: u64 = 64 << 20;

const UNITS: &str = "k, M, G, T, Ki, Mi, Gi or Ti";

pub(super) fn check_history(findings: &mut Findings, spec: &Spec) {
    match (spec.storage.ledger.history, &spec.storage.ledger.archive) {
        (History::Bounded, _) if spec.http.public_ledger => {
            let why = "a public ledger serves every entry from the first";
            let next = "remove it, or create a service without http.publicLedger";
            findings.add("spec.storage.ledger.history", "Bounded", why, next);
        }
        (History::Keep, Some(archive)) => {
            let why = "only entries that are deleted are archived";
            let next = "set `history: Bounded`, or remove the archive";
            let path = "spec.storage.ledger.archive";
            findings.add(path, &archive.claim_name, why, next);
        }
        _ => {}
    }
}

pub(super) fn check(findings: &mut Findings, path: &str, text: &str) {
    let (why, next) = match Quantity::new(text).bytes() {
        Some(bytes) if bytes >= SMALLEST_VOLUME => return,
        Some(_) => (
            "a volume needs at least 64Mi".to_owned(),
            "write a larger size with its unit, such as 1Gi".to_owned(),
        ),
        None => (
            format!("a size must be a number with a unit such as {UNITS}"),
            advice(text),
        ),
    };
    findings.add(path, format!("\"{text}\""), why, next);
}

/// How to write what the text probably means.
fn advice(text: &str) -> String {
    let number = text.trim_end_matches(|it: char| it.is_ascii_alphabetic());
    let unit = text[number.len()..].to_uppercase();
    let unit = unit.trim_end_matches('B');
    let prefix = unit.trim_end_matches('I');
    let (decimal, binary) = (prefix.replace('K', "k"), format!("{prefix}i"));
    let units = match unit {
        _ if prefix != unit => vec![binary],
        _ if unit.is_empty() || text.ends_with(&decimal) => vec![decimal],
        _ => vec![decimal, binary],
    };
    let sizes: Option<Vec<_>> = units.iter().map(|unit| whole(number, unit)).collect();
    let Some(sizes) = sizes else {
        return "write a size such as 1Gi or 500Mi".to_owned();
    };
    let spellings: Vec<&str> = sizes.iter().map(Quantity::as_str).collect();
    let is_small = sizes.iter().any(|it| it.bytes() < Some(SMALLEST_VOLUME));
    let minimum = is_small.then_some("; note that the minimum is 64Mi");
    format!(
        "write {}{}",
        spellings.join(" or "),
        minimum.unwrap_or_default()
    )
}

/// The same amount with a whole number, in the largest unit that allows it.
fn whole(number: &str, unit: &str) -> Option<Quantity> {
    let factor = |unit: &str| Quantity::new(format!("1{unit}")).bytes();
    let scale: f64 = factor(unit)?.to_string().parse().ok()?;
    let bytes = number.trim().parse::<f64>().ok()? * scale;
    let bytes: u64 = bytes.round().to_string().parse().ok()?;
    let binary = unit.ends_with('i');
    let units = if binary {
        ["Ti", "Gi", "Mi", "Ki"]
    } else {
        ["T", "G", "M", "k"]
    };
    let exact = units.into_iter().find_map(|unit| {
        let factor = factor(unit)?;
        bytes
            .is_multiple_of(factor)
            .then(|| format!("{}{unit}", bytes / factor))
    });
    let rounded = || format!("{}Mi", bytes.div_ceil(1 << 20));
    Some(Quantity::new(exact.unwrap_or_else(rounded)))
}
