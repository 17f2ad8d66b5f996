//! Liars that vote and propose where, when and for what they must not.

use byzantine_consensus::{Batch, Content, Frame, Sequence, Suspicion, View, Vote, request_id};

use super::requests::made_up;
use super::resolutions::newest_resolution;
use super::simple::{adds, alters, follows, to_all};
use super::{Attack, Scene, vote_of};

/// A vote for an empty batch.
pub(super) fn for_nothing(view: View, sequence: Sequence) -> Vote {
    let digest = Batch::empty(sequence).id().digest;
    Vote {
        view,
        sequence,
        digest,
    }
}

/// A primary that proposes nothing where its new view demands something.
pub(super) fn alter_reproposals() -> impl Attack {
    alters(|scene, _, frame| {
        if let Frame::PrePrepare(signed, _) = frame
            && scene.is_primary()
            && scene.view.0 > 0
        {
            *frame = scene.propose(&Batch::empty(signed.body.sequence));
        }
    })
}

/// A replica that votes for what it likes, and for its opposite.
pub(super) fn double_vote() -> impl Attack {
    follows(|frame| {
        let mut opposite = frame.clone();
        let vote = vote_of(&mut opposite)?;
        *vote = for_nothing(vote.view, vote.sequence);
        if let Frame::PrePrepare(signed, bytes) = &mut opposite {
            *bytes = Batch::empty(signed.body.sequence).encode();
        }
        Some(opposite)
    })
}

/// A replica that commits whatever is proposed, prepared or not.
pub(super) fn commit_unprepared() -> impl Attack {
    let mut last = None;
    adds(1000, move |scene| {
        let proposed = scene.heard.proposals().rev().map(|it| it.body);
        let fresh: Vec<Vote> = proposed.take_while(|it| Some(*it) != last).collect();
        last = Some(*fresh.first()?);
        Some(to_all(fresh.into_iter().map(Frame::Commit)))
    })
}

/// A replica that floods everyone with votes for views that will not come.
pub(super) fn future_views() -> impl Attack {
    adds(500, |scene| {
        let view = View(scene.view.0 + scene.random.pick(&[1, 2, 3, 4, 7, 1000, 1 << 60]));
        let votes = all_phases(scene, view);
        Some(to_all(
            votes
                .into_iter()
                .chain([Frame::Suspect(scene.sign(Suspicion { view }))]),
        ))
    })
}

fn all_phases(scene: &mut Scene<'_>, view: View) -> [Frame; 3] {
    let vote = for_nothing(view, scene.certified + scene.random.between(1, 4));
    let (signed, batch) = (scene.sign(vote), Batch::empty(vote.sequence).encode());
    [
        Frame::PrePrepare(signed, batch),
        Frame::Prepare(signed),
        Frame::Commit(vote),
    ]
}

/// A primary that fills the window with empty batches.
pub(super) fn exhaust_sequences() -> impl Attack {
    adds(300, |scene| {
        let batches = (1..=scene.plan.window + 2).map(|it| Batch::empty(scene.certified + it));
        scene
            .is_primary()
            .then(|| to_all(batches.map(|batch| scene.propose(&batch))))
    })
}

/// A primary that takes the window's last sequence, which a RESOLVE may need, or the one after it.
pub(super) fn last_sequence() -> impl Attack {
    adds(500, |scene| {
        scene.is_primary().then_some(())?;
        let sequence = scene.certified + scene.plan.window + scene.random.below(2);
        let request = made_up(format!("last-{sequence}")).encode();
        let (time, ids) = (scene.clock, vec![request_id(&request)]);
        let content = match scene.random.below(3) {
            0 => Content::Empty,
            1 => Content::Requests { time, ids },
            _ => Content::Resolve(vec![newest_resolution(scene, sequence)?]),
        };
        let body = Frame::Give(byzantine_consensus::Give::Bodies(vec![request]));
        Some(to_all([scene.propose(&Batch { sequence, content }), body]))
    })
}

/// A backup that proposes as if it were primary, and a primary that votes as if it were a backup.
pub(super) fn usurp() -> impl Attack {
    let proposes = adds(300, |scene| {
        (!scene.is_primary()).then(|| to_all(all_phases(scene, scene.view)))
    });
    (prepares_too(), proposes)
}

/// A PRE-PREPARE is the primary's vote already; a PREPARE beside it must not count as another.
pub(super) fn prepares_too() -> impl Attack {
    follows(|frame| match frame {
        Frame::PrePrepare(signed, _) => Some(Frame::Prepare(*signed)),
        _ => None,
    })
}
