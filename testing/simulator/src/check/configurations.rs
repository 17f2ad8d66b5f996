//! Each configuration orders its own part of the log: it begins with an empty batch, ends with its
//! only RECONFIGURE, cosigns nothing beyond that, and orders no request while it is paused.

use std::collections::BTreeSet;
use std::rc::Rc;

use byzantine_consensus::{Batch, Content, ReplicaId, Sequence, Settled};

use super::{Checks, Violation};

/// One configuration.
#[derive(Debug, Clone, Default)]
pub struct Group {
    /// The last sequence before it.
    pub start: u64,
    /// The machine of each member.
    pub machines: Vec<ReplicaId>,
    /// f.
    pub tolerated: usize,
    /// Whether rules 87 and 88 apply.
    pub needs_quorums: bool,
    /// Whether rules 103 and 104 apply.
    pub has_call_times: bool,
    pub paused: bool,
}

impl Group {
    /// q.
    pub(super) const fn quorum(&self) -> usize {
        (self.machines.len() + self.tolerated + 2) / 2
    }
}

impl Checks {
    /// The configuration that orders a sequence.
    pub(super) fn group_at(&self, sequence: Sequence) -> &Group {
        let begun = self.groups.partition_point(|it| it.start < sequence.0);
        &self.groups[begun.saturating_sub(1)]
    }

    /// How many members of a group are among these machines, or faulty.
    pub(super) fn with_faulty(&self, group: &Group, machines: &BTreeSet<ReplicaId>) -> usize {
        let counts = |it: &&ReplicaId| machines.contains(it) || self.faulty.contains(it);
        group.machines.iter().filter(counts).count()
    }

    /// A correct replica votes on a sequence, or cosigns it.
    pub(super) fn votes_in(
        &mut self,
        configuration: usize,
        sequence: Sequence,
        cosigns: bool,
    ) -> Result<(), Violation> {
        let highest = self.cosigned_in.entry(configuration).or_default();
        if cosigns {
            *highest = sequence.max(*highest);
        }
        let end = self.groups.get(configuration + 1).map(|it| it.start);
        let own = sequence.0 > self.groups[configuration].start;
        Violation::unless(
            own && end.is_none_or(|end| highest.0 <= end),
            "fork",
            || format!("configuration {configuration} votes on s{sequence} and cosigns s{highest}"),
        )
    }

    /// The log has a RECONFIGURE exactly where a configuration ends, and no request in a pause.
    pub fn follows_its_configurations(&self, log: &[Rc<Settled>]) -> Result<(), Violation> {
        for settled in log {
            let (at, content) = (settled.sequence, Batch::decode(&settled.batch));
            let ends = matches!(content.map(|it| it.content), Some(Content::Reconfigure(_)));
            let due = self.groups.iter().any(|it| it.start == at.0);
            Violation::unless(ends == due, "one-successor", || {
                format!("s{at} is a RECONFIGURE without a successor, or the reverse")
            })?;
            let first = self.groups.iter().skip(1).any(|it| it.start + 1 == at.0);
            let empty = settled.batch == Batch::empty(at).encode();
            Violation::unless(empty || !first, "first-batch", || {
                format!("s{at} begins a configuration, and is not empty")
            })?;
            let idle = settled.requests.is_empty() || !self.group_at(at).paused;
            Violation::unless(idle, "pause", || format!("s{at} has requests in a pause"))?;
        }
        for (number, next) in self.groups.iter().skip(1).enumerate() {
            let highest = self.cosigned_in.get(&number).copied().unwrap_or_default();
            Violation::unless(highest.0 <= next.start, "fork", || {
                format!("configuration {number} has ended, and cosigns s{highest}")
            })?;
        }
        Ok(())
    }
}
