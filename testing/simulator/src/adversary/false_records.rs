//! A primary that closes calling requests early, mixes them with others, or follows them with the wrong
//! batch; and a gateway that brings old and forged records.

use bytes::Bytes;
use byzantine_consensus::{Batch, Body, Content, Frame, Give, OutcallVote, Request, request_id};

use super::rewriting::rewrites;
use super::simple::{adds, says, to_all};
use super::{Attack, Scene};

pub(super) fn false_records() -> impl Attack {
    let mut rounds = 0..40;
    let gateway = adds(50, move |scene| {
        let old = heard(scene, is_record)?;
        rounds.next()?;
        Some(to_all([
            scene.requests([old.encode(), forged(old).encode()])
        ]))
    });
    ((gateway, closes_at_once()), (primary(), forgeries()))
}

/// Proposes the closing batch together with each second calling request or record.
fn closes_at_once() -> impl Attack {
    says(|scene, _, frames| {
        let unfinished = |frame: &Frame| {
            let batch = own_proposal(scene, frame).filter(|it| it.sequence.0 % 2 == 0)?;
            let mut known = scene.heard.requests().rev();
            let only = known.find(|it| batch.requests() == [request_id(it)])?;
            let only = Request::decode(only)?;
            (is_record(scene, &only) || is_calling(scene, &only)).then_some(batch.sequence)
        };
        let closing = frames.iter().filter_map(unfinished);
        let closing: Vec<_> = closing
            .map(|at| scene.propose(&Batch::empty(at.next())))
            .collect();
        frames.extend(closing);
    })
}

fn primary() -> impl Attack {
    rewrites(|scene, batch| {
        let mut ids = batch.requests().to_vec();
        let other = match scene.random.below(12) {
            0 if !ids.is_empty() => return batch.content = Content::Empty,
            1 | 2 => heard(scene, is_calling),
            3 => heard(scene, is_record),
            4 => newest_forgery(scene),
            5 => heard(scene, |_, _| true),
            _ => None,
        };
        if let Some(id) = other.map(|it| it.id()).filter(|it| !ids.contains(it)) {
            ids.truncate(scene.random.pick(&[0, 0, 1]));
            ids.push(id);
            let time = scene.clock;
            batch.content = Content::Requests { time, ids };
        }
    })
}

/// Gives the requests that its core may not have with the proposals that name them.
fn forgeries() -> impl Attack {
    says(|scene, _, frames| {
        let batches: Vec<_> = frames
            .iter()
            .filter_map(|it| own_proposal(scene, it))
            .collect();
        for batch in batches {
            let forgery = newest_forgery(scene).map(|it| it.encode());
            let known = scene.heard.requests().cloned().chain(forgery);
            let named = known.filter(|it| batch.requests().contains(&request_id(it)));
            frames.extend(named.map(|it| Frame::Give(Give::Bodies(vec![it]))));
        }
    })
}

fn own_proposal(scene: &Scene<'_>, frame: &Frame) -> Option<Batch> {
    match frame {
        Frame::PrePrepare(signed, batch) if signed.sender == scene.me => Batch::decode(batch),
        _ => None,
    }
}

fn heard(scene: &mut Scene<'_>, fits: fn(&Scene<'_>, &Request) -> bool) -> Option<Request> {
    let all = scene.heard.requests().filter_map(|it| Request::decode(it));
    let mut all: Vec<_> = all.filter(|it| fits(scene, it)).collect();
    (!all.is_empty()).then(|| all.swap_remove(scene.random.place(all.len())))
}

fn is_record(_: &Scene<'_>, request: &Request) -> bool {
    OutcallVote::claimed_by(request).is_some()
}

fn is_calling(scene: &Scene<'_>, request: &Request) -> bool {
    let outcalls = scene.configuration.outcalls();
    outcalls.is_some_and(|it| it.is_calling(&request.method, &request.target))
}

fn newest_forgery(scene: &Scene<'_>) -> Option<Request> {
    let mut all = scene
        .heard
        .requests()
        .rev()
        .filter_map(|it| Request::decode(it));
    all.find(|it| is_record(scene, it)).map(forged)
}

fn forged(record: Request) -> Request {
    let body = Body::of(Bytes::from_static(b"forged"));
    Request { body, ..record }
}
