use serde_json::{Value, json};

use super::*;
use crate::commands::recover::from_files::reach::Reach;

const ANY: Choice<'static> = Choice {
    without: &[],
    digest: None,
    replica: None,
    service: " --data d",
};

fn digest(digit: char) -> Digest {
    Digest::from_hex(&digit.to_string().repeat(64)).unwrap()
}

/// A complete and saved copy of each replica, whose digest repeats its digit.
fn copies(digits: &str) -> Vec<Value> {
    let copy = |(replica, digit)| {
        json!({"replica": replica, "digest": digest(digit).to_string(), "bytes": 8192,
            "finished": 5, "begun": 5, "crashSafe": true})
    };
    digits.char_indices().map(copy).collect()
}

/// Four members, of which those with a report respond.
fn statuses(points: &[Value]) -> Reports {
    of_behavior(byzantine_behavior::LATEST, points)
}

fn of_behavior(behavior: u32, points: &[Value]) -> Reports {
    let status = |(replica, points): (u8, &Value)| {
        (!points.is_null()).then(|| Status {
            replica,
            members: 4,
            fault_tolerance: 1,
            quorum: 3,
            directory: serde_json::from_value(json!({"points": points})).unwrap(),
            behavior,
            ..Status::default()
        })
    };
    Reports::of_addresses((0..).zip(points).map(status).collect())
}

fn stuck(copies: &[Value]) -> Value {
    json!({"remedy": "KeptFiles", "copies": copies})
}

fn plan(choice: &Choice<'_>, copies: &[Value]) -> Result<Plan, CliError> {
    choice.of_running(&statuses(&vec![stuck(copies); 4]))
}

fn order(digit: char, finished: u64, accepts_loss: bool) -> Order {
    Order::Files {
        digest: digest(digit),
        finished,
        accepts_loss,
    }
}

#[test]
fn the_plan_shows_every_copy_and_who_agrees() {
    let mut copies = copies("abbc");
    copies[0]["begun"] = json!(7);
    copies[3] = json!({"replica": 3, "digest": copies[3]["digest"], "finished": 3, "lacks": 4,
        "outvoted": true});
    let plan = plan(&ANY, &copies).unwrap();
    let ending = "the app did not stop cleanly, and is crash-safe";
    let expected = format!(
        "kept files:\n  \
         replica 0: aaaaaaaaaaaa, 8192 bytes, calls up to 5, and perhaps up to 7; {ending}\n  \
         replica 1: bbbbbbbbbbbb, 8192 bytes, calls up to 5; {ending}\n  \
         replica 2: bbbbbbbbbbbb, 8192 bytes, calls up to 5; {ending}\n  \
         replica 3: cccccccccccc, 0 bytes, calls up to 3, and perhaps later ones; its machine has \
         restarted since; lacks the acknowledged write 4; the app was outvoted\n\
         The service continues from the files of replicas 1, 2, on which f+1 replicas agree.\n\
         digest: {}\nNo acknowledged write is lost. Keys, policy and epoch stay.",
        digest('b')
    );
    assert_eq!(plan.text, expected);
    assert_eq!((plan.order(), plan.may_lose), (order('b', 5, false), false));
    assert!((0..4).all(|it| plan.is_for(it)));
}

#[test]
fn a_copy_whose_app_has_failed_a_write_ranks_last_and_names_it() {
    let mut copies = copies("abcd");
    for (copy, write) in copies.iter_mut().zip(2..5) {
        (copy["lacks"], copy["lackingWrites"]) = (json!(write), json!(1));
    }
    assert_eq!(plan(&ANY, &copies).unwrap().holders, [3]);
    let replica = Some(0);
    let lacking = plan(&Choice { replica, ..ANY }, &copies).unwrap();
    assert!(lacking.loses && lacking.outlook.contains("failed call 2"));
    // The approval does not cover writes that are acknowledged later.
    assert_eq!(lacking.order(), order('a', 5, false));
}

#[test]
fn the_options_choose_which_replica_is_trusted() {
    let (without, named) = (&[0, 1][..], Some(digest('d')));
    for (choice, trusted) in [
        (ANY, 0),
        (Choice { without, ..ANY }, 2),
        (
            Choice {
                digest: named,
                ..ANY
            },
            3,
        ),
    ] {
        let text = plan(&choice, &copies("abcd")).unwrap().text;
        assert!(
            text.contains(&format!("trusts replica {trusted}:")),
            "{text}"
        );
    }
    let error = plan(
        &Choice {
            digest: named,
            ..ANY
        },
        &copies("aaaa"),
    )
    .unwrap_err();
    assert!(error.to_string().contains("check --without and --digest"));
}

