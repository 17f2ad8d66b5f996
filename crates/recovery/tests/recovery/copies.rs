//! Which kept files a service continues from.

use byzantine_proof::Digest;
use byzantine_recovery::{KeptCopy, choose_copy, excuse_outvoted};

const FAULTY: u8 = 3;

fn copy(replica: u8, files: u8, finished: u64) -> KeptCopy {
    KeptCopy::new(replica, Digest::of(&[files]), finished)
}

fn with(mut copy: KeptCopy, change: impl FnOnce(&mut KeptCopy)) -> KeptCopy {
    change(&mut copy);
    copy
}

/// The holders, whether they are f+1, and whether a write may be lost.
fn chosen(copies: &[KeptCopy]) -> (Vec<u8>, bool, bool) {
    let chosen = choose_copy(copies, 2).unwrap();
    (chosen.holders, chosen.is_agreed, chosen.may_lose)
}

#[test]
fn there_is_no_choice_without_a_copy() {
    assert_eq!(choose_copy(&[], 2), None);
}

#[test]
fn equal_copies_come_before_a_single_one_with_more_calls() {
    let copies = [copy(0, 1, 9), copy(1, 2, 5), copy(2, 2, 5)];
    assert_eq!(chosen(&copies), (vec![1, 2], true, false));
}

#[test]
fn of_single_copies_the_first_saved_one_with_the_most_calls_is_trusted() {
    let unsaved = with(copy(3, 4, 9), |it| it.is_saved = false);
    let copies = [copy(0, 1, 5), copy(1, 2, 7), copy(2, 3, 7), unsaved];
    assert_eq!(chosen(&copies), (vec![1], false, true));
    assert_eq!(chosen(&[unsaved]), (vec![3], false, true));
}

#[test]
fn a_single_good_copy_comes_before_equal_ones_that_lack_a_write_or_were_outvoted() {
    let defects: [fn(&mut KeptCopy); 2] = [|it| it.is_complete = false, |it| it.is_outvoted = true];
    for defect in defects {
        let [one, other] = [0, 1].map(|replica| with(copy(replica, 1, 5), defect));
        assert_eq!(chosen(&[one, other]), (vec![0, 1], true, true));
        assert_eq!(chosen(&[one, other, copy(2, 2, 5)]), (vec![2], false, true));
    }
}

#[test]
fn a_member_that_repeats_a_digest_with_more_calls_stands_alone() {
    let more = copy(FAULTY, 1, 1000);
    let agreed = choose_copy(&[copy(0, 1, 5), more], 2).unwrap();
    assert_eq!((agreed.finished, agreed.is_agreed), (5, true));

    let unsaved = with(more, |it| it.is_saved = false);
    assert_eq!(chosen(&[copy(0, 1, 5), unsaved]), (vec![0], false, true));
    let lacking = with(copy(0, 1, 5), |it| it.is_complete = false);
    assert_eq!(chosen(&[lacking, more]), (vec![FAULTY], false, true));
}

#[test]
fn a_correct_member_vouches_for_all_that_is_said_of_an_agreed_copy() {
    let mut agreed = 0;
    for seed in 0..20_000 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut draw = |replica| {
            with(copy(replica, random.u8(..3), random.u64(..3)), |it| {
                [it.is_complete, it.is_saved, it.is_outvoted] = [(); 3].map(|()| random.bool());
            })
        };
        let copies = [0, 1, 2, FAULTY].map(&mut draw);
        let chosen = choose_copy(&copies, 2).unwrap();
        let is_good = |it: &KeptCopy| it.is_complete && it.is_saved && !it.is_outvoted;
        let vouches = |replica: &u8| {
            let it = &copies[usize::from(*replica)];
            it.digest == chosen.digest
                && it.finished >= chosen.finished
                && (chosen.may_lose || is_good(it))
        };
        assert!(chosen.holders.iter().all(vouches), "seed {seed}");
        assert_eq!(chosen.is_agreed, chosen.holders.len() >= 2, "seed {seed}");
        agreed += usize::from(chosen.is_agreed);
    }
    assert!(agreed > 1000, "{agreed}");
}

#[test]
fn an_app_that_could_save_outweighs_killed_ones_unless_they_are_crash_safe() {
    for (is_saved, chosen) in [(false, 2), (true, 0)] {
        let mut copies = [0, 1, 2].map(|it| KeptCopy::new(it, Digest::of(&[it / 2]), 9));
        (copies[0].is_saved, copies[1].is_saved) = (is_saved, is_saved);
        (copies[2].is_saved, copies[2].is_terminated) = (false, true);
        assert_eq!(choose_copy(&copies, 2).unwrap().holders[0], chosen);
    }
}

#[test]
fn no_claim_of_one_member_outranks_equal_copies_with_every_write() {
    // Their machines have restarted since.
    let rebooted = |it| {
        with(copy(it, 1, 5), |it| {
            (it.is_saved, it.is_crash_safe) = (false, true);
        })
    };
    let boasting = with(copy(FAULTY, 2, 9), |it| it.is_terminated = true);
    assert_eq!(
        chosen(&[rebooted(0), rebooted(1), boasting]),
        (vec![0, 1], true, true)
    );
}

#[test]
fn a_quorum_of_equal_complete_copies_is_credible_although_each_app_was_outvoted() {
    let judged = |files: [u8; 4], lacking: Option<u8>| {
        let mut copies = [0, 1, 2, 3].map(|replica| {
            with(copy(replica, files[usize::from(replica)], 5), |it| {
                (it.is_outvoted, it.is_complete) = (true, lacking != Some(replica));
            })
        });
        excuse_outvoted(&mut copies, 3);
        chosen(&copies)
    };
    assert_eq!(judged([2, 1, 1, 1], None), (vec![1, 2, 3], true, false));
    assert_eq!(judged([1, 1, 2, 2], None), (vec![0, 1], true, true));
    assert_eq!(judged([1, 1, 1, 2], Some(2)), (vec![0, 1], true, true));
}
