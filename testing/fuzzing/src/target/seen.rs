//! `Byzantine-Seen` gets no path, or one that connects the tree that its first line names with the
//! response's. Each line of the input is a line of the field.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use byzantine_proof::Digest;
use byzantine_proof::tree::{Frontier, consistency_path, leaf_hash, verify_consistency};
use http::{HeaderMap, HeaderValue};

#[path = "../../../../crates/gateway/src/consistency/seen.rs"]
mod gateway;

const LEAVES: u64 = 100;

/// The nodes of a log, and its root at each size.
#[derive(Default)]
struct Log {
    nodes: BTreeMap<(u8, u64), Digest>,
    roots: BTreeMap<u64, Digest>,
}

static LOG: LazyLock<Log> = LazyLock::new(|| {
    let (mut log, mut tree) = (Log::default(), Frontier::new());
    for size in 1..=LEAVES {
        for node in tree.append(leaf_hash(&size.to_be_bytes())) {
            log.nodes.insert((node.level, node.index), node.hash);
        }
        log.roots.insert(size, tree.root());
    }
    log
});

pub(super) fn check(bytes: &[u8]) {
    for size in [1, 41, 64, LEAVES] {
        connected_size(bytes, size);
    }
}

/// The size that the path connects with `size`, if there is a path.
fn connected_size(bytes: &[u8], size: u64) -> Option<u64> {
    let mut request = HeaderMap::new();
    for line in bytes.split(|byte| *byte == b'\n') {
        request.append("byzantine-seen", HeaderValue::from_bytes(line).ok()?);
    }
    let (old, new) = gateway::asked_sizes(&request, size)?;
    assert!(old < new && (old == size || new == size));
    let seen = if old == size { new } else { old };
    let digits = String::from_utf8_lossy(request["byzantine-seen"].as_bytes());
    assert_eq!(
        digits.trim_start_matches(['+', '0']),
        seen.to_string().trim_start_matches('0')
    );
    let path = consistency_path(old, new, |level, at| LOG.nodes.get(&(level, at)).copied())?;
    let (old_root, new_root) = (LOG.roots[&old], LOG.roots[&new]);
    assert!(verify_consistency(old, old_root, new, new_root, &path));
    Some(seen)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exactly_the_other_sizes_of_the_log_get_a_path() {
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..5000 {
            let size = random.u64(1..=LEAVES);
            let sizes = [random.u64(..2 * LEAVES), u64::MAX >> random.u8(..64)];
            let seen = random.choice(sizes).expect("there are two");
            let mut line = seen.to_string().into_bytes();
            let expected = (seen != size && (1..=LEAVES).contains(&seen)).then_some(seen);
            assert_eq!(connected_size(&line, size), expected, "{seen} {size}");
            line.insert(random.usize(..=line.len()), random.u8(..));
            check(&line);
        }
    }
}
