//! What anybody may submit: evidence, reconfiguration proofs and complaints.

use byzantine_evidence::Evidence;
use byzantine_proof::Policy;
use serde_json::json;

use crate::service::{Log, Service};
use crate::world::{AUDITOR, World, path, report};

pub(crate) fn epochs(service: &Service) -> String {
    let proofs = service.chain.steps().iter();
    proofs.map(|step| step.proof().to_text()).collect()
}

fn accuse(world: &mut World, evidence: &Evidence) -> Result<bool, u16> {
    world.submit(&Service::new(), "evidence", &evidence.to_text())
}

#[test]
fn evidence_against_one_key_counts_once() {
    let (service, other) = (Service::new(), Service::named("other", [4, 5, 6, 7]));
    let mut world = World::listing(&[&service, &other]);
    let first = service.equivocation(0);
    assert_eq!(accuse(&mut world, &first), Ok(true));
    let snapshot = world.snapshot();
    let swapped = service.votes(["b", "a"].map(|batch| service.vote(0, (0, 7), batch)));
    let results = service.results([["a"], ["b"]].map(|it| service.result(0, 9, &it)));
    for again in [&first, &swapped, &results] {
        assert_eq!(accuse(&mut world, again), Ok(false));
    }
    assert_eq!(world.snapshot(), snapshot);
    assert_eq!(world.get(&path(&service))["convictions"], 1);
    assert_eq!(world.ranked(), ["other", "wallet"]);
    let (_, served) = world.raw(&format!("GET {}/evidence/0", path(&service)), None, b"");
    assert_eq!(Evidence::parse(&served), Ok(first));
}

#[test]
fn a_fork_or_more_than_f_convictions_omit_a_provider() {
    let service = Service::new();
    let [(_, batches), (_, results), _, (_, logs), (_, fork)] = service.files();
    for (files, ground) in [
        (vec![batches, results], "convictions"),
        (vec![logs], "convictions"),
        (vec![fork], "fork"),
    ] {
        let mut world = World::listing(&[&service]);
        for file in &files {
            assert_eq!(world.ranked(), ["wallet"]);
            assert_eq!(accuse(&mut world, file), Ok(true));
            assert_eq!(accuse(&mut world, file), Ok(false));
        }
        world.audit(&service, "passed");
        assert!(world.ranked().is_empty());
        assert_eq!(world.grounds(&service), [ground]);
    }
}

/// Counting all convictions against f would drop a provider that replaces each faulty replica.
#[test]
fn convictions_count_against_f_only_within_an_epoch() {
    let first = Service::new();
    let second = first.replacing(0, 4);
    let mut world = World::listing(&[&first]);
    assert_eq!(accuse(&mut world, &first.equivocation(0)), Ok(true));
    assert_eq!(accuse(&mut world, &second.equivocation(1)), Ok(true));
    assert_eq!(world.grounds(&first), ["convictions"], "as far as it knows");
    assert_eq!(world.submit(&first, "epochs", &epochs(&second)), Ok(true));
    assert_eq!(world.ranked(), ["wallet"]);
    assert_eq!(world.get(&path(&first))["convictions"], 2);
    assert_eq!(accuse(&mut world, &first.equivocation(1)), Ok(true));
    let renewed = second.replacing(1, 5);
    assert_eq!(world.submit(&first, "epochs", &epochs(&renewed)), Ok(true));
    assert_eq!(world.grounds(&first), ["convictions"], "both in epoch 0");
}

#[test]
fn later_keys_are_trusted_only_through_reconfiguration_proofs() {
    let first = Service::new();
    let second = first.replacing(3, 4);
    let (mut world, proofs) = (World::listing(&[&first]), epochs(&second));
    assert_eq!(accuse(&mut world, &second.equivocation(3)), Err(422));
    let (unsigned, _) = proofs.trim_end().rsplit_once('\n').unwrap();
    let unsigned = format!("{unsigned}\n");
    assert_eq!(world.submit(&first, "epochs", &unsigned), Err(422));
    assert_eq!(world.submit(&first, "epochs", &proofs), Ok(true));
    assert_eq!(world.submit(&first, "epochs", &proofs), Ok(false));
    assert_eq!(accuse(&mut world, &second.equivocation(3)), Ok(true));
    let offer = &world.get("/providers?app=factor")["providers"][0];
    assert_eq!(offer["policy"], Policy::of(second.membership()).to_string());
}

#[test]
fn a_provider_cannot_hide_behind_a_full_record() {
    let first = Service::new();
    let (mut world, mut service) = (World::listing(&[&first]), first.clone());
    for key in 4..69 {
        assert_eq!(world.ranked(), ["wallet"]);
        service = service.replacing(0, key);
        assert_eq!(world.submit(&first, "epochs", &epochs(&service)), Ok(true));
        assert_eq!(accuse(&mut world, &service.equivocation(0)), Ok(true));
    }
    assert_eq!(world.grounds(&first), ["record-full"]);
}

#[test]
fn a_complaint_stays_open_until_an_audit_with_it_passes() {
    let service = Service::new();
    let mut world = World::listing(&[&service]);
    let mut complain =
        |note: &dyn ToString| world.submit(&service, "complaints", &note.to_string());
    let note = service.note(&Log::of(&["ab"]));
    let (mut padded, mut short) = (note.clone(), note.clone());
    let foreign = Service::named("wallet", [4, 5, 6, 7]).note(&Log::of(&["ab"]));
    padded.signatures.push(foreign.signatures[1].clone());
    short.signatures.pop();
    assert_eq!(complain(&short), Err(422));
    assert_eq!(complain(&foreign), Err(422));
    assert_eq!(complain(&padded), Ok(true));
    assert_eq!(complain(&note), Ok(false));
    let open = world.get(&path(&service))["complaints"].clone();
    let (id, kept) = open.as_object().unwrap().iter().next().unwrap();
    assert_eq!(*kept, note.to_string());
    for (result, checked, left) in [
        ("passed", json!([]), 1),
        ("undecided", json!([id]), 1),
        ("passed", json!([id]), 0),
    ] {
        let mut report = report(service.membership(), result);
        report["complaints"] = checked;
        assert_eq!(world.file(AUDITOR, &report), 200);
        assert_eq!(world.get(&path(&service))["openComplaints"], left);
    }
}
