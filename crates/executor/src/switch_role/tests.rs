//! The arbiter's decisions, on chains with real proofs.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use byzantine_base::telemetry::status::{AppVersionStatus, VersionPhase};
use byzantine_base::telemetry::unix_milliseconds;
use byzantine_proof::tree::leaf_hash;
use byzantine_proof::{
    BatchLeaf, Chain, Change, Checkpoint, Configuration, Cosignature, Handover, HttpSettings,
    Membership, Reconfiguration, ReplicaId, ServiceName, Switch,
};
use byzantine_store::keystore::Keystore;
use byzantine_submission::AppHealth;
use tempfile::TempDir;
use tokio::sync::watch;

use super::*;

struct Service {
    directory: TempDir,
    keys: Vec<Keystore>,
    chain: watch::Sender<Chain>,
    successor: watch::Sender<Option<Configuration>>,
    attempts: watch::Sender<Option<Attempt>>,
    dissent: Arc<AtomicUsize>,
    approval: watch::Sender<Option<Configuration>>,
    status: watch::Sender<AppVersionStatus>,
}

impl Service {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let generate = |id: u8| Keystore::generate(&directory.path().join(id.to_string())).unwrap();
        let keys: Vec<Keystore> = (0..4).map(generate).collect();
        let members = (0..).zip(&keys).map(|(id, it)| it.member(ReplicaId(id)));
        let name = ServiceName::new("app", "local", "test.example").unwrap();
        let membership = Membership::new(name, 0, 1, 3, members.collect()).unwrap();
        let http = HttpSettings {
            behavior: HttpSettings::LATEST_BEHAVIOR,
            max_body_bytes: 1024,
            key_retention_ms: 1000,
            drop_request_headers: Vec::new(),
            drop_response_headers: Vec::new(),
            hosts: Vec::new(),
            client_signatures: false,
        };
        Self {
            directory,
            keys,
            chain: watch::Sender::new(Chain::new(membership, http)),
            successor: watch::Sender::default(),
            attempts: watch::Sender::default(),
            dissent: Arc::default(),
            approval: watch::Sender::default(),
            status: watch::Sender::default(),
        }
    }

    fn roles(&self, label: &str) -> Roles {
        Roles::new(label, self.chain.subscribe(), self.successor.subscribe())
    }

    fn arbiter(&self, label: &str) -> Arbiter {
        let dissent = Arc::clone(&self.dissent);
        Arbiter::new(ArbiterParts {
            roles: self.roles(label),
            attempts: self.attempts.subscribe(),
            health: watch::channel(AppHealth::default()).1,
            dissent: Box::new(move || dissent.load(Ordering::Relaxed)),
            data: self.directory.path().to_owned(),
            approval: self.approval.clone(),
            status: self.status.clone(),
        })
    }

    fn next(&self, change: Change) -> Configuration {
        self.chain.borrow().current().successor(change).unwrap()
    }

    /// Certifies a change at a sequence, after twice as many calls.
    fn order(&self, change: Change, sequence: u64) {
        let next = self.next(change);
        let (members, text) = (next.membership(), next.to_text());
        let leaf = BatchLeaf {
            service: members.service().clone(),
            sequence,
            time_ms: 1,
            batch: Reconfiguration::batch_digest(sequence, &text),
            leaves: 0,
            duplicates: 0,
            calls: 2 * sequence,
            resolved: Vec::new(),
        };
        let (origin, root) = (
            members.origin().clone(),
            leaf_hash(leaf.to_text().as_bytes()),
        );
        let checkpoint = Checkpoint {
            origin,
            size: 1,
            root,
        };
        let cosign = |(id, it): (u8, &Keystore)| {
            (
                ReplicaId(id),
                Cosignature::cosign(&it.cosigner, &checkpoint, 1),
            )
        };
        let cosignatures: Vec<_> = (0..).zip(&self.keys).map(cosign).collect();
        let proof =
            Reconfiguration::new(members, text, (leaf, Vec::new()), (1, root), &cosignatures);
        self.chain.send_modify(|chain| chain.extend(proof).unwrap());
    }

    fn report(&self, label: &str, result: Result<Digest, &str>) {
        let reached = |digest| Reached {
            sequence: Sequence(10),
            snapshot: Some(digest),
        };
        self.attempts.send_replace(Some(Attempt {
            role: self.roles(label).current(),
            result: result.map(reached).map_err(str::to_owned),
        }));
    }

    fn decision(&self, arbiter: &mut Arbiter) -> (VersionPhase, Option<Change>) {
        arbiter.review();
        let (chain, approval) = (self.chain.borrow(), self.approval.borrow());
        let change = approval
            .as_ref()
            .map(|it| chain.current().change_to(it).unwrap());
        (self.status.borrow().phase, change)
    }

    fn detail(&self, arbiter: &mut Arbiter) -> String {
        arbiter.review();
        self.status.borrow().detail.clone()
    }
}

