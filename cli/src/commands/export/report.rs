//! What an export says while it runs, and about its result.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant, UNIX_EPOCH};

use byzantine_cli_base::output::foreign::line;
use byzantine_cli_base::output::{self, OutputFormat, counted};
use byzantine_store::directory_snapshots::{Listing, Node};
use serde::Serialize;

use super::agreement::{Agreement, named};
use super::sources::Sources;

/// The last millisecond of the year 9999, after which a time cannot be shown.
const LATEST_MS: u64 = 253_402_300_799_999;

/// Between two reports of progress on a terminal, and elsewhere.
const TERMINAL_INTERVAL: Duration = Duration::from_millis(250);
const LOG_INTERVAL: Duration = Duration::from_secs(5);

/// The document of `--output json`.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report {
    directory: String,
    /// The subdirectory of each of the app's directories; empty for `directory` itself.
    roots: BTreeMap<String, String>,
    files: u64,
    bytes: u64,
    call: u64,
    request: Option<String>,
    time: Option<String>,
    later_writes: Option<u64>,
    has_later_calls: bool,
    replicas: Vec<usize>,
    differing: Vec<usize>,
    trusted: Option<usize>,
    has_times: bool,
    /// The symbolic links that name an absolute path.
    absolute_links: Vec<String>,
}

/// Shows how many bytes are written.
pub(super) struct Progress {
    written: u64,
    total: u64,
    shown: Instant,
}

impl Report {
    pub(super) fn new(
        directory: &Path,
        sources: &Sources,
        agreed: &Agreement,
        (listing, roots): (&Listing, &BTreeMap<String, String>),
    ) -> Self {
        let time = |ms: u64| UNIX_EPOCH + Duration::from_millis(ms.min(LATEST_MS));
        let (request, replicas) = (agreed.request, agreed.plain.1.clone());
        Self {
            directory: directory.display().to_string(),
            roots: roots.clone(),
            files: listing.contents().count() as u64,
            bytes: listing.contents().map(|it| it.bytes).sum(),
            call: agreed.call,
            request: request.map(|it| format!("{}.{}", it.sequence, it.index)),
            time: request.map(|it| humantime::format_rfc3339_seconds(time(it.time_ms)).to_string()),
            later_writes: agreed.later_writes,
            has_later_calls: agreed.has_later_calls,
            trusted: replicas.first().copied().filter(|_| sources.is_backup),
            replicas,
            differing: agreed.differing.clone(),
            has_times: agreed.exact.is_some(),
            absolute_links: absolute_links(listing),
        }
    }

    /// Whether the files have every call so far, or those up to `goal`: a read may store data too. Before its first
    /// snapshot, they lack what the app has written as it started.
    pub(super) fn is_current(&self, goal: Option<u64>) -> bool {
        let is_last = self.later_writes == Some(0) && !self.has_later_calls;
        self.call > 0 && (is_last || goal.is_some_and(|it| it <= self.call))
    }

    pub(super) fn print(&self, format: OutputFormat) {
        if !self.differing.is_empty() {
            output::warn(format_args!(
                "{} offered other files, which were not used\n  next: see `byz status`",
                named(&self.differing)
            ));
        }
        if !self.absolute_links.is_empty() {
            output::warn(format_args!(
                "these links name an absolute path, and so not the exported files: {}\n  next: \
                 point them into the export before you run the app there",
                output::summary(&self.absolute_links)
            ));
        }
        if format == OutputFormat::Json {
            return output::print_json(self);
        }
        let (files, call) = (counted(self.files, "file", "files"), self.call);
        let mut lines = vec![
            format!(
                "exported {files} ({} bytes) to {}",
                self.bytes, self.directory
            ),
            match self.request.as_ref().zip(self.time.as_ref()) {
                Some((request, time)) => format!("as of request {request} (call {call}, {time})"),
                None if call == 0 => "as of the time before the app's first start".to_owned(),
                None => format!("as of call {call}"),
            },
            self.lack(),
            match self.trusted {
                Some(it) => {
                    format!("replica {it} is trusted: only it speaks for the backup's files")
                }
                None => format!("agreed by {}", named(&self.replicas)),
            },
        ];
        let others = self.roots.iter().filter(|(_, place)| !place.is_empty());
        lines.extend(
            others.map(|(root, place)| format!("the app's {root} directory is in {place}")),
        );
        if !self.has_times {
            lines.push("without times and group permissions, which differ between replicas".into());
        }
        let lines: Vec<String> = lines.iter().map(line).collect();
        output::print(lines.join("\n  "));
    }

    fn lack(&self) -> String {
        let place = self.trusted.map_or("", |_| " in the backup's log");
        match self.later_writes {
            Some(0) if self.call == 0 => "they lack whatever the app has written".to_owned(),
            Some(0) if self.has_later_calls => format!(
                "they lack no later write{place}, but what the app has stored for later reads or \
                 failed requests"
            ),
            Some(0) => format!("they lack no later write{place}"),
            Some(count) => {
                let writes = counted(count, "later write", "later writes");
                format!("they lack {writes}{place}")
            }
            None => "they may lack later writes: the replicas cannot count them alike".to_owned(),
        }
    }
}

fn absolute_links(listing: &Listing) -> Vec<String> {
    let is_absolute =
        |node: &Node| matches!(node, Node::Symlink { target, .. } if target.starts_with(b"/"));
    let entries = listing.0.values().flatten();
    let links = entries.filter(|(_, node)| is_absolute(node));
    links
        .map(|(path, _)| line(String::from_utf8_lossy(path)))
        .collect()
}

impl Progress {
    pub(super) fn begin(report: &Report) -> Self {
        Self {
            written: 0,
            total: report.bytes,
            shown: Instant::now(),
        }
    }

    pub(super) fn advance(&mut self, bytes: usize) {
        self.written += bytes as u64;
        let (written, total) = (self.written >> 20, self.total >> 20);
        let text = || format!("exported {written} of {total} MiB");
        match self.shown.elapsed() {
            since if since >= TERMINAL_INTERVAL && output::is_watched() => {
                output::status_line(&text());
            }
            since if since >= LOG_INTERVAL => output::note(text()),
            _ => return,
        }
        self.shown = Instant::now();
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if output::is_watched() {
            output::status_line("");
        }
    }
}
