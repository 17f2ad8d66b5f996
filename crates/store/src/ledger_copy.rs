//! An auditor's own copy of a ledger. Nothing enters it without a certificate, and every request is
//! judged again on the way in.
//!
//! The copy is on disk, so memory does not grow with the log, and a second replay reads the same
//! calls as the first whatever the source does meanwhile.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::Config;
use byzantine_base::error::SidecarError;
use byzantine_base::message::legacy::migrated::is_migrated;
use byzantine_base::message::rules::{HttpRules, RulesHistory};
use byzantine_consensus::limits::WINDOW;
use byzantine_consensus::{
    Authority, Batch, Certified, Content, Ending, Entries, Execution, Follower, Judge, Judgement,
    Keys, Members, Misjudgement, Rejection, Request, RequestId, Sequence, Settled, Stopped,
};
use byzantine_proof::{Chain, Checkpoint, Digest, Membership, ReplicaId, SecretKey, Step};
use byzantine_recovery::Position;

use super::directory::LEDGER;
use super::ledger::{History as _, Ledger, LedgerError};
use super::void_log::VoidLog;

/// A ledger that is being copied.
pub struct LedgerCopy {
    ledger: Ledger,
    chain: Chain,
    /// The members of the newest configuration, who know the signers of all.
    members: Members,
    /// The members of the configuration that orders the next sequence.
    ordering: Members,
    rules: RulesHistory,
    follower: Follower,
    /// The source's claims: where its bodies begin, and where its ledger ends.
    range: (Sequence, Sequence),
    /// Certified trees that the log must contain and has not reached, the largest first.
    witnesses: Vec<Checkpoint>,
    /// A RECONFIGURE that the chain has no proof of.
    unproved: Option<Sequence>,
    checked: Checked,
}

/// How far a copy is free of objections.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Checked {
    /// The last sequence.
    pub sequence: Sequence,
    /// The calls up to its end.
    pub calls: u64,
    /// The size and the root of the tree at its end.
    pub tree: Option<(u64, Digest)>,
    /// The last sequence that came without bodies, and the calls up to its end.
    pub pruned: (Sequence, u64),
}

/// Why copying ends early.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages say it")]
pub enum Objection {
    #[error("the entries from sequence {from} on are not those that the members certified")]
    Uncertified { from: Sequence },
    #[error("sequence {sequence} lacks a request or a response that it names")]
    Incomplete { sequence: Sequence },
    #[error("the proof of the reconfiguration at sequence {sequence} is missing")]
    MissingProof { sequence: Sequence },
    #[error("sequence {sequence} was migrated from release ab6b100, which had other rules")]
    Migrated { sequence: Sequence },
    #[error("the members certified another log, which differs at or before sequence {sequence}")]
    Fork { sequence: Sequence },
    #[error("{why}")]
    Misjudged {
        sequence: Sequence,
        index: Option<u32>,
        request: Option<Box<Request>>,
        why: String,
    },
    #[error(transparent)]
    Ledger(#[from] LedgerError),
}

impl LedgerCopy {
    /// An empty copy in the existing directory `config.data`, of a ledger that ends at `last` and has
    /// bodies from `first_bodies` on.
    pub fn create(
        config: &Config,
        chain: Chain,
        (first_bodies, last): (Sequence, Sequence),
        mut witnesses: Vec<Checkpoint>,
    ) -> Result<Self, SidecarError> {
        let first = Arc::new(chain.at(0).membership().clone());
        let rules = RulesHistory::new(HttpRules::of(config, chain.at(0))?);
        rules.follow(config, &chain)?;
        witnesses.sort_by_key(|it| std::cmp::Reverse(it.size));
        let initial = Chain::new(chain.at(0).membership().clone(), chain.at(0).http().clone());
        let ledger = Ledger::open(&config.data.join(LEDGER), first, ReplicaId(0))?;
        ledger.sign_by(&chain);
        Ok(Self {
            ordering: Members::of(&initial, verifier),
            ledger,
            members: Members::of(&chain, verifier),
            follower: Follower::default(),
            range: (first_bodies, last),
            unproved: None,
            checked: Checked::default(),
            witnesses,
            rules,
            chain,
        })
    }

