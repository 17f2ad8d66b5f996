//! The settings with which the service can break later.

use byzantine_cli_base::output;
use byzantine_status::Reports;

use super::findings::{Finding, merged};

/// The most warnings of one replica that are printed.
const MAX_WARNINGS: usize = 4;

pub(super) fn findings(answers: &Reports) -> Vec<Finding> {
    let all = merged(answers.present().flat_map(|answer| {
        let shown = answer.warnings.iter().take(MAX_WARNINGS);
        shown.map(|it| (answer.replica, output::quoted(it)))
    }));
    all.into_iter()
        .map(|warning| warning.chosen_if(true))
        .collect()
}
