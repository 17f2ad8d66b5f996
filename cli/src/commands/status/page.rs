//! The status as text: the verdict, one next step, the replicas, and each finding once.

use std::collections::BTreeSet;

use byzantine_cli_base::output;
use byzantine_status::{Reports, Status, Verdict};

use super::convictions::{self, Conviction};
use super::differences::Agreed;
use super::findings::{Finding, Section};
use super::{
    adoption, advice, configuration, held_data, ledgers, operator, outbound, outcalls, repairs,
    replicas, reports, schedules, table, verdict, warnings,
};
use crate::service::lost_files::Loss;

/// Everything that is known about a service.
pub(super) struct Page<'a> {
    pub(super) addresses: &'a [String],
    pub(super) answers: &'a Reports,
    pub(super) convictions: &'a [Conviction],
    /// The replicas of `byz run` whose files are gone.
    pub(super) losses: &'a [Loss],
    pub(super) operator: operator::Report<'a>,
    /// The arguments with which an advised command finds the same service.
    pub(super) service: &'a str,
    pub(super) now_ms: u64,
}

impl Page<'_> {
    pub(super) fn text(&self, is_verbose: bool) -> String {
        if self.addresses.is_empty() && self.operator.conditions.is_empty() {
            return UNREPORTED.to_owned();
        }
        let sections = self.sections();
        let verdict = self.answers.verdict();
        let lost = self.losses.first();
        let step = advice::next_step(self.answers, self.operator, lost, &sections, self.service);
        let mut lines = vec![headline(self.answers, verdict)];
        lines.extend(step.iter().map(|it| format!("next: {it}")));
        lines.extend(counts(self.answers));
        lines.extend(configuration::headline(self.answers, is_verbose));
        lines.extend(outcalls::headline(self.answers));
        lines.push(table::of(self.answers, is_verbose));
        lines.extend(held_data::Oldest::of(self.answers, self.now_ms).map(|it| it.line()));
        let mut listing = Listing {
            is_verbose,
            // A replica's own advice assumes that the others can go on without it.
            is_overruled: verdict == Verdict::VotesLost || self.operator.is_quorum_lost(),
            step: step.as_deref().unwrap_or_default(),
            given: BTreeSet::new(),
        };
        lines.extend(sections.iter().filter_map(|it| listing.section(it)));
        lines.push(if is_verbose { CAVEAT } else { MORE }.to_owned());
        lines.join("\n")
    }

    /// In the order of urgency, which also decides whose advice can become the next step.
    fn sections(&self) -> Vec<Section> {
        let answers = self.answers;
        let agreed = &Agreed::of(answers);
        vec![
            Section::new("danger", replicas::last_copies(answers)),
            Section::new("evidence", convictions::findings(self.convictions)),
            Section::new("lost files", replicas::losses(self.losses)),
            Section::new("replays that differed", replicas::replays(answers)),
            Section::new(
                "replicas",
                replicas::details(self.addresses, answers, self.operator),
            ),
            Section::new("reconfiguration", replicas::reconfiguration(answers)),
            Section::new("repair", repairs::findings(answers, agreed, self.service)),
            Section::new(
                "observations",
                reports::observations(answers, agreed, self.now_ms),
            ),
            Section::new("failed outcalls", outcalls::findings(answers, self.now_ms)),
            Section::new("pages that differ", agreed.findings()),
            Section::new(
                "responses that differed",
                reports::divergences(answers, agreed),
            ),
            Section::new("the apps' directories", replicas::directories(answers)),
            Section::new("ledgers", ledgers::findings(answers)),
            Section::new("data held", held_data::findings(answers, self.now_ms)),
            outbound::section(answers),
            Section::new("warnings", warnings::findings(answers)),
            Section::new("behavior version", adoption::findings(answers)),
            Section::new("schedules", schedules::findings(answers)),
            self.operator.section(),
        ]
    }
}

const UNREPORTED: &str = "the operator has not reported on this service yet\n\
    next: wait a few seconds; if this lasts, check that the operator runs and watches this namespace";

const MORE: &str = "Add --verbose for details.";

const CAVEAT: &str =
    "Each row is the replica's own report. Faults that no replica observed are not shown.";

