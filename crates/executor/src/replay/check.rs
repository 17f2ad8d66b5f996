//! Compares replayed responses with the certified ones, and says what differed.
//!
//! An app whose replayed write gives another response is in another state than the one that
//! clients were shown. Serving from it would certify a rewritten history.

use byzantine_base::config::StateKind;
use byzantine_base::message::diff::{differences, leaf};
use byzantine_base::message::problem::ProblemKind;
use byzantine_base::telemetry::detail::Detail;
use byzantine_base::telemetry::status::ReplayDifferences;
use byzantine_config::ReadPaths;
use byzantine_consensus::{Answer, Execution, ExecutionItem};
use byzantine_determinism::Drift;
use byzantine_proof::{LeafKind, ResponseLeaf};
use byzantine_recovery::replay::{Certified, Harm};
use byzantine_status::{Cause, RequestPosition};
use byzantine_store::void_log::position;

use crate::app::stamp::{shown, summary};

/// Stored findings contain these words.
const DIFFERS: &str = "differs from the certified response";

pub(crate) const CAUSES: &str = " Likely causes: the app's code, settings or environment variables changed; \
    it found data from an earlier run outside its own directory; or it depends on timers, on work \
    after a response or on other services.";

/// Ends the advice for a `Directory` app. Files may hold every write, which no single replica can tell.
const OTHER_REMEDIES: &str = "; or run `byz status`, which names the remedy that keeps most data.";

/// The certified answer that a replayed call must reproduce.
pub(crate) struct Expected<'a> {
    pub(crate) answer: &'a Answer,
    leaf: ResponseLeaf,
}

impl<'a> Expected<'a> {
    /// `None` for a call that is not certified yet, and for one with a certified 502, whose effect
    /// on the app is unknown.
    pub(crate) fn of(batch: &'a Execution, position: usize) -> Option<Self> {
        Self::of_answer(batch.items.get(position)?, recorded(batch, position)?)
    }

    /// The same for any answer to an item.
    pub(super) fn of_answer(item: &ExecutionItem, answer: &'a Answer) -> Option<Self> {
        let leaf = leaf(answer).filter(|it| it.kind == LeafKind::App && it.status != 502)?;
        (leaf.index == item.place.index).then_some(Self { answer, leaf })
    }

    pub(crate) const fn is_failure(&self) -> bool {
        self.leaf.status >= 500
    }

    pub(super) const fn status(&self) -> u16 {
        self.leaf.status
    }

    /// Whether a declared read may give this answer instead.
    pub(super) fn tolerates(&self, replayed: &Answer) -> bool {
        leaf(replayed).is_some_and(|it| ReadPaths::tolerates(self.leaf.status, it.status))
    }

    /// Whether a request that was refused for its credentials has now succeeded.
    pub(super) fn is_admitted_by(&self, replayed: &Answer) -> bool {
        matches!(self.leaf.status, 401 | 403)
            && leaf(replayed).is_some_and(|leaf| (200..300).contains(&leaf.status))
    }

    pub(crate) fn is_met_by(&self, replayed: &Answer) -> bool {
        if replayed.leaf == self.answer.leaf {
            return true;
        }
        let parts = |it: &ResponseLeaf| (it.status, it.fields, it.content);
        leaf(replayed).is_some_and(|it| parts(&it) == parts(&self.leaf))
    }
}

/// The certified answer of an item, if there is one yet.
pub(crate) fn recorded(batch: &Execution, position: usize) -> Option<&Answer> {
    batch.recorded.as_ref()?.get(position)?.as_ref()
}

/// Whether a call may change the app's state. That includes a declared read, which nothing verifies.
pub(crate) fn is_write(item: &ExecutionItem) -> bool {
    !ReadPaths::is_safe_method(&item.request.method)
}

/// Whether a call has a certified 5xx, so that no client relies on its effect.
pub(crate) fn has_failed(batch: &Execution, position: usize) -> bool {
    let certified = recorded(batch, position).and_then(leaf);
    let index = batch.items[position].place.index;
    certified.is_some_and(|it| it.status >= 500 && it.index == index)
}

/// What the log says about the response to an item, given what is `expected` of it.
pub(super) fn certified(
    batch: &Execution,
    position: usize,
    expected: Option<&Expected<'_>>,
) -> Certified {
    let is_of_app = |answer: &Answer| {
        leaf(answer).is_some_and(|leaf| leaf.kind == LeafKind::App)
            || ProblemKind::ApplicationError.is_kind_of(&answer.content)
    };
    match expected {
        Some(expected) if expected.is_failure() => Certified::Failure,
        Some(_) => Certified::Success,
        None if batch.recorded.is_none() => Certified::Pending,
        None if !has_failed(batch, position) => Certified::Other,
        None if recorded(batch, position).is_some_and(is_of_app) => Certified::Broken,
        None => Certified::Unknown,
    }
}

/// Whether the app has carried out a request: it has responded itself, with a status below 400.
pub(super) fn is_success(answer: &Answer) -> bool {
    leaf(answer).is_some_and(|leaf| leaf.kind == LeafKind::App && leaf.status < 400)
}

