//! `byz call`, `byz proxy` and `byz verify` with bodies that do not stay in memory.
#![cfg(target_os = "linux")]

mod gateway;
mod proxy;

use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use gateway::{Behavior, Gateway, Service, pattern};
use tempfile::TempDir;

use crate::limits::STALL;

const MIB: usize = 1 << 20;

/// More than a whole process needs.
const LARGE: usize = 64 * MIB;

/// A directory with the policy.
struct Scene {
    directory: TempDir,
    service: Service,
}

impl Scene {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let policy =
            Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/proof/vectors/policy.txt");
        fs::copy(policy, directory.path().join("policy")).unwrap();
        Self {
            directory,
            service: Service::new(),
        }
    }

    fn gateways<const N: usize>(&self, behaviors: [Behavior; N]) -> [Gateway; N] {
        behaviors.map(|it| self.service.gateway(it))
    }

    fn path(&self, name: &str) -> std::path::PathBuf {
        self.directory.path().join(name)
    }

    fn byz(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_byz"));
        command.args(line.split(' ')).args(["--policy", "policy"]);
        command.current_dir(&self.directory).stdin(Stdio::null());
        command
    }

    fn run(&self, line: &str) -> Output {
        self.byz(line).output().unwrap()
    }
}

/// Checks the exit code, and that standard error has these words. Returns standard output.
#[track_caller]
fn expect(output: Output, code: i32, words: &str) -> Vec<u8> {
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(
        output.status.code() == Some(code) && errors.contains(words),
        "{}: {errors}",
        output.status
    );
    assert!(
        code == 0 || errors.matches("next:").count() == 1,
        "{errors}"
    );
    output.stdout
}

/// The peak without the pages of the program itself. A debug build has over 40 MB of them, and the
/// page cache decides how many are mapped.
fn peak_memory(child: &Child) -> usize {
    let status = fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap();
    let bytes = |name| {
        let (_, rest) = status.split_once(name).unwrap();
        let kibibytes: usize = rest.split_whitespace().next().unwrap().parse().unwrap();
        kibibytes << 10
    };
    bytes("VmHWM:") - bytes("RssFile:")
}

#[test]
fn a_call_sends_standard_input_again_without_holding_it_in_memory() {
    let (scene, body) = (Scene::new(), pattern(LARGE + 1));
    let [bad, good] = scene.gateways([Behavior::Tampers, Behavior::Correct]);
    fs::write(scene.path("input"), &body).unwrap();
    let mut command = scene.byz(&format!("call -q -T - {}/ {}", bad.url, good.url));
    command.stdin(File::open(scene.path("input")).unwrap());
    let mut child = command.stdout(Stdio::piped()).spawn().unwrap();
    let (mut stdout, mut printed) = (child.stdout.take().unwrap(), vec![0; LARGE - 2 * MIB]);
    stdout.read_exact(&mut printed).unwrap();
    assert!(peak_memory(&child) < LARGE, "{}", peak_memory(&child));
    stdout.read_to_end(&mut printed).unwrap();
    assert!(child.wait().unwrap().success() && printed == body);
    assert_eq!((bad.requests(), good.requests()), (1, 1));
}

#[test]
fn a_saved_response_verifies_until_a_byte_changes() {
    let (scene, body) = (Scene::new(), pattern(21 * MIB));
    let [gateway] = scene.gateways([Behavior::Compresses]);
    fs::write(scene.path("a+b"), &body).unwrap();
    let (url, key) = (&gateway.url, "--key k");
    expect(
        scene.run(&format!(
            "call -T a+b {key} -i -o saved -D head {url}/files/"
        )),
        0,
        "verified",
    );
    let request = format!("verify -T a+b {key} -H accept:*/* --all-headers --url /files/");
    expect(scene.run(&format!("{request} saved")), 0, "");
    expect(scene.run(&format!("{request}a%2Bb head a+b")), 0, "");
    expect(scene.run(&format!("{request}other saved")), 1, "E_REQUEST");
    let mut saved = fs::read(scene.path("saved")).unwrap();
    assert!(saved.ends_with(&body));
    *saved.last_mut().unwrap() ^= 1;
    fs::write(scene.path("saved"), saved).unwrap();
    let mut piped = scene.byz("verify -");
    piped.stdin(File::open(scene.path("saved")).unwrap());
    expect(piped.output().unwrap(), 1, "E_BODY");
}