/// Writes sections, and no advice twice.
struct Listing<'a> {
    is_verbose: bool,
    is_overruled: bool,
    step: &'a str,
    given: BTreeSet<&'a str>,
}

impl<'a> Listing<'a> {
    fn section(&mut self, section: &'a Section) -> Option<String> {
        let is_verbose = self.is_verbose;
        let shown = section
            .findings
            .iter()
            .filter(|it| is_verbose || !it.is_minor);
        let lines: Vec<String> = shown.map(|it| self.finding(it)).collect();
        (!lines.is_empty()).then(|| format!("{}:\n{}", section.title, output::list(&lines)))
    }

    fn finding(&mut self, finding: &'a Finding) -> String {
        let mut lines = vec![finding.text.clone()];
        if self.is_verbose {
            lines.extend(finding.details.iter().cloned());
            let advice = finding.advice.iter();
            let advice = advice.filter(|it| it.by.is_empty() || !self.is_overruled);
            let new =
                advice.filter(|it| !self.step.ends_with(&it.text) && self.given.insert(&it.text));
            lines.extend(new.map(|it| format!("advice: {}", it.text)));
        }
        lines.join("\n    ")
    }
}

fn headline(answers: &Reports, verdict: Verdict) -> String {
    let Some(service) = shown(answers, |report| &report.service) else {
        return "no replica responds".to_owned();
    };
    let recent = answers.recent_calls();
    let failures = format!(
        "{} of the last {} got a certified 502",
        recent.failed,
        output::counted(recent.count.into(), "request", "requests")
    );
    let detail = match verdict {
        Verdict::Serving if verdict::requests_wait(answers) => ", but requests wait".to_owned(),
        Verdict::Serving if recent.failed > 0 => format!(", but {failures}"),
        Verdict::RequestsFail => format!(": {failures}"),
        _ => String::new(),
    };
    format!("{service}: {}{detail}", verdict::label(verdict))
}

fn counts(answers: &Reports) -> Option<String> {
    let signatures = shown(answers, |report| report.reply_quorum)?;
    let (size, ready) = (answers.size(), answers.count(|report| report.ready));
    if size.members() == 1 {
        let single = "a single provider, which tolerates no fault";
        return Some(format!("{ready} of 1 replica ready; {single}"));
    }
    Some(format!(
        "{ready} of {} replicas ready, {} needed; {} more may fail (f = {}); {signatures} signatures per proof",
        size.members(),
        size.quorum(),
        answers.faults_left(),
        size.faults(),
    ))
}

/// A value that decides nothing: the agreed one, or else that of the first report.
fn shown<'a, T: Ord>(answers: &'a Reports, value: impl Fn(&'a Status) -> T) -> Option<T> {
    let agreed = answers.claimed(|report| Some(value(report)));
    agreed.map_or_else(
        || answers.present().next().map(&value),
        |(one, _)| Some(one),
    )
}

#[cfg(test)]
mod tests {
    use byzantine_status::{
        Cause, Differs, Divergence, Observation, ObservationKind, RequestPosition,
    };

    use super::*;

    fn stopped_at(sequence: u64) -> Cause {
        Cause::StoppedAtWrite {
            request: RequestPosition::new(sequence, 0),
            directory: false,
        }
    }

    fn render(change: impl Fn(&mut Status)) -> String {
        page(false, change)
    }

    fn page(is_verbose: bool, change: impl Fn(&mut Status)) -> String {
        let status = |replica| {
            let mut answer = Status {
                replica,
                ready: true,
                ..Status::default()
            };
            change(&mut answer);
            Some(answer)
        };
        let answers = Reports::of_addresses(vec![status(0), status(1), status(2), None]);
        let page = Page {
            addresses: &vec!["http://127.0.0.1:15082/status".to_owned(); 4],
            answers: &answers,
            convictions: &[],
            losses: &[],
            operator: operator::Report::default(),
            service: " wallet",
            now_ms: 1_000_000,
        };
        page.text(is_verbose)
    }