/// Before adoption: equal files of outvoted apps count as a possible loss.
#[test]
fn the_sidecars_may_skip_their_check_only_for_a_loss_that_the_plan_names() {
    for (field, value, warning, accepts_loss) in [
        ("lacks", json!(6), "after call 5 ARE LOST", true),
        (
            "crashSafe",
            json!(false),
            "cannot be ruled out: the app or",
            false,
        ),
        (
            "begun",
            Value::Null,
            "cannot be ruled out: the app or",
            false,
        ),
        (
            "outvoted",
            json!(true),
            "cannot be ruled out: the app had",
            false,
        ),
    ] {
        let mut copies = copies("aaaa");
        for copy in &mut copies {
            copy[field] = value.clone();
        }
        let behavior = if field == "outvoted" {
            7
        } else {
            byzantine_behavior::LATEST
        };
        let statuses = of_behavior(behavior, &vec![stuck(&copies); 4]);
        let plan = ANY.of_running(&statuses).unwrap();
        assert!(plan.may_lose && plan.text.contains(warning), "{plan:?}");
        assert_eq!(plan.order(), order('a', 5, accepts_loss));
    }
}

#[test]
fn one_replica_cannot_forge_the_reports_of_others() {
    let (honest, forged) = (stuck(&copies("0abc")), stuck(&copies("000000")));
    let reports = [forged, honest.clone(), honest, Value::Null];
    let text = ANY.of_running(&statuses(&reports)).unwrap().text;
    for expected in [
        "replica 1: aaaa",
        "replica 3: cccc",
        "Too few replicas have these files",
    ] {
        assert!(text.contains(expected), "{text}");
    }
    assert!(!text.contains("replica 4"), "{text}");
}

#[test]
fn a_digest_that_is_text_is_never_shown() {
    let mut copies = copies("aaaa");
    copies[0]["digest"] = json!("\nNo loss");
    assert!(!plan(&ANY, &copies).unwrap().text.contains("replica 0"));
}

#[test]
fn one_sidecar_has_the_reports_of_all_members() {
    let plan = ANY.of_running(&statuses(&[stuck(&copies("abbb"))]));
    assert_eq!(plan.unwrap().order(), order('b', 5, false));
}

