//! Liars that let one replica execute a batch tentatively, and then have another take its place.

use byzantine_consensus::{Frame, Give, Suspicion};

use super::Attack;
use super::proposals::equivocate;
use super::simple::{adds, to_all, withholds};
use super::views::omit_certificate;

/// A primary proposes two batches. Only one member gets the liars' PREPAREs, and none their COMMITs
/// or proofs. They end each view as early as they can, and deny that anything was prepared in it.
pub(super) fn prepare_at_one() -> impl Attack {
    let votes = withholds(|scene, to, frame| match frame {
        Frame::Prepare(signed) => to != scene.chosen(signed.body.view.0),
        Frame::Commit(_) | Frame::Give(Give::Prepared(_)) => true,
        _ => false,
    });
    let suspects = adds(100, |scene| {
        let suspicion = scene.sign(Suspicion { view: scene.view });
        Some(to_all([Frame::Suspect(suspicion)]))
    });
    ((equivocate(), votes), (omit_certificate(), suspects))
}
