//! A request waits until it runs, and runs once: rules 1 to 4, 6 and 10 to 12.

use std::ops::Range;

use byzantine_consensus::limits::{HELD_BYTES, HELD_REQUESTS, INLINE_BYTES};
use byzantine_consensus::{Body, Dropped, Event, Frame, Notice, Rejection, Request, Submitted};

use crate::group::forge::received;
use crate::group::{ALL, BACKUPS, DAY, Group, MINUTE, TIMEOUT, post};

fn ending_at(end: u64) -> Request {
    post(&format!("until-{end}-a"), "/")
}

/// Asks a gateway, and returns why the request got no new leaf, if it got none.
fn ask(group: &mut Group, gateway: usize, request: &Request) -> Option<Dropped> {
    group.notices.clear();
    group.submit(gateway, request);
    group.stabilize();
    group.told(gateway).find_map(|notice| match notice {
        Notice::Dropped(id, why) if *id == request.id() => Some(*why),
        _ => None,
    })
}

#[test]
fn a_key_that_comes_again_with_another_token_makes_one_call_and_one_422() {
    let (mut group, payment) = (Group::of_four(), post("pay", "/"));
    let headers = vec![("authorization".into(), b"Bearer new".to_vec())];
    let retry = Request {
        headers,
        ..payment.clone()
    };
    assert_eq!(
        [&payment, &retry].map(|it| ask(&mut group, 1, it)),
        [None; 2]
    );
    group.advance(MINUTE);
    assert_eq!(
        [&payment, &retry].map(|it| ask(&mut group, 2, it)),
        [Some(Dropped::Answered); 2]
    );
    assert_eq!(
        (group.statuses(2), group.calls()),
        (vec![200, 422], vec![1; 4])
    );
}

#[test]
fn a_request_that_is_named_again_before_the_ledger_has_it_runs_once() {
    let (mut group, requests) = (Group::of_four(), [post("pay", "/")]);
    group.network.withhold("ATTEST", ALL);
    ask(&mut group, 1, &requests[0]);
    group.crash(0);
    assert_eq!(
        ask(&mut group, 2, &requests[0]),
        None,
        "its answer is still to come"
    );
    group.propose(0, BACKUPS, &group.batch(2, &requests), &requests);
    group.network.heal();
    group.advance(TIMEOUT);
    assert_eq!(
        (group.certified(), group.statuses(2)),
        (vec![2; 3], vec![200])
    );
    group.assert_at_rest();
}

#[test]
fn the_certificate_of_an_earlier_batch_does_not_make_a_replica_forget_later_leaves() {
    let (mut group, requests) = (Group::of_four(), [post("pay", "/"), post("pay", "/other")]);
    group.network.withhold("ATTEST", ALL);
    group.serve(1, 1);
    let of_the_first: Vec<_> = (0..4).map(|id| group.replay(id, "ATTEST")).collect();
    for request in &requests {
        ask(&mut group, 1, request);
    }
    group.crash(0);
    for (id, attestations) in of_the_first.into_iter().enumerate().skip(1) {
        group.handle_all(id, attestations);
    }
    assert_eq!(group.certified(), [1; 3]);
    group.propose(0, BACKUPS, &group.batch(4, &requests), &requests);
    group.network.heal();
    group.advance(TIMEOUT);
    assert_eq!(group.certified(), [4; 3]);
    assert_eq!(group.statuses(2), [200, 200, 422]);
}

#[test]
fn a_key_that_ended_gets_its_answer_or_a_408_although_the_service_was_idle() {
    for (ran, dropped, status) in [(true, Some(Dropped::Answered), 200), (false, None, 408)] {
        let mut group = Group::of_four();
        let request = ending_at(group.time().unix.0 + MINUTE);
        if ran {
            ask(&mut group, 1, &request);
        }
        group.jump(5 * MINUTE);
        assert_eq!(ask(&mut group, 2, &request), dropped);
        assert_eq!(
            (group.statuses(2), group.calls()),
            (vec![status], vec![usize::from(ran); 4])
        );
    }
}

