//! What a replay has covered and found, for people and for programs.

use std::fmt::Write as _;
use std::process::ExitCode;

use byzantine_base::telemetry::status::Differs;
use byzantine_cli_base::output::{self, OutputFormat, counted};
use byzantine_config::ReaderPaths;
use byzantine_proof::{Digest, Membership};
use byzantine_store::ledger_copy::Checked;
use byzantine_store::replay_settings::{LedgerDescription, ReplaySettings};
use serde_json::{Value, json};

use super::outcome::{Finding, Kind, Stop};
use super::rerun::Counts;

/// As much as is known when an audit ends.
#[derive(Default)]
pub(super) struct Report {
    service: Option<(String, ReplaySettings)>,
    pub(super) checked: Checked,
    pub(super) counts: Counts,
}

impl Report {
    pub(super) fn describe(&mut self, membership: &Membership, description: &LedgerDescription) {
        let name = membership.service().to_string();
        self.service = Some((name, description.settings.clone()));
    }

    /// `stop` is absent if the audit has passed.
    pub(super) fn print(&self, stop: Option<&Stop>, format: OutputFormat) -> ExitCode {
        match format {
            OutputFormat::Json => output::print_json(&self.json(stop)),
            OutputFormat::Text => output::print(self.text(stop)),
        }
        ExitCode::from(match stop {
            None => 0,
            Some(Stop::Wrong(_)) => 1,
            Some(Stop::Usage(_)) => 2,
            Some(Stop::Undecided { .. }) => 3,
        })
    }

    fn text(&self, stop: Option<&Stop>) -> String {
        let mut lines = self.coverage();
        match stop {
            None => lines.push("passed: the replay found no wrong response".to_owned()),
            Some(Stop::Wrong(finding)) => {
                let (title, next) = match finding.kind {
                    Kind::Response => (
                        "first wrong response",
                        "if your app and these settings are what the service must run, its \
                         replicas have signed a false response; keep the ledger",
                    ),
                    Kind::Judgement => (
                        "first wrong judgement",
                        "the replicas have broken the protocol; keep the ledger",
                    ),
                    Kind::Fork => (
                        "fork",
                        "the replicas have signed two histories; keep the ledger and the checkpoint",
                    ),
                };
                lines.push(format!("{title}: {}\n  next: {next}", described(finding)));
            }
            Some(Stop::Undecided {
                why,
                next,
                difference,
                ..
            }) => {
                let shown = difference.as_deref().map(described);
                lines.extend(shown.map(|it| format!("first difference: {it}")));
                lines.push(format!("undecided: {why}\n  next: {next}"));
            }
            Some(Stop::Usage(error)) => lines.push(error.to_string()),
        }
        lines.join("\n")
    }

    fn coverage(&self) -> Vec<String> {
        let Some(((name, settings), (size, root))) = self.service.as_ref().zip(self.checked.tree)
        else {
            return Vec::new();
        };
        let (checked, counts) = (&self.checked, &self.counts);
        let mut lines = vec![
            format!(
                "{name}: {} up to sequence {}, {}, root {}",
                counted(checked.calls, "call", "calls"),
                checked.sequence,
                counted(size, "leaf", "leaves"),
                root.to_base64()
            ),
            format!("settings, which nobody has signed: {}", stated(settings)),
            counted(counts.equal, "response is equal", "responses are equal"),
        ];
        if let Some(first) = counts.first_lost {
            let lost = counted(
                counts.lost,
                "response is a certified 502 and was not compared; it is",
                "responses are a certified 502 and were not compared; the first is",
            );
            lines.push(format!("{lost} call {first}"));
        }
        if counts.void > 0 {
            let (one, many) = ("request is void and was", "requests are void and were");
            lines.push(format!("{} left out", counted(counts.void, one, many)));
        }
        lines
    }

    fn json(&self, stop: Option<&Stop>) -> Value {
        let (size, root) = self.checked.tree.unzip();
        let (name, settings) = self.service.clone().unzip();
        let mut document = json!({
            "result": "passed", "service": name, "settings": settings,
            "sequence": self.checked.sequence.0, "calls": self.checked.calls,
            "leaves": size, "root": root.map(Digest::to_base64),
            "equalResponses": self.counts.equal, "uncomparedResponses": self.counts.lost,
        });
        if self.counts.void > 0 {
            document["voidRequests"] = json!(self.counts.void);
        }
        match stop {
            None | Some(Stop::Usage(_)) => {}
            Some(Stop::Wrong(finding)) => {
                document["result"] = json!("wrong");
                document["finding"] = finding_json(finding);
            }
            Some(Stop::Undecided {
                cause,
                why,
                next,
                difference,
            }) => {
                document["result"] = json!("undecided");
                document["undecided"] = json!({"cause": cause, "detail": why, "next": next});
                document["finding"] = json!(difference.as_deref().map(finding_json));
            }
        }
        document
    }
}

/// The settings by which a provider could make a replay agree with it. Lists are quoted, so that
/// none can pass for a line of ours.
fn stated(settings: &ReplaySettings) -> String {
    let determinism = settings.start.map_or("own", |_| "provided");
    let mut text = format!("{:?} state, {determinism} determinism", settings.state.kind);
    // Writing to a String cannot fail.
    if let Some(calls) = settings.restart_every {
        let _ = write!(
            text,
            ", a restart every {}",
            counted(calls, "call", "calls")
        );
    }
    if let Some(calls) = settings.restart_at_most {
        let _ = write!(text, " at the next idle moment, or else after {calls}");
    }
    if !settings.skipped_points.is_empty() {
        let _ = write!(text, " except after calls {:?}", settings.skipped_points);
    }
    if settings.connections == byzantine_config::Connections::Reuse {
        text.push_str(", reused connections");
    }
    let health = Vec::from_iter(settings.health_path.clone());
    let readers = settings.reader_paths.iter().flat_map(ReaderPaths::entries);
    for (name, list) in [
        ("health path", &health),
        ("excluded files", &settings.exclude),
        ("readers for", &readers.map(str::to_owned).collect()),
        (
            "dropped request headers",
            &settings.http.drop_request_headers,
        ),
        (
            "dropped response headers",
            &settings.http.drop_response_headers,
        ),
    ] {
        if !list.is_empty() {
            let _ = write!(text, ", {name} {list:?}");
        }
    }
    text
}

fn described(finding: &Finding) -> String {
    let sequence = finding.sequence;
    let place = match finding.index {
        Some(index) => format!("request {sequence}.{index}"),
        None => format!("sequence {sequence}"),
    };
    let call = finding.call.map(|call| format!("call {call}"));
    let parts = [call, Some(place), finding.request.clone()];
    let title: Vec<String> = parts.into_iter().flatten().collect();
    let differences = finding.differences.iter().map(|it| {
        let place = it.place();
        format!(
            "{place:.200}: certified {}, replayed {}",
            it.ours, it.theirs
        )
    });
    let details = finding.detail.iter().cloned().chain(differences);
    let lines: Vec<String> = std::iter::once(title.join(", ")).chain(details).collect();
    output::lines(&lines, "\n  ")
}

fn finding_json(finding: &Finding) -> Value {
    let difference = |it: &Differs| {
        json!({
            "part": it.part, "name": it.name, "pointer": it.pointer,
            "certified": it.ours, "replayed": it.theirs,
        })
    };
    json!({
        "kind": finding.kind, "sequence": finding.sequence, "index": finding.index,
        "call": finding.call, "request": finding.request, "detail": finding.detail,
        "differences": finding.differences.iter().map(difference).collect::<Vec<_>>(),
    })
}
