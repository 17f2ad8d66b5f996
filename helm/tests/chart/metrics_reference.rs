//! Generates `docs/reference/metrics.md` from the golden metrics of the sidecar and the operator.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use byzantine_chart::files::{path, text};

const PAGE: &str = "docs/reference/metrics.md";

const HEAD: &str = "\
# Metrics

<!-- Generated from the golden metrics. Run `BYZANTINE_REWRITE=1 cargo test -p byzantine-chart` to update. -->

Each sidecar and the operator serve these metrics at `/metrics`. Names, types and labels do not change between releases.
[Monitoring](../operations/monitoring.md) explains which ones to watch. Label values are those that exist at startup with four replicas.
";

/// One table row for each `# HELP` block.
fn table(golden: &str) -> String {
    let mut table = "| Metric | Type | Description | Labels |\n|---|---|---|---|\n".to_owned();
    for block in text(golden).split("# HELP ").skip(1) {
        let mut lines = block.lines();
        let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
        let kind = lines.next().unwrap().rsplit(' ').next().unwrap();
        let mut labels = BTreeMap::<_, BTreeSet<_>>::new();
        for pair in lines.filter_map(|line| line.split(['{', '}']).nth(1)) {
            for (label, value) in pair.split(',').filter_map(|one| one.split_once('=')) {
                labels
                    .entry(label)
                    .or_default()
                    .insert(value.trim_matches('"'));
            }
        }
        let shown = labels
            .into_iter()
            .map(|(label, values)| format!("`{label}`: {}", Vec::from_iter(values).join(", ")));
        let labels = shown.collect::<Vec<_>>().join("; ");
        writeln!(table, "| `{name}` | {kind} | {help} | {labels} |").unwrap();
    }
    table
}

#[test]
fn the_metrics_reference_is_up_to_date() {
    let page = format!(
        "{HEAD}\n## Sidecar\n\n{}\n## Operator\n\n{}",
        table("sidecar/tests/golden/metrics.txt"),
        table("operator/tests/golden/metrics.txt")
    );
    assert!(page.contains("| `byzantine_view_changes_total` | counter |"));
    if std::env::var_os("BYZANTINE_REWRITE").is_some() {
        std::fs::write(path(PAGE), &page).unwrap();
    }
    assert_eq!(text(PAGE), page, "BYZANTINE_REWRITE=1 updates the page");
}