fn pause(version: &str, handover: Handover) -> Change {
    Change::Pause(Switch {
        version: version.to_owned(),
        handover,
        max_pause_ms: 600_000,
    })
}

#[test]
fn only_the_load_at_the_pause_approves_the_new_version() {
    let (service, digest) = (Service::new(), Digest::of(b"migrated"));
    let mut arbiter = service.arbiter("v2");
    assert_eq!(
        service.decision(&mut arbiter),
        (VersionPhase::Standby, None)
    );
    let proposed = service.next(pause("v2", Handover::Snapshot));
    service.successor.send_replace(Some(proposed));
    service.report("v2", Ok(Digest::of(b"trial")));
    assert_eq!(service.decision(&mut arbiter), (VersionPhase::Passed, None));
    service.order(pause("v2", Handover::Snapshot), 10);
    assert_eq!(
        service.decision(&mut arbiter),
        (VersionPhase::Loading, None)
    );
    service.report("v2", Ok(digest));
    let resume = Change::Resume(Some(digest));
    assert_eq!(
        service.decision(&mut arbiter),
        (VersionPhase::Passed, Some(resume.clone()))
    );
    service.order(resume, 12);
    assert_eq!(
        service.decision(&mut arbiter),
        (VersionPhase::Serving, None)
    );
}

#[test]
fn a_failure_or_too_much_dissent_approves_the_old_version() {
    let (service, digest) = (Service::new(), Digest::of(b"migrated"));
    let aborted = (VersionPhase::Failed, Some(Change::Abort));
    service.order(pause("v2", Handover::Snapshot), 10);
    service.report("v2", Err("it crashed"));
    assert_eq!(service.decision(&mut service.arbiter("v2")), aborted);
    assert_eq!(service.status.borrow().detail, "it crashed");

    let mut arbiter = service.arbiter("v2");
    service.report("v2", Ok(digest));
    service.dissent.store(1, Ordering::Relaxed);
    assert_eq!(
        service.decision(&mut arbiter).0,
        VersionPhase::Passed,
        "one may be faulty"
    );
    service.dissent.store(2, Ordering::Relaxed);
    assert_eq!(service.decision(&mut arbiter), aborted);
    service.dissent.store(0, Ordering::Relaxed);
    assert_eq!(
        service.decision(&mut arbiter),
        aborted,
        "it does not change its mind"
    );
}

#[test]
fn the_cause_of_an_abort_outlasts_the_pause_and_the_process() {
    const TOLD: &str = "The switch to v2 was aborted: it crashed";
    let service = Service::new();
    service.order(pause("v2", Handover::Replay), 10);
    service.report("v2", Err("it crashed"));
    let mut arbiter = service.arbiter("v2");
    service.order(Change::Abort, 12);
    service.attempts.send_replace(None);
    assert_eq!(
        service.decision(&mut arbiter),
        (VersionPhase::Standby, None)
    );
    let standby = format!("The service runs app version initial. {TOLD}");
    assert_eq!(service.detail(&mut arbiter), standby);
    assert_eq!(service.detail(&mut service.arbiter("v2")), standby);
    let mut old = service.arbiter("initial");
    assert_eq!(service.detail(&mut old), TOLD);

    // It says nothing about the next pause, not even under the same label.
    service.order(pause("v2", Handover::Replay), 14);
    service.order(Change::Abort, 16);
    assert_eq!(service.detail(&mut old), "");
}

