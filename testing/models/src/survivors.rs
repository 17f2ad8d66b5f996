//! After a lost quorum, n−q+1 correct survivors have every acknowledged batch.
//!
//! Four replicas order one sequence in two views, and the faulty one says everything. At any moment
//! the service is *recovered* from the disks of some correct replicas, and from whatever the faulty
//! one shows. The replicas that did not take part may go on under their old keys.

use crate::search::Model;
use crate::{breaks, holds};

const CORRECT: usize = 3;
/// With the faulty one, so many correct replicas are a quorum.
const ENOUGH: usize = 2;
/// n−q+1.
const SURVIVORS: u32 = 2;
const BATCHES: [u8; 2] = [1, 2];

const LOST: &str = "an acknowledged batch is not in the recovered log";

#[cfg_attr(test, test)]
pub(crate) fn small() {
    holds(&Survivors { without: None });
    for clause in [
        Clause::Carry,
        Clause::CarryUnexecuted,
        Clause::HighestView,
        Clause::EnoughSurvivors,
        Clause::EraseKeys,
    ] {
        let without = Some(clause);
        breaks(&Survivors { without }, LOST);
    }
}

/// The small searches are all there are.
pub(crate) fn large() {}

#[derive(Debug)]
struct Survivors {
    without: Option<Clause>,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Clause {
    /// Above the highest certificate, the recovered log continues with the batches that are proved.
    Carry,
    /// A survivor's prepared proof counts even if that survivor has not executed the batch.
    CarryUnexecuted,
    /// Of several proofs, that of the highest view counts.
    HighestView,
    /// n−q+1 correct replicas take part.
    EnoughSurvivors,
    /// They never vote with their old keys again.
    EraseKeys,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Replica {
    view: usize,
    /// The views in which it has synced a prepared proof and sent COMMIT.
    commits: [bool; 2],
    /// The batch that it has executed and cosigned.
    executed: Option<u8>,
    has_synced_certificate: bool,
    has_erased_keys: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct State {
    replicas: [Replica; CORRECT],
    /// By view. A view prepares at most one batch.
    prepared: [Option<u8>; 2],
    is_recovered: bool,
    /// The batch at this sequence of the recovered log.
    kept: Option<u8>,
}

/// A `usize` is a replica or a view.
#[derive(Debug, Clone, Copy)]
enum Step {
    /// In a view, a batch is prepared by all correct replicas but one.
    Prepare {
        view: usize,
        batch: u8,
        except: usize,
    },
    ChangeView(usize),
    Commit(usize),
    Execute {
        who: usize,
        view: usize,
    },
    SyncCertificate(usize),
    /// The survivors are a set of bits. The faulty replica may show the proof of a view.
    Recover {
        survivors: u8,
        shown: Option<usize>,
    },
}

impl Model for Survivors {
    type State = State;
    type Step = Step;

    fn start(&self) -> State {
        State::default()
    }

    fn steps(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        for who in 0..CORRECT {
            steps.extend([Step::ChangeView, Step::Commit, Step::SyncCertificate].map(|it| it(who)));
            for view in 0..2 {
                let except = who;
                steps.extend(BATCHES.map(|batch| Step::Prepare {
                    view,
                    batch,
                    except,
                }));
                steps.push(Step::Execute { who, view });
            }
        }
        for survivors in 1..1 << CORRECT {
            steps.extend([None, Some(0), Some(1)].map(|shown| Step::Recover { survivors, shown }));
        }
        steps
    }

    fn after(&self, mut state: State, step: Step) -> Option<State> {
        let before = state;
        match step {
            Step::Prepare {
                view,
                batch,
                except,
            } => {
                state.prepared[view] =
                    Some(before.may_prepare(view, batch, except).then_some(batch)?);
            }
            Step::ChangeView(who) => state.voter(who)?.view = 1,
            Step::Commit(who) => {
                let replica = state.voter(who)?;
                replica.commits[replica.view] = before.prepared[replica.view].is_some();
            }
            Step::Execute { who, view } => {
                let commits = before.replicas.iter().filter(|it| it.commits[view]).count();
                let batch = before.prepared[view].filter(|_| commits >= ENOUGH)?;
                state.voter(who)?.executed.get_or_insert(batch);
            }
            Step::SyncCertificate(who) => {
                state.voter(who)?.has_synced_certificate = before.acknowledged().is_some();
            }
            Step::Recover { survivors, shown } => return self.recover(state, survivors, shown),
        }
        Some(state)
    }

    fn canonical(&self, mut state: State) -> State {
        state.replicas.sort_unstable();
        state
    }

    fn broken(&self, state: &State) -> Option<&'static str> {
        let acknowledged = state.acknowledged()?;
        (state.is_recovered && state.kept != Some(acknowledged)).then_some(LOST)
    }
}

impl Survivors {
    fn recover(&self, mut state: State, survivors: u8, shown: Option<usize>) -> Option<State> {
        let has_enough = survivors.count_ones() >= SURVIVORS || !self.has(Clause::EnoughSurvivors);
        if state.is_recovered || !has_enough {
            return None;
        }
        let (mut views, mut is_certified) = (Vec::from_iter(shown), false);
        for who in (0..CORRECT).filter(|who| survivors >> who & 1 == 1) {
            let replica = &mut state.replicas[who];
            if replica.executed.is_some() || self.has(Clause::CarryUnexecuted) {
                views.extend((0..2).rfind(|view| replica.commits[*view]));
            }
            is_certified |= replica.has_synced_certificate;
            replica.has_erased_keys = self.has(Clause::EraseKeys);
        }
        views.retain(|view| state.prepared[*view].is_some() && self.has(Clause::Carry));
        let view = if self.has(Clause::HighestView) {
            views.iter().max()
        } else {
            views.first()
        };
        let certified = state.acknowledged().filter(|_| is_certified);
        state.kept = certified.or_else(|| state.prepared[*view?]);
        state.is_recovered = true;
        Some(state)
    }

    fn has(&self, clause: Clause) -> bool {
        self.without != Some(clause)
    }
}

impl State {
    fn voter(&mut self, who: usize) -> Option<&mut Replica> {
        Some(&mut self.replicas[who]).filter(|it| !it.has_erased_keys)
    }

    /// Rules 7 and 28. The faulty replica hides its own proof when that suits it.
    fn may_prepare(&self, view: usize, batch: u8, except: usize) -> bool {
        let mut voters = (0..CORRECT)
            .filter(|it| *it != except)
            .map(|it| self.replicas[it]);
        let accepts = |it: Replica| {
            let is_demanded = view == 0 || !it.commits[0] || self.prepared[0] == Some(batch);
            it.view == view && !it.has_erased_keys && is_demanded
        };
        self.prepared[view].is_none() && voters.all(accepts)
    }

    /// The batch that a client may have a certificate for.
    fn acknowledged(&self) -> Option<u8> {
        let cosigners = |batch| {
            self.replicas
                .iter()
                .filter(move |it| it.executed == Some(batch))
        };
        BATCHES
            .into_iter()
            .find(|batch| cosigners(*batch).count() >= ENOUGH)
    }
}
