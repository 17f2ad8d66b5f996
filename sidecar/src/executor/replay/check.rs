//! Compares replayed responses with the certified ones, and keeps the result.
//!
//! An app whose replayed write gives another response is in another state than the one that
//! clients were shown. Serving from it would certify a rewritten history.

use std::path::PathBuf;

use byzantine_consensus::{Answer, Execution, ExecutionItem};
use byzantine_proof::{LeafKind, ResponseLeaf};

use crate::config::{ReplayCheck, StateKind};
use crate::executor::app::stamp::{shown, summary};
use crate::message::diff::{differences, leaf};
use crate::storage::void_log::position;
use crate::telemetry::status::ReplayDifferences;

const LOG_TARGET: &str = "byzantine_sidecar::executor::replay_check";

/// The methods that IANA registers as safe and that a gateway forwards.
const READS: [&str; 7] = [
    "GET", "HEAD", "OPTIONS", "PROPFIND", "QUERY", "REPORT", "SEARCH",
];

const CAUSES: &str = "Likely causes: the app's code or settings changed; it found data from an \
    earlier run outside its own directory; or it depends on timers, on work after a response or \
    on other services.";

/// The certified answer that a replayed call must reproduce.
pub(in crate::executor) struct Expected<'a> {
    pub(in crate::executor) answer: &'a Answer,
    leaf: ResponseLeaf,
}

impl<'a> Expected<'a> {
    /// `None` for a call that is not certified yet, and for one with a certified 502, whose effect
    /// on the app is unknown.
    pub(in crate::executor) fn of(batch: &'a Execution, position: usize) -> Option<Self> {
        let answer = recorded(batch, position)?;
        let leaf = leaf(answer).filter(|it| it.kind == LeafKind::App && it.status != 502)?;
        (leaf.index == batch.items.get(position)?.place.index).then_some(Self { answer, leaf })
    }

    pub(in crate::executor) const fn is_failure(&self) -> bool {
        self.leaf.status >= 500
    }

    pub(in crate::executor) fn is_met_by(&self, replayed: &Answer) -> bool {
        if replayed.leaf == self.answer.leaf {
            return true;
        }
        let parts = |it: &ResponseLeaf| (it.status, it.fields, it.content);
        leaf(replayed).is_some_and(|it| parts(&it) == parts(&self.leaf))
    }
}

/// The certified answer of an item, if there is one yet.
pub(in crate::executor) fn recorded(batch: &Execution, position: usize) -> Option<&Answer> {
    batch.recorded.as_ref()?.get(position)?.as_ref()
}

/// Whether a call is meant to change the app's state.
pub(in crate::executor) fn is_write(item: &ExecutionItem) -> bool {
    !READS.contains(&item.request.method.as_str())
}

/// Whether a call has a certified 5xx, so that no client relies on its effect.
pub(in crate::executor) fn has_failed(batch: &Execution, position: usize) -> bool {
    let certified = recorded(batch, position).and_then(leaf);
    let index = batch.items[position].place.index;
    certified.is_some_and(|it| it.status >= 500 && it.index == index)
}

/// Whether a response is a 5xx.
pub(in crate::executor) fn is_failure(answer: &Answer) -> bool {
    leaf(answer).is_some_and(|it| it.status >= 500)
}

/// Says where two answers differ, without their contents: `/status` is no place for those.
pub(in crate::executor) fn difference(replayed: &Answer, certified: &Answer) -> String {
    match differences(replayed, certified).first() {
        Some(it) if it.part == "status" => {
            format!("gave status {}, and {} was certified", it.ours, it.theirs)
        }
        Some(it) => format!(
            "differs from the certified response in the {}",
            shown(&it.place())
        ),
        None => "differs from the certified response".to_owned(),
    }
}

fn finding(item: &ExecutionItem, how: &str) -> String {
    let (summary, request) = (summary(item), position(item));
    format!("The replay of {summary} (request {request}) {how}.")
}

/// What replays found, and what follows from it.
pub(in crate::executor) struct ReplayChecker {
    mode: ReplayCheck,
    /// Whether the app is a new version that is not approved yet, which is always checked strictly.
    is_new_version: bool,
    kind: StateKind,
    /// Names the call at which a durable app's replay went wrong. That app has stored the call, so
    /// no later replay would find the difference again.
    marker: PathBuf,
    reported: Option<ReplayDifferences>,
}

impl ReplayChecker {
    pub(in crate::executor) const fn new(
        mode: ReplayCheck,
        kind: StateKind,
        marker: PathBuf,
    ) -> Self {
        Self {
            mode,
            is_new_version: false,
            kind,
            marker,
            reported: None,
        }
    }

    pub(in crate::executor) const fn set_mode(&mut self, mode: ReplayCheck) {
        self.mode = mode;
    }

