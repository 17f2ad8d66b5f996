//! Gateways that bring requests of their own, too many, or the same ones too often. Each comes to
//! an end, so that a run does.

use bytes::Bytes;
use byzantine_consensus::limits::BLOB_BYTES;
use byzantine_consensus::{
    Blob, Body, Digest, Frame, Give, Recipients, ReplicaId, Request, request_id,
};

use super::rewriting::reorders;
use super::simple::{adds, says, to_all, withholds};
use super::{Attack, Scene, second_half};

/// A request that no client sent, and that changes nothing.
pub(super) fn made_up(key: String) -> Request {
    Request {
        method: "GET".to_owned(),
        target: "/balance/0".to_owned(),
        headers: Vec::new(),
        body: Body::of(Bytes::new()),
        key,
    }
}

/// The same, with the longest body that there is.
pub(super) fn long(number: u8) -> Bytes {
    let (digest, length) = (Digest::of(&[number]), BLOB_BYTES as u64);
    let body = Body::Blob(Blob { digest, length });
    Request {
        body,
        ..made_up(format!("long-{number}"))
    }
    .encode()
}

/// A gateway that tells everyone of its requests, but the primary, which is to be late with them.
pub(super) fn bypass_primary() -> impl Attack {
    trickles(|scene, to, _| to != scene.primary())
}

/// A gateway whose requests reach one member each: its clients', and some of its own.
pub(super) fn tell_one() -> impl Attack {
    let secret = withholds(|scene, to, frame| match frame {
        Frame::Requests(_) => to != scene.chosen(scene.clock.0),
        Frame::Waiting(_) | Frame::Give(Give::Requests(_)) => true,
        _ => false,
    });
    (
        secret,
        trickles(|scene, to, number| to == scene.chosen(number)),
    )
}

/// Makes up a request each 100 ms, for the members that are `told`.
fn trickles(told: fn(&Scene<'_>, ReplicaId, u64) -> bool) -> impl Attack {
    let (mut numbers, mut last) = (0..200, 0);
    adds(1000, move |scene| {
        let number = (scene.clock.0.abs_diff(last) >= 100).then(|| numbers.next())??;
        last = scene.clock.0;
        let frame = scene.requests([made_up(format!("trickle-{number}")).encode()]);
        let members = scene.honest().filter(|to| told(scene, *to, number));
        Some(
            members
                .map(|to| (Recipients::One(to), frame.clone()))
                .collect(),
        )
    })
}

/// A gateway that has far more requests in flight than it may, mostly at one member. Few floods are
/// long, or they would take as much time as all other runs together.
pub(super) fn flood_requests() -> impl Attack {
    let mut waves = None;
    adds(400, move |scene| {
        let wave = waves
            .get_or_insert_with(|| 0..scene.random.pick(&[5, 5, 5, 5, 12]))
            .next()?;
        let requests = (0..200).map(|it| made_up(format!("flood-{wave}-{it}")).encode());
        let to = if scene.random.chance(900) {
            scene.chosen(0)
        } else {
            scene.anyone()
        };
        Some(vec![(Recipients::One(to), scene.requests(requests))])
    })
}

/// A primary whose batches name far more long bodies than a batch may have.
pub(super) fn many_bodies() -> impl Attack {
    let bodies: Vec<Bytes> = (0..8).map(long).collect();
    let named: Vec<_> = bodies.iter().map(|bytes| request_id(bytes)).collect();
    let gives = says(move |scene, _, frames| {
        if scene.is_primary() && frames.iter().any(|it| matches!(it, Frame::PrePrepare(..))) {
            frames.extend(
                bodies
                    .chunks(1)
                    .map(|one| Frame::Give(Give::Bodies(one.to_vec()))),
            );
        }
    });
    (reorders(move |_, _, ids| ids.extend(&named)), gives)
}

/// A gateway that uses one key for two requests, one to each half; also keys whose end is long
/// past, just past, or too far ahead.
pub(super) fn key_twice() -> impl Attack {
    let mut numbers = 0..150;
    adds(1000, move |scene| {
        let minutes = scene.random.pick(&[-11, -1, 5, 25 * 60]);
        let end = (scene.clock.0 / 60_000).saturating_add_signed(minutes) * 60_000;
        let request = made_up(format!("until-{end}-{}", numbers.next()? % 3));
        let told = scene.honest().map(|to| {
            let target = format!("/balance/{}", u8::from(second_half(to)));
            (
                Recipients::One(to),
                scene.requests([Request {
                    target,
                    ..request.clone()
                }
                .encode()]),
            )
        });
        Some(told.collect())
    })
}

/// A gateway that gives the requests that it heard of a different context for each member. They
/// must run once, and no member may go on waiting for a copy.
pub(super) fn vary_context() -> impl Attack {
    let mut rounds = 0..200_u8;
    adds(500, move |scene| {
        let round = rounds.next()?;
        let heard = scene.heard.requests().rev().take(4);
        let heard: Vec<_> = heard.filter_map(|it| Request::decode(it)).collect();
        let told = scene.honest().map(|to| {
            let copy = |it: &Request| it.clone().with_context(vec![round, to.0]).encode();
            (Recipients::One(to), scene.requests(heard.iter().map(copy)))
        });
        Some(told.collect())
    })
}

/// A gateway that sends the requests that it heard of, again and again.
pub(super) fn retransmit_storm() -> impl Attack {
    let mut gusts = 0..200;
    adds(500, move |scene| {
        let requests = scene.heard.requests().take(32).cloned();
        gusts.next().map(|_| to_all([scene.requests(requests)]))
    })
}
