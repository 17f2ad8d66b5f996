//! Statically linked C programs under the launcher.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use byzantine_determinism::{
    Behavior, LauncherSupport, Outbound, OutboundPolicy, launcher_support,
};

use crate::replica::{Process, Replica, START, numbers};
use crate::support::{IS_ARM64, build, confined, launched, launcher, outcome, recorded};

const LOADER: &str = if IS_ARM64 {
    "/lib/ld-linux-aarch64.so.1"
} else {
    "/lib64/ld-linux-x86-64.so.2"
};

static APP: LazyLock<PathBuf> = LazyLock::new(|| compile("cc", "-static"));

fn compile(compiler: &str, linkage: &str) -> PathBuf {
    let mut command = Command::new(compiler);
    command.args(["-w", "-fPIE", linkage]);
    build(command, &format!("{compiler}{linkage}"), &["static.c"])
}

/// Checks the times of a short run, and returns its random numbers.
fn run(start: impl Fn(&Replica) -> Command) -> Vec<u64> {
    let mut replica = Replica::new(Behavior::LATEST);
    let mut app = Process::start(&mut start(&replica));
    let mut lines = vec![(START, app.greeting.clone())];
    for _ in 0..2 {
        let line = replica.request(&mut app, "draw");
        lines.push((replica.time(), line));
    }
    assert_eq!(app.ask("describe"), "child=0 blocked=0 fault=1");
    let drawn = lines.iter().map(|(time, line)| {
        assert_eq!(numbers(line)[..3], [*time, *time, time / 1000]);
        numbers(line)[3]
    });
    drawn.collect()
}

fn check_agreement(start: impl Fn(&Replica) -> Command) {
    let first = run(&start);
    assert_eq!(first, run(&start));
    assert!(first[0] != first[1] && first[1] != first[2], "{first:?}");
}

#[test]
fn time_and_getrandom_are_agreed() {
    check_agreement(|replica| launched(replica, &*APP));
    let pie = compile("cc", "-static-pie");
    check_agreement(|replica| launched(replica, &pie));
}

#[test]
fn every_processor_draws_the_same_numbers() {
    let agreed = [
        3_271_643_889_116_418_991,
        3_193_740_752_974_478_684,
        16_552_516_851_241_135_477,
    ];
    assert_eq!(run(|replica| launched(replica, &*APP)), agreed);
}

/// Old data: a replay needs what the earlier library did.
#[test]
#[cfg(target_arch = "aarch64")]
fn an_earlier_service_keeps_the_real_clock_on_arm64() {
    let replica = Replica::new(Behavior::V6);
    let app = Process::start(&mut launched(&replica, &*APP));
    assert!(numbers(&app.greeting)[0] > START + 1_000_000_000);
    assert!(recorded(&replica).contains("behavior version 7"));
}

#[test]
#[ignore = "needs musl-gcc; `cargo xtask ci` runs it"]
fn musl_is_served_too() {
    let app = compile("musl-gcc", "-static");
    check_agreement(|replica| launched(replica, &app));
}

#[test]
fn a_restricted_pod_is_enough() {
    check_agreement(|replica| confined(replica, "restricted", &APP));
}

#[test]
fn a_program_behind_a_script_is_reached() {
    for script in ["exec \"$0\"", "\"$0\"; exit", "exec env \"$0\""] {
        check_agreement(|replica| {
            let mut command = launched(replica, "sh");
            command.args(["-c", script]).arg(&*APP);
            command
        });
    }
}

#[test]
fn without_ptrace_it_runs_after_a_warning() {
    let replica = Replica::new(Behavior::LATEST);
    let (code, stderr) = outcome(&mut confined(&replica, "no-ptrace", &APP));
    assert_eq!((code, stderr.lines().count()), (Some(0), 1), "{stderr}");
    for part in ["warning", "ptrace is not allowed", "Byzantine-Seed"] {
        assert!(stderr.contains(part), "{stderr}");
    }
}

#[test]
fn without_seccomp_notification_the_warning_names_gvisor_and_lasts_until_the_next_start() {
    let replica = Replica::new(Behavior::LATEST);
    let (code, stderr) = outcome(&mut confined(&replica, "no-seccomp", &APP));
    assert!(code == Some(0) && stderr.contains("gVisor"), "{stderr}");
    assert_eq!(
        stderr,
        format!("byz-launch: warning: {}\n", recorded(&replica))
    );
    byzantine_determinism::expect_start(&replica.path("page")).unwrap();
    assert_eq!(recorded(&replica), "");
}

#[test]
fn a_second_process_in_the_container_keeps_the_real_clock() {
    let replica = Replica::new(Behavior::LATEST);
    let _app = Process::start(&mut launched(&replica, &*APP));
    let second = Process::start(&mut launched(&replica, &*APP));
    assert!(numbers(&second.greeting)[0] > START + 1_000_000_000);
}

/// Old data: a replay needs what the earlier library did.
#[test]
fn behavior_1_sees_no_launcher() {
    let replica = Replica::new(Behavior::V1);
    let app = Process::start(&mut launched(&replica, &*APP));
    assert!(numbers(&app.greeting)[0] > START + 1_000_000_000);
    let variables = |mut command: Command| command.output().unwrap().stdout;
    let direct = variables(replica.command("env"));
    assert_eq!(variables(launched(&replica, "env")), direct);
}

#[test]
fn programs_are_classified_without_running() {
    let behavior = Behavior::LATEST;
    let support = |program: &Path| launcher_support(launcher(), program, behavior).unwrap();
    assert_eq!(support(&APP), LauncherSupport::Supported);
    for other in ["/bin/sh", LOADER, "/", "/absent"] {
        assert_eq!(support(other.as_ref()), LauncherSupport::NotNeeded);
    }
}

#[test]
fn a_static_program_counts_as_reached_under_the_launcher() {
    let replica = Replica::new(Behavior::LATEST);
    let page = replica.path("page");
    Outbound::open(&page, &OutboundPolicy::default()).unwrap();
    drop(replica.start(&APP));
    assert!(Outbound::is_unreached(&page));
    drop(Process::start(&mut launched(&replica, &*APP)));
    assert!(!Outbound::is_unreached(&page));
}
