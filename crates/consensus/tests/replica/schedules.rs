//! Scheduled jobs: each due tick runs once, and nothing else passes for one (rules 77 to 79).

use bytes::Bytes;
use byzantine_consensus::limits::{HELD_REQUESTS, STARVATION};
use byzantine_consensus::{
    Batch, Body, Content, Found, Judge, LedgerState, Misjudgement, Reason, Rejection, Request,
    UnixMillis,
};
use byzantine_proof::{Change, Cron, Schedule, Schedules};

use crate::group::{ALL, BACKUPS, DAY, Group, MINUTE, TIMEOUT, post};

const HOUR: u64 = 60 * MINUTE;

/// The first whole hour of a group's life.
const FIRST: u64 = 1_700_002_800_000;

/// A tick is due after a second, and submitted with the next STATUS.
const SOON: u64 = 1300;

fn job(cron: &str, path: &str, deadline: u64) -> Schedule {
    let job = Schedule::new("job", Cron::parse(cron).unwrap(), path);
    job.unwrap().with_deadline_ms(deadline).unwrap()
}

fn hourly() -> Schedule {
    job("0 * * * *", "/job", 10 * MINUTE)
}

fn tick(schedule: &Schedule, at: u64) -> Request {
    Request::of_tick(schedule, &schedule.tick(at).unwrap())
}

fn set(group: &mut Group, all: &[Schedule]) {
    let change = Change::Schedules(Schedules::new(all.to_vec()).unwrap());
    group.reconfigure(&group.successor(change));
}

fn scheduled() -> Group {
    let mut group = Group::of_four();
    set(&mut group, &[hourly()]);
    group
}

fn jump_to(group: &mut Group, time: u64) {
    group.jump(time - group.time().unix.0);
}

/// The times of the ticks that replica 1 has certified calls for.
fn ran(group: &Group) -> Vec<u64> {
    let sequences = group.nodes[1].host.ledger.sequences.iter();
    let calls = sequences.flat_map(|it| it.call_items().unwrap());
    calls
        .filter_map(|it| Some(it.request.tick()?.at_ms()))
        .collect()
}

/// Replica 3 has a request ordered.
fn order(group: &mut Group, request: &Request) {
    let before = group.certified()[0];
    group.forge(
        3,
        &[0, 1, 2],
        &group.requests(std::slice::from_ref(request)),
    );
    group.stabilize();
    assert_eq!(group.certified()[0], before + 1, "{request:?}");
}

/// The primary of view 0 proposes requests with a timestamp of its choice.
fn propose_at(group: &mut Group, time: u64, requests: &[Request]) {
    let ids = requests.iter().map(Request::id).collect();
    let batch = Batch {
        content: Content::Requests {
            time: UnixMillis(time),
            ids,
        },
        ..group.batch(group.certified()[0] + 1, requests)
    };
    group.propose(0, BACKUPS, &batch, requests);
    group.stabilize();
}

fn forgeries() -> Vec<Request> {
    let edits: [fn(&mut Request); 9] = [
        |it| it.method = "PUT".into(),
        |it| it.target.push_str("?all"),
        |it| it.body = Body::of(Bytes::from_static(b"1")),
        |it| it.key = it.key.replace("800000", "860000"),
        |it| it.key = it.key.replace("job", "other"),
        |it| it.key = it.key.replace('=', "=0"),
        |it| it.headers[0].1.push(b'1'),
        |it| it.headers.insert(0, ("a".into(), Vec::new())),
        |it| it.headers.push(("byzantine context".into(), Vec::new())),
    ];
    let edited = |edit: fn(&mut Request)| {
        let mut request = tick(&hourly(), FIRST);
        edit(&mut request);
        request
    };
    edits.map(edited).into()
}

#[test]
fn a_tick_runs_once_a_second_after_its_time() {
    let mut group = scheduled();
    jump_to(&mut group, FIRST - 500);
    group.advance(1499);
    assert_eq!(group.certified(), [2; 4]);
    group.advance(300);
    assert_eq!((ran(&group), group.calls()), (vec![FIRST], vec![1; 4]));
    group.assert_at_rest();
    let standing = &group.replica(2).schedules()[0];
    let times = [standing.last, standing.next].map(|it| it.unwrap().0);
    assert_eq!((times, standing.missed), ([FIRST, FIRST + HOUR], 0));
    assert_eq!((group.certified(), group.views()), (vec![3; 4], vec![0; 4]));
}

