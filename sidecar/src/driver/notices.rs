//! What the core noticed, as metrics, observations and log lines. A replica is named only where
//! the notice is proof or this replica's own measurement.

use std::collections::BTreeMap;
use std::sync::Arc;

use byzantine_base::message::diff::leaf;
use byzantine_base::telemetry::status::ObservationKind;
use byzantine_base::telemetry::{Metrics, PHASES, Page, Sighting, Split, Telemetry};
use byzantine_consensus::{Notice, Rejection, Request, Sequence, Settled, View};
use byzantine_proof::{LeafKind, Membership, ReplicaId};
use byzantine_status::RecentCalls;
use tokio::time::Instant;

/// Sequences whose phases are timed; more than the core's window.
const TIMED: usize = 1024;

/// Turns notices into what people see.
pub(super) struct Notices {
    telemetry: Arc<Telemetry>,
    own: ReplicaId,
    members: usize,
    faults: usize,
    proposed: BTreeMap<Sequence, Instant>,
    left_view: Option<Instant>,
}

impl Notices {
    pub(super) fn new(telemetry: Arc<Telemetry>, own: ReplicaId, membership: &Membership) -> Self {
        Self {
            telemetry,
            own,
            members: membership.n(),
            faults: membership.f(),
            proposed: BTreeMap::new(),
            left_view: None,
        }
    }

    pub(super) fn take(&mut self, notice: &Notice) {
        match *notice {
            Notice::Dropped(id, why) => {
                tracing::debug!(id = %id.0, ?why, "a request was dropped without a leaf");
            }
            Notice::Rejected(replica, rejection, kind) => {
                self.rejected(replica, rejection, kind);
            }
            Notice::Equivocated(replica, sequence) => self.equivocated(replica, sequence),
            Notice::Suspected(view, reason) => {
                tracing::info!(%view, reason = <&str>::from(reason), "suspecting the primary");
            }
            Notice::ViewChangeStarted(view, reason) => self.leaving(view, <&str>::from(reason)),
            Notice::ViewEntered(view) => self.entered(view),
            Notice::Proposed(sequence, requests) => {
                let size = u32::try_from(requests).unwrap_or(u32::MAX);
                self.telemetry.metrics().batch_size.observe(f64::from(size));
                self.begin(sequence);
            }
            Notice::Phase(phase, sequence) => self.phase(phase, sequence),
            Notice::Promised(sequence) => {
                tracing::debug!(%sequence, "no quorum gave equal responses; waiting for a RESOLVE");
            }
            Notice::Resolved(sequence, verdicts) => self.resolved(sequence, verdicts),
            Notice::VotesAgain(sequence) => {
                tracing::info!(%sequence, "this replica resumes voting above this sequence");
            }
            Notice::CaughtUp(sequence) => {
                tracing::debug!(%sequence, "fetched a sequence from a peer's ledger");
            }
        }
    }

    pub(super) fn malformed(&self, from: ReplicaId) {
        self.telemetry.observe(Sighting {
            kind: ObservationKind::InvalidMessage,
            replica: Some(from.0),
            sequence: None,
            detail: format!("replica {from} sent an undecodable frame"),
            next_step: "no correct replica does this: inspect that replica's host and program",
        });
    }

    fn rejected(&self, replica: ReplicaId, rejection: Rejection, message: &'static str) {
        let metrics = self.telemetry.metrics();
        metrics
            .rejections
            .with_label_values(&[<&str>::from(rejection)])
            .inc();
        self.telemetry.count(|counters| counters.rejections += 1);
        if !rejection.convicts() || replica == self.own {
            return;
        }
        let kind = match rejection {
            Rejection::Signature | Rejection::Cosignature => ObservationKind::BadSignature,
            Rejection::Equivocation => ObservationKind::Equivocation,
            _ => ObservationKind::InvalidMessage,
        };
        self.telemetry.observe(Sighting {
            kind,
            replica: Some(replica.0),
            sequence: None,
            detail: format!("replica {replica} sent {rejection} ({message})"),
            next_step: "no correct replica does this: inspect that replica's host and \
                        program, and replace it if this continues",
        });
    }

    fn equivocated(&self, replica: ReplicaId, sequence: Sequence) {
        Metrics::count_for(&self.telemetry.metrics().equivocations, replica);
        self.telemetry.observe(Sighting {
            kind: ObservationKind::Equivocation,
            replica: Some(replica.0),
            sequence: Some(sequence.0),
            detail: format!("replica {replica} signed two different votes for sequence {sequence}"),
            next_step: "its key is used by an attacker or by two processes: take it down and \
                        inspect its host",
        });
    }

