//! Liars that leave views without a reason, and say wrongly what was ordered in them.

use byzantine_consensus::{
    Frame, Give, Prepared, Recipients, Signed, Suspicion, Suspicions, View, ViewChange, Vote,
};

use super::heard::last_of_each;
use super::simple::{adds, alters, to_all, withholds};
use super::votes::for_nothing;
use super::{Attack, Scene};

/// A replica that suspects every primary at once, and moves on without a reason.
pub(super) fn suspect_always() -> impl Attack {
    adds(300, |scene| {
        let view = scene.view;
        let own = scene.sign(Suspicion { view });
        let signatures = vec![(scene.me, own.signature); scene.plan.quorum()];
        let suspicions = Suspicions { view, signatures };
        let given = Frame::Give(Give::Suspicions(suspicions.clone()));
        let hasty = scene.sign(ViewChange {
            suspicions,
            checkpoint: None,
            prepared: Vec::new(),
        });
        Some(to_all([
            Frame::Suspect(own),
            given,
            Frame::ViewChange(Box::new(hasty)),
        ]))
    })
}

/// A replica that suspects every primary, and tells only one other so: that one may leave the view
/// while the rest could go on without it.
pub(super) fn whisper_suspicion() -> impl Attack {
    let whispers = adds(100, |scene| {
        let suspicion = Frame::Suspect(scene.sign(Suspicion { view: scene.view }));
        Some(vec![(
            Recipients::One(scene.chosen(scene.view.0 + 1)),
            suspicion,
        )])
    });
    (
        whispers,
        withholds(|_, _, frame| matches!(frame, Frame::Suspect(_))),
    )
}

/// Alters the own VIEW-CHANGEs.
pub(super) fn claims(mut alter: impl FnMut(&mut Scene<'_>, &mut ViewChange)) -> impl Attack {
    alters(move |scene, _, frame| {
        if let Frame::ViewChange(signed) = frame {
            alter(scene, &mut signed.body);
        }
    })
}

/// A replica that keeps its prepared proofs to itself in a view change.
pub(super) fn omit_certificate() -> impl Attack {
    claims(|_, change| change.prepared.clear())
}

/// A replica that claims in a view change what never prepared: the votes are all its own.
pub(super) fn forged_prepared() -> impl Attack {
    claims(|scene, change| {
        let vote = for_nothing(change.suspicions.view, change.certified().next());
        let signatures = vec![(scene.me, scene.sign(vote).signature); scene.plan.quorum()];
        change.prepared = vec![Prepared { vote, signatures }];
    })
}

/// A replica whose prepared proofs mix votes of several views and sequences.
pub(super) fn mixed_certificate() -> impl Attack {
    claims(|scene, change| {
        let proposed = scene.heard.proposals().next_back();
        change.prepared = Vec::from_iter(proposed.map(|it| proof(scene, it)));
    })
}

/// A replica that shows no certificate in a view change, or one that it has one cosignature for.
pub(super) fn stale_checkpoint() -> impl Attack {
    claims(|scene, change| match &mut change.checkpoint {
        Some(checkpoint) if scene.random.chance(300) => {
            let all = &mut checkpoint.certificate.cosignatures;
            *all = vec![all[0]; all.len()];
        }
        _ => (change.checkpoint, change.prepared) = (None, Vec::new()),
    })
}

/// A primary whose NEW-VIEW counts one VIEW-CHANGE for many, or the oldest of each member.
pub(super) fn duplicate_view_changes() -> impl Attack {
    alters(|scene, _, frame| {
        if let Frame::NewView(signed) = frame {
            let (all, quorum) = (&mut signed.body.view_changes, scene.plan.quorum());
            *all = if scene.random.chance(200) {
                vec![all[0].clone(); quorum]
            } else {
                last_of_each(scene.heard.view_changes().rev())
            };
            all.truncate(quorum);
        }
    })
}

/// A primary of an earlier view that says later that nothing was ordered in it, and offers votes
/// of others as proof, whatever they are for.
pub(super) fn counterfeit() -> impl Attack {
    claims(|scene, change| {
        let mut views = (0..change.view().0).rev().map(View);
        if let Some(led) = views.find(|view| view.primary(scene.plan.options.members) == scene.me) {
            let votes = (1..=4).map(|it| scene.sign(for_nothing(led, change.certified() + it)));
            change.prepared = votes.map(|vote| proof(scene, &vote)).collect();
        }
    })
}

/// A proposal with the last PREPAREs of others, whatever these are for.
pub(super) fn proof(scene: &Scene<'_>, proposal: &Signed<Vote>) -> Prepared {
    let prepares = scene.heard.prepares();
    let prepares = last_of_each(prepares.filter(|it| it.sender != proposal.sender));
    let all = [proposal]
        .into_iter()
        .chain(&prepares)
        .take(scene.plan.quorum());
    Prepared {
        vote: proposal.body,
        signatures: all.map(|it| (it.sender, it.signature)).collect(),
    }
}
