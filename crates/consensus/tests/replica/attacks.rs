//! One liar among four, which tries to stop the service, to leave out a request, or to make it pay.

use byzantine_consensus::limits::{
    BATCH_REQUESTS, INLINE_BYTES, NAMES, UNCERTIFIED_BYTES_AT_MOST, WINDOW, operation_bytes,
};
use byzantine_consensus::{
    Ask, Batch, Evidence, Frame, Give, PromisedAnswer, Request, Resolution, Results, Sequence,
    Status, Submitted, Suspicion, UnixMillis, View, Vote,
};

use crate::group::clients::Clients;
use crate::group::forge::digest;
use crate::group::{ALL, BACKUPS, Group, MINUTE, TIMEOUT, millis};

#[test]
fn a_replica_that_committed_without_a_proof_still_sends_its_commit() {
    let mut group = Group::of_four();
    group.network.lose(|it| it.to == 2 && it.is("PREPARE"));
    group
        .network
        .lose(|it| it.from == 3 && it.to != 2 && it.is("COMMIT"));
    group.serve(0, 1);
    group.kill(3);
    assert_eq!(group.committed(), [0, 0, 1]);
    group.network.heal();
    group.advance(10 * TIMEOUT);
    assert_eq!(group.certified(), [1; 3]);
}

#[test]
fn entries_that_lead_to_a_certificate_which_only_a_liar_has_do_not_hold_a_replica_back() {
    let mut group = Group::of_four();
    group.network.isolate(2);
    group.serve(0, 1);
    group
        .network
        .lose(|it| matches!(it.frame, Frame::Attest(says) if it.to != 3 || says.sequence.0 < 3));
    group.serve(0, 2);
    assert_eq!(group.certified(), [1, 1, 0, 3]);
    let ledger = &group.nodes[3].host.ledger;
    let mut piece = ledger.entries(2, 1).unwrap();
    piece.first = Sequence(1);
    piece.entries.insert(0, ledger.sequences[0].entry());
    group.crash(3);
    group.network.heal();
    group.network.latency = millis(2);
    for _ in 0..3 * TIMEOUT {
        group.forge(
            3,
            &[2],
            &Frame::Status(Status {
                certified: Sequence(3),
                ..Status::default()
            }),
        );
        group.forge(
            3,
            &[2],
            &Frame::Give(Give::Entries(Box::new(piece.clone()))),
        );
        group.advance(1);
    }
    assert_eq!(group.certified(), [3; 3]);
}

fn lapsing_in(milliseconds: u64, group: &Group, request: &Request) -> Submitted {
    let since = UnixMillis(group.time().unix.0 - MINUTE + milliseconds);
    Submitted {
        since,
        request: request.encode(),
    }
}

#[test]
fn requests_that_lapse_do_not_hide_another_from_the_primary() {
    let mut group = Group::of_four();
    group.crash(3);
    group.network.latency = millis(2);
    for lifetime in [vec![TIMEOUT / 2 + 1; NAMES], vec![2 * TIMEOUT]].concat() {
        let request = group.new_request();
        group.forge(
            3,
            &[1, 2],
            &Frame::Requests(vec![lapsing_in(lifetime, &group, &request)]),
        );
    }
    group.advance(2 * TIMEOUT);
    assert_eq!(group.reasons(1), []);
}

#[test]
fn a_primary_that_makes_a_request_lapse_at_one_backup_again_and_again_is_left() {
    let mut group = Group::of_four();
    group.crash(0);
    group.network.latency = millis(20);
    let censored = group.new_request();
    group.submit(2, &censored);
    for _ in 0..3_000 {
        group.forge(
            0,
            &[1],
            &Frame::Requests(vec![lapsing_in(100, &group, &censored)]),
        );
        group.advance(10);
    }
    assert_eq!(group.calls(), [1; 3]);
}

