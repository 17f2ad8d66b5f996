//! How commands take a service: the context's namespace, and names of services of `byz run`.

use std::fs;
use std::process::Command;

use crate::backups;
use crate::command_lines::RECORD;
use crate::stand_in::Cluster;

/// Runs a program on a terminal on which its first argument is typed.
const TERMINAL: &str = "
import contextlib, os, pty, sys
child, terminal = pty.fork()
if child == 0:
    os.execv(sys.argv[2], sys.argv[2:])
os.write(terminal, sys.argv[1].encode())
with contextlib.suppress(OSError):
    while printed := os.read(terminal, 4096):
        os.write(1, printed)
os.waitpid(child, 0)
";

const PLACE: &str = "in namespace shop of context eu";

fn answered(cluster: &Cluster, line: &str, answer: &str) -> String {
    let (byz, mut python) = (cluster.byz(line), Command::new("python3"));
    python.args(["-c", TERMINAL, answer]).arg(byz.get_program());
    python.args(byz.get_args()).current_dir(cluster.path(""));
    python.envs(byz.get_envs().filter_map(|(name, it)| Some((name, it?))));
    String::from_utf8(python.output().unwrap().stdout).unwrap()
}

fn in_context() -> Cluster {
    let cluster = Cluster::new();
    cluster.use_context("eu", Some("shop"));
    cluster
}

#[test]
fn a_destructive_command_asks_before_it_uses_the_contexts_namespace() {
    let backup = backups::backup();
    let restore = format!("restore {} --accept-rollback", backup.path().display());
    for line in [
        "recover wallet",
        "recover wallet --yes",
        "recover wallet --from-files",
        "backup wallet copy",
        &restore,
    ] {
        let cluster = in_context();
        let refused = cluster.check(line, 2, &format!("wallet {PLACE}"));
        assert!(refused.contains("with -n NAMESPACE"), "{refused}");
        cluster.check(
            &format!("{line} --namespace="),
            2,
            &format!("wallet {PLACE}"),
        );
        let declined = answered(&cluster, line, "\n");
        assert!(
            declined.contains(&format!("{PLACE}. Continue?")),
            "{declined}"
        );
        assert!(declined.contains("nothing was changed"), "{declined}");
        assert!(cluster.runs().lines().all(|it| it.contains("config view")));
        assert!(!cluster.path("copy").exists());

        cluster.write("runs", "");
        let accepted = answered(&cluster, line, "y\n");
        let runs = cluster.runs();
        let later: Vec<_> = runs.lines().skip(1).collect();
        assert!(
            !later.is_empty() && !accepted.contains("panic"),
            "{accepted}"
        );
        let is_pinned = |it: &&str| it.contains("--namespace=shop --context=eu");
        assert!(later.iter().all(is_pinned), "{runs}");

        let named = answered(&cluster, &format!("{line} -n bank"), "\n");
        assert!(!named.contains("Continue?"), "{named}");
        Cluster::new().check(line, 2, "add -n NAMESPACE");
    }
}

#[test]
fn a_cold_backup_names_the_online_one_before_it_asks() {
    let shown = answered(&in_context(), "backup wallet copy", "\n");
    let (before, _) = shown.split_once("this would stop").unwrap();
    assert!(
        before.contains("`byz online-backup` backs up wallet"),
        "{shown}"
    );
}

#[test]
fn a_command_that_changes_a_service_first_names_its_namespace_and_context() {
    let cluster = in_context();
    for (line, code) in [
        ("replace wallet 9 --yes", 1),
        ("void 1.0 wallet --yes", 3),
        ("purge wallet --yes", 3),
        ("exec wallet --last", 1),
    ] {
        for namespace in ["", " -n shop"] {
            cluster.check(
                &format!("{line}{namespace}"),
                code,
                &format!("working {PLACE}"),
            );
        }
    }
}

#[test]
fn a_name_never_means_a_local_service_but_a_failure_leads_to_it() {
    let cluster = Cluster::new();
    cluster.write("get-byzantineservices.byzantine.dev", "error: not found");
    fs::create_dir_all(cluster.path(".byzantine/site")).unwrap();
    cluster.write(".byzantine/site/service.json", RECORD);
    let data = "write `--data .byzantine/site` in place of `site`";
    let url = "`http://127.0.0.1:15080/a --policy .byzantine/site/policy`";
    for (line, code, advice) in [
        ("status site", 3, data),
        ("policy site", 3, data),
        ("proxy site", 3, data),
        ("snapshot site", 3, data),
        ("void 1.0 site --yes", 3, data),
        ("recover site --yes", 2, data),
        ("call POST site /a", 3, url),
        ("backup site copy", 2, "FILE --data .byzantine/site"),
        ("replace site 1 --yes", 1, "apply --data .byzantine/site"),
    ] {
        cluster.check(line, code, advice);
    }
    for line in ["status site -n shop", "status wallet"] {
        assert!(!cluster.check(line, 3, "not found").contains("--data"));
    }
}