    #[test]
    fn the_table_fits_100_columns_and_reasons_follow_it_once() {
        let reason = "The app is being restored from a snapshot, which can take a while.";
        let text = page(true, |status| {
            (status.ready, status.reasons) = (false, vec![reason.to_owned()]);
            (status.settled_sequence, status.ledger_size) = (999_999_999, 9_999_999_999);
            (status.app.state, status.app.detail) = ("Durable".to_owned(), reason.to_owned());
        });
        assert!(
            text.lines().all(|line| line.chars().count() <= 100),
            "{text}"
        );
        assert!(
            text.contains(&format!("replicas 0, 1, 2: {reason}")),
            "{text}"
        );
        assert!(
            text.contains("replica 3: no response from http://"),
            "{text}"
        );
    }

    #[test]
    fn the_next_step_names_the_write_that_more_than_f_replays_have_stopped_at() {
        let advice = |requests: [u64; 3]| {
            let text = render(|status| {
                (status.members, status.quorum, status.fault_tolerance) = (4, 3, 1);
                (status.ready, status.app.replay_mismatch) = (false, true);
                let request = requests[usize::from(status.replica)];
                status.causes = Some(vec![stopped_at(request)]);
            });
            let lines = text.lines().skip_while(|it| !it.starts_with("next: "));
            let step = lines.take_while(|it| it.starts_with(['n', ' ']));
            step.collect::<String>()
        };
        let (all, two) = (advice([12; 3]), advice([3, 12, 12]));
        for advice in [&all, &two] {
            assert!(advice.contains("`byz void 12.0 wallet`"), "{advice}");
        }
        assert!(all.ends_with("have stopped"), "{all}");
        assert!(two.contains("once 3 replicas have stopped"), "{two}");
        let none = advice([3, 4, 12]);
        assert!(none.starts_with("next: repair the apps:"), "{none}");
    }

    /// The text where the replicas with a remedy have stopped at a write, and the others serve.
    fn with_remedies(remedies: [&str; 3]) -> String {
        with_copies(remedies, None)
    }

    /// Each replica has kept files, which may lack a write.
    fn with_copies(remedies: [&str; 3], lacks: Option<u64>) -> String {
        render(|status| {
            (status.members, status.quorum, status.fault_tolerance) = (4, 3, 1);
            let remedy = remedies[usize::from(status.replica)];
            if !remedy.is_empty() {
                (status.ready, status.app.replay_mismatch) = (false, true);
                "It hung. If the app cannot be corrected, `byz void 12.0` gives up. Next: --fresh"
                    .clone_into(&mut status.app.detail);
                status.causes = Some(vec![stopped_at(12)]);
                let points = serde_json::json!({"remedy": remedy, "copies": [{"lacks": lacks}]});
                let directory = serde_json::json!({"points": points});
                status.directory = serde_json::from_value(directory).unwrap();
            } else if lacks.is_some() {
                let directory = serde_json::json!({"points": {"filesNeeded": true}});
                status.directory = serde_json::from_value(directory).unwrap();
            }
        })
    }

    #[test]
    fn no_write_is_given_up_while_an_app_serves_that_can_save_it() {
        let text = with_copies(["KeptFiles", "KeptFiles", ""], Some(3));
        assert!(text.contains("`byz recover wallet --from-files`"), "{text}");
        assert!(!text.contains("run `byz void"), "{text}");
    }

    #[test]
    fn nothing_advises_giving_up_a_write_while_a_remedy_keeps_it() {
        let from_files = "`byz recover wallet --from-files`";
        for (remedies, expected) in [
            (["", "Snapshot", ""], "`byz snapshot wallet`"),
            (["", "", "Repair"], "under way, and `byz snapshot wallet`"),
            (["KeptFiles"; 3], from_files),
            (["NoCopy", "KeptFiles", "KeptFiles"], from_files),
            (["Wait", "Wait", ""], "wait until"),
            (["", "NoCopy", ""], "correct the app"),
        ] {
            let text = with_remedies(remedies);
            let steps: Vec<&str> = text.lines().filter(|it| it.contains("ext: ")).collect();
            assert!(
                matches!(steps[..], [step] if step.contains(expected)),
                "{text}"
            );
            for lossy in ["byz void", "--fresh", "Report"] {
                assert!(!text.contains(lossy), "{text}");
            }
        }
        let text = with_remedies(["NoCopy"; 3]);
        assert!(text.contains("run `byz void 12.0 wallet`"), "{text}");
    }

