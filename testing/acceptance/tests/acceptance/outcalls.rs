//! Whatever fails or lies during a calling request, each outcall is sent at most once, and all replicas
//! store the same outcome.
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use bytes::Bytes;
use byzantine_consensus::{Body, Frame, Outcall, OutcallVote, Request, Submitted};
use byzantine_harness::comeback::caught_up;
use byzantine_harness::eventually::{eventually, until};
use byzantine_harness::exchange::Http;
use byzantine_harness::liar::Liar;
use byzantine_harness::outcalls::{Payer, SupervisedRelay, pay, start, statuses};
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Service, signing};
use byzantine_proof::{Digest, SecretKey};
use nix::sys::signal::{Signal, kill};
use serde_json::{Value, json};

const REFUSED: &str = r#"byzantine_rejections_total{kind="request"}"#;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Victim {
    Relay,
    /// The primary's.
    Sidecar,
    App,
    AllApps,
    AllSidecars,
}

/// The steps of a request with two outcalls.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Step {
    Voting,
    FirstSent,
    SecondSent,
    Answered,
}

async fn started(payer: &Payer) -> Service {
    let mut service = payer.launch().prepare().await;
    start(&mut service).await;
    service
}

async fn count(service: &Service, replica: u8, outcome: &str) -> f64 {
    let metrics = eventually("it has metrics", async || service.metrics(replica).await).await;
    let series = format!(r#"byzantine_outcalls_total{{outcome="{outcome}",upstream="payments"}}"#);
    metrics.value(&series).unwrap()
}

async fn counts(service: &Service, replica: u8, outcome: &str) {
    let what = format!("replica {replica} counts an outcall as {outcome}");
    until(
        &what,
        async || count(service, replica, outcome).await,
        |it| *it > 0.0,
    )
    .await;
}

/// Each replica's file has what a client reads. Returns that.
async fn files_are_equal(service: &mut Service, key: &str) -> Value {
    let stored = service.following(None).call(&Call::get("/", key), 0).await;
    let stored = stored.json();
    for replica in service.replicas() {
        caught_up(service, replica).await;
        let file = service.replica_directory(replica).join("app/results.json");
        let own = async || serde_json::from_slice::<Value>(&fs::read(&file).ok()?).ok();
        until("its file is equal", own, |it| it.as_ref() == Some(&stored)).await;
    }
    stored
}

/// No charge has arrived twice, and each 201 is the response to the charge at its position.
fn sent_at_most_once(payer: &Payer, stored: &Value) {
    let numbers = payer.upstream.charges().into_iter();
    let numbers: Vec<_> = numbers
        .map(|it| it.body["number"].as_u64().unwrap())
        .collect();
    assert_eq!(
        numbers.iter().collect::<BTreeSet<_>>().len(),
        numbers.len(),
        "{numbers:?}"
    );
    for (number, result) in (0..).zip(stored.as_array().unwrap()) {
        if result["status"] == 201 {
            let receipt = numbers.iter().position(|it| *it == number).unwrap() + 1;
            let body: Value = serde_json::from_str(result["body"].as_str().unwrap()).unwrap();
            assert_eq!(body["id"], format!("receipt-{receipt}"));
        } else {
            assert_eq!(result["status"], 504, "{result}");
        }
    }
}

async fn strike(service: &Service, victim: Victim) {
    let primary = eventually("it has a status", async || service.status(0).await)
        .await
        .primary;
    let (replicas, part) = match victim {
        Victim::Relay => return SupervisedRelay::of(service).kill().await,
        Victim::Sidecar => (primary..primary + 1, Part::Sidecar),
        Victim::App => (primary..primary + 1, Part::App),
        Victim::AllApps => (service.replicas(), Part::App),
        Victim::AllSidecars => (service.replicas(), Part::Sidecar),
    };
    for replica in replicas {
        service.kill_when_back(replica, part).await;
    }
}

/// A relay or a replica that has just been killed may still be missing.
async fn until_outcalls_work(service: &Service, key: &str) {
    let mut number = 0;
    let attempt = async || {
        number += 1;
        statuses(&pay(service, &json!({}), &format!("{key}-{number}")).await)
    };
    until("outcalls work again", attempt, |it| *it == [201]).await;
}

/// The assertions hold wherever a slow machine lets the victim be hit.
async fn survives_at_each_step(victim: Victim) {
    let mut payer = Payer::new("Directory");
    payer.manifest["spec"]["outbound"]["upstreams"][0]["timeout"] = json!("3s");
    let mut service = started(&payer).await;
    let (relay, upstream, order) = (
        SupervisedRelay::of(&service),
        &payer.upstream,
        json!({"calls": 2}),
    );
    for step in [
        Step::Voting,
        Step::FirstSent,
        Step::SecondSent,
        Step::Answered,
    ] {
        until_outcalls_work(&service, &format!("{step:?}")).await;
        let (before, pid) = (upstream.count(), relay.pid().await);
        let (is_answered, mut answered) = tokio::sync::watch::channel(false);
        match step {
            Step::Voting => kill(pid, Signal::SIGSTOP).unwrap(),
            Step::FirstSent => upstream.hold_after(before),
            Step::SecondSent => upstream.hold_after(before + 1),
            Step::Answered => {}
        }
        let paying = async {
            let call = Call::post("/pay", &order, format!("{step:?}"));
            let response = service.following(None).call(&call, 1).await;
            is_answered.send_replace(true);
            response
        };
        let striking = async {
            tokio::select! {
                () = tokio::time::sleep(Duration::from_millis(500)), if step == Step::Voting => {}
                () = upstream.reached(before + 1), if step == Step::FirstSent => {}
                () = upstream.reached(before + 2), if step == Step::SecondSent => {}
                _ = answered.wait_for(|it| *it) => {}
            }
            strike(&service, victim).await;
            let _ = kill(pid, Signal::SIGCONT);
            upstream.release();
        };
        let (response, ()) = tokio::join!(paying, striking);
        let stored = files_are_equal(&mut service, &format!("after-{step:?}")).await;
        println!(
            "{victim:?} at {step:?}: {} {:?}",
            response.status(),
            statuses(&stored)
        );
        sent_at_most_once(&payer, &stored);
        // All replicas lose their responses with their sidecars, and then certify a 502.
        if response.status() != 502 || victim != Victim::AllSidecars {
            let all = stored.as_array().unwrap();
            assert_eq!(response.json(), json!(all[all.len() - 2..]));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_relay_is_killed_at_each_step() {
    survives_at_each_step(Victim::Relay).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sidecar_is_killed_at_each_step() {
    survives_at_each_step(Victim::Sidecar).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_app_is_killed_at_each_step() {
    survives_at_each_step(Victim::App).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_apps_are_killed_at_each_step() {
    survives_at_each_step(Victim::AllApps).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_sidecars_are_killed_at_each_step() {
    survives_at_each_step(Victim::AllSidecars).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_relay_only_outcalls_fail() {
    let payer = Payer::new("Directory");
    let mut service = started(&payer).await;
    SupervisedRelay::of(&service).keep_down().await;
    let client = service.following(None);
    for round in 0..3 {
        let other = Call::post("/other", &json!({"calls": 0}), format!("other-{round}"));
        let (order, key) = (json!({"calls": 2}), format!("pay-{round}"));
        let (results, other) = tokio::join!(pay(&service, &order, &key), client.call(&other, 2));
        assert_eq!((statuses(&results), other.status()), (vec![504, 504], 200));
    }
    counts(&service, 0, "no_relay").await;
    files_are_equal(&mut service, "end").await;
    assert_eq!(payer.upstream.count(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn outcalls_beyond_the_limits_get_fixed_responses() {
    let mut payer = Payer::new("Directory");
    payer.manifest["spec"]["http"] = json!({"maxBodyBytes": 4 << 20});
    let mut service = started(&payer).await;
    let results = pay(&service, &json!({"calls": 17}), "many").await;
    assert_eq!(statuses(&results), [&[201; 16][..], &[504]].concat());
    let results = pay(&service, &json!({"note": "x".repeat(1 << 20)}), "large").await;
    assert_eq!(statuses(&results), [413]);
    let elsewhere = Call::post("/other", &json!({}), "elsewhere");
    let results = service.following(None).call(&elsewhere, 0).await.json();
    assert_eq!(
        (statuses(&results), payer.upstream.count()),
        (vec![503], 16)
    );
    for (padding, status) in [(1 << 20, 504), (1_000_000, 201)] {
        let results = pay(
            &service,
            &json!({"padding": padding}),
            &format!("k{padding}"),
        )
        .await;
        assert_eq!(statuses(&results), [status]);
    }
    for outcome in ["closed", "refused", "not_calling", "oversized"] {
        counts(&service, 1, outcome).await;
    }
    service.kill_everything();
    start(&mut service).await;
    files_are_equal(&mut service, "end").await;
    assert_eq!(payer.upstream.count(), 18);
}

#[tokio::test(flavor = "multi_thread")]
async fn apps_that_hang_up_are_rebuilt_and_get_the_response() {
    let payer = Payer::new("Memory");
    let mut service = started(&payer).await;
    payer.upstream.hold();
    let order = json!({"timeout": 1});
    let releasing = async {
        for replica in service.replicas() {
            counts(&service, replica, "hung_up").await;
        }
        payer.upstream.release();
    };
    let (results, ()) = tokio::join!(pay(&service, &order, "slow"), releasing);
    assert_eq!((statuses(&results), payer.upstream.count()), (vec![201], 1));
    assert_eq!(files_are_equal(&mut service, "end").await, results);
}

#[tokio::test(flavor = "multi_thread")]
async fn no_response_counts_for_which_an_app_has_left_an_outcall_open() {
    let payer = Payer::new("Memory");
    let service = started(&payer).await;
    // After its timeout the app responds, or goes on to a second outcall.
    for calls in [1, 2] {
        let (before, key) = (payer.upstream.count(), format!("left-{calls}"));
        payer.upstream.hold();
        let order = json!({"calls": calls, "timeout": 0.6, "abandon": true});
        let releasing = async {
            payer.upstream.reached(before + 1).await;
            tokio::time::sleep(Duration::from_millis(1500)).await;
            payer.upstream.release();
        };
        let (results, ()) = tokio::join!(pay(&service, &order, &key), releasing);
        assert_eq!(statuses(&results), vec![201; calls]);
        assert_eq!(payer.upstream.count(), before + calls);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stateless_app_that_hangs_up_is_not_called_again() {
    let payer = Payer::new("None");
    let service = started(&payer).await;
    // The first order responds at its timeout, and the second goes on to a further outcall.
    for (calls, pause) in [(1, 0), (2, 2)] {
        let order =
            json!({"calls": calls, "timeout": 0.5, "pause": pause, "note": calls, "forget": true});
        let (before, call) = (
            payer.upstream.count(),
            Call::post("/pay", &order, format!("k{calls}")),
        );
        payer.upstream.hold();
        let releasing = async {
            payer.upstream.reached(before + 1).await;
            tokio::time::sleep(Duration::from_millis(1500)).await;
            payer.upstream.release();
        };
        let client = service.following(None);
        let (response, ()) = tokio::join!(client.call(&call, 0), releasing);
        // On a slow machine the app's timeout may come after the release.
        let sent = if response.status() == 502 { 1 } else { calls };
        assert_eq!(payer.upstream.count(), before + sent);
        assert!(response.status() == 502 || statuses(&response.json()) == vec![201; calls]);
    }
    assert_eq!(
        statuses(&pay(&service, &json!({"forget": true}), "next").await),
        [201]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replay_may_make_its_outcalls_in_another_order_and_among_stray_ones() {
    let payer = Payer::new("Memory");
    let mut service = started(&payer).await;
    let [at_first, later] =
        ["at-first", "later"].map(|it| payer.manifest_file().with_file_name(it));
    fs::write(&at_first, "").unwrap();
    for (key, stray) in [("vanishing", &at_first), ("appearing", &later)] {
        let order = json!({"calls": 3, "reverse": later, "stray": stray});
        assert_eq!(statuses(&pay(&service, &order, key).await), [201; 3]);
    }
    let before = files_are_equal(&mut service, "before").await;
    service.stop().await;
    fs::rename(at_first, later).unwrap();
    start(&mut service).await;
    assert_eq!(files_are_equal(&mut service, "after").await, before);
    assert_eq!(payer.upstream.count(), 7);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_faulty_app_neither_causes_nor_alters_an_outcall() {
    let payer = Payer::new("Directory");
    let service = started(&payer).await;
    let settings = fs::read(service.replica_directory(3).join("sidecar.json")).unwrap();
    let settings: Value = serde_json::from_slice(&settings).unwrap();
    let url = format!(
        "http://127.0.0.1:{}/charges",
        settings["outbound"]["upstreams"][0]["port"]
    );
    let own = Http::from(None)
        .get(&url, Duration::from_mins(1))
        .await
        .unwrap();
    assert_eq!(own.status, 503);

    let split = pay(&service, &json!({"differ": [2, 3]}), "split").await;
    assert_eq!((statuses(&split), payer.upstream.count()), (vec![504], 0));
    counts(&service, 0, "no_quorum").await;

    let outvoted = pay(&service, &json!({"differ": [3]}), "outvoted").await;
    assert_eq!(
        (statuses(&outvoted), payer.upstream.count()),
        (vec![201], 1)
    );
    assert_eq!(payer.upstream.charges()[0].body["replica"], Value::Null);
    counts(&service, 3, "differing").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_faulty_sidecar_neither_forges_nor_repeats_a_record() {
    let payer = Payer::new("Memory");
    let service = started(&payer).await;
    let (liar, heard) = Liar::replacing(&service, 3).await;
    let client = service.following(Some(3));
    let pay = async |key| {
        client
            .call(&Call::post("/pay", &json!({}), key), 0)
            .await
            .json()
    };
    let genuine = |frame: &Frame| match frame {
        Frame::Requests(all) => {
            Request::decode(&all[0].request).filter(|it| OutcallVote::claimed_by(it).is_some())
        }
        _ => None,
    };
    assert_eq!(statuses(&pay("first").await), [201]);
    let found = async || heard.lock().unwrap().iter().find_map(genuine);
    let earlier = eventually("it has heard a record", found).await;

    payer.upstream.hold();
    let lying = async {
        payer.upstream.reached(2).await;
        let after = OutcallVote::claimed_by(&earlier)
            .unwrap()
            .outcall
            .sequence()
            .next();
        let calling = |frame: &Frame| match frame {
            Frame::Commit(vote) if vote.sequence > after => Some(vote.batch()),
            _ => None,
        };
        let found = async || heard.lock().unwrap().iter().rev().find_map(calling);
        let vote =
            Outcall::first(eventually("it has heard the batch", found).await).vote(Digest::of(b""));
        let body = Body::of(Bytes::from_static(b"declined"));
        let forged = vote.record(body.clone(), &SecretKey::from_seed(&[7; 32]));
        for request in [
            earlier.clone(),
            Request {
                body,
                ..earlier.clone()
            },
            forged,
        ] {
            let (since, request) = (signing::now(), request.encode());
            liar.send(&Frame::Requests(vec![Submitted { since, request }]).encode())
                .await;
        }
        for replica in 0..3 {
            let refused = async || service.metrics(replica).await?.value(REFUSED);
            until("both forgeries are refused", refused, |it| *it >= Some(2.0)).await;
        }
        payer.upstream.release();
    };
    let (results, ()) = tokio::join!(pay("second"), lying);
    assert!(
        results[0]["body"].as_str().unwrap().contains("receipt-2"),
        "{results}"
    );
    assert_eq!(payer.upstream.count(), 2);
}
