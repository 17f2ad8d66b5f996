//! What happened: a hash over every event, one readable line for each when asked for, and counts
//! of everything that a run exercised.

use std::collections::BTreeMap;

use byzantine_consensus::{
    Ask, Batch, Content, Digest, Evidence, Frame, Give, Notice, RequestId, Resolution, Status,
    Submitted, ViewChange, Vote, request_id,
};
use byzantine_recovery::Snapshot as _;

use crate::random::QuickMap;
use crate::say::say;
use crate::snapshots::Image;
use crate::transfer::Message;

/// The record of one run.
#[derive(Debug, Default)]
pub struct Trace {
    hash: u64,
    events: u64,
    /// Whether lines are printed.
    pub verbose: bool,
    /// By where the name stands in memory, which is quicker to look up than its letters.
    counts: QuickMap<(usize, usize), (&'static str, u64)>,
}

impl Trace {
    pub fn new(verbose: bool) -> Self {
        Self {
            verbose,
            ..Self::default()
        }
    }

    /// Mixes an event into the hash.
    pub fn event(&mut self, at: u64, [kind, place]: [usize; 2]) {
        self.events += 1;
        for part in [at, kind as u64, place as u64] {
            self.hash = (self.hash ^ part).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            self.hash ^= self.hash >> 31;
        }
    }

    pub const fn hash(&self) -> u64 {
        self.hash
    }

    pub const fn events(&self) -> u64 {
        self.events
    }

    pub fn count(&mut self, what: &'static str) {
        let place = (what.as_ptr() as usize, what.len());
        self.counts.entry(place).or_insert((what, 0)).1 += 1;
    }

    pub fn counts(&self) -> BTreeMap<&'static str, u64> {
        let mut counts = BTreeMap::new();
        for (name, count) in self.counts.values() {
            *counts.entry(*name).or_default() += count;
        }
        counts
    }

    /// Prints a line, if lines are wanted.
    pub fn line(&self, now: u64, text: impl FnOnce() -> String) {
        if self.verbose {
            say!("{:>4}.{:06} {}", now / 1_000_000, now % 1_000_000, text());
        }
    }
}

/// What a notice is counted as.
pub fn label(notice: &Notice) -> &'static str {
    match notice {
        Notice::Rejected(_, rejection, _) => <&str>::from(rejection),
        Notice::Equivocated(..) => "notice equivocated",
        Notice::ViewEntered(_) => "notice view entered",
        Notice::Proposed(..) => "notice proposed",
        Notice::CaughtUp(_) => "notice caught up",
        Notice::Resolved(..) => "notice resolved",
        Notice::VotesAgain(_) => "notice votes again",
        _ => "notice",
    }
}

/// A notice in one line.
pub fn tell(notice: &Notice) -> String {
    match notice {
        Notice::Dropped(id, why) => format!("drops {}: {why:?}", short(id.0)),
        other => format!("{other:?}"),
    }
}

/// A frame in one line.
pub fn describe(frame: &Frame) -> String {
    let said = match frame {
        Frame::PrePrepare(it, bytes) => format!("{} {}", vote(&it.body), batch(bytes)),
        Frame::Prepare(it) => vote(&it.body),
        Frame::Commit(it) => vote(it),
        Frame::Result(it) => format!("s{} {}", it.body.sequence, leaves(&it.body.leaves)),
        Frame::Promise(it) => format!("s{} {}", it.body.sequence, leaves(&it.body.leaves)),
        Frame::Attest(it) => format!("s{} size {} {}", it.sequence, it.tree.0, short(it.tree.1)),
        Frame::Suspect(it) => format!("v{}", it.body.view),
        Frame::ViewChange(it) => view_change(&it.body),
        Frame::NewView(it) => list(&it.body.view_changes, |it| view_change(&it.body)),
        Frame::Status(it) => status(it),
        Frame::Requests(it) => requests(it),
        Frame::Waiting(it) | Frame::Ask(Ask::Requests(it)) => names(it),
        Frame::Ask(it) => format!("{it:?}"),
        Frame::Give(it) => given(it),
        Frame::Read(it) => format!("{} s{}", short(request_id(&it.request).0), it.sequence),
        Frame::ReadResult(it) => {
            let leaf = it
                .signed
                .map_or_else(|| "refused".to_owned(), |(leaf, _)| short(leaf));
            format!("{} s{} {leaf}", short(it.id.0), it.sequence)
        }
        Frame::Approve(it) => short(*it),
        Frame::State(_) | Frame::Blob(_) => String::new(),
    };
    format!("{}({said})", frame.kind())
}

