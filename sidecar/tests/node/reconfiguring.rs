//! Sidecar processes that are reconfigured through the files beside their keys.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use byzantine_base::telemetry::status::{ConfigurationStatus, Status};
use byzantine_proof::{
    Change, Configuration, Handover, Membership, Policy, Reconfiguration, ReplicaId, Seat, Switch,
};
use byzantine_store::configurations::Configurations;
use byzantine_store::keystore::{Keystore, NEXT_KEYS};

use crate::service::{Replica, serving};
use crate::support::{Sidecar, eventually, free_address, key_directory, page, page_with};

#[test]
fn keys_rotate_without_a_failed_request_and_a_sleeper_follows() {
    let (_directory, [first, second, third, mut sleeper]) = serving();
    let initial = current(&first);
    let old_key = std::fs::read(keys(&sleeper).join("cosigner.key")).unwrap();
    let rotated = (0..)
        .zip([&first, &second, &third, &sleeper])
        .map(|(id, replica)| {
            let next = Keystore::generate(&keys(replica).join(NEXT_KEYS));
            next.unwrap().member(ReplicaId(id))
        });
    let next = with_members(&initial, 1, rotated.collect(), initial.seats().to_vec());
    sleeper.process.stop();
    let awake = [&first, &second, &third];
    eventually("a view without the sleeper", || second.answers());

    let done = AtomicBool::new(false);
    std::thread::scope(|scope| {
        let load = scope.spawn(|| {
            while !done.load(Ordering::Relaxed) {
                let (status, body) = page(second.http, "/").unwrap();
                assert_eq!(status, 200, "{body}");
            }
        });
        let changes = scope.spawn(|| {
            reconfigure(&awake, &next);
            let mut http = next.http().clone();
            http.max_body_bytes *= 2;
            reconfigure(&awake, &next.successor(Change::Http(http)).unwrap());
        });
        let outcome = changes.join();
        done.store(true, Ordering::Relaxed);
        outcome.and(load.join()).unwrap();
    });

    sleeper.process = Sidecar::start(3, &sleeper.config);
    eventually("the sleeper's answer", || sleeper.answers());
    assert_eq!(status(&sleeper).unwrap().number, 2);
    assert_ne!(
        std::fs::read(keys(&sleeper).join("cosigner.key")).unwrap(),
        old_key
    );
    assert!(!keys(&sleeper).join(NEXT_KEYS).exists());
    let proof = page(sleeper.http, "/.well-known/byzantine/epoch/0")
        .unwrap()
        .1;
    let policy = Reconfiguration::parse(&proof)
        .unwrap()
        .next_policy(&Policy::of(initial.membership()));
    assert_eq!(policy.unwrap(), Policy::of(next.membership()));
    assert_eq!(
        page(sleeper.http, "/.well-known/byzantine/epoch/1")
            .unwrap()
            .0,
        404
    );
}

#[test]
fn members_approve_only_once_the_new_replica_has_caught_up() {
    let (directory, [first, second, third, fourth]) = serving();
    let initial = current(&first);
    let new = Keystore::generate(&key_directory(directory.path(), ReplicaId(4))).unwrap();
    let members = [initial.membership().members(), &[new.member(ReplicaId(4))]].concat();
    let peers = [&first.peers[..], &[free_address()]].concat();
    let seat = Seat {
        incarnation: 0,
        address: Some(peers[4].to_string()),
    };
    let next = with_members(&initial, 1, members, [initial.seats(), &[seat]].concat());
    let old = [&first, &second, &third, &fourth];
    for replica in old {
        Configurations::new(&keys(replica)).approve(&next).unwrap();
    }
    let waits = |it: &&Replica| {
        let successor = status(it).and_then(|it| it.successor);
        successor.is_some_and(|it| !it.approves && it.detail.contains("4 is not connected"))
    };
    eventually("the wait for the new replica", || old.iter().all(waits));
    assert!(first.answers());

    let fifth = Replica::start(directory.path(), 4, &peers);
    eventually("the new member's answer", || fifth.answers());
    // Four of five are a quorum, so the new member's vote is needed now.
    drop(fourth);
    eventually("an answer without the fourth", || first.answers());
}

#[test]
fn a_paused_service_refuses_requests_across_a_restart_until_the_pause_ends() {
    let (_directory, mut replicas) = serving();
    let switch = Switch {
        version: "v2".to_owned(),
        handover: Handover::Nothing,
        max_pause_ms: 600_000,
    };
    let paused = current(&replicas[0])
        .successor(Change::Pause(switch))
        .unwrap();
    reconfigure(&replicas.each_ref(), &paused);
    for (id, replica) in (0..).zip(&mut replicas) {
        replica.process.kill();
        replica.process = Sidecar::start(id, &replica.config);
    }
    let refuses =
        |it: &Replica| matches!(page(it.http, "/"), Ok((503, body)) if body.contains("/paused"));
    eventually("a 503 from each", || replicas.iter().all(refuses));

    reconfigure(
        &replicas.each_ref(),
        &paused.successor(Change::Abort).unwrap(),
    );
    eventually("answers", || replicas.iter().all(Replica::answers));
}

