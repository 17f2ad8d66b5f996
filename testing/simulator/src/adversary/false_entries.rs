//! A replica that gives ledger entries and answers which are wrong in every way that there is.

use bytes::Bytes;
use byzantine_consensus::{Answer, Batch, CheckpointCertificate, Entries, Frame, Give};

use super::answers::falsified;
use super::simple::alters;
use super::{Attack, Scene};

pub(super) fn false_entries() -> impl Attack {
    alters(|scene, _, frame| match frame {
        Frame::Give(Give::Entries(given)) => corrupt_entries(scene, given),
        Frame::Give(Give::Answers(_, answers)) => corrupt_answers(scene, answers),
        _ => {}
    })
}

fn corrupt_entries(scene: &mut Scene<'_>, given: &mut Entries) {
    let place = scene.random.place(given.entries.len());
    let entry = &mut given.entries[place];
    match scene.random.below(14) {
        0 => entry.batch.truncate(9),
        1 => entry.batch = Batch::empty(given.first + place as u64).encode(),
        2 => entry.requests.clear(),
        3 => entry.requests.reverse(),
        4 => entry.requests.fill(Bytes::from_static(b"no request")),
        5 => drop(given.entries.remove(place)),
        6 => given.first = given.first.previous(),
        7 => given.rest.push(given.checkpoint.certificate.root),
        8..11 => corrupt_checkpoint(scene, &mut given.checkpoint),
        _ => corrupt_answers(scene, &mut entry.answers),
    }
}

/// Cosignatures that are too few, of one for many, in other names, or about another tree.
pub(super) fn corrupt_checkpoint(scene: &mut Scene<'_>, checkpoint: &mut CheckpointCertificate) {
    let certificate = &mut checkpoint.certificate;
    let all = &mut certificate.cosignatures;
    match scene.random.below(7) {
        0 => all.truncate(1),
        1 => *all = vec![all[0]; all.len()],
        2 => (all[0].0, all[1].0) = (all[1].0, all[0].0),
        3 => certificate.size += 1,
        4 => certificate.sequence = certificate.sequence.next(),
        5 => checkpoint.batch_leaf.truncate(9),
        _ => checkpoint.path.clear(),
    }
}

/// Answers that are missing, out of order, not their leaves', or sound and yet not the true ones.
fn corrupt_answers(scene: &mut Scene<'_>, answers: &mut Vec<Answer>) {
    match (scene.random.below(5), answers.first_mut()) {
        (0, Some(first)) => first.content = Bytes::from_static(b"moved 7 7"),
        (1, Some(first)) => first.fields.clear(),
        (2, _) => answers.clear(),
        (3, _) => answers.reverse(),
        _ => *answers = answers.iter().filter_map(falsified).collect(),
    }
}