#[test]
fn requests_that_lapse_before_the_primary_can_have_them_evict_nobody() {
    let frames: [fn(Vec<Submitted>) -> Frame; 2] =
        [Frame::Requests, |it| Frame::Give(Give::Requests(it))];
    for (frame, count) in frames.into_iter().flat_map(|it| [(it, 0), (it, 1)]) {
        let (mut group, mut clients) = (Group::of_four(), Clients::new(&[0], count));
        group.crash(3);
        group.network.latency = millis(2);
        for _ in 0..500 {
            let request = group.new_request();
            group.forge(3, &[1, 2], &frame(vec![lapsing_in(20, &group, &request)]));
            clients.run(&mut group, 10);
        }
        group.serve(0, 1);
        group.advance(100);
        assert_eq!(group.reasons(1), [], "{count} clients");
    }
}

#[test]
fn a_primary_that_proposes_to_one_backup_alone_leaves_most_of_the_throughput() {
    // It stays, since that backup passes each proposal on.
    let answered = |lying: bool| {
        let (mut group, mut clients) = (Group::of_four(), Clients::new(BACKUPS, 3));
        group.network.latency = millis(2);
        group
            .network
            .lose(move |it| lying && it.from == 0 && it.to != 1 && it.is("PRE-PREPARE"));
        clients.run(&mut group, 5_000);
        clients.run(&mut group, 2_000)
    };
    let (fair, attacked) = (answered(false), answered(true));
    assert!(
        5 * attacked > 4 * fair,
        "{attacked} answers in place of {fair}"
    );
}

#[test]
fn a_backup_that_passes_proposals_on_faster_than_the_primarys_links_evicts_nobody() {
    let mut group = Group::of_four();
    group.network.latency = millis(5);
    let suspicion = group.sign(1, Suspicion { view: View(0) });
    group.forge(1, &[0, 2, 3], &Frame::Suspect(suspicion));
    for _ in 0..40 {
        group.serve(0, 1);
        let proposal = group.said(0, "PRE-PREPARE").pop().unwrap();
        group.forge(1, &[2, 3], &proposal);
        group.advance(50);
    }
    assert_eq!((group.views(), group.calls()), (vec![0; 4], vec![40; 4]));
}

#[test]
fn a_request_that_is_proposed_to_one_backup_in_vain_again_and_again_ends_the_view() {
    let mut group = Group::of_four();
    group.crash(0);
    let censored = [group.new_request()];
    group.submit(2, &censored[0]);
    for sequence in 1..50 {
        group.propose(0, &[1], &group.batch(sequence + 1, &censored), &[]);
        group.propose_new(0, &[2, 3], sequence);
        group.advance(TIMEOUT / 2);
    }
    assert!(group.nodes[2].host.app.calls.contains(&censored[0].id()));
}

#[test]
fn a_proposal_at_the_windows_end_is_no_excuse_for_leaving_out_requests() {
    let (mut group, empty) = (Group::of_four(), |it| Batch::empty(Sequence(it)));
    group.crash(0);
    group.serve(2, 1);
    for sequence in 1..30 {
        group.propose(0, BACKUPS, &empty(sequence + WINDOW - 1), &[]);
        group.propose(0, BACKUPS, &empty(sequence), &[]);
        group.advance(TIMEOUT - 100);
    }
    assert_eq!(group.calls(), [1; 3]);
}

#[test]
fn a_window_that_is_kept_full_of_the_primarys_own_requests_is_no_excuse_either() {
    let mut group = Group::new(4, 1, 4);
    group.crash(0);
    group
        .nodes
        .iter_mut()
        .for_each(|it| it.host.app.call_time = millis(TIMEOUT / 2));
    let censored = group.new_request();
    group.submit(2, &censored);
    for sequence in 1..40 {
        group.propose_new(0, BACKUPS, sequence);
        group.advance(if sequence < 4 { 0 } else { TIMEOUT / 2 });
    }
    assert!(group.nodes[2].host.app.calls.contains(&censored.id()));
}

/// Evidence must be checked even for a sequence that is already certified, or it could be any bytes
/// of any length.
#[test]
fn a_resolve_whose_entry_would_fit_no_frame_is_not_agreed_to() {
    let mut group = Group::of_four();
    group.serve(0, 1);
    group.odd(ALL, true);
    group.network.withhold("PROMISE", ALL);
    group.serve(0, 1);
    let (mut junk, leaf) = (group.promise(0, 1, &[]), vec![0; operation_bytes(4)].into());
    junk.body.answers.push(PromisedAnswer {
        index: 0,
        leaf,
        fields: "".into(),
    });
    let junk = Resolution {
        sequence: Sequence(1),
        evidence: Evidence::Promises(vec![junk]),
    };
    let vote = group.propose_resolve(&[1], 3, vec![junk, group.promised(BACKUPS, 2)]);
    assert!(!group.agreed(1, vote));
}

