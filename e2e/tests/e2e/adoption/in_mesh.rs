//! The same in a namespace whose pods get the containers of a service mesh before their own.

use std::path::Path;

use byzantine_e2e::cluster::eventually;
use byzantine_e2e::injector::Injector;
use byzantine_e2e::service::LIMIT;
use byzantine_e2e::{Namespace, Service};
use byzantine_harness::backups;
use byzantine_harness::programs::byz;

use super::{Index, NAME, has_endpoints, path_of, reaches, release, serves_and_stores};
use crate::recovery::lost_quorum::{await_loss, destroy, digest, recover, says, serves_in};

fn back_up(service: &Service, desk: &Path) {
    let [cold, online] = ["cold", "online.age"].map(|it| desk.join(it).display().to_string());
    let (namespace, recipient) = (service.namespace(), backups::recipient());
    let words = ["online-backup", &online, NAME, "-n", namespace];
    says(&byz([&words[..], &["-r", &recipient]].concat()), 0, &[]);
    let copied = byz(["backup", NAME, &cold, "-n", namespace]);
    print!("{}{}", copied.output, copied.errors);
    says(&copied, 0, &["copied"]);
    service.ready();
    service.full_strength();
}

/// The packages from before and after the adoption are in the base and in a snapshot.
fn export(service: &Service, desk: &Path, policy: &str) {
    let [live, saved, online] =
        ["live", "saved", "online.age"].map(|it| desk.join(it).display().to_string());
    let identity = backups::identity().display().to_string();
    let exported = byz(["export", &live, NAME, "-n", service.namespace()]);
    print!("{}{}", exported.output, exported.errors);
    says(&exported, 0, &["lack no later write", "agreed by"]);
    let words = ["export", &saved, "--backup", &online, "-i", &identity];
    let exported = byz([&words[..], &["--policy", policy, "--no-snapshot"]].concat());
    says(&exported, 0, &["is trusted"]);
    for (directory, name) in [(&live, "before"), (&live, "saved"), (&saved, "before")] {
        let text = std::fs::read_to_string(format!("{directory}/{name}-1.0.tar.gz"));
        assert_eq!(text.expect("the package is exported").trim_end(), name);
    }
}

/// Accepts a recovery, and downloads the packages with verified proofs.
fn has_kept(service: &Service, policy: &str, recovery: &str, packages: &[&str]) {
    let endpoint = service.endpoint();
    let insist = |command: &str, path: &str, options: &[&str]| {
        eventually(command, LIMIT, || {
            let url = format!("{}{path}", endpoint.url());
            let ran = byz([&[command, &url, "--policy", policy], options].concat());
            endpoint.fail_over();
            (ran.code == Some(0))
                .then_some(ran.output)
                .ok_or(ran.errors)
        })
    };
    insist("policy", "", &["--accept-recovery", recovery]);
    for name in packages {
        assert_eq!(insist("call", &path_of(name), &[]).trim_end(), *name);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn pypiserver_is_adopted_backed_up_recovered_and_released() {
    let namespace = Namespace::new("e2e-mesh");
    let _injector = Injector::start(&namespace);
    let index = Index::start(namespace).await;
    let service = index.adopt();
    reaches(&service, "Adopted", |_| {});
    service.full_strength();
    let pod = service.find_pod(0).expect("the replica has a pod");
    assert_eq!(pod["spec"]["initContainers"][0]["name"], "native-proxy");
    assert_eq!(pod["spec"]["containers"][0]["name"], "proxy");
    has_endpoints(&index);
    serves_and_stores(&service, "adopted").await;

    let desk = tempfile::tempdir().expect("there is a directory");
    let policy = desk.path().join("policy").display().to_string();
    std::fs::write(&policy, service.policy().to_string()).expect("it is writable");
    back_up(&service, desk.path());
    has_endpoints(&index);
    serves_and_stores(&service, "saved").await;
    export(&service, desk.path(), &policy);

    destroy(&index.namespace, &service, "1,2");
    await_loss(&service);
    let recovered = recover(&service, &["--yes"]);
    says(&recovered, 0, &["acknowledged request"]);
    serves_in(&service, 1);
    let packages = ["before", "adopted", "saved"];
    has_kept(&service, &policy, &digest(&recovered), &packages);
    println!("    the recovered service serves {packages:?}");

    release(&service);
    reaches(&service, "Released", |_| {});
    index.is_back_with(&packages).await;
}
