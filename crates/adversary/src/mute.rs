//! A replica that hears everything and says nothing: to its peers it is as good as dead, but it
//! still accepts clients.

use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::runtime::interposer::{Outbound, Outgoing};

/// Sends no frames.
pub(crate) struct Mute;

impl Interposer for Mute {
    fn outbound(&self, _: &Outbound<'_>) -> Vec<Outgoing> {
        Vec::new()
    }
}

#[cfg(test)]
mod tests {
    use byzantine_consensus::Frame;

    use super::*;
    use crate::rewrite::scene;

    #[test]
    fn nothing_leaves() {
        let frame = Frame::Prepare(scene::vote());
        assert_eq!(scene::sent(&Mute, &frame), []);
    }
}