    #[test]
    fn one_write_is_given_up_rather_than_all_that_the_kept_files_lack() {
        let text = with_copies(["KeptFiles"; 3], Some(3));
        assert!(text.contains("run `byz void 12.0 wallet`"), "{text}");
        assert!(!text.contains("--from-files"), "{text}");
    }

    #[test]
    fn the_headline_says_when_requests_wait_at_a_restart_point() {
        for (waiting, expected) in [(1, false), (2, true)] {
            let text = render(|status| {
                (status.members, status.fault_tolerance) = (4, 1);
                if status.replica < waiting {
                    status.causes = Some(vec![Cause::AwaitsRestartPoint]);
                }
            });
            assert_eq!(text.starts_with(": serving, but requests wait"), expected);
        }
    }

    /// What a replica reports after replica 0 has served a forged file.
    fn report_tampering(status: &mut Status) {
        let mut values = ["`true`", "`forged`"].map(String::from);
        values.rotate_left(usize::from(status.replica == 0));
        let [ours, theirs] = values;
        status.observations.push(Observation {
            kind: ObservationKind::WrongAnswer,
            replica: Some(0),
            count: 1 + u64::from(status.replica),
            sequence: Some(2),
            detail: "it differs".to_owned(),
            next_step: String::new(),
            first_unix_ms: 0,
            last_unix_ms: status.replica.into(),
        });
        status.divergences.push(Divergence {
            replica: 0,
            sequence: 2,
            index: 0,
            request: "GET /file".to_owned(),
            settled: true,
            differs: Differs {
                part: "header".to_owned(),
                name: Some("etag".to_owned()),
                pointer: None,
                ours,
                theirs,
            },
        });
    }

    #[test]
    fn equal_reports_are_listed_once_with_their_authors() {
        let text = render(report_tampering);
        for (start, rest) in [
            (
                "wrong response",
                " (replica 0), 1 to 3×, seen by replicas 0, 1, 2, ",
            ),
            (
                "GET /file",
                " (request 2.0): header `etag` is `forged` in the response of replica 0, and \
                 `true` elsewhere; a quorum agreed; seen by replicas 0, 1, 2\n",
            ),
        ] {
            assert_eq!(text.matches(start).count(), 1, "{text}");
            assert!(text.contains(&format!("{start}{rest}")), "{text}");
        }
    }

    #[test]
    fn a_repeated_difference_and_its_observation_are_listed_once() {
        let text = page(true, |status| {
            (0..3).for_each(|_| report_tampering(status));
            status.observations.truncate(1);
            status.observations[0].detail = format!("as replica {} puts it", status.replica);
            (
                status.divergences[1].sequence,
                status.divergences[2].sequence,
            ) = (5, 4);
        });
        for once in [
            "wrong response",
            "\nnext: ",
            "as replica 1 puts it (seen by replica 1)",
            "header `etag`",
            "(request 5.0)",
            "; the same in 2 earlier requests\n",
        ] {
            assert_eq!(text.matches(once).count(), 1, "{once}: {text}");
        }
    }

    #[test]
    fn a_report_that_differs_hides_no_other() {
        let text = page(true, |status| {
            report_tampering(status);
            if status.replica == 2 {
                status.observations[0].detail = "it is harmless".to_owned();
                status.divergences[0].differs.theirs = "`harmless`".to_owned();
            }
        });
        for report in [
            "it differs (seen by replicas 0, 1)",
            "it is harmless (seen by replica 2)",
            "agreed; seen by replicas 0, 1\n",
            "agreed; seen by replica 2\n",
        ] {
            assert!(text.contains(report), "{text}");
        }
    }

    #[test]
    fn only_repeated_view_changes_are_listed_and_only_once() {
        for (count, last_unix_ms, listed) in [(1, 999_000, 0), (2, 999_000, 1), (2, 0, 0)] {
            let text = render(|status| {
                status.observations.push(Observation {
                    kind: ObservationKind::ViewChange,
                    replica: None,
                    count,
                    sequence: None,
                    detail: String::new(),
                    next_step: String::new(),
                    first_unix_ms: 0,
                    last_unix_ms,
                });
            });
            assert_eq!(text.matches("view change").count(), listed, "{text}");
        }
    }
}
