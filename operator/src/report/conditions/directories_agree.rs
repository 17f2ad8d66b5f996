//! The condition `DirectoriesAgree`: whether `Directory` apps have equal files at restart points.
//!
//! Each sidecar compares its own snapshots with its peers', so a report counts only for its own
//! replica.

use byzantine_status::inert;

use crate::report::wording::listed;
use crate::report::{Inputs, Reason, Verdict};
use crate::shared::quotation::quoted;

/// The most files that a message names.
const NAMED_FILES: usize = 5;

/// Whether the apps have equal files at restart points.
pub(in crate::report) fn agree(inputs: &Inputs<'_>) -> Verdict {
    let reports = inputs.situation.observed.reports.iter();
    let differing: Vec<_> = reports
        .filter_map(|(ordinal, report)| {
            let difference = report.directory.as_ref()?.difference.as_ref()?;
            Some((ordinal, &difference.files))
        })
        .collect();
    let Some((ordinal, files)) = differing.first() else {
        let message = "no replica reports files that differ from the others'";
        return Verdict::yes(Reason::NoDifferingFiles, message);
    };
    let message = format!(
        "the files of replicas {} differed from the others' at the last restart point; unless a \
         quorum has equal files, the ledger is not pruned. Replica {ordinal} reports: {}. Next: \
         name logs in spec.app.state.logs. Only files that are disposable and \
         no part of a database, such as pid files, belong in spec.app.state.exclude",
        listed(differing.iter().map(|(it, _)| it)),
        quoted(&inert(&listed(files.iter().take(NAMED_FILES))))
    );
    Verdict::no(Reason::DirectoriesDiffer, message)
}
