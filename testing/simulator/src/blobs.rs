//! The long bodies of a simulated replica: some come only after they were looked for in vain.

use std::collections::BTreeMap;

use byzantine_consensus::Blob;

use crate::random::Random;

#[derive(Debug)]
pub struct Blobs {
    /// How often each body will be looked for in vain from now on.
    late: BTreeMap<Blob, u8>,
    /// A body is sent before what names it, so it is late only where frames are lost.
    lossy: bool,
}

impl Blobs {
    pub const fn new(lossy: bool) -> Self {
        Self {
            late: BTreeMap::new(),
            lossy,
        }
    }

    /// One that a client brought is here at once.
    pub fn keep(&mut self, blob: Blob) {
        self.late.insert(blob, 0);
    }

    pub fn has(&mut self, blob: Blob, random: &mut Random) -> bool {
        let late = self
            .late
            .entry(blob)
            .or_insert_with(|| random.pick(&[0, 0, 0, 0, 1, 3]));
        std::mem::replace(late, late.saturating_sub(1)) == 0 || !self.lossy
    }
}
