//! A gateway that brings requests which are nearly valid.

use bytes::Bytes;
use byzantine_consensus::Request;

use super::simple::{adds, to_all};
use super::{Attack, Scene};

pub(super) fn spoiled_requests() -> impl Attack {
    adds(100, |scene| {
        let whole = scene
            .heard
            .requests()
            .rfind(|it| Request::decode(it).is_some())?;
        let spoiled: Vec<Bytes> = (0..4).map(|_| spoiled(scene, whole)).collect();
        Some(to_all([scene.requests(spoiled)]))
    })
}

/// Cut off anywhere, with one byte that is another, or with more behind it. What is a request even
/// so is cut off: it would run, and no client asked for it.
fn spoiled(scene: &mut Scene<'_>, whole: &Bytes) -> Bytes {
    let mut bytes = whole.to_vec();
    // Long bodies say nothing: what is read is at both ends.
    let near = bytes.len().min(80);
    let place = scene.random.place(near);
    match scene.random.below(4) {
        0 => bytes.truncate(place),
        1 => bytes[place] = scene.random.number().to_be_bytes()[0],
        2 => {
            let last = bytes.len() - 1;
            bytes[last - place] ^= 0x80;
        }
        _ => bytes.push(0),
    }
    if Request::decode(&bytes).is_some() {
        bytes.pop();
    }
    Bytes::from(bytes)
}