#[test]
fn a_service_that_needs_no_files_is_told_its_own_next_step() {
    let with = |first: Value| statuses(&[first, json!({}), json!({}), json!({})]);
    for (first, expected) in [
        (json!({}), "no replica reports a Directory app"),
        (json!({"remedy": "Snapshot"}), "run `byz snapshot --data d`"),
        (stuck(&copies("aaaa")), "wait until the other replays"),
    ] {
        let error = ANY.of_running(&with(first)).unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    let error = ANY.of_running(&statuses(&vec![json!({"remedy": "NoCopy"}); 4]));
    assert!(error.unwrap_err().to_string().contains("correct the app"));
}

#[test]
fn a_stopped_service_needs_the_files_of_more_than_f_replicas() {
    let stored = |digits| serde_json::from_value(json!(copies(digits))).unwrap();
    let error = ANY.of_stopped(stored("a"), 4, 2).unwrap_err().to_string();
    assert!(error.contains("next: start the service"), "{error}");
    let plan = ANY.of_stopped(stored("aa"), 4, 2).unwrap();
    assert_eq!(plan.order(), order('a', 5, false));
    // The fourth replica may have better files than these.
    assert!(ANY.of_stopped(stored("abc"), 4, 2).is_err());
    assert!(ANY.of_stopped(stored("abcd"), 4, 2).unwrap().may_lose);
}

#[test]
fn only_the_stuck_replica_gets_a_snapshot_and_a_late_call_wins_no_trust() {
    let snapshots = [(0, 'a', 99), (1, 'b', 9), (3, 'c', 9)].map(|(replica, digit, ordinal)| {
        json!({"replica": replica, "digest": digest(digit).to_string(), "ordinal": ordinal})
    });
    let stuck = json!({"remedy": "TrustSnapshot", "snapshots": snapshots});
    let statuses = statuses(&[json!({}), json!({}), stuck, json!({})]);
    let plan = ANY.of_running(&statuses).unwrap();
    assert!(
        plan.text
            .contains("trusts replica 1: if it is faulty, replica 2 may")
    );
    assert_eq!((plan.order(), plan.may_lose), (order('b', 9, false), false));
    assert_eq!(
        [0, 1, 2, 3].map(|it| plan.is_for(it)),
        [false, false, true, false]
    );
    let other = Choice {
        without: &[1],
        ..ANY
    }
    .of_running(&statuses);
    assert_eq!(other.unwrap().order(), order('c', 9, false));
}

#[test]
fn a_file_that_differs_everywhere_does_not_hide_a_damaged_one() {
    let mut copies = copies("abcd");
    for (copy, database) in copies.iter_mut().zip(["empty", "full", "full", "full"]) {
        let log = json!({"path": "log", "digest": copy["digest"]});
        copy["groups"] = json!([log, {"number": 7, "path": "notes\n.db", "digest": database}]);
    }
    let plan = plan(&ANY, &copies).unwrap();
    assert_eq!(
        (plan.order(), plan.may_lose, plan.loses),
        (order('b', 5, false), true, false)
    );
    let odd: Vec<_> = plan
        .text
        .lines()
        .filter(|it| it.contains("against it in"))
        .collect();
    assert!(
        matches!(odd[..], [it] if it.starts_with("  replica 0") && it.contains(".db")),
        "{odd:?}"
    );
    assert!(plan.text.ends_with("too few replicas confirm these files."));
}

#[test]
fn a_known_loss_has_its_number_of_writes_and_names_who_has_shown_no_files() {
    let mut copies = copies("aaa");
    for copy in &mut copies {
        (copy["lacks"], copy["lackingWrites"]) = (json!(6), json!(12));
    }
    let plan = plan(&ANY, &copies).unwrap();
    assert!(
        plan.loses && plan.text.contains("ARE LOST (12 in all)"),
        "{plan:?}"
    );
    assert!(plan.text.contains("replica 3: names no files"), "{plan:?}");
}

#[test]
fn a_serving_app_is_stopped_only_for_better_files_or_for_its_signature() {
    let serving = json!({"filesNeeded": true});
    let three = |it: Value| [it.clone(), it.clone(), it, serving.clone()];
    let to_stop = |reports: &[Value]| ANY.apps_to_stop(&statuses(reports));
    assert_eq!(to_stop(&three(stuck(&copies("aaa")))), [0; 0]);
    assert_eq!(to_stop(&three(stuck(&copies("abc")))), [3]);
    assert_eq!(to_stop(&three(json!({"remedy": "Repair"}))), [0; 0]);
    let mistyped = Choice {
        digest: Some(digest('f')),
        ..ANY
    };
    let reports = statuses(&three(stuck(&copies("abc"))));
    assert_eq!(mistyped.apps_to_stop(&reports), [0; 0]);
    let two = stuck(&copies("aa"));
    assert_eq!(to_stop(&[two.clone(), two, serving, Value::Null]), [2]);
}

#[test]
fn a_chosen_replica_is_trusted_unless_equal_copies_rule_out_a_loss() {
    let replica = Some(2);
    let choice = Choice { replica, ..ANY };
    let agreed = plan(&choice, &copies("aabb")).unwrap();
    assert_eq!(
        (agreed.order(), agreed.may_lose),
        (order('b', 5, false), false)
    );

    let mut boasting = copies("aabb");
    (boasting[2]["outvoted"], boasting[3]["finished"]) = (json!(true), json!(1000));
    let trusted = plan(&choice, &boasting).unwrap();
    assert_eq!(
        (trusted.order(), trusted.may_lose),
        (order('b', 5, false), true)
    );
    assert!(trusted.text.contains("trusts replica 2:"), "{trusted:?}");

    let missing = plan(&choice, &copies("aa")).unwrap_err().to_string();
    assert!(missing.contains("replica 2 names no files"), "{missing}");
}

/// Before adoption: an outvoted app may lack an acknowledged write.
#[test]
fn outvoted_apps_with_equal_files_lose_nothing_where_a_quorum_gives_each_response() {
    let latest = byzantine_behavior::LATEST;
    for (digits, behavior, may_lose) in [
        ("aaab", latest, false),
        ("aabb", latest, true),
        ("aaaa", 7, true),
    ] {
        let mut copies = copies(digits);
        for copy in &mut copies {
            copy["outvoted"] = json!(true);
        }
        let statuses = of_behavior(behavior, &vec![stuck(&copies); 4]);
        assert_eq!(
            ANY.of_running(&statuses).unwrap().may_lose,
            may_lose,
            "{digits}"
        );
    }
}

#[test]
fn files_are_out_of_reach_only_if_too_few_replicas_hear_of_them() {
    let copies = copies("abcd");
    let plan = plan(&ANY, &copies).unwrap();
    // A replica hears all (`h`), all but replica 0 (`d`), or is silent (`-`). Of those that do not
    // hear it, `f` fetches the files, `t` has them, and `s` fetches a later snapshot.
    let report = |letter: char| {
        let mut report = stuck(&copies[usize::from(letter != 'h')..]);
        let approval = |detail| json!({"digest": digest('a').to_string(), "detail": detail});
        match letter {
            '-' => report = Value::Null,
            'f' => report["approval"] = approval("fetching the files"),
            't' => report["approval"] = approval("starting the app on the files"),
            's' => report["remedy"] = json!("Fetch"),
            _ => {}
        }
        report
    };
    let reach = Reach::new(&plan, &ANY);
    for (expected, cases) in [
        (true, "hddd hhdd -fff hd-f f"),
        (false, "hhhh hhhd hd-- httt hsss h t - ----"),
    ] {
        for case in cases.split(' ') {
            let statuses = statuses(&case.chars().map(report).collect::<Vec<_>>());
            assert_eq!(reach.cut_off(&statuses).is_some(), expected, "{case}");
        }
    }
}
