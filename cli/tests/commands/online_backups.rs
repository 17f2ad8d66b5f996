//! `byz online-backup` against the stand-in for `kubectl`, and `byz verify-backup` on the fixtures.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use byzantine_proof::Digest;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};

use crate::stand_in::{Cluster, resource, until};

const FIXTURES: &str = "../testing/acceptance/fixtures/online-backup-1";

/// A cluster with the fixtures, and an empty directory `out`.
fn cluster() -> (Cluster, String) {
    let cluster = Cluster::new();
    for file in fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(FIXTURES)).unwrap() {
        let file = file.unwrap();
        fs::copy(
            file.path(),
            cluster.path(file.file_name().to_str().unwrap()),
        )
        .unwrap();
    }
    fs::create_dir(cluster.path("out")).unwrap();
    let identity = fs::read_to_string(cluster.path("identity")).unwrap();
    let recipient = identity
        .split_whitespace()
        .find(|it| it.starts_with("age1"));
    let line = format!("online-backup out wallet -n shop -r {}", recipient.unwrap());
    (cluster, line)
}

fn respond(cluster: &Cluster, replica: usize, response: &str) {
    cluster.write(&format!("response-{replica}"), response);
    cluster.write(
        &format!("exec-wallet-{replica}-0"),
        &format!("file:response-{replica}"),
    );
}

fn complete(bytes: &str) -> String {
    let done = json!({"done": {"sequence": 9, "sha256": Digest::of(b"sealed").to_string()}});
    format!("{{\"data\":6}}\n{bytes}{{\"progress\":[9,9]}}\n{done}\n")
}

