//! When the members skip a restart point, and when they no longer can.

use byzantine_recovery::{SkipReport, Skips};

const POINT: u64 = 20;

fn report(supports: Option<u64>, restarted: u64, skipped: &[(u64, u64)]) -> SkipReport {
    let mut report = SkipReport::default();
    (report.supports, report.restarted) = (supports, restarted);
    report.skipped = skipped.to_vec();
    report
}

/// A letter for each other member: it has `g`iven up, `s`kipped or `r`estarted, is `h`eld after it
/// has given up and then restarted, or says nothing.
fn reports(letters: &str) -> Vec<SkipReport> {
    let one = |letter| match letter {
        'g' => report(Some(POINT), 10, &[]),
        's' => report(None, 10, &[(POINT, POINT)]),
        'r' => report(None, POINT, &[]),
        'h' => report(Some(POINT), POINT, &[]),
        _ => SkipReport::default(),
    };
    letters.chars().map(one).collect()
}

/// Those of these groups of three others for which a rule applies.
fn applying<'a>(groups: &[&'a str], rule: impl Fn(&Skips<'_>) -> bool) -> Vec<&'a str> {
    let applies = |it: &&str| rule(&Skips::new(&reports(it), (2, 3)));
    groups.iter().copied().filter(applies).collect()
}

#[test]
fn a_skip_needs_a_quorum_of_supporters() {
    let groups = ["g--", "grr", "gg-", "ggr", "gs-", "gh-", "ggg"];
    let own = applying(&groups, |it| it.is_agreed(POINT, Some(POINT)));
    assert_eq!(own, ["gg-", "ggr", "gs-", "gh-", "ggg"]);
    for supports in [None, Some(POINT - 1)] {
        assert_eq!(
            applying(&groups, |it| it.is_agreed(POINT, supports)),
            ["ggg"]
        );
    }
    assert!(applying(&groups, |it| it.is_agreed(POINT + 1, Some(POINT + 1))).is_empty());
}

#[test]
fn a_member_does_not_skip_alone_while_it_can_fetch_the_snapshot() {
    let groups = ["hh-", "ghr", "ghh"];
    assert!(applying(&groups, |it| it.is_agreed(POINT, Some(POINT))).is_empty());
}

#[test]
fn a_member_with_a_snapshot_follows_only_members_that_have_skipped() {
    let groups = ["ggg", "sgg", "ss-", "ssr"];
    assert_eq!(applying(&groups, |it| it.is_skipped(POINT)), ["ss-", "ssr"]);
    assert_eq!(
        applying(&["s--", "ss-"], |it| it.is_agreed(POINT, None)),
        ["ss-"]
    );
}

#[test]
fn a_supporter_goes_on_from_its_snapshot_once_a_quorum_has_one() {
    let groups = ["rgg", "hs-", "rrg", "rhs", "hh-"];
    assert_eq!(
        applying(&groups, |it| it.is_refused(POINT)),
        ["rrg", "rhs", "hh-"]
    );
}

#[test]
fn a_later_snapshot_does_not_count_for_a_point_inside_a_skipped_run() {
    let others = [(); 2].map(|()| report(None, 90, &[(10, 30), (50, 50)]));
    let skips = Skips::new(&others, (2, 3));
    let decisions = |point| (skips.is_skipped(point), skips.is_refused(point));
    assert_eq!([10, 20, 30, 50].map(decisions), [(true, false); 4]);
    assert_eq!([9, 31, 90].map(decisions), [(false, true); 3]);
    assert_eq!(decisions(91), (false, false));
}

#[test]
fn a_single_provider_decides_alone() {
    let skips = Skips::new([], (1, 1));
    assert!(skips.is_agreed(POINT, Some(POINT)) && !skips.is_agreed(POINT, None));
    assert!(skips.is_refused(POINT) && !skips.is_skipped(POINT));
}
