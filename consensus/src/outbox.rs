//! What a turn wants done, and the one place that decides what waits for the disk.
//!
//! A replica counts its own vote at once. That is safe because all that follows a binding vote in
//! a turn, be it a message, a batch for the app or an answer, leaves only after the sync.

use crate::{
    Certified, Execution, Frame, Notice, Recipients, Record, Rejection, ReplicaId, Sequence,
    Stopped, World,
};

#[derive(Debug, Default)]
pub(crate) struct Outbox {
    records: Vec<Record>,
    actions: Vec<Action>,
    /// How many actions came before the first that needs the sync.
    before_sync: Option<usize>,
    /// The newest certificate that was written, and the newest that is known to be synced.
    written: Sequence,
    synced: Sequence,
}

#[derive(Debug)]
enum Action {
    Send(Recipients, Frame),
    Run(Execution),
    Keep(Certified),
    Tell(Notice),
}

impl Outbox {
    pub(crate) fn write(&mut self, record: Record) {
        self.records.push(record);
    }

    /// Holds back all that follows until this turn's records are on disk.
    pub(crate) fn sync(&mut self) {
        self.before_sync.get_or_insert(self.actions.len());
    }

    /// The same, unless a certificate of `sequence` is on disk already.
    pub(crate) fn sync_certificate(&mut self, sequence: Sequence) {
        if self.synced < sequence.min(self.written) {
            self.sync();
        }
    }

    /// Sends all members a vote that this replica must never forget.
    pub(crate) fn bind(&mut self, record: Record, vote: Frame) {
        self.write(record);
        self.sync();
        self.broadcast(vote);
    }

    pub(crate) fn broadcast(&mut self, frame: Frame) {
        self.actions.push(Action::Send(Recipients::All, frame));
    }

    pub(crate) fn send(&mut self, to: ReplicaId, frame: Frame) {
        self.actions.push(Action::Send(Recipients::One(to), frame));
    }

    pub(crate) fn run(&mut self, execution: Execution) {
        self.actions.push(Action::Run(execution));
    }

    pub(crate) fn keep(&mut self, certified: Certified) {
        self.written = certified.checkpoint.sequence();
        self.actions.push(Action::Keep(certified));
    }

    pub(crate) fn tell(&mut self, notice: Notice) {
        self.actions.push(Action::Tell(notice));
    }

    pub(crate) fn phase(&mut self, phase: &'static str, sequence: Sequence) {
        self.tell(Notice::Phase { phase, sequence });
    }

    pub(crate) fn reject(&mut self, replica: ReplicaId, rejection: Rejection, kind: &'static str) {
        self.tell(Notice::Rejected {
            replica,
            rejection,
            kind,
        });
    }

    pub(crate) fn equivocated(
        &mut self,
        replica: ReplicaId,
        sequence: Sequence,
        kind: &'static str,
    ) {
        self.tell(Notice::Equivocated { replica, sequence });
        self.reject(replica, Rejection::Equivocation, kind);
    }

    /// Grows with all that a machine does, so it shows whether a step brought anything.
    pub(crate) fn len(&self) -> usize {
        self.records.len() + self.actions.len()
    }

    /// Writes, does what needs no sync, syncs once if anything does, and does the rest.
    pub(crate) fn flush(&mut self, world: &mut dyn World) -> Result<(), Stopped> {
        self.records.drain(..).try_for_each(|it| world.write(&it))?;
        let mut actions = self.actions.drain(..);
        if let Some(early) = self.before_sync.take() {
            actions
                .by_ref()
                .take(early)
                .try_for_each(|it| it.perform(world))?;
            world.sync()?;
            self.synced = self.written;
        }
        actions.try_for_each(|it| it.perform(world))
    }
}

impl Action {
    fn perform(self, world: &mut dyn World) -> Result<(), Stopped> {
        match self {
            Self::Send(to, frame) => world.send(to, frame),
            Self::Run(execution) => world.run(execution),
            Self::Keep(certified) => world.keep(certified),
            Self::Tell(notice) => {
                world.tell(notice);
                Ok(())
            }
        }
    }
}
