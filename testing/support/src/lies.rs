//! What a faulty replica may report in place of its status.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use serde_json::{Value, json};

use crate::causes::{merge, samples};

/// A replica's status with false values in some of the fields that are judged. It stays readable.
pub fn falsified(mut status: Value, seed: u64) -> Value {
    let mut draws = 0_u64;
    let mut below = |limit: usize| {
        draws += 1;
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one((seed, draws));
        usize::try_from(hash % limit as u64).unwrap()
    };
    let (victim, samples) = (below(8), samples());
    let number = [0, 1, 2, 5, 9, 1000, u64::MAX][below(7)];
    let (members, faults) = [(1, 0), (4, 0), (4, 1), (7, 1), (7, 2), (22, 7), (4, 9)][below(7)];
    let peer = |replica| json!({"replica": replica, "connected": below(2) == 0, "executedSequence": number, "view": 0});
    let peers: Vec<Value> = (0..9).chain(0..9).map(peer).collect();
    let configuration = |paused: Option<&str>, member: bool| {
        json!({"configuration": {
            "number": number, "digest": "00", "epoch": number, "app": "initial", "start": number,
            "member": member, "pausedFor": paused,
        }})
    };
    let charges = ["equivocation", "wrong-answer"].map(|it| json!({"kind": it, "replica": victim}));
    let divergence = json!({"replica": victim, "sequence": number, "settled": below(2) == 0});
    let lies = [
        json!({"members": members, "faultTolerance": faults}),
        json!({"quorum": below(9), "replyQuorum": below(9)}),
        json!({"members": number, "quorum": number}),
        json!({"replica": victim}),
        json!({"ready": below(2) == 0}),
        json!({"view": number, "primary": victim}),
        json!({"settledSequence": number, "executedSequence": number}),
        json!({"behavior": below(12), "library": below(12)}),
        json!({"peers": peers}),
        json!({"peers": []}),
        configuration(Some("v2"), true),
        configuration(None, below(3) > 0),
        json!({"recentCalls": {"count": 16, "failed": below(17), "confined": below(4) == 0}}),
        json!({"observations": [charges[0], charges[0], charges[1], charges[1]]}),
        json!({"divergences": [divergence, divergence]}),
        json!({"causes": [samples[below(samples.len())].cause]}),
        json!({"causes": [{"kind": "votes-lost", "until": number}]}),
    ];
    for lie in lies.iter().filter(|_| below(4) == 0) {
        merge(&mut status, lie);
    }
    status
}
