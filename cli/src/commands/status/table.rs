//! The table with one row for each replica.

use byzantine_status::{Reports, Status};
use comfy_table::{Table, presets::NOTHING};

const HEADER: [&str; 8] = [
    "replica", "state", "lag", "app", "peers", "view", "sequence", "leaves",
];

/// The columns that are shown without `--verbose`.
const COMMON_COLUMNS: usize = 5;

pub(super) fn of(statuses: &Reports, is_verbose: bool) -> String {
    let columns = if is_verbose {
        HEADER.len()
    } else {
        COMMON_COLUMNS
    };
    let mut table = Table::new();
    table.load_style(NOTHING);
    table.set_header(&HEADER[..columns]);
    let settled = statuses.settled_sequence();
    for (index, status) in statuses.asked() {
        match status {
            Some(status) => table.add_row(&row(status, settled)[..columns]),
            None => table.add_row([&index.to_string(), "unreachable"]),
        };
    }
    table.trim_fmt()
}

fn row(status: &Status, newest: u64) -> [String; 8] {
    let role = if status.primary == status.replica {
        " (primary)"
    } else {
        ""
    };
    let state = match (status.ready, status.in_view_change) {
        (_, true) => "changing view".to_owned(),
        (true, false) => format!("ready{role}"),
        (false, false) => format!("not ready{role}"),
    };
    let app = &status.app;
    let health = match (app.diverged, app.healthy) {
        (true, _) => "diverged",
        (false, true) => "healthy",
        (false, false) => "unhealthy",
    };
    let connected = status.peers.iter().filter(|peer| peer.connected).count();
    [
        status.replica.to_string(),
        state,
        newest.saturating_sub(status.settled_sequence).to_string(),
        format!("{health}, {}", app.state.to_lowercase()),
        format!("{connected}/{}", status.peers.len()),
        status.view.to_string(),
        status.settled_sequence.to_string(),
        status.ledger_size.to_string(),
    ]
}
