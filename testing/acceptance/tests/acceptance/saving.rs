//! What `byz call` saves, `byz verify` accepts.

use std::fs;

use byzantine_harness::Launch;
use byzantine_harness::programs::byz;

#[tokio::test(flavor = "multi_thread")]
async fn a_response_saved_by_call_verifies() {
    // The proof is saved even though the gateway only links to it.
    let launch = Launch::wallet_with("  proofs: {transport: Link}");
    let mut service = launch.start().await;
    let directory = tempfile::tempdir().expect("a directory");
    let path = |name: &str| directory.path().join(name).display().to_string();
    let (whole, head, body) = (path("whole"), path("head"), path("body"));
    let policy = service.policy_file().display().to_string();
    let run = |words: &[&str]| byz(words.iter().copied().chain(["--policy", &policy]));
    let url = service.gateway(0) + "/accounts";
    let json = r#"{"owner":"ada","opening":1}"#;
    let open =
        |words: &[&str]| run(&[&["call", &url, "--json", json, "--key", "k"], words].concat());

    fs::write(&whole, open(&["-i"]).output).expect("the output can be saved");
    let saved = open(&["-sf", "-D", &head, "-o", &body]);
    assert!(
        saved.output.is_empty() && saved.errors.is_empty(),
        "{saved:?}"
    );
    for files in [&[&whole[..]][..], &[&head, &body]] {
        let verified = run(&[&["verify", "--url", &url, "--json", json], files].concat());
        assert_eq!(verified.code, Some(0), "{verified:?}");
    }
    let untyped = run(&["verify", "--url", &url, "-d", json, &whole]);
    let advised = untyped
        .errors
        .contains("add -H 'Content-Type: application/json'");
    assert!(untyped.code == Some(1) && advised, "{untyped:?}");

    let missing = service.gateway(0) + "/missing";
    for (flag, has_body) in [("--fail", false), ("--fail-with-body", true)] {
        let failed = run(&["call", flag, &missing]);
        assert_eq!(
            (failed.code, !failed.output.is_empty()),
            (Some(22), has_body)
        );
    }
    service.stop().await;
}
