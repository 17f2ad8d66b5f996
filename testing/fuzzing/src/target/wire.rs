//! A frame has one form, and so has the batch in it.

use byzantine_consensus::{Batch, Frame, Give};

pub(super) fn check(bytes: &[u8]) {
    let Some(frame) = Frame::decode(bytes) else {
        return;
    };
    assert_eq!(&frame.encode()[..], bytes);
    if let Frame::PrePrepare(_, encoded) | Frame::Give(Give::Batch(encoded)) = frame
        && let Some(batch) = Batch::decode(&encoded)
    {
        assert_eq!(batch.encode(), encoded);
    }
}