    pub(in crate::executor) const fn check_as_new_version(&mut self, on: bool) {
        self.is_new_version = on;
    }

    fn is_strict(&self) -> bool {
        self.mode == ReplayCheck::Strict || self.is_new_version
    }

    /// Whether a difference in this call makes the replica unready.
    pub(in crate::executor) fn is_strict_about(&self, item: &ExecutionItem) -> bool {
        self.is_strict() && is_write(item)
    }

    pub(in crate::executor) const fn is_new_version(&self) -> bool {
        self.is_new_version
    }

    /// Records that the replay of a call went as `how` says.
    ///
    /// # Errors
    /// The message for the operator, if the app must not be used.
    pub(in crate::executor) fn differed(
        &mut self,
        item: &ExecutionItem,
        ordinal: u64,
        how: &str,
    ) -> Result<(), String> {
        if self.is_strict_about(item) {
            return Err(self.reject(item, ordinal, how));
        }
        self.report(self.explained(item, how));
        Ok(())
    }

    /// Records that a state with the call `ordinal` must not be used, and returns the message for
    /// the operator.
    pub(in crate::executor) fn reject(
        &self,
        item: &ExecutionItem,
        ordinal: u64,
        how: &str,
    ) -> String {
        let message = format!("{} {}", self.explained(item, how), self.ways_forward());
        self.mark(ordinal, &message);
        message
    }

    fn explained(&self, item: &ExecutionItem, how: &str) -> String {
        let found = finding(item, how);
        if self.is_new_version {
            found
        } else {
            format!("{found} {CAUSES}")
        }
    }

    /// The message for a write that the app does not survive, and that an administrator may void.
    /// `byz status` and the operator match its second sentence.
    pub(in crate::executor) fn blocked(item: &ExecutionItem, how: &str) -> String {
        let (found, request) = (finding(item, how), position(item));
        format!(
            "{found} If the app cannot be corrected, `byz void {request}` gives up this write. \
             Next: correct the app, or restore it as it was, and restart it."
        )
    }

    /// Records a difference that a void write explains.
    pub(in crate::executor) fn excused(&mut self, item: &ExecutionItem, how: &str) {
        let found = finding(item, how);
        self.report(format!("{found} It followed a write that is now void."));
    }

    fn report(&mut self, found: String) {
        if self.reported.is_none() {
            tracing::error!(
                target: LOG_TARGET,
                detail = found,
                "a replayed response differs from the certified one"
            );
        }
        let reported = self.reported.get_or_insert_default();
        reported.count += 1;
        if reported.count == 1 {
            reported.first = found;
        }
    }

    fn ways_forward(&self) -> String {
        if self.is_new_version {
            return "A new version must repeat the response to every earlier write. To change \
                    those, first release a version with app.state.snapshotPath."
                .to_owned();
        }
        let restart = match self.kind {
            StateKind::Durable => "remove the data that this replay wrote, and restart it",
            StateKind::Directory => {
                "check that no state.exclude pattern (--state-exclude) matches its data, and restart it"
            }
            StateKind::Memory | StateKind::None => "and restart it",
        };
        format!(
            "Next: restore the app as it was, {restart}; or accept the changed history with \
             `byz run --replay report` (spec.app.state.replay: Report); or start a new service \
             with `byz run --fresh`, which deletes all data."
        )
    }

    fn mark(&self, ordinal: u64, message: &str) {
        if self.kind == StateKind::Durable
            && let Err(error) = byzantine_files::write_atomically(
                &self.marker,
                format!("{ordinal}\n{message}").as_bytes(),
            )
        {
            let file = self.marker.display();
            tracing::error!(target: LOG_TARGET, %error, %file, "cannot record the replay mismatch; remove the app's \
                data before you restart this replica");
        }
    }

    /// The mismatch of an earlier replay, if a durable app that has applied this call still holds
    /// its result.
    pub(in crate::executor) fn stored_mismatch(&self, applied: u64) -> Option<String> {
        let text = std::fs::read_to_string(&self.marker).ok()?;
        let (ordinal, message) = text.split_once('\n')?;
        if self.is_strict() && applied >= ordinal.parse().ok()? {
            return Some(message.to_owned());
        }
        self.unmark();
        None
    }

    pub(in crate::executor) fn unmark(&self) {
        // If it stays, it stops the app again later, which errs on the safe side.
        let _ = std::fs::remove_file(&self.marker);
    }

    /// Forgets the differences of an app whose state is gone.
    pub(in crate::executor) fn start_over(&mut self) {
        self.reported = None;
    }

    pub(in crate::executor) fn reported(&self) -> Option<ReplayDifferences> {
        self.reported.clone()
    }
}
