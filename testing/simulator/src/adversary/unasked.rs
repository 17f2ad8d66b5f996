//! A replica that gives what nobody asked for, and asks for what there is not, or for too much.

use bytes::Bytes;
use byzantine_consensus::limits::NAMES;
use byzantine_consensus::{Answer, Ask, Batch, Evidence, Frame, Give, RequestId, Sequence};

use super::requests::{long, made_up};
use super::resolutions::unjustified;
use super::simple::{adds, alters, to_all};
use super::views::proof;
use super::votes::for_nothing;
use super::{Attack, Scene};

pub(super) fn unasked() -> impl Attack {
    let gives = alters(|scene, _, frame| match frame {
        Frame::Give(given) if scene.random.chance(500) => *given = give(scene),
        _ => {}
    });
    (
        gives,
        adds(200, |scene| {
            Some(to_all([ask(scene), Frame::Give(give(scene))]))
        }),
    )
}

fn ask(scene: &mut Scene<'_>) -> Frame {
    let sequence = anywhere(scene);
    let unknown = for_nothing(scene.view, sequence).batch();
    let known = scene
        .heard
        .proposals()
        .next_back()
        .map_or(unknown, |it| it.body.batch());
    let (names, places) = (vec![RequestId(unknown.digest); NAMES], vec![0, 0, 1, 255]);
    Frame::Ask(match scene.random.below(8) {
        0 => Ask::Requests(names),
        1 => Ask::Batch(unknown),
        2 => Ask::Bodies(known, places),
        3 => Ask::Order(sequence),
        4 => Ask::Results(sequence),
        5 => Ask::Answers(sequence, places),
        6 => Ask::Entries(sequence),
        _ => return Frame::Waiting(names),
    })
}

fn give(scene: &mut Scene<'_>) -> Give {
    let (sequence, garbage) = (anywhere(scene), Bytes::from_static(b"garbage"));
    let requests = vec![made_up("unasked".to_owned()).encode(), garbage.clone()];
    match (scene.random.below(8), unjustified(scene, sequence)) {
        (0, _) => Give::Batch(garbage),
        (1, _) => Give::Batch(Batch::empty(sequence).encode()),
        (2, _) => Give::Bodies(requests),
        (3, _) => Give::Requests(scene.submitted(requests)),
        (4, _) => Give::Prepared(proof(scene, &scene.sign(for_nothing(scene.view, sequence)))),
        (5, _) => Give::Bodies(vec![long(0), long(1)]),
        (_, Evidence::Results(results)) => Give::Results(sequence, results),
        _ => {
            let [leaf, fields, content] = [(); 3].map(|()| garbage.clone());
            Give::Answers(
                sequence,
                vec![Answer {
                    leaf,
                    fields,
                    content,
                }],
            )
        }
    }
}

/// Mostly a sequence about where the others are.
fn anywhere(scene: &mut Scene<'_>) -> Sequence {
    let near = scene.certified.previous().0 + scene.random.below(5);
    Sequence(scene.random.pick(&[near, near, near, 0, u64::MAX]))
}
