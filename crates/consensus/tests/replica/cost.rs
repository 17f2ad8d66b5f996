//! What things cost, counted behind `Authority` and `World`. `--nocapture` shows the numbers.

use std::time::Duration;

use crate::group::clients::Clients;
use crate::group::{ALL, Group, Node, Sent, TIMEOUT, millis};

/// Four replicas whose frames take half a millisecond, and whose syncs take one.
fn in_one_data_centre() -> Group {
    let mut group = Group::of_four();
    group.network.latency = Duration::from_micros(500);
    group
        .nodes
        .iter_mut()
        .for_each(|it| it.host.sync_time = millis(1));
    group
}

/// How long the client of a new request waits.
fn answer_time(group: &mut Group, gateway: usize) -> Duration {
    let (start, request) = (group.now, group.new_request());
    group.submit(gateway, &request);
    let answered = |group: &mut Group| {
        let mut sequences = group.nodes[gateway].host.ledger.sequences.iter();
        sequences.any(|it| it.requests.contains(&request.encode()))
    };
    group.advance_until(TIMEOUT, answered).expect("an answer");
    group.nodes[gateway].host.ledger.grown.saturating_sub(start)
}

/// Signatures, checks and syncs of all replicas so far.
fn work(group: &Group) -> [usize; 3] {
    let counts: [fn(&Node) -> usize; 3] = [
        |it| it.seal.signatures(),
        |it| it.seal.checks(),
        |it| it.host.syncs,
    ];
    counts.map(|count| group.nodes.iter().map(count).sum())
}

/// A delay takes 1 µs and a sync 100, so the digits of the time say how many of each came in a row.
#[test]
fn a_lone_request_takes_12_signatures_24_checks_and_three_syncs_in_a_row() {
    let mut group = Group::of_four();
    group.network.latency = Duration::from_micros(1);
    group
        .nodes
        .iter_mut()
        .for_each(|it| it.host.sync_time = Duration::from_micros(100));
    for gateway in 0..4 {
        let before = work(&group);
        let time = answer_time(&mut group, gateway).as_micros();
        group.advance(TIMEOUT);
        let [signatures, checks, syncs] = [0, 1, 2].map(|it| work(&group)[it] - before[it]);
        let (in_a_row, delays) = (time / 100, time % 100);
        println!("gateway {gateway}: {signatures} signatures, {checks} checks, {syncs} syncs");
        println!("  in a row: {in_a_row} syncs, {delays} delays");
        assert!(signatures <= 12 && checks <= 24 && syncs <= 12);
        assert_eq!((in_a_row, delays), (3, 5 + u128::from(gateway != 0)));
    }
}

/// Requests gather while batches wait for the app, so a faster app makes smaller batches.
#[test]
fn sixty_four_clients_make_batches_of_16_to_20() {
    let sizes = [0, 100, 500].map(Duration::from_micros).map(|call_time| {
        let mut group = in_one_data_centre();
        group.network.jitter = Duration::from_micros(100);
        group
            .nodes
            .iter_mut()
            .for_each(|it| it.host.app.call_time = call_time);
        let answered = Clients::new(ALL, 64).run(&mut group, 500);
        let size = answered / group.nodes[0].host.ledger.sequences.len();
        println!("64 clients, {call_time:?} a call: {answered} answers in batches of {size}");
        size
    });
    assert!(
        sizes
            .iter()
            .zip([16, 18, 20])
            .all(|(size, least)| *size >= least)
    );
}

#[test]
fn an_answer_is_certified_within_30_ms_of_the_primarys_death() {
    let after_kill = |moment| {
        let mut group = in_one_data_centre();
        Clients::new(ALL, 8).run(&mut group, moment);
        group.kill(0);
        answer_time(&mut group, 2)
    };
    let longest = (0..30).map(after_kill).max().unwrap();
    println!("from a kill to the answer to a new request: {longest:?} at most");
    assert!(longest < millis(30));
}

/// Serves a request, perhaps without one frame. Member 3 is gone, so the others need every vote.
fn serve_without(lost: Option<Sent>) -> (Duration, Vec<Sent>) {
    let (mut group, mut lost) = (in_one_data_centre(), lost);
    group.kill(3);
    group
        .network
        .lose(move |sent| lost.take_if(|it| it == sent).is_some());
    group.serve(1, 1);
    let time = group
        .advance_until(TIMEOUT, |it| it.certified() == [1; 3])
        .expect("it is repaired");
    group.advance(TIMEOUT);
    group.assert_at_rest();
    assert_eq!(group.views(), [0; 3]);
    group
        .network
        .sent
        .retain(|it| it.to != 3 && !it.is("STATUS"));
    (time, group.network.sent)
}

#[test]
fn each_lost_frame_costs_few_questions_and_bytes() {
    let bytes = |all: &[Sent]| all.iter().map(|it| it.frame.encode().len()).sum::<usize>();
    let questions = |all: &[Sent]| all.iter().filter(|it| it.is("ASK")).count();
    let (_, needed) = serve_without(None);
    assert_eq!(questions(&needed), 0);
    for lost in &needed {
        let (time, sent) = serve_without(Some(lost.clone()));
        let (questions, bytes) = (
            questions(&sent),
            bytes(&sent).saturating_sub(bytes(&needed)),
        );
        let (kind, Sent { from, to, .. }) = (lost.frame.kind(), lost);
        println!("{kind} from {from} to {to}: {questions} questions, {bytes} bytes, {time:?}");
        assert!(questions <= 6 && bytes <= 4 << 10 && time < millis(100));
    }
}