fn stored(cluster: &Cluster) -> Vec<String> {
    let files = fs::read_dir(cluster.path("out")).unwrap();
    let mut names: Vec<_> = files
        .map(|it| it.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}

#[test]
fn a_failed_backup_names_each_cause_and_deletes_no_earlier_one() {
    let (cluster, line) = cluster();
    let earlier = [
        "wallet-2-20200101T000000.000Z.age",
        "wallet-20200101T000000.000Z-390f3d6aeae10b33.age",
        "wallet-20210101T000000.000Z-390f3d6aeae10b33.age",
        "wallet-yearly.age",
    ];
    for name in earlier {
        cluster.write(&format!("out/{name}"), "earlier");
    }
    cluster.write("exec-wallet-0-0", "error: pods/exec is forbidden");
    respond(&cluster, 1, "{\"data\":6}\nseal");
    respond(&cluster, 2, &complete("sealet"));
    respond(
        &cluster,
        3,
        "{\"data\":6}\nsealed{\"failed\":\"its disk is full\"}\n",
    );
    let text = cluster.check(
        &format!("{line} --keep 2"),
        1,
        "no replica has made a backup",
    );
    for cause in [
        "replica 0: kubectl exec failed: error: pods/exec is forbidden",
        "replica 1: the connection has ended early",
        "replica 2: the backup was altered on its way",
        "replica 3: its disk is full",
    ] {
        assert!(text.contains(cause), "{text}");
    }
    assert_eq!(stored(&cluster), earlier);

    respond(&cluster, 2, &complete("sealed"));
    cluster.check(
        &format!("{line} --keep 2"),
        0,
        "backed up replica 2 up to sequence 9",
    );
    let mut names = stored(&cluster);
    let new = cluster.path("out").join(names.remove(2));
    assert_eq!(names, [earlier[0], earlier[2], earlier[3]]);
    assert_eq!(fs::read(new).unwrap(), b"sealed");
    let exec = "exec --stdin wallet-2-0 --container=sidecar -- /proc/1/exe backup \
        --config=/etc/byzantine/sidecar.yaml --replica=2";
    assert!(cluster.runs().contains(exec), "{}", cluster.runs());
}

#[test]
fn keep_deletes_only_backups_of_the_same_service_and_names_them() {
    let (cluster, line) = cluster();
    respond(&cluster, 0, &complete("sealed"));
    let back_up = |namespace: &str, genesis, epoch, options| {
        let mut resource = resource(genesis, epoch);
        resource["metadata"]["namespace"] = namespace.into();
        cluster.set_resource(&resource);
        let line = line.replace("shop", namespace);
        let mut byz = cluster.byz(&format!("{line} --from 0 --keep 1 --output {options}"));
        let output = byz.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        [output.stdout, output.stderr].map(|it| String::from_utf8(it).unwrap())
    };
    let report = |[text, _]: [String; 2]| serde_json::from_str::<Value>(&text).unwrap();
    // Release 0.2.0 names the backups of every `wallet` like this.
    let unknown = "wallet-20200101T000000.000Z.age";
    cluster.write(&format!("out/{unknown}"), "earlier");
    let first = report(back_up("production", "first", 0, "json"));
    // Another service, one of another cluster, and a restored copy.
    for (namespace, genesis) in [
        ("staging", "second"),
        ("production", "third"),
        ("staging", "first"),
    ] {
        let [_, warnings] = back_up(namespace, genesis, 0, "text");
        assert!(cluster.path(first["file"].as_str().unwrap()).exists());
        assert!(warnings.contains(unknown), "{warnings}");
    }
    assert_eq!(stored(&cluster).len(), 5);

    let second = report(back_up("production", "first", 1, "json"));
    assert_eq!(second["deleted"], json!([first["file"]]));
    let [text, _] = back_up("production", "first", 1, "text");
    let deleted = format!("\ndeleted {}\n", second["file"].as_str().unwrap());
    assert!(text.ends_with(&deleted), "{text}");
    assert_eq!(stored(&cluster).len(), 5);
    assert_eq!(stored(&cluster)[0], unknown);
}

#[test]
fn bad_input_and_an_interruption_leave_nothing() {
    let (cluster, line) = cluster();
    let text = cluster.check(
        "online-backup out wallet -r AGE-SECRET-KEY-1QQ",
        2,
        "never the identity",
    );
    assert!(!text.contains("1QQ"), "{text}");
    cluster.check(&line.replace(" out ", " identity "), 2, "identity exists");
    cluster.check(&line.replace(" out ", " absent/ "), 2, "is not a directory");
    assert_eq!(cluster.runs(), "");
    cluster.check(&format!("{line} --from 4"), 1, "wallet has no replica 4");

    cluster.write("exec-wallet-1-0", "hang");
    let mut byz = cluster.byz(&format!("{line} --from 1")).spawn().unwrap();
    until("kubectl exec", || !cluster.running("exec").is_empty());
    let id = Pid::from_raw(byz.id().try_into().unwrap());
    kill(id, Signal::SIGTERM).unwrap();
    assert_eq!(byz.wait().unwrap().code(), Some(1));
    assert_eq!((stored(&cluster).len(), cluster.running("").len()), (0, 0));
}

#[test]
fn abandoned_parts_are_removed_even_if_the_backup_fails() {
    let (cluster, line) = cluster();
    cluster.write("out/.byz-backup-current", "part");
    for name in ["out/.byz-backup-abandoned", "out/other"] {
        let file = fs::File::create(cluster.path(name)).unwrap();
        file.set_modified(std::time::UNIX_EPOCH).unwrap();
    }
    cluster.check(&format!("{line} --from 4"), 1, "wallet has no replica 4");
    assert_eq!(stored(&cluster), [".byz-backup-current", "other"]);
}

#[test]
fn the_fixtures_verify() {
    let (cluster, _) = cluster();
    for (name, version) in [("durable", "v2"), ("directory", "initial")] {
        let line = format!("verify-backup {name}.age -i identity --policy {name}.policy");
        // A configuration names the snapshot with which a later version began.
        let text = cluster.check(&line, 0, "verified: a backup of");
        assert_eq!(text.contains("the snapshot's content"), name == "directory");
        let report = cluster.check(&format!("{line} --output json --unpack {name}"), 0, "");
        let report: Value = serde_json::from_str(&report).unwrap();
        assert!(
            report["version"].as_str().unwrap().starts_with(version),
            "{report}"
        );
        assert!(report["snapshot"].as_u64() > Some(0), "{report}");
        assert!(cluster.path(name).join("shared/service.json").exists());
        cluster.check(&format!("{line} --unpack {name}"), 1, "exists");
        assert!(cluster.path(name).join("membership").exists());
    }
}

#[test]
fn a_damaged_or_foreign_backup_is_refused_with_its_cause() {
    let (cluster, _) = cluster();
    let whole = fs::read(cluster.path("durable.age")).unwrap();
    let mut flipped = whole.clone();
    flipped[1000] ^= 1;
    fs::write(cluster.path("flipped.age"), flipped).unwrap();
    fs::write(cluster.path("short.age"), &whole[..whole.len() - 1]).unwrap();
    for (words, cause) in [
        (
            "flipped.age -i identity --policy durable.policy",
            "is altered between bytes",
        ),
        (
            "short.age -i identity --policy durable.policy",
            "is truncated after",
        ),
        (
            "identity -i identity --policy durable.policy",
            "not encrypted with age",
        ),
        (
            "durable.age -i other-identity --policy durable.policy",
            "not encrypted to this identity",
        ),
        (
            "durable.age -i durable.policy --policy durable.policy",
            "no X25519 identity",
        ),
        (
            "durable.age -i identity --policy directory.policy",
            "and the policy is of",
        ),
    ] {
        cluster.check(
            &format!("verify-backup {words} --unpack out/plain"),
            1,
            cause,
        );
        assert_eq!(stored(&cluster), [""; 0]);
    }
}

#[test]
fn identities_of_other_types_are_skipped() {
    let (cluster, _) = cluster();
    let others = "AGE-SECRET-KEY-PQ-1QQQQ\nAGE-PLUGIN-YUBIKEY-1QQQQ\n";
    let own = fs::read_to_string(cluster.path("identity")).unwrap();
    let line = "verify-backup durable.age -i keys --policy durable.policy";
    cluster.write("keys", &format!("{others}{own}"));
    cluster.check(line, 0, "verified: a backup of");
    cluster.write("keys", others);
    cluster.check(line, 1, "post-quantum");
}

#[test]
fn a_backup_is_restored_into_the_directory_behind_a_link() {
    let (cluster, _) = cluster();
    let line = "recover --data link --backup directory.age --identity identity \
                --policy directory.policy --accept-loss --accept-repeated-randomness";
    std::os::unix::fs::symlink("disk", cluster.path("link")).unwrap();
    cluster.check(line, 1, "link is a link to nothing");
    fs::create_dir(cluster.path("disk")).unwrap();
    let wrong_key = line.replace(" identity", " other-identity");
    cluster.check(&wrong_key, 1, "not encrypted to this identity");
    cluster.check(line, 0, "recovered");
    assert!(cluster.path("link").is_symlink());
    assert!(cluster.path("disk/service.json").exists());
}

#[test]
fn a_restore_that_can_repeat_random_numbers_needs_a_consent_of_its_own() {
    let (cluster, _) = cluster();
    let line = "recover --data disk --backup directory.age --identity identity \
                --policy directory.policy --accept-loss";
    cluster.check(line, 1, "can get the random numbers of lost ones");
    let again = "recover --data disk --accept-loss --accept-repeated-randomness";
    cluster.check(again, 0, "--secret-generation");
}

#[test]
fn a_restore_removes_what_a_killed_one_has_left_and_nothing_else() {
    let (cluster, _) = cluster();
    let line = "recover --data disk --backup directory.age --identity identity \
                --policy directory.policy --accept-loss --accept-repeated-randomness";
    for directory in ["lost+found", "replica-0/keys", ".restoring/installed"] {
        fs::create_dir_all(cluster.path("disk").join(directory)).unwrap();
    }
    cluster.write("disk/.restoring/installed/replica-0", "");
    cluster.write("disk/own", "text");
    cluster.check(line, 1, "disk is not empty");
    fs::remove_file(cluster.path("disk/own")).unwrap();
    cluster.check(line, 0, "recovered");
    assert!(!cluster.path("disk/.restoring").exists());

    // It was killed after the last entry had been installed.
    fs::create_dir_all(cluster.path("disk/.restoring/installed")).unwrap();
    cluster.write("disk/.restoring/installed/membership", "");
    cluster.check(line, 1, "disk is not empty");
    assert!(cluster.path("disk/membership").exists());
}

#[test]
fn a_hangup_interrupts_a_backup_unless_it_is_ignored() {
    for (handling, ignores) in [("-", false), ("''", true)] {
        let (cluster, line) = cluster();
        cluster.write("exec-wallet-1-0", "hang");
        let byz = cluster.byz(&format!("{line} --from 1"));
        let mut shell = Command::new("env");
        let script = format!("trap {handling} HUP; exec \"$0\" \"$@\"");
        shell.args(["--default-signal=HUP", "sh", "-c", &script]);
        shell.arg(byz.get_program()).args(byz.get_args());
        shell.envs(byz.get_envs().filter_map(|(name, it)| Some((name, it?))));
        let child = shell.current_dir(cluster.path("")).stderr(Stdio::piped());
        let child = child.spawn().unwrap();
        until("kubectl exec", || !cluster.running("exec").is_empty());
        kill(Pid::from_raw(child.id().cast_signed()), Signal::SIGHUP).unwrap();
        if ignores {
            kill(Pid::from_raw(cluster.running("exec")[0]), Signal::SIGTERM).unwrap();
        }
        let said = String::from_utf8(child.wait_with_output().unwrap().stderr).unwrap();
        assert_eq!(said.contains("interrupted"), !ignores, "{said}");
    }
}

#[test]
fn recipients_may_have_white_space_and_comments_around_them() {
    let (cluster, line) = cluster();
    respond(&cluster, 0, &complete("sealed"));
    let (start, key) = line.rsplit_once(' ').unwrap();
    for (value, code) in [
        (format!("{key}\r"), 0),
        (format!("\u{feff}# two keys\r\n {key}\r\n\r\n{key}\n"), 0),
        (format!("{key}\n{key}q"), 2),
        (" \n".to_owned(), 2),
    ] {
        let ran = cluster.byz(start).arg(&value).output().unwrap();
        assert_eq!(ran.status.code(), Some(code), "{value:?}: {ran:?}");
    }
}