    /// Reads only the leaves that can be among the recent calls, and those of ticks.
    pub(super) fn certified(&self, settled: &Settled) {
        // The requests are in the order of their leaves, but not all have made one.
        let requests = settled.requests.iter().rev();
        let mut requests = requests.filter_map(|it| Request::decode(it));
        let answers = settled.answers.iter().rev().take(RecentCalls::MAX as usize);
        let calls = answers.filter_map(|answer| {
            let request = requests.find(|it| it.key_hash() == Some(answer.key_hash));
            let page = request.map(|it| Page::of(&it.method, &it.target));
            let kind = answer.call.and(leaf(&answer.answer))?.kind;
            Some((page.unwrap_or_default(), kind == LeafKind::Verdict))
        });
        let calls: Vec<_> = calls.collect();
        self.telemetry
            .note_calls(calls.into_iter().rev(), settled.time.0);
        let ticks = settled.requests.iter().filter_map(|request| {
            let request = Request::decode(request)?;
            let (tick, key) = (request.tick()?, request.key_hash()?);
            let mut calls = settled.answers.iter().filter(|one| one.call.is_some());
            let answer = calls.find(|one| one.key_hash == key)?;
            Some((tick.name().to_owned(), leaf(&answer.answer)?.status))
        });
        self.telemetry.note_ticks(ticks);
    }

    /// `take` gets f.
    pub(super) fn splits(&self, take: impl FnOnce(usize) -> Vec<Split>) {
        for split in take(self.faults) {
            self.telemetry.split(&split, self.members, self.faults);
        }
    }

    pub(super) fn outvoted(&self, replica: ReplicaId, sequence: Sequence, index: u32) {
        Metrics::count_for(&self.telemetry.metrics().divergences, replica);
        self.telemetry
            .outvoted(replica.0, self.own.0, sequence.0, index);
        let cause = self.cause(sequence, Some(index));
        self.telemetry.observe(Sighting {
            kind: ObservationKind::WrongAnswer,
            replica: Some(replica.0),
            sequence: Some(sequence.0),
            detail: format!(
                "the response of replica {replica} to sequence {sequence}, request {index}, \
                 differs from the quorum's{cause}"
            ),
            next_step: "if it is always the same replica, inspect its app and host; if it \
                        changes, the app is not deterministic: run `byz doctor`",
        });
    }

    fn resolved(&self, sequence: Sequence, verdicts: usize) {
        let requests = u64::try_from(verdicts).unwrap_or(u64::MAX);
        self.telemetry.metrics().verdicts.inc_by(requests);
        if verdicts == 0 {
            return;
        }
        let cause = self.cause(sequence, None);
        let noun = if verdicts == 1 { "request" } else { "requests" };
        self.telemetry.observe(Sighting {
            kind: ObservationKind::NoQuorumAnswer,
            replica: None,
            sequence: Some(sequence.0),
            detail: format!(
                "{verdicts} {noun} of sequence {sequence} got a certified 502: no quorum \
                 of replicas gave the same response{cause}"
            ),
            next_step: "the 502 names the cause. If the app exited or timed out, read its log, or \
                        that of its readers; if responses differed, run `byz doctor` on its command",
        });
    }

    /// Logs what the own app saw of its machine where responses differ, and returns it as a clause.
    fn cause(&self, sequence: Sequence, index: Option<u32>) -> String {
        let Some(drift) = self.telemetry.drift(sequence.0, index) else {
            return String::new();
        };
        tracing::warn!(%sequence, index, likely_cause = %drift, "the replicas' responses differ");
        format!(". Likely cause: {drift}")
    }

    fn leaving(&mut self, view: View, reason: &'static str) {
        self.left_view = Some(Instant::now());
        let changes = &self.telemetry.metrics().view_changes;
        changes.with_label_values(&[reason]).inc();
        tracing::info!(%view, reason, "changing the view");
    }

    fn entered(&mut self, view: View) {
        if let Some(left) = self.left_view.take() {
            let duration = &self.telemetry.metrics().view_change_duration;
            duration.observe(left.elapsed().as_secs_f64());
        }
        self.telemetry.count(|counters| counters.view_changes += 1);
        let primary = view.primary(self.members);
        tracing::info!(%view, %primary, "entered a view");
        self.telemetry.observe(Sighting {
            kind: ObservationKind::ViewChange,
            replica: None,
            sequence: None,
            detail: format!("view {view} began; replica {primary} is primary"),
            next_step: "no action is needed unless this repeats: a quorum found the previous \
                        primary too slow or unreachable; if views keep changing, check the \
                        network between the replicas",
        });
    }

    /// The primary's clock starts with its proposal, a backup's with its PREPARE.
    fn begin(&mut self, sequence: Sequence) {
        if self.proposed.len() == TIMED {
            self.proposed.pop_first();
        }
        self.proposed.entry(sequence).or_insert_with(Instant::now);
    }

    fn phase(&mut self, phase: &'static str, sequence: Sequence) {
        if phase == "pre_prepare" {
            self.begin(sequence);
        }
        let since = self.proposed.get(&sequence);
        if let Some(since) = since.filter(|_| PHASES.contains(&phase)) {
            let latency = &self.telemetry.metrics().quorum_latency;
            let seconds = since.elapsed().as_secs_f64();
            latency.with_label_values(&[phase]).observe(seconds);
        }
        if phase == "attest" {
            self.proposed = self.proposed.split_off(&sequence.next());
        }
    }
}
