//! The rewritten response to a git fetch or push does not depend on how the body arrives, and is final.

use byzantine_base::message::git_packets::GitPackets;

pub(super) fn check(bytes: &[u8]) {
    for new in [GitPackets::default, GitPackets::for_push] {
        let whole = new().finish(bytes);
        assert_eq!(new().finish(&whole), whole);
        for size in [1, 7, 1000] {
            let mut packets = new();
            let mut pieces: Vec<_> = bytes.chunks(size).flat_map(|it| packets.push(it)).collect();
            pieces.extend(packets.finish(&[]));
            assert_eq!(pieces, whole);
        }
    }
}
