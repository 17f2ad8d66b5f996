//! Leaving a primary: SUSPECT, VIEW-CHANGE, NEW-VIEW. (OSDI'99 §4.4)
//!
//! It takes q SUSPECTs to leave a view, so f faulty replicas and one slow link evict no primary. A
//! replica that has left can show them, so all others follow it.

use std::collections::BTreeMap;

use crate::{
    BatchId, Context, Frame, Give, NewView, Notice, Reason, Record, Rejection, ReplicaId, Result,
    Signed, Status, Suspicion, Suspicions, View, ViewChange, ensure,
};

#[derive(Debug, Default)]
pub(crate) struct Views {
    /// What ended the view before this one; `None` in view 0. It is in the journal.
    ended: Option<Suspicions>,
    new_view: Option<Signed<NewView>>,
    sits_out: bool,
    /// Why this replica suspects this view's primary.
    reason: Option<Reason>,
    /// Each member's newest, of this view or a later one.
    suspicions: BTreeMap<ReplicaId, Signed<Suspicion>>,
    /// For this view, until it opens: the own one, and at its primary those of others.
    view_changes: BTreeMap<ReplicaId, Signed<ViewChange>>,
}

impl Views {
    pub(crate) fn view(&self) -> View {
        self.ended.as_ref().map_or(View(0), |it| it.view.next())
    }

    pub(crate) const fn is_changing(&self) -> bool {
        self.ended.is_some() && self.new_view.is_none()
    }

    pub(crate) const fn sits_out(&self) -> bool {
        self.sits_out
    }

    pub(crate) const fn suspects(&self) -> bool {
        self.reason.is_some()
    }

    /// Rule 29: a process that finds a view on disk sits it out. The process before may have sent
    /// a NEW-VIEW, PRE-PREPAREs or PREPAREs there, and kept no record of them.
    pub(crate) fn restore(&mut self, ended: Option<Suspicions>) {
        self.ended = ended;
        self.sit_out();
    }

    pub(crate) const fn sit_out(&mut self) {
        self.sits_out = true;
    }

    /// Rule 29: the view is on disk before anything is said in it.
    pub(crate) fn journal(&self, cx: &Context) {
        cx.out.write(self.record());
        cx.out.sync();
    }

    pub(crate) fn record(&self) -> Record {
        Record::View(self.ended.clone())
    }

    /// Sends SUSPECT. It says nothing of the order, so a replica that abstains may send it too.
    pub(crate) fn suspect(&mut self, cx: &Context, reason: Reason) {
        let own = cx.sign(Suspicion { view: cx.view });
        self.reason = Some(reason);
        self.suspicions.insert(cx.own(), own);
        cx.out.broadcast(Frame::Suspect(own));
        cx.tell(Notice::Suspected(cx.view, reason));
    }

    pub(crate) fn suspicion(&self, cx: &Context) -> Option<Frame> {
        self.suspicions.get(&cx.own()).copied().map(Frame::Suspect)
    }

    pub(crate) fn on_suspect(&mut self, cx: &Context, signed: Signed<Suspicion>) -> Result {
        let before = self.suspicions.get(&signed.sender).map(|it| it.body.view);
        if signed.body.view >= cx.view && Some(signed.body.view) > before {
            cx.members.check(&signed)?;
            self.suspicions.insert(signed.sender, signed);
        }
        Ok(())
    }

    /// Rule 28: the q SUSPECTs that end this view, if they are here.
    pub(crate) fn quorum(&self, cx: &Context) -> Option<Suspicions> {
        let (view, quorum) = (cx.view, cx.members.quorum);
        let current = || self.suspicions.values().filter(|it| it.body.view == view);
        (current().count() >= quorum).then(|| {
            let signatures = current().map(|it| (it.sender, it.signature));
            let signatures = signatures.take(quorum).collect();
            Suspicions { view, signatures }
        })
    }

