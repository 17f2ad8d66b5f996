//! Who follows the advice of `byz status` when a replay differs. The production [`choose_copy`] picks
//! the kept files.

use std::rc::Rc;

use byzantine_recovery::directory::Approval;
use byzantine_recovery::{KeptCopy, choose_copy};

use super::{FALSE_FILES, LIAR_TRUSTED, LOSS_ACCEPTED, Report, Service};
use crate::plan::MILLISECOND;
use crate::world::replica_id;

/// What is done at the members.
#[derive(Debug, Clone, Copy)]
pub enum Instruction {
    /// `byz snapshot`.
    Demand(u64),
    /// `byz recover --from-files`.
    Approve(Approval),
    /// Its first step, at the members whose apps still serve.
    RequestFiles,
    /// The app has been corrected, and is started again.
    Rebuild,
}

/// What the administrator sees of a member that runs.
#[derive(Debug)]
pub struct Standing {
    pub member: usize,
    pub report: Rc<Report>,
    pub is_liar: bool,
    /// Whether f need not excuse it.
    pub is_whole: bool,
}

#[derive(Debug)]
pub struct Administrator {
    patience: u64,
    acts_at: u64,
    has_demanded: bool,
}

impl Administrator {
    pub fn new(service: &mut Service) -> Self {
        Self {
            patience: service.random.pick(&[300, 600, 1500]) * MILLISECOND,
            acts_at: 0,
            has_demanded: false,
        }
    }

    pub fn look(
        &mut self,
        service: &mut Service,
        all: &[Standing],
        now: u64,
    ) -> Option<Instruction> {
        let whole = all.iter().filter(|it| it.is_whole);
        if whole.clone().all(|it| it.report.is_serving()) {
            (self.acts_at, self.has_demanded) = (now + self.patience, false);
            return service.random.chance(3).then(|| demand(service, all))?;
        }
        // The worst moment for a correction is when an adoption has been signed.
        let mut signed = all.iter().filter_map(|it| it.report.said.statement);
        let is_adopting = signed.any(|it| it.vote().is_none());
        if !service.is_corrected && service.random.chance(if is_adopting { 60 } else { 4 }) {
            service.is_corrected = true;
            return Some(Instruction::Rebuild);
        }
        if now < self.acts_at {
            return None;
        }
        self.acts_at = now + self.patience;
        let Some(serving) = whole.into_iter().find(|it| it.report.is_serving()) else {
            return approve_copy(service, all).map(Instruction::Approve);
        };
        if serving.report.are_files_needed && service.random.chance(300) {
            return Some(Instruction::RequestFiles);
        }
        self.has_demanded = !self.has_demanded;
        if self.has_demanded {
            return demand(service, all);
        }
        approve_snapshot(service, all, serving).map(Instruction::Approve)
    }
}

/// It sometimes takes the number of the last call from a liar.
fn demand(service: &mut Service, all: &[Standing]) -> Option<Instruction> {
    let believes_all = service.random.chance(300);
    let believed = all.iter().filter(|it| believes_all || it.is_whole);
    let call = believed.map(|it| it.report.last_call).max()?;
    service.checks.demanded(call);
    Some(Instruction::Demand(call))
}

fn approve_snapshot(
    service: &mut Service,
    all: &[Standing],
    serving: &Standing,
) -> Option<Approval> {
    let liar = all.iter().find(|it| it.is_liar);
    let liar = liar.filter(|_| service.random.chance(100));
    let (offer, _) = *liar.unwrap_or(serving).report.snapshots.first()?;
    if liar.is_some() {
        service.events.push(LIAR_TRUSTED);
        service.checks.trusts_snapshot(offer.point.ordinal);
    }
    Some(Approval::new(offer.name(), offer.point.ordinal, false))
}

/// If only liars vouch for the best copy, it mostly distrusts them, and chooses among the others.
fn approve_copy(service: &mut Service, all: &[Standing]) -> Option<Approval> {
    let is_liar = |id: &u8| (all.iter()).any(|it| it.is_liar && it.member == usize::from(*id));
    let lags = service.random.chance(250);
    let mut copies = all
        .iter()
        .filter_map(|it| copy(service, it, lags))
        .collect::<Vec<_>>();
    let mut chosen = choose_copy(&copies, service.weak_quorum)?;
    let needs_trust = !chosen.is_agreed && chosen.holders.iter().all(is_liar);
    if needs_trust && service.random.chance(150) {
        service.events.push(LIAR_TRUSTED);
        service.checks.trusts_copy(chosen.digest);
    } else if needs_trust {
        copies.retain(|it| !is_liar(&it.replica));
        chosen = choose_copy(&copies, service.weak_quorum)?;
    } else if (copies.iter()).any(|it| is_liar(&it.replica) && it.digest != chosen.digest) {
        service.events.push(FALSE_FILES);
    }
    // The trust in a single correct member excuses no loss.
    let is_held = |it: &&KeptCopy| chosen.holders.contains(&it.replica);
    let is_doubtful = !copies.iter().filter(is_held).any(KeptCopy::is_credible);
    if is_doubtful {
        service.events.push(LOSS_ACCEPTED);
        service.checks.accepts_loss(chosen.digest);
    }
    Some(Approval::new(chosen.digest, chosen.finished, is_doubtful))
}

/// If the ledger that it asks `lags`, only the signers find that a copy lacks a write.
fn copy(service: &Service, of: &Standing, lags: bool) -> Option<KeptCopy> {
    let kept = of.report.kept.as_ref();
    let kept = kept.filter(|it| it.finished <= service.last_call())?;
    let last = if lags { 0 } else { service.last_call() };
    Some(kept.judged(service, replica_id(of.member).0, last))
}
