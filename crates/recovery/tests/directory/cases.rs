//! Single decisions that the search does not reach, since it has one kind of app and no clocks.

use byzantine_proof::Digest;
use byzantine_recovery::directory::{
    CheckStep, Comparison, Condition, CopyStep, Event, Held, Member, Report, Seat, Statement, View,
};
use byzantine_recovery::{KeptCopy, LastPoint, PointVote};
use byzantine_status::Remedy;

fn copy(files: char) -> KeptCopy {
    KeptCopy::new(0, Digest::of(&[files as u8]), 5)
}

/// A member with the files `a`. A peer serves (`+`), starts (`.`), is silent (`_`), has halted without
/// files (`!`), or has halted with the files of its letter.
fn view(peers: &str) -> View {
    let report = |(number, sign): (u8, char)| {
        let report = Report {
            app: match sign {
                '_' => return None,
                '+' => Condition::Serving,
                '.' => Condition::Starting,
                _ => Condition::Differs,
            },
            kept: sign.is_alphabetic().then(|| copy(sign)),
            ..Report::default()
        };
        Some((number, report))
    };
    let (mut view, faults) = (View::default(), peers.len() / 3);
    view.seat = Some(Seat::new(0, peers.len(), (faults + 1, 2 * faults + 1)));
    view.peers = (1..).zip(peers.chars()).filter_map(report).collect();
    (view.kept, view.can_request) = (Some(copy('a')), true);
    view
}

fn with_other_files(is_strict: bool, waited: u64) -> Member {
    let mut member = Member::new(true, is_strict);
    member.before_replacing(Held::Unfinished, &View::default());
    member.observe(Event::Started(0));
    assert_eq!(member.compare_after(Some(copy('a'))), Some(5));
    member.observe(Event::Compared(Comparison::OtherFiles));
    member.observe(Event::Elapsed(waited));
    member
}

#[test]
fn other_files_stop_an_app_only_if_a_quorum_may_have_kept_the_same() {
    use CheckStep::{StopAndCompare, Wait, Warn};
    for (peers, waited, step) in [
        ("aa+", 0, StopAndCompare),
        ("bcd", 1_000, Warn),
        ("a++", 1_000, Warn),
        // These reports may be older than a crash of all apps.
        ("+++", 0, Wait),
        ("..+", 60_000, Wait),
        ("__+", 60_000, Wait),
        ("ab_", 1_000, Wait),
        ("ab_", 20_000, StopAndCompare),
        ("", 0, Warn),
    ] {
        let found = with_other_files(true, waited).after_replaying(&view(peers));
        assert_eq!(found, step, "{peers} after {waited} ms");
    }
    assert_eq!(
        with_other_files(false, 0).after_replaying(&view("aaa")),
        Warn
    );
}

#[test]
fn a_copy_that_no_replay_has_confirmed_stays_until_a_certified_snapshot() {
    let mut member = with_other_files(true, 1_000);
    member.after_replaying(&view("bcd"));
    assert!(!member.serve(Some(5), Some(4), false));
    let mut serving = view("+++");
    serving.app = Condition::Serving;
    member.observe(Event::Ordered(LastPoint::new(4, 0), 5));
    let vote = Statement::Vote(PointVote::repair(5));
    assert_eq!(member.report(&serving).statement, Some(vote));
    assert!(member.serve(Some(5), Some(5), false));
}

#[test]
fn files_that_a_read_may_have_changed_are_compared_before_and_after_it() {
    use Comparison::{Equal, OtherFiles};
    for (second, last) in [
        (Equal, CheckStep::Continue),
        (OtherFiles, CheckStep::StopAndCompare),
    ] {
        let (mut member, mut view) = (Member::new(true, true), view("aaa"));
        view.kept.as_mut().unwrap().open_read = Some(7);
        member.before_replacing(Held::Unfinished, &view);
        member.observe(Event::Started(0));
        for (call, found, step) in [(5, OtherFiles, CheckStep::Continue), (7, second, last)] {
            assert_eq!(member.compare_after(view.kept), Some(call));
            assert_eq!(member.after_replaying(&view), CheckStep::Compare);
            member.observe(Event::Compared(found));
            assert_eq!(member.after_replaying(&view), step);
        }
    }
}

