//! What a replica tells of its clients to others than its owner.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Duration;

use byzantine_harness::eventually::eventually;
use byzantine_harness::exchange::Http;
use byzantine_harness::programs::byz;

use crate::common::target;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

#[tokio::test(flavor = "multi_thread")]
async fn the_status_tells_where_answers_differ_and_not_what_they_say() {
    let mut service = target().start().await;
    let url = format!("{}/odd?token=s3cret", service.gateway(0));
    let answer = Http::default().get(&url, ANSWER_TIMEOUT).await;
    assert!(answer.is_ok_and(|answer| answer.text().contains("IBAN")));
    let differs = async || {
        let status = service.status(0).await?;
        status.divergences.first().cloned()
    };
    let named = eventually("the status names what differed", differs).await;
    assert!(named.request.starts_with("GET /odd"), "{named:?}");
    assert_eq!(named.differs.place(), "content at `/owner`");
    let page = format!("{}/status", service.administration(0));
    let page = Http::default().get(&page, ANSWER_TIMEOUT).await;
    let page = page.expect("the status is there").text();
    assert!(!page.contains("IBAN") && !page.contains("s3cret"), "{page}");
    let data = service.data().display().to_string();
    let owner = byz(["status", "--data", &data]);
    assert!(owner.output.contains("IBAN"), "{}", owner.output);
    service.stop().await;
}

/// Whether another user of the machine can get to a file.
fn is_open(path: &Path, top: &Path) -> bool {
    let others = |path: &Path| {
        path.metadata()
            .map_or(0, |it| it.permissions().mode() & 0o077)
    };
    let mut ancestors = path.ancestors().take_while(|path| path.starts_with(top));
    ancestors.all(|path| others(path) != 0)
}

#[tokio::test(flavor = "multi_thread")]
async fn others_on_the_machine_read_nothing_of_clients() {
    let mut service = target().start().await;
    let data = service.data();
    for name in ["ledger/ledger.redb", "ledger/journal", "sidecar.log", "app"] {
        let path = data.join("replica-0").join(name);
        assert!(
            path.exists() && !is_open(&path, &data),
            "{}",
            path.display()
        );
    }
    assert!(
        is_open(&service.policy_file(), &data),
        "everybody may have the policy"
    );
    service.stop().await;
}