#[test]
fn a_tick_that_is_early_repeated_or_late_makes_no_leaf_and_takes_no_key() {
    let mut group = scheduled();
    jump_to(&mut group, FIRST + 997);
    for at in [FIRST - HOUR, FIRST + HOUR, FIRST] {
        order(&mut group, &tick(&hourly(), at));
    }
    assert_eq!(group.standing(1).time.0, FIRST + 999);
    assert_eq!(group.statuses(1), []);
    group.advance(SOON);
    group.crash(0);
    let (now, before) = (group.time().unix.0, group.certified()[0]);
    propose_at(&mut group, now, &[tick(&hourly(), FIRST)]);
    assert_eq!(group.certified()[0], before + 1);
    assert_eq!((ran(&group), group.statuses(1)), (vec![FIRST], vec![200]));
}

#[test]
fn no_forgery_is_held_or_prepared() {
    for forgery in forgeries() {
        let mut group = scheduled();
        let requests = [forgery];
        let rejection = group.rejection(3, 1, &group.requests(&requests));
        assert_eq!(rejection, Some(Rejection::Request), "{requests:?}");
        group.crash(0);
        jump_to(&mut group, FIRST + 1000);
        propose_at(&mut group, FIRST + 1000, &requests);
        assert_eq!(group.committed(), [2; 3], "{requests:?}");
        group.advance(3 * TIMEOUT);
        assert_eq!((ran(&group), group.statuses(1)), (vec![FIRST], vec![200]));
    }
}

#[test]
fn a_service_without_the_schedule_takes_no_tick() {
    let mut group = Group::of_four();
    let frame = group.requests(&[tick(&hourly(), FIRST)]);
    assert_eq!(group.rejection(3, 1, &frame), Some(Rejection::Request));
}

#[test]
fn a_client_with_the_same_key_and_field_neither_is_nor_blocks_the_tick() {
    let mut group = scheduled();
    jump_to(&mut group, FIRST);
    let mut imitation = tick(&hourly(), FIRST);
    imitation.headers[0] = ("byzantine-schedule".into(), imitation.key.clone().into());
    order(&mut group, &imitation);
    assert_eq!((ran(&group), group.statuses(1)), (vec![], vec![200]));
    group.advance(SOON);
    assert_eq!(ran(&group), [FIRST]);
}

#[test]
fn a_name_that_looks_like_an_expired_key_has_no_end() {
    let mut group = Group::of_four();
    let odd = Schedule::new("until-1000000000000-a", hourly().cron().clone(), "/job");
    set(
        &mut group,
        &[odd.unwrap().with_deadline_ms(MINUTE).unwrap()],
    );
    jump_to(&mut group, FIRST + 1000);
    assert_eq!(ran(&group), [FIRST]);
}

#[test]
fn a_primary_that_omits_a_tick_is_replaced() {
    let mut group = scheduled();
    group.crash(0);
    jump_to(&mut group, FIRST + 1000);
    for _ in 0..=2 * STARVATION {
        let (now, other) = (group.time().unix.0, group.new_request());
        assert_eq!((ran(&group), group.views()), (vec![], vec![0; 3]));
        propose_at(&mut group, now, &[other]);
        group.advance(TIMEOUT / 2);
        if group.views() != [0; 3] {
            break;
        }
    }
    assert_eq!(ran(&group), [FIRST]);
    assert_eq!(group.reasons(1), [Reason::Request]);
}

#[test]
fn a_tick_that_was_committed_with_an_old_timestamp_is_submitted_again() {
    let mut group = scheduled();
    group.crash(0);
    jump_to(&mut group, FIRST + 1000);
    propose_at(&mut group, FIRST + 999, &[tick(&hourly(), FIRST)]);
    assert_eq!(
        (group.certified(), group.standing(1).waiting),
        (vec![3; 3], 0)
    );
    group.advance(3 * TIMEOUT);
    assert_eq!(ran(&group), [FIRST]);
}

#[test]
fn a_tick_runs_once_whichever_message_a_power_failure_cuts_off() {
    for lost in [
        "PRE-PREPARE",
        "PREPARE",
        "COMMIT",
        "RESULT",
        "ATTEST",
        "none",
    ] {
        let mut group = scheduled();
        group.network.withhold(lost, ALL);
        jump_to(&mut group, FIRST + 1000);
        group.reboot(ALL);
        group.network.heal();
        group.advance(5 * TIMEOUT);
        assert_eq!(
            (ran(&group), group.calls()),
            (vec![FIRST], vec![1; 4]),
            "{lost}"
        );
        group.assert_at_rest();
    }
}