#[test]
fn a_resolve_of_sequence_0_makes_no_leaf_that_cannot_be_read() {
    let mut group = Group::of_four();
    group.odd(ALL, true);
    group.network.withhold("PROMISE", ALL);
    group.serve(0, 1);
    group.crash(0);
    group.network.heal();
    let junk = Resolution {
        sequence: Sequence(0),
        evidence: Evidence::Results(Results(vec![])),
    };
    group.propose_resolve(BACKUPS, 2, vec![junk, group.promised(BACKUPS, 1)]);
    group.serve(1, 1);
    group.advance(3 * TIMEOUT);
    assert_eq!(group.statuses(1), [502, 502]);
}

#[test]
fn a_backup_agrees_to_so_many_uncertified_answers_in_whichever_order_they_are_proposed() {
    for descending in [false, true] {
        let mut group = Group::of_four();
        group.network.isolate(1);
        for place in 1..WINDOW {
            let requests: Vec<_> = (0..BATCH_REQUESTS).map(|_| group.new_request()).collect();
            let batch = group.batch(if descending { WINDOW - place } else { place }, &requests);
            group.propose(0, &[1], &batch, &requests);
        }
        let agreed = group.said(1, "PREPARE").len();
        assert!(
            agreed * BATCH_REQUESTS * INLINE_BYTES <= UNCERTIFIED_BYTES_AT_MOST,
            "{agreed} batches"
        );
    }
}

#[test]
fn a_flood_of_questions_gets_few_answers_and_takes_none_from_others() {
    let mut group = Group::of_four();
    group.serve(0, 8);
    for asker in [vec![3; 1_000], vec![2]].concat() {
        group.forge(asker, &[1], &Frame::Ask(Ask::Entries(Sequence(1))));
    }
    assert!(group.replay(3, "ENTRIES").len() <= 64);
    assert_eq!(group.replay(2, "ENTRIES").len(), 1);
}

#[test]
fn the_smallest_and_the_largest_numbers_do_no_harm() {
    let mut group = Group::of_four();
    group.crash(3);
    let numbers = [0, 1, 7, u64::MAX - 1, u64::MAX];
    for (view, sequence) in numbers
        .into_iter()
        .flat_map(|view| numbers.map(|it| (View(view), Sequence(it))))
    {
        for frame in frames_about(
            &group,
            Vote {
                view,
                sequence,
                digest: digest(1),
            },
        ) {
            group.forge(3, &[0, 1, 2], &frame);
        }
        group.serve(1, 1);
        group.advance(300);
    }
    assert_eq!((group.views(), group.calls()), (vec![0; 3], vec![25; 3]));
}

fn frames_about(group: &Group, vote: Vote) -> Vec<Frame> {
    let (
        Vote {
            view, sequence: at, ..
        },
        leaves,
    ) = (vote, [Some(digest(1)); BATCH_REQUESTS]);
    let status = Status {
        view,
        closed: at,
        committed: at,
        executed: at,
        certified: at,
        ..Status::default()
    };
    let asks = [
        Ask::Order(at),
        Ask::Results(at),
        Ask::Entries(at),
        Ask::Answers(at, vec![0, 255]),
        Ask::Bodies(vote.batch(), vec![0, 255]),
    ];
    let said = [
        Frame::Status(status),
        Frame::Status(status),
        group.pre_prepare(3, &Batch::empty(at)),
        Frame::Prepare(group.sign(3, vote)),
        Frame::Commit(vote),
        Frame::Suspect(group.sign(3, Suspicion { view })),
        Frame::Result(group.result(3, at.0, &leaves)),
        Frame::Promise(group.promise(3, at.0, &leaves)),
    ];
    said.into_iter().chain(asks.map(Frame::Ask)).collect()
}