    /// The sequence to ask the source for; `None` once the copy is complete.
    pub fn wanted(&self) -> Option<Sequence> {
        (self.ledger.sequence() < self.range.1).then(|| self.follower.next())
    }

    /// Takes the piece that begins at [`LedgerCopy::wanted`]. No piece may follow an objection.
    pub fn take(&mut self, piece: Entries) -> Result<(), Objection> {
        let from = self.follower.next();
        let uncertified = |_: Rejection| Objection::Uncertified { from };
        let followed = self.follower.follow(piece, &self.members, |_| true);
        match followed.map_err(uncertified)? {
            Some(certified) if self.continues(&certified) => self.keep(certified),
            None if self.follower.next() > from => Ok(()),
            _ => Err(Objection::Uncertified { from }),
        }
    }

    /// How far the copy is free of objections.
    pub const fn checked(&self) -> Checked {
        self.checked
    }

    /// The size of the largest witness, if the copy ends before it.
    pub fn unreached_witness(&self) -> Option<u64> {
        self.witnesses.first().map(|it| it.size)
    }

    /// The configurations of the service.
    pub const fn chain(&self) -> &Chain {
        &self.chain
    }

    /// The first batch from a sequence on that calls the app, with its certified answers.
    pub fn calls_from(&self, sequence: Sequence) -> Result<Option<Execution>, LedgerError> {
        Ok(self.ledger.calls_from(sequence, 1)?.pop())
    }

    /// Rule 59: the requests that a quorum has made void, as far as the copy is checked.
    pub fn void_requests(&self) -> Result<BTreeSet<Position>, LedgerError> {
        let mut log = VoidLog::default();
        let (mut sequence, mut calls) = self.checked.pruned;
        while calls < self.checked.calls
            && let Some(batch) = self.calls_from(sequence.next())?
        {
            if !log.passes(&batch) {
                log.count(&batch, &self.chain);
            }
            for item in &batch.items {
                if let Judgement::Call(ordinal) = item.judgement {
                    calls = ordinal;
                }
            }
            sequence = batch.sequence;
        }
        Ok(log.voids().keys().copied().collect())
    }

    /// A follower relies on a correct signer for the numbers, and for one log behind all pieces.
    fn continues(&self, certified: &Certified) -> bool {
        let certificate = &certified.checkpoint.certificate;
        let mut numbered = (self.ledger.sequence().0 + 1..).zip(&certified.sequences);
        numbered.all(|(number, it)| it.sequence.0 == number)
            && certified.frontier.root() == certificate.root
    }

    /// Sequences before an objection are kept too, since one of them may hold a wrong response.
    fn keep(&mut self, certified: Certified) -> Result<(), Objection> {
        let bare = self.ledger.sequence().next() < self.range.0;
        let checked = self.check(&certified, bare);
        if bare {
            self.ledger.append_bare(certified)?;
        } else {
            self.ledger.append(certified)?;
        }
        self.ledger.shorten_tail()?;
        checked
    }

    fn check(&mut self, certified: &Certified, bare: bool) -> Result<(), Objection> {
        let (end, last) = (self.ledger.tip(), self.range.1);
        let config = self.config_at(end.sequence.next());
        let mut judge = Judge::new(config, self.ordering.clone(), &end);
        for settled in certified.sequences.iter().filter(|it| it.sequence <= last) {
            self.check_history(settled)?;
            if bare {
                self.checked.pruned = (settled.sequence, settled.ordinal);
            } else {
                self.check_judgements(&mut judge, settled)?;
            }
            for step in steps_at(&self.chain, settled.sequence) {
                let (ending, next) = (Ending::proved(step), step.configuration());
                let members = self.ordering.clone();
                self.ordering = members.succeeded(ending, next, verifier(next.membership()));
                let config = self.config_at(settled.sequence.next());
                judge.reconfigure(config, self.ordering.clone());
            }
            (self.checked.sequence, self.checked.calls) = (settled.sequence, settled.ordinal);
            self.checked.tree = Some((settled.size, settled.root));
        }
        Ok(())
    }