#[test]
fn the_old_version_says_why_it_aborted_while_it_serves_again() {
    let service = Service::new();
    service.order(pause("v2", Handover::Snapshot), 10);
    service.report("initial", Err("no snapshot"));
    let mut arbiter = service.arbiter("initial");
    service.order(Change::Abort, 12);
    assert_eq!(
        service.decision(&mut arbiter),
        (VersionPhase::Serving, None)
    );
    assert_eq!(
        service.detail(&mut arbiter),
        "The switch to v2 was aborted: no snapshot"
    );
}

#[test]
fn a_timeout_is_the_cause_of_an_abort_and_of_no_resume() {
    for (end, is_told) in [(Change::Abort, true), (Change::Resume(None), false)] {
        let service = Service::new();
        service.order(pause("v2", Handover::Nothing), 10);
        std::fs::write(service.directory.path().join("paused-since"), "10 0\n").unwrap();
        let mut arbiter = service.arbiter("v2");
        service.order(end, 12);
        let detail = service.detail(&mut arbiter);
        assert_eq!(detail.contains("rollout.maxPause"), is_told, "{detail}");
    }
}

#[test]
fn the_time_of_a_pause_runs_on_across_restarts_and_starts_anew_for_the_next() {
    let service = Service::new();
    let record = service.directory.path().join("paused-since");
    service.order(pause("v2", Handover::Snapshot), 10);
    let waiting = (VersionPhase::Paused, None);
    assert_eq!(service.decision(&mut service.arbiter("initial")), waiting);
    assert!(std::fs::read_to_string(&record).unwrap().starts_with("10 "));
    std::fs::write(&record, format!("10 {}\n", unix_milliseconds() - 600_000)).unwrap();
    service.report("v2", Ok(Digest::of(b"late")));
    for label in ["initial", "v2"] {
        assert_eq!(
            service.decision(&mut service.arbiter(label)).1,
            Some(Change::Abort)
        );
    }
    service.order(Change::Abort, 12);
    service.order(pause("v3", Handover::Snapshot), 14);
    assert_eq!(service.decision(&mut service.arbiter("initial")), waiting);
}

#[test]
fn a_replica_with_a_third_version_still_ends_the_pause() {
    let service = Service::new();
    service.order(pause("v2", Handover::Snapshot), 10);
    std::fs::write(service.directory.path().join("paused-since"), "10 0\n").unwrap();
    let aborted = (VersionPhase::Standby, Some(Change::Abort));
    assert_eq!(service.decision(&mut service.arbiter("mistaken")), aborted);
}

#[test]
fn a_version_executes_its_own_sequences_and_begins_at_its_own_snapshot() {
    let (service, digest) = (Service::new(), Digest::of(b"migrated"));
    service.order(pause("v2", Handover::Snapshot), 10);
    service.order(Change::Resume(Some(digest)), 12);
    service.order(pause("v3", Handover::Replay), 20);
    service.order(Change::Abort, 22);
    let [first, second] = ["initial", "v2"].map(|label| service.roles(label));
    let executed = |roles: &Roles| [9, 14, 24].map(|it| roles.executes(Sequence(it)));
    assert_eq!(executed(&first), [false; 3]);
    assert_eq!(executed(&second), [false, true, true]);
    let floor = second.floor().unwrap();
    assert_eq!(
        (floor.sequence.0, floor.ordinal, floor.digest),
        (10, 20, digest)
    );
    assert_eq!(
        (first.handover(), second.handover()),
        (None, Some(Handover::Snapshot))
    );
}