#[test]
fn an_end_counts_to_the_millisecond() {
    let (now, grace) = (Group::of_four().time().unix.0, 10 * MINUTE);
    let (first, last) = (now - grace, now + DAY + grace);
    for (end, status) in [
        (first - 1, None),
        (first, Some(408)),
        (now - 1, Some(408)),
        (now, Some(200)),
        (last, Some(200)),
        (last + 1, None),
    ] {
        let mut group = Group::of_four();
        assert_eq!(
            ask(&mut group, 1, &ending_at(end)),
            status.is_none().then_some(Dropped::Gone)
        );
        assert_eq!(group.statuses(1).pop(), status);
        group.assert_at_rest();
    }
}

#[test]
fn a_request_runs_again_once_it_is_forgotten_and_no_sooner() {
    for (method, remembered) in [("POST", DAY + 10 * MINUTE), ("GET", 10 * MINUTE)] {
        let mut group = Group::of_four();
        let request = Request {
            method: method.into(),
            ..post("a", "/")
        };
        // The request runs a millisecond after the batch before it, and so ahead of the clock.
        let last = remembered + 1;
        for (pause, dropped) in [(0, None), (last, Some(Dropped::Answered)), (1, None)] {
            group.jump(pause);
            group.serve(0, 1);
            assert_eq!(ask(&mut group, 1, &request), dropped, "{method}");
        }
        assert_eq!(group.calls(), [5; 4]);
    }
}

#[test]
fn keys_that_a_gateway_makes_still_run_after_all_clocks_were_a_day_ahead() {
    let mut group = Group::of_four();
    group.origin.0 += DAY;
    group.serve(1, 1);
    group.advance(MINUTE);
    group.origin.0 -= DAY;
    let agreed = group.standing(1).time;
    assert!(agreed > group.time().unix);
    ask(&mut group, 1, &ending_at(agreed.0 + MINUTE));
    assert_eq!(
        (group.statuses(1), group.views()),
        (vec![200, 200], vec![0; 4])
    );
}

#[test]
fn what_was_answered_or_refused_does_not_wait_again_also_after_a_restart() {
    let (mut group, requests) = (Group::of_four(), [post("a", "/"), post("a", "/other")]);
    group.network.isolate(2);
    for id in [1, 2] {
        group.handle(id, Event::Submitted(requests.to_vec()));
    }
    group.stabilize();
    group.network.heal();
    group.reboot(&[1]);
    group.advance(TIMEOUT / 2);
    group.forge(3, &[0, 1, 2], &group.requests(&requests));
    group.forge(
        3,
        &[0, 1, 2],
        &Frame::Waiting(requests.iter().map(Request::id).collect()),
    );
    group.advance(TIMEOUT);
    group.assert_at_rest();
    assert_eq!(
        (group.statuses(2), group.certified()),
        (vec![200, 422], vec![1; 4])
    );
}

#[test]
fn a_frame_that_was_on_its_way_for_two_days_makes_nothing_run_again() {
    let mut group = Group::of_four();
    group.serve(1, 1);
    let old = group.replay(0, "REQUESTS");
    group.jump(2 * DAY);
    group.serve(1, 1);
    group.handle_all(0, old);
    group.assert_at_rest();
    assert_eq!(group.calls(), [2; 4]);
}

#[test]
fn a_request_that_ran_and_is_demanded_again_does_not_wait() {
    let (mut group, request) = (Group::of_four(), post("a", "/"));
    group.network.withhold("ATTEST", ALL);
    ask(&mut group, 1, &request);
    group.end_view(0, ALL);
    ask(&mut group, 2, &request);
    group.advance(4 * TIMEOUT);
    assert_eq!((group.views(), group.calls()), (vec![1; 4], vec![1; 4]));
}

#[test]
fn a_request_that_made_no_leaf_and_is_demanded_again_can_be_proposed_anew() {
    let mut group = Group::of_four();
    let request = ending_at(group.time().unix.0 - DAY);
    group.network.withhold("ATTEST", ALL);
    assert_eq!(ask(&mut group, 1, &request), Some(Dropped::Gone));
    group.end_view(0, ALL);
    assert_eq!(ask(&mut group, 2, &request), Some(Dropped::Gone));
}

/// The backup must show the others all of them, not only the first few.
#[test]
fn requests_that_one_backup_alone_was_told_all_run_whether_the_primary_hears_or_not() {
    for (deaf, view) in [(false, 0), (true, 1)] {
        let mut group = Group::of_four();
        group.network.lose(move |it| deaf && it.to == 0);
        for count in [1, 200, 200] {
            let requests: Vec<_> = (0..count).map(|_| group.new_request()).collect();
            group.forge(3, &[2], &group.requests(&requests));
            group.advance(TIMEOUT / 3);
        }
        group.advance(5 * TIMEOUT);
        assert_eq!((group.views()[2], group.calls()[2]), (view, 401));
    }
}

