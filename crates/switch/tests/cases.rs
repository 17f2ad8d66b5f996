//! The one table of what the planner decides. `cases.txt` explains its notation.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::time::Duration;

use byzantine_config::{Command, Operation};
use byzantine_proof::{
    Change, Configuration, Digest, Handover, HttpSettings, Member, Membership, ReplicaId,
    SecretKey, ServiceName,
};
use byzantine_resource::{Application, ByzantineService, DurationText, Rollout, State, StateType};
use byzantine_status::{AppVersionStatus, SwitchRoom, VersionPhase};
use byzantine_switch::{Attempt, Planner, Replica, Settings, Stage, Terms};

const NEW: &str = "new";

/// When the last stage began.
const SINCE: Duration = Duration::from_secs(1000);

#[test]
fn the_planner_decides_as_the_table_says() {
    let lines = include_str!("cases.txt").lines().zip(1..);
    let cases: Vec<_> = lines
        .filter(|(line, _)| !line.is_empty() && !line.starts_with('#'))
        .collect();
    assert!(!cases.is_empty());
    let mut wrong = Vec::new();
    for (line, number) in cases {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let [terms, service, last, replicas, expected] = cells[..] else {
            panic!("line {number} does not have five columns");
        };
        let decided = decide(terms, service, last, replicas);
        if decided != expected {
            wrong.push(format!(
                "line {number}: expected `{expected}`, got `{decided}`"
            ));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

fn decide(terms: &str, service: &str, last: &str, replicas: &str) -> String {
    let (new, terms) = (&label(terms), read_terms(terms));
    let replicas: Vec<&str> = replicas.split_whitespace().collect();
    let (size, service) = match service.split_once(" of ") {
        Some((service, size)) => (size.parse().unwrap(), service),
        None => (u8::try_from(replicas.len()).unwrap(), service),
    };
    let first = first_configuration(size);
    if let Err(hold) = terms.allowing_replay().handover() {
        let planner = Planner::new(terms, &first, &[], SINCE);
        assert_eq!(planner.begin(new), Err(hold));
        return format!("Hold: {hold:?}");
    }
    let pause = terms.allowing_replay().pause(&first, new).unwrap();
    let current = configuration(service, first, &pause);
    let replicas: Vec<_> = replicas.iter().map(|it| replica(it, &pause)).collect();
    let mut words = last.split_whitespace();
    let step = words.next().unwrap();
    let words: Vec<&str> = words.collect();
    let waited = words
        .iter()
        .find_map(|it| it.strip_suffix('s')?.parse().ok());
    let now = SINCE + Duration::from_secs(waited.unwrap_or(1));
    let planner = Planner::new(terms, &current, &replicas, now);
    let before = match step {
        "begin" => {
            return match planner.begin(new) {
                Ok(it) => format!("{:?} on {} by {:?}", it.stage, it.trial, handover(&pause)),
                Err(hold) => format!("Hold: {hold}"),
            };
        }
        "resume" => {
            let started: Vec<u32> = words.iter().map(|it| it.parse().unwrap()).collect();
            planner.resume(new, &started)
        }
        stage => attempt(stage, new, words.contains(&"failed")),
    };
    if words.contains(&"patient") && planner.awaits_cause(&before) {
        return "Ask again".to_owned();
    }
    let objection = words.contains(&"objection").then_some("withdrawn");
    let after = planner.advance(before.clone(), objection);
    if words.contains(&"abort") {
        return format!("Abort: {}", planner.abort(&after).is_some());
    }
    let since = if after.stage == before.stage {
        before.since
    } else {
        now
    };
    assert_eq!(after.since, since, "{last}");
    match after.detail.replace("\n  ", " / ").as_str() {
        "" => format!("{:?}", after.stage),
        detail => format!("{:?}: {detail}", after.stage),
    }
}

fn label(terms: &str) -> String {
    let command = Command::new(vec!["true".to_owned()], Vec::new(), String::new());
    match terms.split_whitespace().last() {
        Some("exec") => command.unwrap().name("v2"),
        Some("purge") => Operation::purge_name("v2"),
        _ => NEW.to_owned(),
    }
}

fn read_terms(text: &str) -> Terms {
    let words: Vec<&str> = text.split_whitespace().collect();
    let (old, new) = words[0].split_once('>').unwrap_or((words[0], words[0]));
    let state = |kind: &str, version: &str| State {
        kind: match kind {
            "None" => StateType::None,
            "Memory" => StateType::Memory,
            "Durable" => StateType::Durable,
            "Directory" => StateType::Directory,
            other => panic!("unknown state type {other}"),
        },
        snapshot_path: (words.contains(&version) || words.contains(&"both")).then(|| "/s".into()),
        ..State::default()
    };
    let rollout = Rollout {
        replay: words.contains(&"replay"),
        max_pause: DurationText::new(if words.contains(&"10s") { "10s" } else { "2m" }),
        ..Rollout::default()
    };
    let mut spec = ByzantineService::new("app", Application::new("app")).spec;
    (spec.rollout, spec.http.public_ledger) = (rollout, words.contains(&"public"));
    spec.app.state = state(old, "old");
    let old = Settings::of(&spec.app);
    spec.app.secret_generation = words.contains(&"rotate").into();
    spec.rollout.compare_paths = Vec::from_iter(words.contains(&"paths").then(|| "/".to_owned()));
    spec.app.readers = words.contains(&"readers").into();
    spec.app.state = state(new, "new");
    let new = Settings::of(&spec.app);
    let terms = Terms::between(&old, &new, &spec);
    let operation = Operation::of_label(&label(text));
    let terms = operation.map_or(terms, |it| terms.for_operation(it, &spec));
    let terms = terms.dry_run(words.contains(&"dry"));
    if words.contains(&"asked") {
        return terms.allowing_replay();
    }
    terms
}

fn first_configuration(size: u8) -> Configuration {
    let member = |id: u8| {
        let key = |part: u8| SecretKey::from_seed(&[3 * id + part; 32]).public_key();
        Member {
            id: ReplicaId(id),
            vote: key(1),
            cosigner: key(2),
            link: key(3),
        }
    };
    let service = ServiceName::new("wallet", "default", "cluster.local").unwrap();
    let (faults, members) = (size / 3, (0..size).map(member).collect());
    let membership = Membership::new(service, 0, faults, 2 * faults + 1, members).unwrap();
    let http = HttpSettings {
        behavior: HttpSettings::LATEST_BEHAVIOR,
        max_body_bytes: 1024,
        key_retention_ms: 60_000,
        drop_request_headers: Vec::new(),
        drop_response_headers: Vec::new(),
        hosts: Vec::new(),
        client_signatures: false,
    };
    Configuration::initial(membership, http)
}

fn configuration(name: &str, first: Configuration, pause: &Configuration) -> Configuration {
    let snapshot = (handover(pause) == Handover::Snapshot).then(|| Digest::of(b"state"));
    let http = HttpSettings {
        max_body_bytes: 2048,
        ..first.http().clone()
    };
    match name {
        "serving" => first,
        "reconfigured" => first.successor(Change::Http(http)).unwrap(),
        "paused" => pause.clone(),
        "resumed" => pause.successor(Change::Resume(snapshot)).unwrap(),
        "aborted" => pause.successor(Change::Abort).unwrap(),
        other => panic!("unknown configuration {other}"),
    }
}

fn handover(pause: &Configuration) -> Handover {
    pause.switch().unwrap().handover
}

fn attempt(stage: &str, new: &str, has_failed: bool) -> Attempt {
    let mut attempt = Attempt {
        stage: match stage {
            "Preparing" => Stage::Preparing,
            "Testing" => Stage::Testing,
            "Pausing" => Stage::Pausing,
            "Loading" => Stage::Loading,
            "Refused" => Stage::Refused,
            other => panic!("unknown stage {other}"),
        },
        ..Attempt::default()
    };
    (attempt.since, attempt.trial) = (SINCE, 3);
    (attempt.from, attempt.version) = (byzantine_proof::INITIAL_VERSION.into(), new.into());
    attempt.detail = if has_failed { "earlier" } else { "" }.into();
    attempt
}

const fn room(spare_megabytes: u64) -> SwitchRoom {
    SwitchRoom {
        needed_bytes: 30_000_000,
        spare_bytes: spare_megabytes * 1_000_000,
    }
}

fn replica(text: &str, pause: &Configuration) -> Replica {
    let mut replica = Replica::default();
    if text == "-" || text == "remote" {
        (replica.is_remote, replica.serves) = (text == "remote", text == "remote");
        return replica;
    }
    let mut app = AppVersionStatus {
        label: byzantine_proof::INITIAL_VERSION.to_owned(),
        ..AppVersionStatus::default()
    };
    (replica.serves, replica.successor) = (true, Some(pause.digest().to_string()));
    for word in text.split(',') {
        match word {
            "ok" => {}
            "behind" => replica.serves = false,
            "primary" => replica.is_primary = true,
            "override" => replica.is_overridden = true,
            "stale" => replica.successor = Some("00".to_owned()),
            "trouble" => replica.trouble = Some("no image".to_owned()),
            "crash" => (replica.trouble, replica.has_crashed) = (Some("exit 1".to_owned()), true),
            "new" => app.label.clone_from(&pause.switch().unwrap().version),
            "other" => word.clone_into(&mut app.label),
            "muted" => replica.purge_obstacle = Some(word.to_owned()),
            "tight" => replica.room = Some(room(50)),
            "full" => replica.room = Some(room(10)),
            "sharing" => replica.disk = Some(1),
            "a" | "b" => app.snapshot = Some(word.to_owned()),
            "Prepared" => app.phase = VersionPhase::Prepared,
            "Paused" => app.phase = VersionPhase::Paused,
            "Passed" => app.phase = VersionPhase::Passed,
            "Loading" => (app.phase, app.detail) = (VersionPhase::Loading, "waiting".to_owned()),
            "Failed" => (app.phase, app.detail) = (VersionPhase::Failed, "got 409".to_owned()),
            "Standby" => app.phase = VersionPhase::Standby,
            "told" => app.detail = format!("Idle. The switch to {NEW} was aborted: got 409"),
            "retold" => "The switch to older was aborted: got 500".clone_into(&mut app.detail),
            other => assert_eq!(other, "mute"),
        }
    }
    replica.app = text.split(',').all(|it| it != "mute").then_some(app);
    replica
}
