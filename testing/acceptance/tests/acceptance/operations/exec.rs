//! A command takes effect once, or not at all.

use std::fs;
use std::net::TcpListener;

use byzantine_harness::eventually::eventually;
use byzantine_harness::programs::byz;
use nix::sys::signal::{Signal, kill};
use serde_json::{Value, json};

use super::{
    ADOPTED, APP, add, finish, last_record, launch, project, python, reach, read, run, says,
    spawn_python, sql,
};

fn insert(name: &str) -> String {
    sql(&format!("INSERT INTO people VALUES ('{name}')"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_takes_effect_once_with_agreed_inputs_and_no_connections() {
    let project = project();
    let mut service = launch(&project).start().await;
    add(&service, "before").await;
    let outside = TcpListener::bind("127.0.0.1:0").unwrap();
    let ports = [
        outside.local_addr().unwrap().port(),
        service.gateway_address(0).port(),
    ];
    let program = format!(
        "import errno, socket, sqlite3, sys, time, uuid
assert all(socket.socket().connect_ex(('127.0.0.1', it)) == errno.EPERM for it in {ports:?})
name = f'{{uuid.uuid4()}} {{time.time()}}'
sqlite3.connect('people.db', isolation_level=None).execute('INSERT INTO people VALUES (?)', (name,))
print(name)
print('a warning', file=sys.stderr)"
    );

    let tried = python(&service, &["--dry-run"], &program);
    says(&tried, 0, "a dry run changes nothing");
    assert_eq!(read(&service, "/people").await, json!([ADOPTED, "before"]));

    let ran = python(&service, &[], &program);
    says(&ran, 0, "the command has taken effect");
    assert_eq!(ran.errors.matches("a warning").count(), 1, "{ran:#?}");
    assert_ne!(ran.output, tried.output);
    add(&service, "after").await;
    let people = json!([ADOPTED, "before", ran.output.trim_end(), "after"]);
    assert_eq!(read(&service, "/people").await, people);

    service.kill_everything();
    service.start().await;
    assert_eq!(read(&service, "/people").await, people);
    assert_eq!(run(&service, &["exec", "--last"]).output, ran.output);
    assert_eq!(
        super::purge::holders(&service.data(), "connect_ex"),
        [""; 0]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_that_fails_hangs_or_differs_changes_nothing() {
    let (project, outside) = (project(), tempfile::tempdir().unwrap());
    let service = launch(&project).sharing(outside.path()).start().await;
    let mut people = vec![ADOPTED.to_owned()];
    let counter = json!(outside.path().join("counter"));
    let counting =
        format!("open({counter}, 'a').write('x'); open('seen', 'w').write(open({counter}).read())");
    let own = "import os; replica = os.environ['BYZANTINE_REPLICA']; ";
    let (differing, failing) = (
        format!("{own}open('own', 'w').write(replica)"),
        format!("{own}raise SystemExit(9 * (replica == '0'))"),
    );
    // Only a pause that is ended early lets the last two return.
    for (pause, rest, code, text) in [
        (
            "1h",
            "print('half done'); raise SystemExit(7)",
            7,
            "half done",
        ),
        ("1h", &counting, 1, "the results differ in /seen"),
        (
            "9s",
            "import signal; signal.pause()",
            1,
            "nothing has changed",
        ),
        ("1h", &differing, 1, "files differ after the command"),
        ("1h", &failing, 1, "exited with code 9"),
    ] {
        people.push(format!("write {}", people.len()));
        add(&service, people.last().unwrap()).await;
        let ran = python(&service, &["--max-pause", pause], &(insert("lost") + rest));
        says(&ran, code, text);
        assert_eq!(read(&service, "/people").await, json!(people), "{rest}");
    }
    says(
        &run(&service, &["exec", "--", "no-such-program"]),
        127,
        "no-such-program",
    );
}

/// Responds with the number of writes that its process has got.
const COUNTING: &str = "import itertools, os
from http.server import BaseHTTPRequestHandler, HTTPServer
writes = itertools.count(1)
class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers['Content-Length']))
        self.send_response(200)
        self.send_header('Content-Length', '1')
        self.end_headers()
        self.wfile.write(b'%d' % next(writes))
HTTPServer(('127.0.0.1', int(os.environ['PORT'])), Handler).serve_forever()";

#[tokio::test(flavor = "multi_thread")]
async fn an_audit_repeats_the_restart_of_an_aborted_pause() {
    let project = project();
    fs::write(project.path().join("app.py"), COUNTING).unwrap();
    let mut service = launch(&project).start().await;
    add(&service, "before").await;
    let differing = "import os; open('own', 'w').write(os.environ['BYZANTINE_REPLICA'])";
    says(&python(&service, &[], differing), 1, "files differ");
    let (client, after) = (service.following(None), add(&service, "after").await);
    assert_eq!(client.call(&after, 0).await.json(), 1);

    service.stop().await;
    let (data, project) = (service.data(), project.path());
    let [data, project] = [data.as_path(), project].map(|path| path.to_str().unwrap());
    let audit = [
        "audit",
        "--replay",
        "--data",
        data,
        "--project",
        project,
        "--",
    ];
    says(&byz([&audit[..], &APP].concat()), 0, "2 responses");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_runs_with_the_old_code_and_an_audit_blames_nobody() {
    let project = project();
    // Audits repeat the switches of versions with a seal.
    let mut service = launch(&project).start().await;
    add(&service, "before").await;
    service.stop().await;
    service.reconfigure(launch(&project).with_options(&["--restart-every=100", "--switch"]));
    service.start().await;
    service.printed("switched:").await;

    fs::write(project.path().join("column"), "title").unwrap();
    let rename = "import sqlite3
old = open('column').read()
sqlite3.connect('people.db').executescript(f'ALTER TABLE people RENAME {old} TO title')
print(old)";
    says(
        &python(&service, &["--switch", "--dry-run"], rename),
        0,
        "changes nothing",
    );
    service.stop().await;
    service.reconfigure(launch(&project));
    service.start().await;
    service.printed("the project's edits are left out").await;
    let ran = python(
        &service,
        &["--switch"],
        &(rename.to_owned() + "\n" + &insert("fixed")),
    );
    says(&ran, 0, "has taken effect");
    assert_eq!(ran.output, "name\n");
    assert_eq!(
        read(&service, "/people").await,
        json!([ADOPTED, "before", "fixed"])
    );

    service.stop().await;
    fs::write(project.path().join("column"), "name").unwrap();
    let (data, project) = (service.data(), project.path());
    let [data, project] = [data.as_path(), project].map(|it| it.to_str().unwrap());
    let audit = [
        "audit",
        "--replay",
        "--data",
        data,
        "--project",
        project,
        "--output=json",
        "--",
    ];
    let ran = byz([&audit[..], &APP].concat());
    assert_eq!(ran.code, Some(3), "{ran:#?}");
    let report: Value = serde_json::from_str(&ran.output).unwrap();
    assert_eq!(
        report["undecided"]["cause"], "snapshot-switch",
        "{report:#}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_replays_no_write_and_a_retry_revives_no_cancelled_command() {
    let (project, outside) = (project(), tempfile::tempdir().unwrap());
    let (stamp, mark) = (outside.path().join("stamp"), outside.path().join("mark"));
    fs::write(&stamp, " one").unwrap();
    let single = launch(&project)
        .sharing(outside.path())
        .with_options(&["--faults=0"]);
    let single = single.with_variable("STAMP", stamp.to_str().unwrap());
    let mut service = single.prepare().await;
    service.expect_replicas(1);
    service.start().await;
    add(&service, "write").await;
    fs::write(&stamp, " two").unwrap();
    says(&python(&service, &["--dry-run"], ""), 0, "changes nothing");
    assert_eq!(
        read(&service, "/people").await,
        json!([ADOPTED, "write one"])
    );

    let hang = format!(
        "open({}, 'w').close(); import signal; signal.pause()",
        json!(mark)
    );
    let mut first = spawn_python(&service, &["--dry-run", "--max-pause=1h"], &hang);
    eventually("the trial", async || mark.exists().then_some(())).await;
    says(
        &python(&service, &[], &insert("early")),
        1,
        "still under way",
    );
    // The next process holds the desk's lock before `byz run` can notice the end of the first.
    let run_process = service.run_process();
    kill(run_process, Signal::SIGSTOP).unwrap();
    first.kill().unwrap();
    finish(first);
    let lock = fs::File::open(service.data().join("operation/lock")).unwrap();
    lock.lock().unwrap();
    kill(run_process, Signal::SIGCONT).unwrap();
    says(&run(&service, &["exec", "--last"]), 1, "it was cancelled");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow; `cargo xtask nightly` runs it"]
async fn all_replicas_killed_at_each_step_of_a_command() {
    let (project, marks) = (project(), tempfile::tempdir().unwrap());
    let mut service = launch(&project).sharing(marks.path()).start().await;
    let mut people = vec![json!(ADOPTED)];
    // A number is that of the run in which they are killed, half done. The trial has two.
    for step in [
        "1", "2", "Testing", "Pausing", "3", "5", "Loading", "Switched",
    ] {
        let (name, runs) = (format!("command {step}"), marks.path().join(step));
        add(&service, step).await;
        people.push(json!(step));
        let held = step.parse::<u64>().ok();
        let wait = format!(
            "import os, signal
open({0}, 'a').write('x')
if {1} <= os.path.getsize({0}) and not os.path.exists({0} + '.go'): signal.pause()",
            json!(runs),
            held.unwrap_or(u64::MAX),
        );
        let earlier = last_record(&service);
        let asking = spawn_python(&service, &[], &(insert(&name) + &wait));
        match held {
            Some(run) => {
                eventually(step, async || {
                    (runs.metadata().ok()?.len() >= run).then_some(())
                })
                .await;
            }
            None => reach(&service, &earlier, step).await,
        }
        service.kill_everything();
        let asked = finish(asking);
        fs::write(runs.with_added_extension("go"), "").unwrap();
        service.start().await;

        let ended = run(&service, &["exec", "--last"]);
        eprintln!("killed at {step}: {}", ended.errors.lines().last().unwrap());
        assert!(
            asked.code == Some(3) || asked.code == ended.code,
            "{asked:#?} {ended:#?}"
        );
        people.extend((ended.code == Some(0)).then(|| json!(name)));
        assert_eq!(
            read(&service, "/people").await,
            json!(people),
            "{step}: {ended:#?}"
        );
    }
    assert!(people.contains(&json!("command 3")) && !people.contains(&json!("command 2")));
}
