//! Which PROMISEs are evidence from behavior version 8 on, and what they decide: rule 87.

use byzantine_behavior::LATEST;
use byzantine_consensus::limits::BATCH_REQUESTS;
use byzantine_consensus::{Evidence, Finding, Frame, Rejection, Resolution, Sequence};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::group::forge::digest;
use crate::group::{ALL, BACKUPS, Group, TIMEOUT};

use Finding::{Differing, Marked, TooFew};

/// The status that a RESOLVE with these PROMISEs certifies, if it is accepted. Each is of another
/// member, and has the leaf of the app that it names.
fn decided(mut group: Group, promises: &[(usize, Option<Finding>)]) -> Option<u16> {
    group.odd(ALL, true);
    group.network.withhold("PROMISE", ALL);
    group.serve(0, 1);
    group.crash(0);
    let sign = |(id, (like, finding)): (usize, &(usize, Option<Finding>))| {
        let plain = group.promise(id, 1, &group.leaves(*like, 1)).body;
        let found = finding.map(|it| plain.clone().with_findings([it]));
        group.sign(id, found.unwrap_or(plain))
    };
    let resolution = Resolution {
        sequence: Sequence(1),
        evidence: Evidence::Promises(promises.iter().enumerate().map(sign).collect()),
    };
    group.propose_resolve(BACKUPS, 2, vec![resolution]);
    group.advance(TIMEOUT / 2);
    group.statuses(1).pop()
}

#[test]
fn a_leaf_needs_q_promises_or_f_plus_1_marks() {
    let (plain, marked, other) = ((1, None), (1, Some(Marked)), (2, Some(Marked)));
    for (promises, status) in [
        (&[plain, plain, plain][..], Some(200)),
        (&[marked, marked, other], Some(200)),
        (&[marked, plain, other], Some(502)),
        (&[(1, Some(Differing)), marked, other], Some(502)),
        (&[marked, plain, other, plain], Some(200)),
        (&[plain, plain, other, (2, None)], Some(502)),
        (&[marked, marked], None),
    ] {
        assert_eq!(
            decided(Group::new(4, 1, 8), promises),
            status,
            "{promises:?}"
        );
    }
}

/// Old data: an uncertified journal can hold such a RESOLVE.
#[test]
fn earlier_versions_take_f_plus_1_promises_and_neither_findings_nor_further_ones() {
    let (plain, other) = ((1, None), (2, None));
    let earlier = || Group::of_version(4, 1, 8, 7);
    assert_eq!(decided(earlier(), &[plain, plain, other]), Some(200));
    assert_eq!(decided(earlier(), &[plain, plain, other, other]), None);
    assert_eq!(decided(earlier(), &[plain, plain, (2, Some(TooFew))]), None);
}

/// Adoption: findings are malformed before it.
#[test]
fn a_promise_has_one_list_of_findings_that_is_no_longer_than_a_batch() {
    for (behavior, lists, is_taken) in [
        (LATEST, &[BATCH_REQUESTS][..], true),
        (LATEST, &[BATCH_REQUESTS + 1], false),
        (LATEST, &[1, 1], false),
        (7, &[1], false),
    ] {
        let mut group = Group::of_version(4, 1, 8, behavior);
        let mut promise = group.promise(3, 1, &[Some(digest(1))]).body;
        for length in lists {
            promise = promise.with_findings(vec![Marked; *length]);
        }
        let frame = Frame::Promise(group.sign(3, promise));
        let expected = (!is_taken).then_some(Rejection::Malformed);
        assert_eq!(group.rejection(3, 0, &frame), expected, "{lists:?}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 32,
        rng_seed: RngSeed::Fixed(87),
        ..ProptestConfig::default()
    })]

    #[test]
    fn findings_are_read_as_they_were_written(
        findings in prop::collection::vec(
            prop::sample::select(vec![TooFew, Marked, Differing]),
            0..=BATCH_REQUESTS,
        ),
    ) {
        let group = Group::new(1, 0, 8);
        let promise = group.promise(0, 1, &[]).body.with_findings(findings.clone());
        let bytes = Frame::Promise(group.sign(0, promise)).encode();
        let Some(Frame::Promise(read)) = Frame::decode(&bytes) else {
            panic!("it is a PROMISE");
        };
        for index in 0..=BATCH_REQUESTS {
            let written = findings.get(index).copied().unwrap_or(TooFew);
            prop_assert_eq!(read.body.finding(index), written);
        }
    }
}