#[test]
fn a_request_is_shown_again_to_those_that_missed_it_also_by_a_replica_that_has_suspected() {
    let mut group = Group::of_four();
    for calls in [1, 2] {
        group.network.isolate(2);
        group.serve(2, 1);
        group.advance(2 * TIMEOUT);
        group.network.heal();
        group.advance(2 * TIMEOUT);
        assert_eq!((group.views(), group.calls()), (vec![0; 4], vec![calls; 4]));
    }
}

#[test]
fn a_refused_request_that_ten_gateways_were_asked_is_ordered_once() {
    let mut group = Group::new(10, 3, 8);
    ask(&mut group, 0, &post("a", "/"));
    (0..10).for_each(|id| group.submit(id, &post("a", "/other")));
    group.stabilize();
    group.assert_at_rest();
    assert_eq!(group.certified(), [2; 10]);
}

#[test]
fn a_request_lapses_after_a_minute() {
    let (mut group, request) = (Group::of_four(), post("a", "/"));
    group.network.isolate(1);
    group.submit(1, &request);
    let lapsed = Notice::Dropped(request.id(), Dropped::Lapsed);
    let held = group.advance_until(2 * MINUTE, |group| group.told(1).any(|it| *it == lapsed));
    assert_eq!(
        (held.unwrap().as_secs(), group.standing(1).waiting),
        (60, 0)
    );
}

#[test]
fn a_gateway_has_so_much_room_and_takes_none_of_anothers() {
    for length in [0, INLINE_BYTES] {
        let mut group = Group::of_four();
        group.network.isolate(1);
        let request = |number| Request {
            body: Body::of(vec![0; length].into()),
            ..post(&format!("{number:04}"), "/")
        };
        for number in 0..=HELD_REQUESTS {
            group.forge(3, &[1], &group.requests(&[request(number)]));
        }
        group.forge(2, &[1], &group.requests(&[request(9999)]));
        let room = HELD_REQUESTS.min(HELD_BYTES.div_ceil(request(0).encode().len()));
        assert_eq!(group.standing(1).waiting, room + 1);
    }
}

#[test]
fn a_request_that_lapses_frees_its_own_room_and_no_more() {
    for length in [0, INLINE_BYTES] {
        let mut group = Group::of_four();
        group.network.isolate(1);
        let offer = |group: &mut Group, numbers: Range<usize>| {
            for number in numbers {
                let request = Request {
                    body: Body::of(vec![0; length].into()),
                    ..post(&format!("{number:04}"), "/")
                };
                group.forge(3, &[1], &group.requests(&[request]));
            }
            group.standing(1).waiting
        };
        offer(&mut group, 0..1);
        group.jump(MINUTE / 2);
        let room = offer(&mut group, 1..HELD_REQUESTS + 1);
        group.jump(MINUTE / 2 + TIMEOUT);
        assert_eq!(group.standing(1).waiting, room - 1);
        assert_eq!(offer(&mut group, 9000..9003), room);
    }
}

#[test]
fn a_flood_does_not_keep_another_gateways_request_out_of_the_next_batch() {
    let (mut group, request) = (Group::of_four(), post("a", "/"));
    let flood: Vec<_> = (0..HELD_REQUESTS).map(|_| group.new_request()).collect();
    let frames = [
        (1, &flood[..256]),
        (1, &flood[256..]),
        (2, std::slice::from_ref(&request)),
    ];
    let events = frames.map(|(id, it)| received(id, group.requests(it)));
    group.handle_all(0, events.to_vec());
    group.advance(TIMEOUT / 2);
    assert!(
        group.nodes[0].host.ledger.sequences[0]
            .requests
            .contains(&request.encode())
    );
}

#[test]
fn bytes_that_are_no_request_are_refused() {
    let mut group = Group::of_four();
    let submitted = Submitted {
        since: group.time().unix,
        request: post("a", "no path").encode(),
    };
    assert_eq!(
        group.rejection(3, 0, &Frame::Requests(vec![submitted])),
        Some(Rejection::Request)
    );
    group.assert_at_rest();
}