#[test]
fn json_output_has_the_whole_body() {
    let scene = Scene::new();
    let [gateway] = scene.gateways([Behavior::Correct]);
    let called = scene.run(&format!("call --output json {}/make/{MIB}", gateway.url));
    let document: serde_json::Value = serde_json::from_slice(&expect(called, 0, "")).unwrap();
    assert!(document["body"].is_null());
    assert!(document["bodyBase64"] == BASE64_STANDARD.encode(pattern(MIB)));
}

#[test]
fn no_byte_of_a_faulty_gateway_is_released() {
    let scene = Scene::new();
    for (behavior, code, words) in [
        (Behavior::Tampers, 1, "E_BODY: the body was altered"),
        (Behavior::Floods, 1, "longer than the 1048576 bytes"),
        (Behavior::Stalls, 3, "--max-time"),
    ] {
        let [gateway] = scene.gateways([behavior]);
        let limit = u8::from(behavior == Behavior::Stalls);
        let called = scene.run(&format!("call -m {limit} {}/make/{MIB}", gateway.url));
        assert!(expect(called, code, words).is_empty());
    }
}

#[test]
fn a_stalled_download_moves_to_the_next_gateway() {
    let scene = Scene::new();
    let [bad, good] = scene.gateways([Behavior::Stalls, Behavior::Correct]);
    let urls = format!("{}/make/{MIB} {}", bad.url, good.url);
    let called = scene.run(&format!("call --timeout {STALL} {urls}"));
    assert!(expect(called, 0, "the transfer stalled") == pattern(MIB));
}

#[test]
fn a_body_over_the_limit_is_not_sent_if_enough_gateways_agree() {
    let scene = Scene::new();
    let limited = [
        Behavior::ClaimsLimit,
        Behavior::ClaimsLimit,
        Behavior::Correct,
    ];
    let [first, second, good] = scene.gateways(limited);
    let file = File::create(scene.path("input")).unwrap();
    let call = |length: usize, other: &Gateway| {
        file.set_len(length as u64).unwrap();
        scene.run(&format!("call -T input {}/make/1 {}", first.url, other.url))
    };
    expect(call(9 * MIB, &second), 3, "accepts at most 1000.");
    expect(
        call(1024 * MIB + 1, &good),
        3,
        "larger than 1073741824 bytes",
    );
    assert_eq!(first.requests() + second.requests() + good.requests(), 0);
    expect(call(9 * MIB, &good), 0, "verified");
}

#[test]
fn without_a_temporary_directory_only_large_bodies_fail() {
    let scene = Scene::new();
    let [gateway] = scene.gateways([Behavior::Correct]);
    // A request of this length gets no standby attempt, which a slow machine would add to the count.
    fs::write(scene.path("input"), pattern(MIB / 4)).unwrap();
    let call = |length: usize| {
        let mut command = scene.byz(&format!("call -T input {}/make/{length}", gateway.url));
        command
            .env("TMPDIR", scene.path("missing"))
            .output()
            .unwrap()
    };
    assert!(expect(call(8 * MIB), 0, "") == pattern(8 * MIB));
    assert!(expect(call(17 * MIB), 3, "set TMPDIR").is_empty());
    assert_eq!(gateway.requests(), 2);
}

#[test]
fn a_lagging_replica_behind_one_address_is_not_a_rollback() {
    let (scene, gateway) = (Scene::new(), Service::new().gateway(Behavior::Lags));
    for _ in 0..2 {
        let called = scene.run(&format!("call {}/make/1", gateway.url));
        expect(called, 0, "verified");
    }
}

#[test]
fn a_rollback_has_one_next_step() {
    let scene = Scene::new();
    for (code, words) in [(0, "verified"), (1, "next: keep both checkpoints")] {
        let gateway = Service::new().gateway(Behavior::Correct);
        expect(
            scene.run(&format!("call {}/make/1", gateway.url)),
            code,
            words,
        );
    }
}
