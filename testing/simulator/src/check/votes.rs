//! A correct replica never contradicts a vote of its own, not even across restarts. It casts none
//! in a view that it left, and only one of its processes proposes or prepares in a view.

use std::collections::BTreeMap;

use byzantine_consensus::{Digest, Frame, ReplicaId, Sequence, View, Vote};
use byzantine_proof::Signature;

use super::{Checks, Violation};
use crate::random::QuickMap;

/// What one replica has said.
#[derive(Debug, Default)]
pub(super) struct Votes {
    /// By view, sequence, and whether it is a COMMIT.
    cast: QuickMap<(View, Sequence, bool), Digest>,
    opened: BTreeMap<View, Signature>,
    /// Which of its processes spoke in each view.
    speakers: BTreeMap<View, u32>,
    left_for: View,
}

/// One process of a replica, in one configuration.
#[derive(Debug, Clone, Copy)]
pub struct Speaker {
    pub machine: ReplicaId,
    pub configuration: usize,
    /// Its number there.
    pub id: ReplicaId,
    pub instance: u32,
}

impl Checks {
    /// A process of a correct replica sends a frame.
    pub fn sent(&mut self, by: Speaker, frame: &Frame) -> Result<(), Violation> {
        let (machine, of) = (by.machine, by.configuration);
        let votes = self.votes.entry((of, machine)).or_default();
        let broken = |what| {
            let detail = format!("{} of replica {}: {what}", frame.kind(), by.id);
            Violation::new("one-vote", detail)
        };
        match (
            frame,
            votes.note(by.id, by.instance, frame).map_err(broken)?,
        ) {
            (Frame::PrePrepare(vote, _) | Frame::Prepare(vote), true) => {
                self.votes_in(of, vote.body.sequence, false)?;
                self.agreed(by, &vote.body)
            }
            (Frame::Commit(vote), true) => {
                self.votes_in(of, vote.sequence, false)?;
                self.committed(by, vote)
            }
            (Frame::Result(it), _) => self.answered(machine, it.body.sequence, &it.body.leaves),
            (Frame::Promise(it), _) => self.promised(machine, &it.body),
            (Frame::Attest(it), _) => {
                self.votes_in(of, it.sequence, true)?;
                self.attested(machine, it.tree.0, it.tree.1)
            }
            _ => Ok(()),
        }
    }

    /// A replica lost its journal, and with it which views it was in. Its votes still bind it.
    pub fn lost_journal(&mut self, by: Speaker) {
        let votes = self
            .votes
            .entry((by.configuration, by.machine))
            .or_default();
        (votes.speakers, votes.left_for) = Default::default();
    }
}

impl Votes {
    /// Whether the frame is a vote on the order that was not cast before.
    fn note(&mut self, by: ReplicaId, instance: u32, frame: &Frame) -> Result<bool, String> {
        match frame {
            Frame::Commit(vote) => return self.cast(vote, true),
            Frame::PrePrepare(vote, _) | Frame::Prepare(vote)
                if vote.sender == by && self.cast(&vote.body, false)? =>
            {
                return self.speak(vote.body.view, instance).map(|()| true);
            }
            Frame::NewView(it) if it.sender == by => {
                self.open(it.body.view, it.signature, instance)?;
            }
            Frame::ViewChange(it) => self.left_for = self.left_for.max(it.body.view()),
            _ => {}
        }
        Ok(false)
    }

    fn cast(&mut self, vote: &Vote, commit: bool) -> Result<bool, String> {
        let Vote {
            view,
            sequence,
            digest,
        } = *vote;
        match self.cast.insert((view, sequence, commit), digest) {
            Some(before) if before != digest => Err(format!("a second in v{view} s{sequence}")),
            None if view < self.left_for => Err(format!("s{sequence} in v{view}, which it left")),
            before => Ok(before.is_none()),
        }
    }

    fn open(&mut self, view: View, signature: Signature, instance: u32) -> Result<(), String> {
        match self.opened.insert(view, signature) {
            Some(before) if before != signature => Err(format!("a second for v{view}")),
            Some(_) => Ok(()),
            None => self.speak(view, instance),
        }
    }

    fn speak(&mut self, view: View, instance: u32) -> Result<(), String> {
        let alone = *self.speakers.entry(view).or_insert(instance) == instance;
        alone
            .then_some(())
            .ok_or_else(|| format!("a second process speaks in v{view}"))
    }
}
