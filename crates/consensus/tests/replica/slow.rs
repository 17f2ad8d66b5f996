//! A primary that proposes too slowly is left, and one that does what it can is not: rule 26.

use byzantine_consensus::limits::SLOWNESS_DOUBLINGS;
use byzantine_consensus::{Frame, Reason};

use crate::group::clients::Clients;
use crate::group::{ALL, Group, millis};

fn group(window: u64) -> Group {
    let mut group = Group::new(4, 1, window);
    (group.network.latency, group.network.jitter) = (millis(4), millis(8));
    group
}

/// With one busy gateway, the idle backups must measure the newest waiting request: the oldest is
/// the one that a slow primary is about to propose.
#[test]
fn a_primary_that_stalls_within_the_timeout_is_left_and_throughput_comes_back() {
    for (gateways, count) in [(ALL, 4), (&[2], 4), (&[2], 32), (&[3], 1)] {
        let (mut group, mut clients) = (group(32), Clients::new(gateways, count));
        group.network.stalls.insert(0, millis(900));
        clients.run(&mut group, 10_000);
        assert_eq!(group.reasons(2), [Reason::Slow], "{count} at {gateways:?}");
        let answered = clients.run(&mut group, 3_000);
        assert!(
            answered > 30 * count,
            "{count} at {gateways:?}: {answered}, {:?}",
            [1, 2, 3].map(|id| group.reasons(id))
        );
        assert_eq!(group.views(), [1; 4], "the next one stays");
    }
}

#[test]
fn a_primary_whose_proposals_commit_before_its_own_links_bring_them_is_left() {
    let (mut group, mut clients) = (group(32), Clients::new(ALL, 4));
    group.network.lose(|sent| match sent.frame {
        Frame::PrePrepare(it, _) => sent.from == 0 && sent.to as u64 != 1 + it.body.sequence.0 % 3,
        _ => false,
    });
    clients.run(&mut group, 3_000);
    assert_eq!(group.views(), [1; 4]);
    assert_eq!(group.reasons(2), [Reason::Slow]);
}

#[test]
fn a_primary_is_suspected_only_if_more_than_half_of_its_proposals_come_that_late() {
    for (late, reasons) in [(8, &[][..]), (9, &[Reason::Slow])] {
        let (mut group, mut clients) = (group(32), Clients::new(ALL, 1));
        group.network.lose(move |sent| match sent.frame {
            Frame::PrePrepare(it, _) => {
                sent.from == 0 && sent.to != 1 && it.body.sequence.0 * late % 16 < late
            }
            _ => false,
        });
        assert!(clients.run(&mut group, 10_000) > 32);
        assert_eq!(group.reasons(2), reasons, "{late} of 16");
    }
}

#[test]
fn primaries_whose_own_links_are_all_bad_alike_are_kept_in_the_end() {
    let (mut group, mut clients) = (group(32), Clients::new(ALL, 4));
    group.network.lose(|sent| match sent.frame {
        Frame::PrePrepare(it, _) => {
            let (primary, distance) = (it.body.view.0 % 4, 1 + it.body.sequence.0 % 3);
            sent.from as u64 == primary && sent.to as u64 != (primary + distance) % 4
        }
        _ => false,
    });
    clients.run(&mut group, 30_000);
    let views = group.views();
    assert!(clients.run(&mut group, 10_000) > 100);
    assert_eq!(group.views(), views);
    assert!(views[0] >= u64::from(SLOWNESS_DOUBLINGS), "{views:?}");
}

#[test]
fn primaries_that_are_all_slow_alike_are_kept_in_the_end() {
    let (mut group, mut clients) = (group(32), Clients::new(ALL, 4));
    group
        .network
        .stalls
        .extend((0..4).map(|id| (id, millis(400))));
    clients.run(&mut group, 40_000);
    let views = group.views();
    clients.run(&mut group, 40_000);
    assert!(views[0] <= 6 && group.views() == views, "{views:?}");
}

#[test]
fn a_slow_app_excuses_the_primary() {
    let (mut group, mut clients) = (group(32), Clients::new(ALL, 40));
    for (paused, time) in [(true, 500), (false, 10)].repeat(12) {
        group.pause(ALL, paused);
        clients.run(&mut group, time);
    }
    assert_eq!(group.views(), [0; 4]);
}

#[test]
fn a_full_window_excuses_the_primary() {
    let (mut group, mut clients) = (group(4), Clients::new(ALL, 12));
    group.network.withhold("ATTEST", ALL);
    for _ in 0..20 {
        clients.run(&mut group, 400);
        (0..4).for_each(|id| group.handle_all(id, group.replay(id, "ATTEST")));
        group.network.sent.clear();
        assert!(clients.run(&mut group, 5) > 0);
    }
    assert_eq!(group.views(), [0; 4], "{:?}", group.reasons(1));
}

#[test]
fn a_gateway_that_bypasses_the_primary_does_not_make_it_slow() {
    let mut group = group(32);
    group.network.cut(3, 0);
    let answered = Clients::new(&[3], 4).run(&mut group, 10_000);
    assert!(answered > 30, "{answered}");
    assert_eq!(group.views(), [0; 4]);
}

#[test]
fn a_fair_primary_is_kept_whatever_the_networks_delay() {
    for (latency, jitter) in [(5, 0), (5, 80), (60, 0), (60, 80), (200, 50)] {
        for (gateways, count) in [(ALL, 16), (&[0], 3), (&[2], 1)] {
            let mut group = Group::of_four();
            (group.network.latency, group.network.jitter) = (millis(latency), millis(jitter));
            assert!(Clients::new(gateways, count).run(&mut group, 100 * (latency + jitter)) > 0);
            assert_eq!(
                group.views(),
                [0; 4],
                "{latency}+{jitter} ms, {count} at {gateways:?}"
            );
        }
    }
}

#[test]
fn a_network_that_is_slower_than_the_timeout_costs_some_views_and_not_one_a_batch() {
    let (mut group, mut clients) = (Group::of_four(), Clients::new(ALL, 2));
    group.network.latency = millis(1_200);
    clients.run(&mut group, 120_000);
    let views = group.views();
    assert!(clients.run(&mut group, 120_000) > 20);
    assert!(
        views[0] <= 6 && group.views() == views,
        "{views:?}, then {:?}",
        group.views()
    );
}
