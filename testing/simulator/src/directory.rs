//! The files of a `Directory` app, and what its sidecars say about them (rules 46, 81 to 86 and 107).
//!
//! The files stand beside the bank, which still writes the responses: they are the list of the writes
//! that the app has executed. A replica whose files are not up to date answers *lost*, so a write is
//! acknowledged only if enough files had it.
//!
//! A pause is modelled beside the order, not as two reconfigurations. It begins after the last committed
//! call, takes two sequences as far as points are concerned, and is aborted before the next call.
//!
//! So is a recovery. It keeps all committed calls, carries the next few sequences, and restarts every app.
//! The requests that it loses are not run: they may have used any key that does not cover its digest.

mod administrator;
mod liar;
mod recoveries;
mod replica;

use std::ops::Range;
use std::rc::Rc;

use bytes::Bytes;
use byzantine_behavior::Feature;
use byzantine_consensus::{
    Body, Digest, Execution, Judgement, Request, Sequence, Settled, UnixMillis,
};
use byzantine_recovery::directory::{self as machine, Condition};
use byzantine_recovery::{KeptCopy, PointFinder, PointRequest, RestartPlace, RestartSchedule};

use self::recoveries::Recoveries;
use crate::app::Operation;
use crate::check::{DirectoryChecks, is_verdict};
use crate::plan::Plan;
use crate::random::Random;

pub use administrator::{Administrator, Instruction, Standing};
pub use byzantine_recovery::directory::Statement;
pub use liar::Liar;
pub use replica::Replica;

pub const REPAIR_POINT: &str = "point for a repair";
pub const DEMANDED_POINT: &str = "point on demand";
pub const DIFFERS: &str = "replay differs";
pub const REPAIRED: &str = "repaired from f+1";
pub const TRUSTED_SNAPSHOT: &str = "repaired from a trusted snapshot";
pub const FILES_ADOPTED: &str = "files adopted";
pub const FILES_FETCHED: &str = "adopted files fetched";
pub const FILES_PINNED: &str = "files adopted after their approval";
pub const SIGNED_UNAIDED: &str = "own files signed without an approval";
pub const ADOPTED_UNAIDED: &str = "files adopted without a command";
pub const FAILED_WRITE: &str = "kept files lack a failed write";
pub const REFUSED: &str = "adoption refused";
pub const MISPLACED: &str = "adoption misplaced";
pub const LOSS_ACCEPTED: &str = "loss accepted";
pub const FALSE_REQUEST: &str = "point requested by a liar";
pub const FALSE_FILES: &str = "false files passed over";
pub const LIAR_TRUSTED: &str = "liar trusted";
pub const FILES_OFFERED: &str = "serving app stopped for its files";
pub const PAUSE_POINT: &str = "point at a pause";
pub const RESUMED: &str = "resumed after an abort";
pub const CRASH_IN_PAUSE: &str = "app ended in a pause";
pub const PAUSE_REPEATED: &str = "aborted pause repeated";
pub const RECOVERY_POINT: &str = "point after a recovery";
pub const POINT_REUSED: &str = "point reused after a recovery";
pub const FAULTY_MEMBER: &str = "directory beside a faulty member";

/// What must occur in runs whose service is recovered.
pub const AROUND_RECOVERIES: [&str; 2] = [RECOVERY_POINT, POINT_REUSED];

/// What must occur in runs whose `Directory` app is paused.
pub const AROUND_PAUSES: [&str; 4] = [PAUSE_POINT, RESUMED, CRASH_IN_PAUSE, PAUSE_REPEATED];

/// What must occur in runs with a `Directory` app.
pub const AROUND_DIRECTORIES: [&str; 19] = [
    FAULTY_MEMBER,
    REPAIR_POINT,
    DEMANDED_POINT,
    DIFFERS,
    REPAIRED,
    TRUSTED_SNAPSHOT,
    FILES_ADOPTED,
    FILES_FETCHED,
    FILES_PINNED,
    SIGNED_UNAIDED,
    ADOPTED_UNAIDED,
    FAILED_WRITE,
    REFUSED,
    MISPLACED,
    LOSS_ACCEPTED,
    FALSE_REQUEST,
    FALSE_FILES,
    LIAR_TRUSTED,
    FILES_OFFERED,
];