    /// Leaves for the view after the one that `ended`.
    pub(crate) fn leave(&mut self, cx: &Context, ended: Suspicions) {
        let (view, reason) = (ended.view.next(), self.reason.unwrap_or(Reason::Joined));
        self.suspicions = std::mem::take(self).suspicions;
        self.suspicions.retain(|_, it| it.body.view >= view);
        self.ended = Some(ended);
        self.journal(cx);
        cx.tell(Notice::ViewChangeStarted(view, reason));
    }

    pub(crate) fn send_view_change(&mut self, cx: &Context, body: ViewChange) {
        let signed = cx.sign(body);
        cx.out
            .broadcast(Frame::ViewChange(Box::new(signed.clone())));
        self.view_changes.insert(cx.own(), signed);
    }

    /// Keeps a valid VIEW-CHANGE, if this replica is to open its view.
    pub(crate) fn on_view_change(&mut self, cx: &Context, signed: Signed<ViewChange>) -> Result {
        let needed = signed.body.view() == cx.view && self.is_changing() && cx.is_primary();
        if needed && !self.view_changes.contains_key(&signed.sender) {
            cx.members.check(&signed)?;
            signed.body.check(&cx.members, cx.config.window)?;
            self.view_changes.insert(signed.sender, signed);
        }
        Ok(())
    }

    /// The batches that VIEW-CHANGEs prove above the own certificate, each with their sender.
    pub(crate) fn named(&self, cx: &Context) -> impl Iterator<Item = (BatchId, ReplicaId)> {
        let all = self.view_changes.values();
        all.flat_map(|signed| proved(cx, signed).map(|id| (id, signed.sender)))
    }

    /// Rule 28: the primary's NEW-VIEW, once q VIEW-CHANGEs count. One counts when all batches that
    /// it proves are here, so a faulty replica cannot make the view demand what no correct replica
    /// has.
    pub(crate) fn open(&self, cx: &Context, is_here: impl Fn(BatchId) -> bool) -> Option<NewView> {
        let (view, quorum) = (cx.view, cx.members.quorum);
        let counts = |it: &&Signed<ViewChange>| proved(cx, it).all(&is_here);
        let counting = || self.view_changes.values().filter(counts);
        (counting().count() >= quorum).then(|| {
            let view_changes = counting().take(quorum).cloned().collect();
            NewView { view, view_changes }
        })
    }

    /// Whether a NEW-VIEW is valid, and opens a view that this replica has not entered or passed.
    pub(crate) fn may_enter(&self, cx: &Context, signed: &Signed<NewView>) -> Result<bool> {
        let (view, primary) = (signed.body.view, signed.body.view.primary(cx.members.n));
        ensure(signed.sender == primary, Rejection::NotPrimary)?;
        if view < cx.view || (view == cx.view && !self.is_changing()) {
            return Ok(false);
        }
        cx.members.check(signed)?;
        signed.body.check(&cx.members, cx.config.window)?;
        Ok(true)
    }

    pub(crate) fn enter(&mut self, cx: &Context, signed: Signed<NewView>) {
        cx.tell(Notice::ViewEntered(signed.body.view));
        self.view_changes.clear();
        self.new_view = Some(signed);
    }

    /// Rule 31: what brings a member into this replica's view, or lets it open the view.
    pub(crate) fn show(&self, cx: &Context, to: ReplicaId, status: &Status) -> Option<Frame> {
        let behind = status.view < cx.view;
        let waits = status.view == cx.view && status.changing;
        match (&self.new_view, self.view_changes.get(&cx.own())) {
            _ if !behind && !waits => None,
            (Some(new_view), _) => Some(Frame::NewView(new_view.clone())),
            (None, Some(own)) if to == cx.primary() => {
                Some(Frame::ViewChange(Box::new(own.clone())))
            }
            _ if behind => self.ended.clone().map(Give::Suspicions).map(Frame::Give),
            _ => None,
        }
    }
}

fn proved(cx: &Context, signed: &Signed<ViewChange>) -> impl Iterator<Item = BatchId> {
    let all = signed.body.prepared.iter().map(|proof| proof.vote.batch());
    all.filter(|id| id.sequence > cx.certified)
}