#[test]
fn files_from_before_a_reboot_never_stop_an_app() {
    let (mut member, mut torn) = (Member::new(true, true), copy('a'));
    member.before_replacing(Held::Unfinished, &View::default());
    member.observe(Event::Started(0));
    torn.is_exact = false;
    assert_eq!(member.compare_after(Some(torn)), None);
    assert!(!member.serve(Some(5), None, false));
}

#[test]
fn members_that_all_fail_to_copy_do_not_count_each_others_last_reports() {
    for (peers, waited, may_replace) in [
        ("+++", 0, false),
        ("+..", 60_000, false),
        ("++.", 10_000, true),
        ("", 60_000, false),
    ] {
        let mut member = Member::new(true, true);
        member.observe(Event::Copied(false));
        member.observe(Event::Elapsed(waited));
        let step = member.before_replacing(Held::Served(Some(9)), &view(peers));
        assert_eq!(matches!(step, CopyStep::Replace(_)), may_replace, "{peers}");
    }
}

#[test]
fn the_remedy_is_the_first_one_that_can_work() {
    use Remedy::{Fetch, KeptFiles, NoCopy, Repair, Snapshot, TrustSnapshot, Upgrade, Wait};
    let remedy = |is_crash_safe, waited, mut view: View| {
        let mut member = Member::new(is_crash_safe, true);
        member.observe(Event::Halted(3));
        member.observe(Event::Elapsed(waited));
        view.app = Condition::Differs;
        member.remedy(&view).unwrap()
    };
    for (peers, snapshots, waited, expected) in [
        ("+++", "ssz", 0, Fetch),
        ("+++", "xyz", 0, TrustSnapshot),
        ("+++", "s", 600_000, Repair),
        ("++a", "", 0, Repair),
        ("++a", "", 180_000, KeptFiles),
        ("+aa", "s", 0, KeptFiles),
        ("+a_", "", 0, KeptFiles),
        ("a..", "", 600_000, Wait),
        ("aaa", "", 0, KeptFiles),
    ] {
        let mut view = view(peers);
        for ((_, report), name) in view.peers.iter_mut().zip(snapshots.bytes()) {
            report.newest = Some((4, Digest::of(&[name])));
        }
        assert_eq!(remedy(true, waited, view), expected, "{peers} {snapshots}");
    }
    assert_eq!(remedy(false, 0, view("+++")), Snapshot);
    for (snapshots, expected) in [("xyz", Snapshot), ("ssz", Repair)] {
        let mut view = view("+++");
        for ((_, report), name) in view.peers.iter_mut().zip(snapshots.bytes()) {
            report.newest = Some((2, Digest::of(&[name])));
        }
        assert_eq!(remedy(true, 0, view), expected, "{snapshots}");
    }
    let mut earlier = view("+++");
    earlier.can_request = false;
    assert_eq!(remedy(true, 0, earlier), Upgrade);
    for (peers, expected) in [("!!+", KeptFiles), ("!!!", NoCopy)] {
        let mut view = view(peers);
        view.kept = None;
        assert_eq!(remedy(true, 0, view), expected);
    }
}

#[test]
fn only_its_administrator_begins_and_prolongs_a_pause() {
    let (mut member, mut view) = (Member::new(false, true), view("abc"));
    view.app = Condition::Serving;
    member.observe(Event::Ordered(LastPoint::new(8, 0), 9));
    member.duty(&view);
    assert!(!member.take_pause(8, 8));

    view.pause = Some(7);
    member.duty(&view);
    // The snapshot lacks the requested call, lacks an executed one, or is ahead of the app.
    for (applied, snapshot) in [(6, 6), (9, 8), (7, 8)] {
        assert!(!member.take_pause(applied, snapshot));
    }
    assert!(member.take_pause(8, 8) && !member.may_resume(&view));

    for (pause, certified) in [(None, None), (Some(7), Some(8))] {
        let mut member = member.clone();
        (view.pause, view.certified) = (pause, certified);
        member.duty(&view);
        assert!(member.may_resume(&view) && !member.take_pause(8, 8));
    }
}