/// Adoption: from the first version, which also raises the format.
#[test]
fn a_replica_that_has_lost_its_proofs_does_not_start() {
    let (directory, mut replicas) =
        crate::service::serving_of_version(byzantine_base::config::Behavior::V1);
    let format = directory.path().join("replica-0/data/FORMAT");
    let has_adopted = |it: &Replica| current(it).http().behavior == byzantine_behavior::LATEST;
    eventually("the adoption", || replicas.iter().all(has_adopted));
    let adopted = byzantine_behavior::Version::of(byzantine_behavior::LATEST).data_format;
    let expected = format!("byzantine-data/{adopted} behavior=1\n");
    assert_eq!(std::fs::read_to_string(&format).unwrap(), expected);
    eventually("answers", || replicas.iter().all(Replica::answers));

    replicas[0].process.stop();
    std::fs::rename(
        keys(&replicas[0]).join("configurations"),
        directory.path().join("proofs"),
    )
    .unwrap();
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_byzantine-sidecar"))
        .args(["--replica", "0", "--config"])
        .arg(&replicas[0].config)
        .output()
        .unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(
        !output.status.success() && said.contains("its proofs end at 0"),
        "{said}"
    );

    // With the proofs back and a mark from before them, it still finds the journal with its votes.
    std::fs::rename(
        directory.path().join("proofs"),
        keys(&replicas[0]).join("configurations"),
    )
    .unwrap();
    std::fs::write(keys(&replicas[0]).join("has-voted"), "").unwrap();
    replicas[1..].iter_mut().for_each(|it| it.process.kill());
    replicas[0].process = Sidecar::start(0, &replicas[0].config);
    eventually("a replica that sits out", || {
        page(replicas[0].admin, "/status").is_ok_and(|(_, it)| it.contains(r#""sitsOut": true"#))
    });
}

#[test]
fn an_empty_replica_does_not_start_without_the_record_of_its_version() {
    let (directory, [mut replica, ..]) = serving();
    replica.process.stop();
    std::fs::remove_dir_all(directory.path().join("replica-0/data")).unwrap();
    for record in [keys(&replica), directory.path().to_owned()] {
        std::fs::remove_file(record.join("behavior")).unwrap();
    }
    std::fs::remove_file(keys(&replica).join("has-voted")).unwrap();
    let output = std::process::Command::new(env!("CARGO_BIN_EXE_byzantine-sidecar"))
        .args(["--replica", "0", "--config"])
        .arg(&replica.config)
        .output()
        .unwrap();
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let advice = format!("write {} to that file", byzantine_behavior::LATEST);
    assert!(!output.status.success() && said.contains(&advice), "{said}");
    assert!(!keys(&replica).join("behavior").exists());
}

#[test]
fn a_retry_gets_its_response_although_one_of_its_headers_is_dropped_by_now() {
    let (_directory, replicas) = serving();
    let send = |fields: &str| {
        page_with(
            replicas[1].http,
            "/",
            &format!("Idempotency-Key: k\r\n{fields}"),
        )
        .unwrap()
        .0
    };
    assert_eq!(send("X-Tenant: a\r\n"), 200);
    let initial = current(&replicas[0]);
    let mut http = initial.http().clone();
    http.drop_request_headers.push("x-tenant".to_owned());
    reconfigure(
        &replicas.each_ref(),
        &initial.successor(Change::Http(http)).unwrap(),
    );
    assert_eq!(send("X-Tenant: a\r\n"), 200);
    // Under the earlier settings it may have been the same request, so no 422 may verify for it.
    assert_eq!(send("X-Tenant: a\r\nX-Other: b\r\n"), 410);
}

#[test]
fn a_replica_with_keys_from_a_backup_abstains_in_the_configuration_that_it_fetches() {
    let (_directory, mut replicas) = serving();
    let initial = current(&replicas[0]);
    let mut http = initial.http().clone();
    http.max_body_bytes *= 2;
    reconfigure(
        &replicas.each_ref(),
        &initial.successor(Change::Http(http)).unwrap(),
    );
    eventually("answers", || replicas.iter().all(Replica::answers));

    let [first, _, _, restored] = &mut replicas;
    restored.process.kill();
    std::fs::remove_dir_all(restored.config.with_file_name("data")).unwrap();
    std::fs::remove_dir_all(keys(restored).join("configurations")).unwrap();
    std::fs::write(keys(restored).join("has-voted"), "").unwrap();
    // Without a quorum of other members, an abstention cannot end.
    first.process.kill();
    restored.process = Sidecar::start(3, &restored.config);
    eventually("an abstention in configuration 1", || {
        status(restored).is_some_and(|it| it.number == 1 && it.start > 0)
            && page(restored.admin, "/status").is_ok_and(|(_, it)| {
                let status: Status = serde_json::from_str(&it).unwrap();
                status.settled_sequence > 0 && status.reasons.concat().contains("abstains")
            })
    });
}

fn keys(replica: &Replica) -> PathBuf {
    Path::with_file_name(&replica.config, "keys")
}

fn current(replica: &Replica) -> Configuration {
    Configuration::parse(&page(replica.admin, "/configuration").unwrap().1).unwrap()
}

fn status(replica: &Replica) -> Option<ConfigurationStatus> {
    let status: Status = serde_json::from_str(&page(replica.admin, "/status").ok()?.1).ok()?;
    status.configuration
}

fn with_members(
    current: &Configuration,
    faults: u8,
    members: Vec<byzantine_proof::Member>,
    seats: Vec<Seat>,
) -> Configuration {
    let (service, epoch) = (current.membership().service(), current.membership().epoch());
    let membership = Membership::new(service.clone(), epoch + 1, faults, 2 * faults + 1, members);
    current
        .successor(Change::Members(membership.unwrap(), seats))
        .unwrap()
}

/// Approves a successor at these replicas, and waits until they are in it.
fn reconfigure(replicas: &[&Replica], next: &Configuration) {
    for replica in replicas {
        Configurations::new(&keys(replica)).approve(next).unwrap();
    }
    let arrived = |it: &&Replica| status(it).is_some_and(|it| it.number == next.number());
    eventually("the reconfiguration", || replicas.iter().all(arrived));
}