/// Where an app without a snapshot starts.
pub const BEGINNING: RestartPlace = RestartPlace::new(0, Sequence(0), UnixMillis(0));

/// The target of a request for a point, before the number of its statements.
const TARGET: &str = "/point/";

#[derive(Debug, Clone, Default)]
pub struct Files {
    /// Their calls, ascending.
    pub writes: Vec<u64>,
    pub is_forged: bool,
}

/// Files that change no more.
#[derive(Debug, Clone)]
pub struct Captured {
    pub digest: Digest,
    pub files: Rc<Files>,
}

/// Names a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Offer {
    pub point: RestartPlace,
    pub digest: Digest,
}

/// The files of the last app that served.
#[derive(Debug, Clone)]
pub struct Kept {
    pub content: Captured,
    pub finished: u64,
    pub is_saved: bool,
    /// Whether its member has recorded that they lack an acknowledged write, which the app has failed.
    pub has_failed: bool,
}

/// What a member tells its peers and its administrator.
#[derive(Debug, Default)]
pub struct Report {
    pub said: machine::Report,
    pub last_call: u64,
    /// Whether its administrator may stop its app for the files.
    pub are_files_needed: bool,
    /// The newest first, each with whether it is certified.
    pub snapshots: Vec<(Offer, bool)>,
    pub kept: Option<Kept>,
    /// All that a peer can fetch from it.
    pub contents: Vec<Captured>,
}

#[derive(Debug)]
enum Kind {
    Read,
    /// A replay of a fickle one gives another response.
    Write {
        is_fickle: bool,
    },
    Request(PointRequest),
}

#[derive(Debug)]
struct Call {
    batch: (Sequence, UnixMillis, Range<u64>),
    kind: Kind,
    /// Whether its certified response is the app's, once there is one.
    is_acknowledged: Option<bool>,
}

/// The settings and the committed order, which all machines share.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Service {
    pub random: Random,
    members: usize,
    weak_quorum: usize,
    quorum: usize,
    pub schedule: RestartSchedule,
    pub is_crash_safe: bool,
    /// Whether members may adopt their files without an administrator (rule 85).
    has_quorum_responses: bool,
    /// The rules for points see time pass so many times as fast, so that a run spans some intervals.
    pace: u64,
    fickle_per_mille: u32,
    /// How many kept copies in a thousand lack a failed write.
    failed_per_mille: u32,
    /// Whether the app has been corrected, so that no replay differs.
    is_corrected: bool,
    calls: Vec<Call>,
    pauses: Vec<RestartPlace>,
    /// Whether the last one has yet to be aborted.
    is_paused: bool,
    recoveries: Recoveries,
    /// The statements of each request that was ever made. Nobody can forge one.
    requests: Vec<Vec<Statement>>,
    /// The certified sequences that it has read.
    settled: usize,
    pub checks: DirectoryChecks,
    /// What the world has yet to count.
    pub events: Vec<&'static str>,
}

impl Files {
    fn capture(self) -> Captured {
        let writes = self.writes.iter().flat_map(|it| it.to_le_bytes());
        let bytes = writes.chain([u8::from(self.is_forged)]).collect::<Vec<_>>();
        Captured {
            digest: Digest::of(&bytes),
            files: Rc::new(self),
        }
    }
}

impl Offer {
    /// As in a sidecar, it covers the place, and so differs from the digest of a copy.
    fn name(self) -> Digest {
        Digest::of(
            &[
                &self.digest.as_bytes()[..],
                &self.point.ordinal.to_le_bytes(),
            ]
            .concat(),
        )
    }
}