/// A message of state transfer in one line.
pub fn describe_transfer(message: &Message) -> String {
    match message {
        Message::Entries(it) => format!("{} bare entries from s{}", it.entries.len(), it.first),
        Message::Anchor(it) => format!("Anchor(s{})", it.sequence()),
        Message::Offers(all) => {
            let show = |it: &Image| format!("s{} {}", it.sequence(), short(it.digest()));
            format!("Offers({})", list(all, show))
        }
        Message::AskChunk(snapshot, index) => format!("AskChunk({} {index})", short(*snapshot)),
        Message::Chunk(snapshot, index, is_right) => {
            format!("Chunk({} {index} {is_right})", short(*snapshot))
        }
        other => format!("{other:?}"),
    }
}

fn given(give: &Give) -> String {
    match give {
        Give::Requests(it) => format!("requests {}", requests(it)),
        Give::Batch(bytes) => format!("batch {}", batch(bytes)),
        Give::Bodies(it) => format!("bodies {}", list(it, |bytes| short(request_id(bytes).0))),
        Give::Prepared(it) => format!("prepared {}", vote(&it.vote)),
        Give::Results(sequence, _) => format!("results s{sequence}"),
        Give::Answers(sequence, it) => format!("{} answers s{sequence}", it.len()),
        Give::Suspicions(it) => format!("suspicions v{}", it.view),
        Give::Entries(it) => format!(
            "{} entries from s{}, certificate s{}",
            it.entries.len(),
            it.first,
            it.checkpoint.sequence()
        ),
    }
}

fn status(at: &Status) -> String {
    let flags = [
        (at.changing, "?"),
        (at.sits_out, " sits out"),
        (at.suspects, " suspects"),
    ];
    let flags: String = flags.iter().filter(|it| it.0).map(|it| it.1).collect();
    let awaits = at.awaits.map_or_default(|it| format!(" awaits {it}"));
    format!(
        "v{}{flags} closed {} committed {} executed {} certified {}{awaits}",
        at.view, at.closed, at.committed, at.executed, at.certified
    )
}

fn batch(bytes: &[u8]) -> String {
    let resolution = |it: &Resolution| match it.evidence {
        Evidence::Results(_) => format!("s{} by results", it.sequence),
        Evidence::Promises(_) => format!("s{} by promises", it.sequence),
    };
    match Batch::decode(bytes).map(|batch| batch.content) {
        None => "-".to_owned(),
        Some(Content::Empty) => "empty".to_owned(),
        Some(Content::Requests { ids, .. }) => names(&ids),
        Some(Content::Resolve(all)) => format!("RESOLVE {}", list(&all, resolution)),
        Some(Content::Reconfigure(text)) => {
            format!("RECONFIGURE {}", short(Digest::of(text.as_bytes())))
        }
    }
}

fn view_change(change: &ViewChange) -> String {
    let prepared = list(&change.prepared, |it| vote(&it.vote));
    format!(
        "v{} certified {} {prepared}",
        change.view(),
        change.certified()
    )
}

fn vote(vote: &Vote) -> String {
    format!("v{} s{} {}", vote.view, vote.sequence, short(vote.digest))
}

fn leaves(leaves: &[Option<Digest>]) -> String {
    list(leaves, |leaf| leaf.map_or_else(|| "lost".to_owned(), short))
}

fn requests(requests: &[Submitted]) -> String {
    list(requests, |it| short(request_id(&it.request).0))
}

fn names(ids: &[RequestId]) -> String {
    list(ids, |id| short(id.0))
}

fn list<T>(items: &[T], show: impl Fn(&T) -> String) -> String {
    format!(
        "[{}]",
        items.iter().map(show).collect::<Vec<_>>().join(", ")
    )
}

fn short(digest: Digest) -> String {
    digest.to_string()[..6].to_owned()
}