    /// A judge reads no clock, so the timeouts do not matter.
    fn config_at(&self, sequence: Sequence) -> byzantine_consensus::Config {
        let (configuration, rules) = (self.chain.at(sequence.0), self.rules.at(sequence));
        byzantine_consensus::Config {
            replica: ReplicaId(0),
            membership: configuration.membership().clone(),
            request_timeout: Duration::ZERO,
            window: WINDOW,
            clock_bound: Duration::ZERO,
            key_retention: Duration::from_millis(configuration.http().key_retention_ms),
            verdicts: Arc::new(rules.responder.clone()),
        }
    }

    /// Checks the sequence against the other things that the members signed.
    fn check_history(&mut self, settled: &Settled) -> Result<(), Objection> {
        let (sequence, tree) = (settled.sequence, (settled.size, settled.root));
        if let Some(sequence) = self.unproved {
            return Err(Objection::MissingProof { sequence });
        }
        let step = steps_at(&self.chain, sequence).next();
        let ends = |it: Batch| matches!(it.content, Content::Reconfigure(_));
        if step.is_none() && Batch::decode(&settled.batch).is_some_and(ends) {
            self.unproved = Some(sequence);
        }
        let ahead = self.witnesses.partition_point(|it| it.size > settled.size);
        let reached = self.witnesses.split_off(ahead);
        let signed = step.map(|it| it.proof().checkpoint()).into_iter();
        if signed.chain(&reached).any(|it| (it.size, it.root) != tree) {
            return Err(Objection::Fork { sequence });
        }
        Ok(())
    }

    fn check_judgements(&self, judge: &mut Judge, settled: &Settled) -> Result<(), Objection> {
        let (sequence, mut failure) = (settled.sequence, None);
        if is_migrated(settled) {
            return Err(Objection::Migrated { sequence });
        }
        let judged = judge.judge(settled, &mut |key, id| {
            let found = self.ledger.find(key, id);
            found.map_err(|it| failure = Some(it)).map_err(|()| Stopped)
        });
        failure.map_or(Ok(()), Err)?;
        let execution = judged.map_err(|it| misjudged(settled, &it))?;
        let responder = &self.rules.at(sequence).responder;
        for (item, certified) in execution.items.into_iter().zip(&settled.answers) {
            let expected = match item.judgement {
                Judgement::Call(_) => continue,
                Judgement::Late => responder.late(item.place, &item.request),
                Judgement::Reused(at, index) => {
                    responder.reused(item.place, &item.request, (at, index))
                }
            };
            if expected.leaf != certified.answer.leaf {
                return Err(Objection::Misjudged {
                    sequence,
                    index: Some(item.place.index),
                    request: Some(Box::new(item.request)),
                    why: "the log has a 408 or 422 that no replica writes".to_owned(),
                });
            }
        }
        Ok(())
    }
}

/// The chain's steps at exactly this sequence. A recovery can share it with the step before.
fn steps_at(chain: &Chain, sequence: Sequence) -> impl Iterator<Item = &Step> {
    let earlier = chain
        .steps()
        .partition_point(|it| it.sequence() < sequence.0);
    let later = chain.steps()[earlier..].iter().map(AsRef::as_ref);
    later.take_while(move |it: &&Step| it.sequence() == sequence.0)
}

/// An authority that only verifies: its secret keys are no member's.
pub fn verifier(membership: &Membership) -> Arc<dyn Authority> {
    let key = || SecretKey::from_seed(&[0; 32]);
    Arc::new(Keys::new(membership.clone(), key(), key()))
}

fn misjudged(settled: &Settled, found: &Misjudgement) -> Objection {
    let sequence = settled.sequence;
    let (index, id): (_, Option<RequestId>) = match *found {
        Misjudgement::Incomplete => return Objection::Incomplete { sequence },
        Misjudgement::Leaf { index, request, .. } => (Some(index), request),
        _ => (None, None),
    };
    let mut requests = settled.requests.iter().filter_map(|it| Request::decode(it));
    Objection::Misjudged {
        sequence,
        index,
        request: requests.find(|it| Some(it.identity()) == id).map(Box::new),
        why: found.to_string(),
    }
}