impl Kept {
    /// `last` is the last call in the ledger of whoever judges it.
    fn judged(&self, service: &Service, member: u8, last: u64) -> KeptCopy {
        let mut copy = KeptCopy::new(member, self.content.digest, self.finished);
        let mut later = service.acknowledged_after(self.finished.min(last));
        copy.is_complete = !self.has_failed && later.all(|it| it > last);
        copy.is_outvoted = self.has_failed;
        (copy.is_saved, copy.is_exact) = (self.is_saved, self.is_saved);
        copy
    }
}

impl Report {
    pub fn is_serving(&self) -> bool {
        self.said.app == Condition::Serving
    }
}

impl Service {
    pub fn new(plan: &Plan) -> Self {
        let mut random = Random::new(plan.options.seed, "directory");
        let (every, is_crash_safe) = (random.pick(&[12, 25, 1000, 1000]), random.chance(700));
        Self {
            members: plan.options.members,
            weak_quorum: plan.faulty + 1,
            quorum: plan.quorum(),
            schedule: RestartSchedule::new(every, Some(every + random.below(4)), 0),
            is_crash_safe,
            has_quorum_responses: Feature::QuorumResponses.is_in(plan.behavior),
            pace: random.pick(&[60, 120, 400]),
            fickle_per_mille: random.pick(&[50, 200, 600]),
            failed_per_mille: Random::new(plan.options.seed, "failed").pick(&[0, 0, 100, 500]),
            is_corrected: false,
            calls: Vec::new(),
            pauses: Vec::new(),
            is_paused: false,
            recoveries: Recoveries::new(plan),
            requests: Vec::new(),
            settled: 0,
            checks: DirectoryChecks::new(plan, is_crash_safe),
            events: Vec::new(),
            random,
        }
    }

    /// The request that carries the statements of distinct members.
    pub fn request(&mut self, statements: Vec<Statement>) -> Request {
        let number = self.requests.len();
        self.requests.push(statements);
        Request {
            method: "POST".to_owned(),
            target: format!("{TARGET}{number}"),
            headers: Vec::new(),
            body: Body::of(Bytes::new()),
            key: format!("point-{number}"),
        }
    }

    /// Takes note of a committed batch, unless another machine has run it before.
    pub fn note_batch(&mut self, execution: &Execution) -> Range<u64> {
        let calls = execution.items.iter().filter_map(|it| match it.judgement {
            Judgement::Call(ordinal) => Some((ordinal, it)),
            _ => None,
        });
        let first = calls.clone().next().map_or(0, |(ordinal, _)| ordinal);
        let all = first..first + calls.clone().count() as u64;
        for (ordinal, item) in calls {
            if ordinal > self.last_call() {
                let time = UnixMillis(self.paced(item.place.time));
                let sequence = Sequence(execution.sequence.0 + 2 * self.pauses.len() as u64);
                self.is_paused = false;
                let before = RestartPlace::new(ordinal - 1, sequence.previous(), time);
                (self.checks).ordered(before, self.recoveries.before(sequence));
                let call = Call {
                    batch: (sequence, time, all.clone()),
                    kind: self.kind(ordinal, &item.request),
                    is_acknowledged: None,
                };
                self.calls.push(call);
            }
        }
        all
    }

    /// Aborts the pause, or else begins one if there has been a call.
    pub fn pause_or_abort(&mut self) {
        self.is_paused = !self.is_paused && !self.calls.is_empty();
        if let Some(call) = self.calls.last().filter(|_| self.is_paused) {
            let (_, time, _) = call.batch;
            let pause = RestartPlace::new(self.last_call(), self.last_sequence().next(), time);
            self.checks.paused(pause.ordinal);
            self.pauses.push(pause);
        }
    }

    /// Recovers the service if there has been a call, which ends any pause. All apps must then be restarted.
    pub fn recover(&mut self, carried: u64) -> bool {
        if !self.calls.is_empty() {
            self.is_paused = false;
            self.recoveries.add(self.last_sequence(), carried);
        }
        !self.calls.is_empty()
    }

