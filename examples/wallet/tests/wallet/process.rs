//! The wallet as a process: its answers on the wire, its death in mid load, its start and stop.

use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::Command;
use std::thread;

use crate::wallet_process::{Client, Reply, Wallet, command};

fn open(client: &mut Client, owner: &str, opening: u64) -> Reply {
    let body = format!(r#"{{"owner":"{owner}","opening":{opening}}}"#);
    client.call(None, "POST /accounts", &body)
}

fn payment(from: &str, to: &str, amount: u64) -> String {
    format!(r#"{{"from":"{from}","to":"{to}","amount":{amount}}}"#)
}

/// A call of every kind, and the status that it must have.
const CALLS: [(&str, &str, u16); 10] = [
    ("POST /accounts", r#"{"owner":"alice","opening":1000}"#, 201),
    ("POST /accounts", r#"{"owner":"bob","opening":0}"#, 201),
    ("POST /accounts", r#"{"owner":"bob","opening":5}"#, 409),
    (
        "POST /payments",
        r#"{"from":"alice","to":"bob","amount":1}"#,
        200,
    ),
    ("POST /payments", "nonsense", 400),
    ("GET /balances", "", 200),
    ("GET /total", "", 200),
    ("GET /accounts/alice", "", 200),
    ("GET /elsewhere", "", 404),
    ("GET /healthz", "", 200),
];

#[test]
fn answers_are_the_same_bytes_on_two_wallets() {
    let directories = [tempfile::tempdir(), tempfile::tempdir()].map(|made| made.expect("made"));
    let wallets = directories
        .each_ref()
        .map(|directory| Wallet::start(directory.path()));
    let [mut one, mut two] = wallets.each_ref().map(Wallet::connect);
    for (ordinal, (line, body, status)) in (1..).zip(CALLS) {
        let first = one.call(Some(ordinal), line, body);
        assert_eq!(first.body, two.call(Some(ordinal), line, body).body);
        assert_eq!(first.status, status, "{line} {body}: {}", first.body);
        let problem = first
            .head
            .contains("content-type: application/problem+json");
        assert_eq!(problem, status >= 400, "{}", first.head);
        assert_eq!(one.call(Some(ordinal), "GET /total", "").body, first.body);
    }
    let applied = one.call(None, "GET /byzantine/applied", "");
    assert_eq!(applied.body, "{\"ordinal\":10}\n");
}

#[test]
fn a_wallet_killed_in_mid_load_resumes_at_its_ordinal_and_runs_nothing_twice() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut wallet = Wallet::start(directory.path());
    let mut client = wallet.connect();
    open(&mut client, "alice", 100_000);
    open(&mut client, "bob", 0);
    let mut answered = 0;
    for instance in 0..4_u64 {
        let mut client = wallet.connect();
        let applied = client.call(None, "GET /byzantine/applied", "").body;
        let applied: u64 = applied
            .trim_matches(|letter: char| !letter.is_ascii_digit())
            .parse()
            .expect("a number");
        assert!(
            applied == answered || applied == answered + 1,
            "{applied}, answered {answered}"
        );
        let mut killer = Some(wallet);
        let mut ordinal = answered + 1;
        let kill_at = ordinal + 40 + instance * 17;
        loop {
            if ordinal == kill_at {
                // Killed from the side, while requests keep coming.
                let mut victim = killer.take().expect("killed once");
                thread::spawn(move || victim.child.kill());
            }
            let body = payment("alice", "bob", 1);
            let Ok(reply) = client.try_call(Some(ordinal), "POST /payments", &body) else {
                break;
            };
            assert_eq!(reply.status, 200, "{}", reply.body);
            let (left, paid) = (100_000 - ordinal, ordinal);
            let expected = format!(
                "{{\"amount\":1,\"from\":{{\"balance\":{left},\"owner\":\"alice\"}},\
                 \"to\":{{\"balance\":{paid},\"owner\":\"bob\"}}}}\n"
            );
            assert_eq!(reply.body, expected);
            answered = ordinal;
            ordinal += 1;
        }
        wallet = Wallet::start(directory.path());
    }
    let total = wallet.connect().call(None, "GET /total", "").body;
    assert_eq!(total, "{\"total\":100000}\n");
    assert!(answered > 160, "only {answered} payments");
}

#[test]
fn many_clients_at_once_lose_and_make_no_money() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let wallet = Wallet::start(directory.path());
    let owners = ["a", "b", "c", "d"];
    for owner in owners {
        open(&mut wallet.connect(), owner, 50);
    }
    thread::scope(|scope| {
        for worker in 0..8_usize {
            let mut client = wallet.connect();
            scope.spawn(move || {
                for turn in 0..40 {
                    let (from, to) = (
                        owners[(worker + turn) % 4],
                        owners[(worker + turn * 3 + 1) % 4],
                    );
                    let amount = 1 + (turn as u64 * 7 + worker as u64) % 40;
                    let payment = payment(from, to, amount);
                    let status = client.call(None, "POST /payments", &payment).status;
                    assert!([200, 409].contains(&status), "{status}");
                }
            });
        }
    });
    let mut client = wallet.connect();
    assert!(
        client
            .call(None, "GET /total", "")
            .body
            .starts_with("{\"total\":200}")
    );
    assert!(!client.call(None, "GET /balances", "").body.contains('-'));
}

#[test]
fn a_signal_stops_it_cleanly_and_its_data_stays() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut wallet = Wallet::start(directory.path());
    let mut client = wallet.connect();
    open(&mut client, "alice", 7);
    let id = wallet.child.id().to_string();
    let sent = Command::new("kill")
        .args(["-TERM", &id])
        .status()
        .expect("kill is installed");
    assert!(sent.success());
    let status = wallet.child.wait().expect("our own child");
    assert!(status.success(), "{status}");
    let wallet = Wallet::start(directory.path());
    let account = wallet.connect().call(None, "GET /accounts/alice", "");
    assert_eq!(account.body, "{\"balance\":7,\"owner\":\"alice\"}\n");
}

/// Runs a wallet that must not start; what it says.
fn refusal(data: &Path, port: &str) -> String {
    let mut child = command(data, port)
        .spawn()
        .expect("the binary was built for this test");
    let status = child.wait().expect("our own child");
    assert!(!status.success());
    let mut text = String::new();
    child
        .stderr
        .take()
        .expect("piped")
        .read_to_string(&mut text)
        .expect("text");
    text
}

#[test]
fn a_start_that_cannot_be_says_why_and_what_to_do() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let wallet = Wallet::start(directory.path());
    let other = tempfile::tempdir().expect("a temporary directory");
    let text = refusal(other.path(), wallet.port());
    assert!(
        text.contains("cannot listen on 127.0.0.1") && text.contains("PORT"),
        "{text}"
    );
    let text = refusal(other.path(), "many");
    assert!(text.contains("many") && text.contains("--port"), "{text}");
    let file = other.path().join("file");
    fs::write(&file, "x").expect("a working disk");
    let text = refusal(&file, "0");
    assert!(
        text.contains("cannot use wallet.db") && text.contains("--data"),
        "{text}"
    );
    let unset = command(other.path(), "0")
        .env_remove("PORT")
        .output()
        .expect("it runs");
    assert!(
        String::from_utf8_lossy(&unset.stderr).contains("--port"),
        "{unset:?}"
    );
}
