//! The sizes of a membership, and the steps from one to another.

use byzantine_proof::Membership;
use byzantine_resource::Spec;

use crate::crd::Status;

/// How many replicas there are, how many may fail, and how many must sign a proof.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sizes {
    /// n, the number of replicas.
    pub replicas: u32,
    /// f, the fault tolerance.
    pub faults: u32,
    /// k, the reply quorum.
    pub reply_quorum: u32,
}

impl Sizes {
    /// The sizes of a membership.
    pub fn of(membership: &Membership) -> Self {
        let small = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        Self {
            replicas: small(membership.n()),
            faults: small(membership.f()),
            reply_quorum: small(membership.reply_quorum()),
        }
    }

    /// The sizes that a spec asks for.
    pub fn wanted(spec: &Spec) -> Self {
        Self {
            replicas: spec.replica_count(),
            faults: spec.fault_tolerance,
            reply_quorum: spec.reply_quorum(),
        }
    }

    /// The sizes that a status records.
    pub fn recorded(status: &Status) -> Self {
        Self {
            replicas: status.replicas,
            faults: status.fault_tolerance,
            reply_quorum: status.reply_quorum,
        }
    }

    /// q = ⌈(n+f+1)/2⌉.
    pub const fn quorum(self) -> u32 {
        (self.replicas + self.faults + 1).div_ceil(2)
    }

    /// The next sizes on the way to `target`. One step keeps n−q+min(f, f′)+1 members, so that a
    /// correct one has the whole log.
    #[must_use]
    pub(crate) fn step_towards(self, target: Self) -> Self {
        let kept = self.replicas - self.quorum() + self.faults.min(target.faults) + 1;
        if target.replicas >= kept {
            return target;
        }
        let step = Self {
            replicas: kept,
            ..target
        };
        Self {
            reply_quorum: step.quorum(),
            ..step
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sizes(replicas: u32, faults: u32) -> Sizes {
        Sizes {
            replicas,
            faults,
            reply_quorum: 2 * faults + 1,
        }
    }

    #[test]
    fn a_large_decrease_takes_several_steps() {
        for (from, to, expected) in [
            ((4, 1), (22, 7), &[22][..]),
            ((7, 2), (4, 1), &[4]),
            ((10, 3), (4, 1), &[5, 4]),
            ((22, 1), (4, 1), &[12, 7, 4]),
        ] {
            let (mut now, target) = (sizes(from.0, from.1), sizes(to.0, to.1));
            for replicas in expected {
                now = now.step_towards(target);
                assert_eq!(now.replicas, *replicas, "{from:?} to {to:?}");
            }
            assert_eq!(now, target);
        }
    }
}
