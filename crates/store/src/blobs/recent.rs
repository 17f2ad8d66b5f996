//! The bodies of requests that have just arrived, in memory until the app gets them.
//!
//! Their names were computed from these very bytes, so they are neither read nor hashed again.

use std::collections::VecDeque;

use bytes::Bytes;
use byzantine_base::config::limits::SHORT_BYTES;
use byzantine_consensus::Blob;

/// What all take together. The oldest gives way, and is read from its file.
const TOTAL_BYTES: usize = 4 << 20;

/// At most 512, since none has less than 8 KiB. They leave in about the order in which they came.
#[derive(Debug, Default)]
pub(super) struct Recent {
    bodies: VecDeque<(Blob, Bytes)>,
    bytes: usize,
}

impl Recent {
    pub(super) fn add(&mut self, blob: Blob, bytes: &Bytes) {
        if !blob.is_apart() || bytes.len() > SHORT_BYTES || self.get(&blob).is_some() {
            return;
        }
        self.bytes += bytes.len();
        self.bodies.push_back((blob, bytes.clone()));
        while self.bytes > TOTAL_BYTES
            && let Some((_, oldest)) = self.bodies.pop_front()
        {
            self.bytes -= oldest.len();
        }
    }

    pub(super) fn get(&self, blob: &Blob) -> Option<Bytes> {
        let found = self.bodies.iter().rfind(|(name, _)| name == blob);
        found.map(|(_, bytes)| bytes.clone())
    }

    pub(super) fn take(&mut self, blob: &Blob) -> Option<Bytes> {
        let position = self.bodies.iter().position(|(name, _)| name == blob)?;
        let (_, bytes) = self.bodies.remove(position)?;
        self.bytes -= bytes.len();
        Some(bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_bodies_give_way_and_long_ones_are_not_held() {
        let mut recent = Recent::default();
        let mut add = |seed: u8, length| {
            let bytes = Bytes::from(vec![seed; length]);
            let blob = Blob::of(&bytes);
            recent.add(blob, &bytes);
            recent.add(blob, &bytes);
            blob
        };
        let short: Vec<_> = (0..40).map(|seed| add(seed, SHORT_BYTES)).collect();
        let long = add(0, SHORT_BYTES + 1);
        let held = short.iter().filter(|it| recent.take(it).is_some());
        assert!(held.eq(&short[8..]));
        assert_eq!((recent.get(&long), recent.bytes), (None, 0));
    }
}