#[test]
fn an_edit_does_not_run_a_tick_again() {
    let mut group = scheduled();
    jump_to(&mut group, FIRST + 1000);
    let last = group.nodes[1].host.ledger.sequences.last().unwrap();
    assert_eq!(last.answers[0].until, UnixMillis(FIRST + DAY + HOUR));
    set(&mut group, &[]);
    jump_to(&mut group, FIRST + DAY - MINUTE);
    let edited = job("0 23 * * *", "/other", DAY);
    set(&mut group, std::slice::from_ref(&edited));
    group.assert_at_rest();
    order(&mut group, &tick(&edited, FIRST));
    assert_eq!(ran(&group), [FIRST]);
    jump_to(&mut group, FIRST + DAY + 1000);
    assert_eq!(ran(&group), [FIRST, FIRST + DAY]);
}

#[test]
fn after_an_outage_only_the_latest_tick_runs_and_only_within_its_deadline() {
    let mut group = scheduled();
    let missed = |group: &Group| group.replica(1).schedules()[0].missed;
    jump_to(&mut group, FIRST + 1000);
    group.reboot(ALL);
    group.advance(TIMEOUT);
    jump_to(&mut group, FIRST + 3 * HOUR + 10 * MINUTE);
    assert_eq!(
        (ran(&group), missed(&group)),
        (vec![FIRST, FIRST + 3 * HOUR], 2)
    );
    jump_to(&mut group, FIRST + 4 * HOUR + 10 * MINUTE + 1);
    order(&mut group, &tick(&hourly(), FIRST + 4 * HOUR));
    group.advance(SOON);
    assert_eq!((ran(&group).len(), missed(&group)), (2, 3));
}

#[test]
fn neither_a_lagging_replica_nor_a_new_schedule_counts_ticks_as_missed() {
    let mut group = Group::of_four();
    group.serve(0, 1);
    jump_to(&mut group, FIRST - MINUTE + DAY);
    set(&mut group, &[hourly()]);
    group.advance(SOON);
    for hours in 24..28 {
        jump_to(&mut group, FIRST + hours * HOUR + 1000);
        group.advance(SOON);
        group.network.isolate(3);
    }
    group.network.heal();
    group.advance(TIMEOUT);
    let standing = &group.replica(3).schedules()[0];
    let last = Some(UnixMillis(FIRST + 27 * HOUR));
    assert_eq!((standing.last, standing.missed), (last, 0));
}

#[test]
fn a_tick_waits_for_the_end_of_a_pause() {
    let mut group = scheduled();
    group.reconfigure(&group.paused_for("v2"));
    jump_to(&mut group, FIRST + MINUTE);
    assert_eq!((ran(&group), group.standing(1).waiting), (vec![], 0));
    group.reconfigure(&group.successor(Change::Resume(None)));
    group.advance(SOON);
    assert_eq!(ran(&group), [FIRST]);
}

#[test]
fn clients_that_fill_a_gateway_do_not_crowd_out_a_tick() {
    let mut group = scheduled();
    group.crash(0);
    jump_to(&mut group, FIRST + 900);
    for number in 0..=HELD_REQUESTS {
        group.submit(1, &post(&number.to_string(), "/"));
    }
    group.network.isolate(1);
    group.advance(400);
    assert_eq!(group.standing(1).waiting, HELD_REQUESTS + 1);
}

#[test]
fn an_auditor_accepts_a_tick_only_under_its_schedule() {
    let mut group = scheduled();
    let end = group.nodes[1].host.ledger.end();
    jump_to(&mut group, FIRST + 1000);
    let settled = group.nodes[1].host.ledger.sequences.last().unwrap().clone();
    let audit = |group: &Group, end: &LedgerState| {
        let mut judge = Judge::new(group.config.clone(), group.members(1), end);
        let judged = judge.judge(&settled, &mut |_, _| Ok(Found::default()));
        judged.map(|it| it.items.len())
    };
    assert_eq!(audit(&group, &end), Ok(1));
    let others = [
        job("0 * * * *", "/other", HOUR),
        job("1 * * * *", "/job", HOUR),
    ];
    for others in [&others[..1], &others[1..], &[]] {
        set(&mut group, others);
        assert!(matches!(
            audit(&group, &end),
            Err(Misjudgement::Leaf { .. })
        ));
    }
}