    /// That of the last call, or of the end of the last pause.
    fn last_sequence(&self) -> Sequence {
        let call = self.calls.last().map(|call| call.batch.0);
        let abort = self.pauses.last().map(|pause| pause.sequence.next());
        call.max(abort).unwrap_or_default()
    }

    pub const fn is_paused(&self) -> bool {
        self.is_paused
    }

    fn is_paused_at(&self, place: RestartPlace) -> bool {
        self.is_paused && self.pauses.last() == Some(&place)
    }

    /// Shows a finder the pauses, and the sequence of one that directly follows a call.
    fn show_pauses(&self, finder: &mut PointFinder, call: u64) {
        if let Some(pause) = self.pauses.iter().find(|pause| pause.ordinal == call) {
            finder.observe_calls(pause.sequence, pause.time, &(call + 1..call + 1));
        }
        *finder = finder.with_pauses(self.pauses.iter().copied());
    }

    /// Shows a finder the batch of a call.
    pub fn show(&self, finder: &mut PointFinder, call: u64) {
        let request = |ordinal| match &self.call(ordinal).kind {
            Kind::Request(request) => Some(request.clone()),
            _ => None,
        };
        finder.observe(self.call(call).batch.clone(), request);
    }

    /// The last call that is meant for the app, or else the first one.
    pub fn last_app_call(&self) -> u64 {
        let is_for_app = |it: &u64| !matches!(self.call(*it).kind, Kind::Request(_));
        (1..=self.last_call()).rfind(is_for_app).unwrap_or(1)
    }

    /// Reads on in the certified log.
    pub fn note_log(&mut self, log: &[Rc<Settled>]) {
        for settled in log[self.settled..].iter().flat_map(|it| &it.answers) {
            if let Some(ordinal) = settled.call {
                self.calls[place(ordinal)].is_acknowledged = Some(!is_verdict(&settled.answer));
            }
        }
        self.settled = log.len();
    }

    /// A time, as the rules for points see it.
    pub const fn paced(&self, time: UnixMillis) -> u64 {
        time.0 * self.pace
    }

    /// The acknowledged writes that follow a call.
    pub fn acknowledged_after(&self, call: u64) -> impl Iterator<Item = u64> {
        (call + 1..=self.last_call()).filter(|ordinal| {
            let call = self.call(*ordinal);
            matches!(call.kind, Kind::Write { .. }) && call.is_acknowledged == Some(true)
        })
    }

    const fn last_call(&self) -> u64 {
        self.calls.len() as u64
    }

    fn call(&self, ordinal: u64) -> &Call {
        &self.calls[place(ordinal)]
    }

    fn kind(&mut self, ordinal: u64, request: &Request) -> Kind {
        let number = request.target.strip_prefix(TARGET);
        let number = number.and_then(|it| it.parse::<usize>().ok());
        if let Some(number) = number.filter(|it| *it < self.requests.len()) {
            return Kind::Request(self.read_request(ordinal, number));
        }
        match Operation::of(request) {
            Some(Operation::Transfer { .. }) => Kind::Write {
                is_fickle: self.random.chance(self.fickle_per_mille),
            },
            _ => Kind::Read,
        }
    }

    /// Rules 82 and 85, as the sidecar reads a request.
    fn read_request(&mut self, ordinal: u64, number: usize) -> PointRequest {
        let statements = &self.requests[number];
        if let Some(first @ Statement::Adoption { digest, after, .. }) = statements.first()
            && statements.iter().filter(|it| *it == first).count() >= self.quorum
        {
            if ordinal == after + 1 {
                return PointRequest::Adoption(*digest);
            }
            self.events.push(MISPLACED);
        }
        let votes = statements.iter().filter_map(Statement::vote);
        PointRequest::Votes(votes.collect(), self.weak_quorum)
    }
}

fn place(ordinal: u64) -> usize {
    usize::try_from(ordinal - 1).expect("a run has few calls")
}
