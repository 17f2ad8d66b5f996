//! What the wallet keeps: money, its place in the order, and both in a snapshot.

use bytes::Bytes;
use http::Request;
use proptest::prelude::*;
use tempfile::TempDir;
use wallet::{Answer, Wallet};

fn directory() -> TempDir {
    tempfile::tempdir().expect("a temporary directory")
}

fn start(directory: &TempDir) -> Wallet {
    Wallet::open(directory.path()).expect("a working disk")
}

/// Asks for a line such as `POST /payments {…}`.
fn ask(wallet: &mut Wallet, ordinal: Option<i64>, line: &str) -> Answer {
    let mut words = line.splitn(3, ' ');
    let mut word = || words.next().unwrap_or_default().to_owned();
    let mut request = Request::builder().method(&*word()).uri(word());
    if let Some(ordinal) = ordinal {
        request = request.header("byzantine-ordinal", ordinal);
    }
    let request = request.body(Bytes::from(word())).expect("a request");
    wallet.answer(&request).expect("a working disk")
}

fn open(owner: &str, opening: i64) -> String {
    format!(r#"POST /accounts {{"owner":"{owner}","opening":{opening}}}"#)
}

fn pay(from: &str, to: &str, amount: i64) -> String {
    format!(r#"POST /payments {{"from":"{from}","to":"{to}","amount":{amount}}}"#)
}

fn applied(wallet: &mut Wallet) -> String {
    ask(wallet, None, "GET /byzantine/applied").body
}

/// Alice has 6 and bob has 9, after ordinal 3.
fn used(directory: &TempDir) -> Wallet {
    let mut wallet = start(directory);
    let lines = [open("bob", 5), open("alice", 10), pay("alice", "bob", 4)];
    for (ordinal, line) in (1..).zip(lines) {
        assert!(ask(&mut wallet, Some(ordinal), &line).status < 300);
    }
    wallet
}

#[test]
fn the_last_ordinal_repeats_its_answer_and_earlier_ones_are_refused() {
    let directory = directory();
    let first = ask(&mut start(&directory), Some(1), &open("alice", 10));
    assert_eq!(first.status, 201);
    let mut wallet = start(&directory);
    // Whatever is asked, ordinal 1 has its answer.
    assert_eq!(ask(&mut wallet, Some(1), "GET /total"), first);
    assert_eq!(ask(&mut wallet, Some(1), &open("alice", 10)), first);
    assert_eq!(applied(&mut wallet), "{\"ordinal\":1}\n");
    let total = ask(&mut wallet, Some(3), "GET /total");
    assert_eq!(total.body, "{\"total\":10}\n");
    for past in [-1, 0, 1, 2] {
        assert_eq!(ask(&mut wallet, Some(past), &open("bob", 1)).status, 409);
    }
    assert_eq!(applied(&mut wallet), "{\"ordinal\":3}\n");
    assert_eq!(ask(&mut wallet, None, "GET /total"), total);
}

#[test]
fn the_ordinal_0_reads_and_stores_nothing() {
    let directory = directory();
    let mut wallet = used(&directory);
    let before = ask(&mut wallet, None, "GET /byzantine/snapshot");
    assert_eq!(
        ask(&mut wallet, Some(0), "GET /total").body,
        "{\"total\":15}\n"
    );
    assert_eq!(
        ask(&mut wallet, Some(0), &pay("bob", "alice", 1)).status,
        409
    );
    assert_eq!(
        ask(&mut wallet, Some(0), "GET /byzantine/snapshot").status,
        404
    );
    assert_eq!(ask(&mut wallet, None, "GET /byzantine/snapshot"), before);
}

#[test]
fn an_ordinal_that_is_no_number_runs_nothing() {
    let directory = directory();
    let mut wallet = start(&directory);
    for ordinal in ["", "x", "1.0", "9223372036854775808"] {
        let request = Request::post("/accounts").header("byzantine-ordinal", ordinal);
        let request = request.body(r#"{"owner":"alice","opening":1}"#.into());
        let answer = wallet.answer(&request.expect("a request"));
        assert_eq!(answer.expect("a working disk").status, 409, "{ordinal}");
    }
    assert_eq!(ask(&mut wallet, None, "GET /balances").body, "[]\n");
}

#[test]
fn a_refused_request_counts_and_changes_nothing() {
    let directory = directory();
    let mut wallet = used(&directory);
    let balances = ask(&mut wallet, None, "GET /balances");
    let refused: [(&str, u16); 13] = [
        ("GET /nowhere", 404),
        ("GET /accounts/carol", 404),
        ("GET /byzantine/snapshot", 404),
        ("PUT /total", 404),
        ("POST /payments x", 400),
        (&pay("alice", "bob", 0), 400),
        (&pay("alice", "bob", -1), 400),
        (&pay("alice", "bob", 7), 409),
        (&pay("alice", "carol", 1), 404),
        (&pay("carol", "alice", 1), 404),
        (&open("alice", 1), 409),
        (&open("carol", -1), 400),
        (&open("a/b", 1), 422),
    ];
    for (ordinal, (line, status)) in (4..).zip(refused) {
        let answer = ask(&mut wallet, Some(ordinal), line);
        assert_eq!(answer.status, status, "{line}: {}", answer.body);
        assert_eq!(ask(&mut wallet, Some(ordinal), "GET /total"), answer);
    }
    assert_eq!(applied(&mut wallet), "{\"ordinal\":16}\n");
    assert_eq!(ask(&mut wallet, None, "GET /balances"), balances);
}

#[test]
fn a_wallet_that_takes_a_snapshot_goes_on_where_the_other_was() {
    let directories = [directory(), directory()];
    let [mut first, mut second] = directories.each_ref().map(used);
    let snapshot = ask(&mut first, None, "GET /byzantine/snapshot");
    ask(&mut second, Some(4), &open("carol", 1));
    assert_ne!(ask(&mut second, None, "GET /byzantine/snapshot"), snapshot);
    let put = format!("PUT /byzantine/snapshot {}", snapshot.body);
    assert_eq!(ask(&mut second, None, &put).body, "{\"ordinal\":3}\n");
    assert_eq!(ask(&mut second, None, "GET /byzantine/snapshot"), snapshot);
    for (ordinal, line) in [(3, "GET /total".to_owned()), (4, pay("bob", "alice", 9))] {
        let answers = [&mut first, &mut second].map(|wallet| ask(wallet, Some(ordinal), &line));
        assert_eq!(answers[0], answers[1], "{line}");
        assert_eq!(answers[0].status, 200, "{line}");
    }
}

#[test]
fn what_is_no_snapshot_changes_nothing() {
    let directory = directory();
    let mut wallet = used(&directory);
    let before = ask(&mut wallet, None, "GET /byzantine/snapshot");
    for text in ["", "{}", "[]"] {
        let put = format!("PUT /byzantine/snapshot {text}");
        assert_eq!(ask(&mut wallet, None, &put).status, 400, "{text}");
    }
    let debt = before.body.replace("\"balance\":6", "\"balance\":-6");
    assert_ne!(debt, before.body);
    let put = Request::put("/byzantine/snapshot").body(debt.into());
    assert!(wallet.answer(&put.expect("a request")).is_err());
    assert_eq!(ask(&mut wallet, None, "GET /byzantine/snapshot"), before);
}

fn lines() -> impl Strategy<Value = Vec<String>> {
    let owner = || prop::sample::select(vec!["a", "b", "c", "nobody"]);
    let amount = prop_oneof![6 => 1..60_i64, 1 => -3..1_i64, 1 => Just(i64::MAX)];
    let opening = prop_oneof![4 => 0..200_i64, 1 => Just(i64::from(u32::MAX)), 1 => Just(-1_i64)];
    let opened = (prop::sample::select(vec!["a", "b", "c"]), opening);
    let opened = opened.prop_map(|(owner, opening)| open(owner, opening));
    let paid = (owner(), owner(), amount).prop_map(|(from, to, amount)| pay(from, to, amount));
    let looks = vec!["GET /balances", "GET /total", "GET /accounts/a"];
    let look = prop::sample::select(looks).prop_map(str::to_owned);
    prop::collection::vec(prop_oneof![3 => opened, 10 => paid, 2 => look], 1..70)
}

fn total(wallet: &mut Wallet) -> i64 {
    let total = ask(wallet, None, "GET /total").body;
    let total: serde_json::Value = serde_json::from_str(&total).expect("JSON");
    total["total"].as_i64().expect("a number")
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn money_is_constant_and_answers_are_deterministic(
        lines in lines(), restart_at in 0..70_usize,
    ) {
        let directories = [directory(), directory()];
        let [mut one, mut two] = directories.each_ref().map(start);
        for (index, line) in lines.iter().enumerate() {
            let before = total(&mut one);
            let ordinal = Some(i64::try_from(index + 1).expect("few"));
            let answer = ask(&mut one, ordinal, line);
            let opened = line.starts_with("POST /accounts") && answer.status == 201;
            prop_assert!(opened || total(&mut one) == before, "minted by {}", line);
            prop_assert!(!ask(&mut one, None, "GET /balances").body.contains('-'));
            if index == restart_at {
                ask(&mut two, ordinal, line);
                two = start(&directories[1]);
            }
            prop_assert_eq!(ask(&mut two, ordinal, line), answer);
        }
    }
}

#[test]
fn schema_2_loads_a_snapshot_of_schema_1_and_keeps_statements_in_its_own() {
    let (old, new, copy) = (directory(), directory(), directory());
    let load = |wallet: &mut Wallet, from: &mut Wallet| {
        let snapshot = ask(from, None, "GET /byzantine/snapshot").body;
        let loaded = ask(wallet, None, &format!("PUT /byzantine/snapshot {snapshot}"));
        assert_eq!(loaded.status, 200);
    };
    let mut old = used(&old);
    assert_eq!(ask(&mut old, None, "GET /statements/bob").status, 404);
    let mut new = start(&new).with_statements().expect("a working disk");
    load(&mut new, &mut old);
    assert_eq!(applied(&mut new), "{\"ordinal\":3}\n");
    assert_eq!(ask(&mut new, Some(4), &pay("bob", "alice", 2)).status, 200);
    let mut copy = start(&copy).with_statements().expect("a working disk");
    load(&mut copy, &mut new);
    assert_eq!(
        ask(&mut copy, None, "GET /statements/bob").body,
        "{\"carried\":9,\"owner\":\"bob\",\"paid\":2,\"received\":0}\n"
    );
}
