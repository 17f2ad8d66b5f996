//! A gateway that brings ticks at the wrong time or in the wrong form, and a primary that orders
//! those, omits the true ones, or gives them a timestamp at which they are not due.

use bytes::Bytes;
use byzantine_consensus::limits::BATCH_REQUESTS;
use byzantine_consensus::{Body, Frame, Give, Request, request_id};

use super::rewriting::reorders;
use super::simple::{adds, says, to_all};
use super::{Attack, Scene};
use crate::plan::MILLISECOND;
use crate::schedules::{MINUTE, latest, period};

/// The ways in which [`forged`] alters a tick.
const FORGERIES: usize = 7;

/// It comes to an end, except that it omits ticks for ever.
pub(super) fn false_ticks() -> impl Attack {
    let mut rounds = 0..40;
    let gateway = adds(100, move |scene| {
        let tick = any_tick(scene)?;
        rounds.next()?;
        let forgery = forged(tick.clone(), scene.random.place(FORGERIES));
        Some(to_all([scene.requests([tick.encode(), forgery.encode()])]))
    });
    (gateway, (primary(), bodies()))
}

fn primary() -> impl Attack {
    reorders(|scene, time, ids| {
        let named = match scene.random.below(10) {
            0..3 => {
                let all: Vec<_> = ticks(scene).iter().map(Request::id).collect();
                return ids.retain(|id| !all.contains(id));
            }
            3 | 4 => {
                // Just before the last whole minute became due, unless backups would refuse that.
                let before = time.0 / MINUTE * MINUTE + 999;
                time.0 = before.max(time.0 - scene.plan.clock_bound / MILLISECOND);
                return;
            }
            5 => {
                time.0 += scene.plan.clock_bound / MILLISECOND;
                ticks(scene)
            }
            6 => Vec::from_iter(proposed_forgery(scene)),
            _ => ticks(scene),
        };
        for id in named.iter().map(Request::id) {
            if ids.len() < BATCH_REQUESTS && !ids.contains(&id) {
                ids.push(id);
            }
        }
    })
}

/// Gives the requests that its core does not know of with the proposals that name them.
fn bodies() -> impl Attack {
    says(|scene, _, frames| {
        let proposed = |frame: &Frame| match frame {
            Frame::PrePrepare(_, batch) => byzantine_consensus::Batch::decode(batch),
            _ => None,
        };
        for batch in frames.iter().filter_map(proposed).collect::<Vec<_>>() {
            let all = ticks(scene).into_iter().chain(proposed_forgery(scene));
            let named = all.map(|it| it.encode());
            let named = named.filter(|it| batch.requests().contains(&request_id(it)));
            frames.extend(named.map(|it| Frame::Give(Give::Bodies(vec![it]))));
        }
    })
}

/// The latest, the next and the previous tick of each schedule.
fn ticks(scene: &Scene<'_>) -> Vec<Request> {
    let mut all = Vec::new();
    for schedule in scene.configuration.schedules().iter() {
        let ((at, _), period) = (latest(schedule, scene.clock.0), period(schedule));
        let ticks = [at, at + period, at - period].map(|it| schedule.tick(it));
        all.extend(
            ticks
                .iter()
                .flatten()
                .map(|it| Request::of_tick(schedule, it)),
        );
    }
    all
}

fn any_tick(scene: &mut Scene<'_>) -> Option<Request> {
    let mut all = ticks(scene);
    (!all.is_empty()).then(|| all.swap_remove(scene.random.place(all.len())))
}

fn proposed_forgery(scene: &Scene<'_>) -> Option<Request> {
    let way = usize::from(scene.certified.0.to_le_bytes()[0]) % FORGERIES;
    Some(forged(ticks(scene).into_iter().next()?, way))
}

fn forged(mut tick: Request, way: usize) -> Request {
    match way {
        0 => tick.method = "PUT".into(),
        1 => tick.target.push('0'),
        2 => tick.body = Body::of(Bytes::from_static(b"forged")),
        3 => tick.key.replace_range(tick.key.len() - 1.., "1"),
        4 => tick.key.insert(0, 'x'),
        5 => tick.headers.push(("a".to_owned(), Vec::new())),
        // It runs, as an ordinary request with the tick's key.
        _ => tick.headers.clear(),
    }
    tick
}
