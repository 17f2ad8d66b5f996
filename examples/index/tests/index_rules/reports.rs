//! Audits, and the ranking that follows from them.

use serde_json::json;

use crate::service::{Log, Service, membership};
use crate::world::{AUDITOR, DAY_MS, OTHER_AUDITOR, World, path, report};

fn services() -> [Service; 3] {
    ["a", "b", "c"].map(|name| Service::named(name, [0, 1, 2, 3]))
}

#[test]
fn days_with_a_pass_rank_first_and_seniority_breaks_ties() {
    let [a, b, c] = services();
    assert_eq!(World::listing(&[&c, &b, &a]).ranked(), ["c", "b", "a"]);
    let mut world = World::listing(&[&a, &b, &c]);
    for _ in 0..5 {
        world.audit(&c, "passed");
    }
    assert_eq!(world.ranked(), ["a", "b", "c"], "a day counts once");
    world.time += DAY_MS;
    world.audit(&b, "passed");
    assert_eq!(world.ranked(), ["b", "a", "c"]);
    world.time += 29 * DAY_MS - 1;
    assert_eq!(world.ranked(), ["b", "a", "c"]);
    world.time += 1;
    assert_eq!(world.ranked(), ["b"], "a pass counts for 30 days");
    assert_eq!(world.grounds(&a), ["no-pass"]);
}

#[test]
fn an_undecided_audit_is_neither_a_pass_nor_a_failure() {
    let [a, ..] = services();
    let mut world = World::new();
    world.audit(&a, "undecided");
    assert_eq!(world.grounds(&a), ["no-pass"]);
    world.audit(&a, "passed");
    world.time += DAY_MS;
    world.audit(&a, "undecided");
    assert_eq!(world.ranked(), ["a"]);
    assert_eq!(world.get(&path(&a))["passedDays"], 1);
}

#[test]
fn only_its_auditor_can_clear_a_failed_audit() {
    let [a, b, _] = services();
    let mut world = World::listing(&[&a, &b]);
    world.audit(&a, "wrong");
    world.time += 40 * DAY_MS;
    world.audit(&a, "passed");
    let retraction = format!("POST {}/retraction", path(&a));
    assert_eq!(world.send(&retraction, None, "").0, 403);
    assert_eq!(world.send(&retraction, Some(77), "").0, 403);
    let (_, other) = world.send(&retraction, Some(OTHER_AUDITOR), "");
    assert_eq!(other["changed"], false);
    assert_eq!(world.grounds(&a), ["failed-audit"]);
    let omitted = &world.get("/providers?app=factor")["omitted"][0];
    let detail = omitted["grounds"][0]["detail"].as_str().unwrap();
    assert!(detail.ends_with("response at sequence 4, GET /91"));
    assert_eq!(world.send(&retraction, Some(AUDITOR), "").0, 200);
    assert_eq!(world.ranked(), ["a"]);
}

#[test]
fn a_pass_of_a_shorter_log_does_not_count() {
    let [a, ..] = services();
    let mut world = World::listing(&[&a]);
    world.time += DAY_MS;
    let mut shorter = report(a.membership(), "passed");
    shorter["audit"]["leaves"] = json!(19);
    assert_eq!(world.file(OTHER_AUDITOR, &shorter), 409);
    assert_eq!(world.get(&path(&a))["passedDays"], 1);
}

/// If any membership's digest could be an id, a key rotation would clear a provider's record.
#[test]
fn a_provider_cannot_return_under_a_later_epoch_or_another_app() {
    let service = Service::new();
    let mut world = World::listing(&[&service]);
    world.audit(&service, "wrong");
    let later = report(service.replacing(3, 4).membership(), "passed");
    assert_eq!(world.file(AUDITOR, &later), 400);
    let mut renamed = report(service.membership(), "passed");
    renamed["app"] = json!("other");
    assert_eq!(world.file(AUDITOR, &renamed), 409);
    assert!(world.ranked().is_empty());
    assert_eq!(world.get("/providers?app=other")["totalProviders"], 0);
}

#[test]
fn a_namesake_with_other_keys_has_its_own_record() {
    let (genuine, namesake) = (Service::new(), Service::named("wallet", [4, 5, 6, 7]));
    let mut world = World::listing(&[&genuine]);
    world.audit(&namesake, "wrong");
    let file = namesake.equivocation(0).to_text();
    assert_eq!(world.submit(&genuine, "evidence", &file), Err(422));
    assert!(world.grounds(&genuine).is_empty());
}

#[test]
fn a_thousand_new_keys_change_no_rank() {
    let [a, b, c] = services();
    let mut world = World::listing(&[&a, &b]);
    let namesake = Service::named("a", [4, 5, 6, 7]);
    let reports = [(&a, "wrong"), (&b, "passed"), (&c, "passed")];
    let reports = reports.map(|(of, result)| report(of.membership(), result));
    let [evidence, complaints] =
        ["evidence", "complaints"].map(|it| format!("POST {}/{it}", path(&a)));
    let forged = namesake.equivocation(0).to_text();
    world.time += DAY_MS;
    for key in 2..1002 {
        for report in &reports {
            assert_eq!(world.file(key, report), 403);
        }
        assert_eq!(world.send(&evidence, Some(key), &forged).0, 422);
        let note = a.note(&Log::of(&[&key.to_string()])).to_string();
        let expected = if key < 66 { 200 } else { 429 };
        assert_eq!(world.send(&complaints, Some(key), &note).0, expected);
    }
    assert_eq!(world.ranked(), ["a", "b"]);
    assert_eq!(world.get("/")["providers"], 2);
    world.audit(&a, "passed");
    let record = world.get(&path(&a));
    assert_eq!(record["passedDays"], 2, "complaints do not block a pass");
}

#[test]
fn the_listing_has_pages_and_the_index_a_limit() {
    let (mut world, first) = (World::new(), membership("wallet", 0, [0, 1, 2, 3]));
    let text = report(&first, "passed").to_string();
    let mut file = |number: usize| {
        let body = text.replace("wallet.", &format!("p{number}."));
        world.send("POST /reports", Some(AUDITOR), &body).0
    };
    assert!((0..10_000).all(|number| file(number) == 200));
    assert_eq!((file(10_000), file(0)), (409, 200));
    let page = world.get("/providers?app=factor&offset=9990&limit=50");
    assert_eq!(page["totalProviders"], 10_000);
    assert_eq!(page["providers"].as_array().unwrap().len(), 10);
    let first = &page["providers"][0];
    assert_eq!(first["service"], "p9990.default.cluster.local");
}
