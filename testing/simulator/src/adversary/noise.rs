//! Liars that say what means nothing, what another member said, or where they do not stand.

use byzantine_consensus::{BatchId, Frame, Give, Sequence, Suspicion};
use byzantine_proof::Signature;

use super::Attack;
use super::simple::{adds, alters, says, to_all, withholds};
use super::votes::for_nothing;

/// A replica that says again what anyone said long ago.
pub(super) fn replay_old() -> impl Attack {
    adds(1000, |scene| {
        Some(to_all((0..3).filter_map(|_| scene.heard.any(scene.random))))
    })
}

/// A replica that votes in the names of others, which would convict them.
pub(super) fn impersonate() -> impl Attack {
    adds(300, |scene| {
        let (victim, view) = (scene.anyone(), scene.view);
        let vote = scene
            .keys
            .sign(victim, for_nothing(view, scene.certified.next()));
        let suspicion = Frame::Suspect(scene.keys.sign(victim, Suspicion { view }));
        Some(to_all([
            Frame::PrePrepare(vote, bytes::Bytes::new()),
            Frame::Prepare(vote),
            suspicion,
        ]))
    })
}

/// A replica whose votes are right and whose signatures are not: none may end up in a proof.
pub(super) fn bad_signature() -> impl Attack {
    says(|_, _, frames| {
        for frame in frames {
            let signature = match frame {
                Frame::Prepare(signed) => &mut signed.signature,
                Frame::Result(signed) => &mut signed.signature,
                Frame::Promise(signed) => &mut signed.signature,
                Frame::Suspect(signed) => &mut signed.signature,
                Frame::ViewChange(signed) => &mut signed.signature,
                _ => continue,
            };
            *signature = Signature::from_bytes([7; 64]);
        }
    })
}

/// A replica that overwrites bytes of its frames, and signs what can still be decoded. Requests
/// are cut off instead: altered they might run, and no client asked for that.
pub(super) fn undecodable() -> impl Attack {
    alters(|scene, _, frame| match frame {
        _ if scene.random.chance(700) => {}
        Frame::Requests(all) | Frame::Give(Give::Requests(all)) => {
            for submitted in all {
                submitted.request.truncate(9);
            }
        }
        Frame::PrePrepare(signed, batch) if scene.random.chance(300) => {
            batch.truncate(5);
            signed.body.digest = BatchId::digest_of(batch);
        }
        _ => {
            let mut bytes = frame.encode().to_vec();
            let place = scene.random.place(bytes.len());
            let end = bytes.len().min(place + scene.random.pick(&[1, 1, 8]));
            bytes[place..end].fill(scene.random.pick(&[0, 1, 2, 0xff]));
            if let Some(garbled) = Frame::decode(&bytes) {
                *frame = garbled;
            }
        }
    })
}

/// A replica that claims to be far ahead, so that others ask it for what is not there.
pub(super) fn false_height() -> impl Attack {
    let claims = alters(|scene, _, frame| {
        if let Frame::Status(at) = frame {
            let height = scene.certified + scene.random.pick(&[1, 5, 1_000_000, u64::MAX]);
            [at.closed, at.committed, at.executed, at.certified] = [height; 4];
            at.view.0 += scene.random.below(3);
        }
    });
    (
        claims,
        withholds(|_, _, frame| matches!(frame, Frame::Give(_))),
    )
}

/// A replica that tells the primary that it abstains, and all others that it sits out.
pub(super) fn false_abstention() -> impl Attack {
    alters(|scene, to, frame| match frame {
        Frame::Status(at) if to == scene.primary() => {
            at.awaits = Some(Sequence(at.certified.0 + 3));
        }
        Frame::Status(at) => at.sits_out = true,
        _ => {}
    })
}