/// Whether a response is a 5xx.
pub(crate) fn is_failure(answer: &Answer) -> bool {
    leaf(answer).is_some_and(|it| it.status >= 500)
}

/// Says where two answers differ, without their contents: `/status` is no place for those.
pub(crate) fn difference(replayed: &Answer, certified: &Answer) -> String {
    match differences(replayed, certified).first() {
        Some(it) if it.part == "status" => {
            format!("gave status {}, and {} was certified", it.ours, it.theirs)
        }
        Some(it) => format!("{DIFFERS} in the {}", shown(&it.place())),
        None => DIFFERS.to_owned(),
    }
}

/// Whether a stored finding says that this call gave its certified status, but another response.
pub(super) fn has_kept_status(finding: &str, item: &ExecutionItem) -> bool {
    finding.contains(&format!(" (request {}) {DIFFERS}", position(item)))
}

/// Says what a call does to the app.
pub(super) const fn harm(harm: Harm) -> &'static str {
    match harm {
        Harm::NoResponse => {
            "got no response: the app closed the connection, exited or hung each time"
        }
        Harm::EndsAfterResponse => "made the app exit or hang after its response, each time",
        Harm::Untraced => {
            "was not tried again: the app failed in many replays in a row, and no single request \
             was shown to be the cause"
        }
        Harm::Earlier => "was skipped, because the app crashes or hangs on it",
    }
}

/// What went wrong in the replay of a call, in words for the operator.
pub(super) struct Finding<'a> {
    pub(super) item: &'a ExecutionItem,
    pub(super) how: &'a str,
    pub(super) is_new_version: bool,
    pub(super) drift: Option<Drift>,
}

impl Finding<'_> {
    fn followed_by(&self, more: &str) -> String {
        let (summary, request, how) = (summary(self.item), position(self.item), self.how);
        format!("The replay of {summary} (request {request}) {how}.{more}")
    }

    pub(super) fn explained(&self) -> String {
        match self.drift {
            Some(drift) => self.followed_by(&format!(" Likely cause: {drift}.")),
            None => self.followed_by(if self.is_new_version { "" } else { CAUSES }),
        }
    }

    /// For a request that was refused, and has succeeded.
    pub(super) fn admitted(&self) -> String {
        self.followed_by(
            " The app now grants access that it had refused, so a session or a lockout may depend \
             on a timer, which no replay repeats. Next: revoke that access by a request, and let the \
             app compare an expiry with the clock when it handles one.",
        )
    }

    /// For a difference that a void write explains.
    pub(super) fn excused(&self) -> String {
        self.followed_by(" It followed a write that is now void.")
    }

    /// For a write that the app does not survive, and that an administrator may void.
    pub(super) fn blocked(&self, kind: StateKind) -> Detail {
        let request = RequestPosition::new(self.item.place.sequence.0, self.item.place.index);
        let directory = kind == StateKind::Directory;
        let next = "Next: correct the app, or restore it as it was, and restart it";
        let end = if directory { OTHER_REMEDIES } else { "." };
        Detail::from(Cause::StoppedAtWrite { request, directory })
            .within(|it| self.followed_by(&format!(" {it} {next}{end}")))
    }

    /// For replays that keep failing, with no call to blame.
    pub(super) fn unexplained(&self, kind: StateKind) -> String {
        let next =
            " Next: read the app's log, correct the app or its resource limits, and restart it";
        let directory = kind == StateKind::Directory;
        let end = if directory { OTHER_REMEDIES } else { "." };
        self.followed_by(&format!("{next}{end}"))
    }

    /// For a state that must not be used.
    pub(super) fn rejected(&self, kind: StateKind) -> String {
        format!("{} {}", self.explained(), self.ways_forward(kind))
    }

    fn ways_forward(&self, kind: StateKind) -> String {
        if self.is_new_version {
            return "A new version must repeat the response to every earlier write. To change \
                    those, first release a version with app.state.snapshotPath."
                .to_owned();
        }
        ways_forward(kind)
    }
}

/// What can be done about a replay that differs.
pub(crate) fn ways_forward(kind: StateKind) -> String {
    let restart = match kind {
        StateKind::Durable => "remove the data that this replay wrote, and restart it",
        StateKind::Directory => {
            return format!(
                "Next: restore the app as it was, check that no state.exclude pattern \
                     (--state-exclude) matches its data, and restart it{OTHER_REMEDIES}"
            );
        }
        StateKind::Memory | StateKind::None => "and restart it",
    };
    format!(
        "Next: restore the app as it was, {restart}; or accept the changed history with \
             `byz run --replay report` (spec.app.state.replay: Report); or start a new service \
             with `byz run --fresh`, which deletes all data."
    )
}

/// Counts a difference that does not stop the replica. The first is logged and shown, unless a later
/// one `takes_its_place`.
pub(super) fn report(
    reported: &mut Option<ReplayDifferences>,
    found: String,
    takes_its_place: bool,
) {
    let reported = reported.get_or_insert_default();
    reported.count += 1;
    if reported.count == 1 || takes_its_place {
        log(&found);
        reported.first = found;
    }
}

pub(super) fn log(found: &str) {
    tracing::error!(
        detail = found,
        "a replayed response differs from the certified one"
    );
}