#[test]
fn equal_snapshots_are_awaited_only_if_they_are_agreed() {
    let (mut member, mut view) = (Member::new(true, true), view("+++"));
    member.observe(Event::Halted(3));
    (view.app, view.needs_vouchers) = (Condition::Differs, true);
    for (_, report) in &mut view.peers[..2] {
        report.newest = Some((4, Digest::of(b"outvoted")));
    }
    for (agreed, expected) in [(2, Remedy::TrustSnapshot), (4, Remedy::Fetch)] {
        view.agreed = Some(agreed);
        assert_eq!(member.remedy(&view), Some(expected));
    }
}

#[test]
fn only_databases_stop_the_replay_of_an_undeclared_app_and_other_files_need_not_be_equal() {
    use CheckStep::{Continue, Hold, Rebuild, StopAndCompare, Warn};
    use Comparison::{OtherDatabases, OtherFiles};
    for (is_crash_safe, peers, databases, steps) in [
        (false, "aaa", "rrr", &[(OtherFiles, Continue)][..]),
        (false, "bcd", "rxy", &[(OtherDatabases, Warn)]),
        (true, "bcd", "rrr", &[(OtherFiles, Warn)]),
        (
            false,
            "bcd",
            "rrx",
            &[(OtherDatabases, StopAndCompare), (OtherDatabases, Hold)],
        ),
        (
            true,
            "bcd",
            "rrx",
            &[(OtherDatabases, StopAndCompare), (OtherFiles, Rebuild)],
        ),
        (
            true,
            "aaa",
            "rrr",
            &[(OtherDatabases, StopAndCompare), (OtherFiles, Hold)],
        ),
    ] {
        let (mut member, mut view) = (Member::new(is_crash_safe, true), view(peers));
        let theirs = view.peers.iter_mut().map(|(_, report)| &mut report.kept);
        let copies = theirs.chain([&mut view.kept]).flatten();
        for (copy, rows) in copies.zip(databases.bytes().chain(*b"r")) {
            copy.databases = Some(Digest::of(&[rows]));
        }
        member.before_replacing(Held::Unfinished, &view);
        member.observe(Event::Started(0));
        assert_eq!(member.compare_after(view.kept), Some(5));
        assert_eq!(
            member.compare_after(Some(copy('a'))).is_some(),
            is_crash_safe
        );
        for (found, step) in steps {
            member.observe(Event::Compared(*found));
            member.observe(Event::Elapsed(1_000));
            assert_eq!(member.after_replaying(&view), *step, "{peers} {databases}");
        }
    }
}

#[test]
fn a_member_approves_its_own_files_only_if_nothing_is_left_to_choose() {
    let changes: [(fn(&mut View), _); 7] = [
        (|_| {}, true),
        (|view| view.kept.as_mut().unwrap().is_outvoted = true, true),
        (|view| view.kept.as_mut().unwrap().is_saved = false, false),
        (
            |view| view.kept.as_mut().unwrap().is_complete = false,
            false,
        ),
        (|view| view.peers.truncate(1), false),
        (|view| view.needs_vouchers = false, false),
        (|view| view.pause = Some(5), false),
    ];
    for (number, (change, is_approved)) in changes.into_iter().enumerate() {
        let (mut member, mut view) = (Member::new(true, true), view("aab"));
        member.observe(Event::Halted(3));
        (view.app, view.needs_vouchers) = (Condition::Differs, true);
        change(&mut view);
        member.duty(&view);
        assert_eq!(member.approved().is_some(), is_approved, "{number}");
        if is_approved {
            assert_eq!(member.remedy(&view), Some(Remedy::Wait));
            member.observe(Event::Elapsed(30_000));
            assert_eq!(member.remedy(&view), Some(Remedy::KeptFiles));
        }
    }
}
