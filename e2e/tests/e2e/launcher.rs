//! Apps under the launcher, with restricted Pod Security: a Go program, and third-party servers
//! with `Directory` state.

mod directory;
mod django;
mod go;
mod pypiserver;
mod spring_boot;

use byzantine_e2e::node::Node;
use byzantine_e2e::{Namespace, Service};
use serde_json::json;

use django::Django;
use pypiserver::Pypiserver;
use spring_boot::SpringBoot;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn go_and_pypiserver_survive_kills() {
    let namespace = Namespace::new("e2e-launcher");
    let index = directory::apply::<Pypiserver>(&namespace, 20);
    let orders = Service::apply(namespace.cluster(), &go::manifest(&namespace));
    let node = Node::enter();
    go::has_agreed_time_and_randomness(&orders, &node).await;
    directory::keeps_its_writes::<Pypiserver>(&index, &node, 20).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn pypiserver_restarts_in_bounded_time() {
    directory::restarts_in_bounded_time::<Pypiserver>("e2e-pypiserver").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn django_restarts_in_bounded_time() {
    directory::restarts_in_bounded_time::<Django>("e2e-django").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn spring_boot_survives_restarts_and_a_replacement() {
    directory::survives_without_certified_snapshots::<SpringBoot>("e2e-spring-boot").await;
}

#[test]
#[ignore = "long"]
fn the_status_quotes_a_launcher_that_gives_up() {
    let namespace = Namespace::new("e2e-no-command");
    let mut manifest = go::manifest(&namespace);
    manifest["spec"]["app"]["command"] = json!(["/no-such-program"]);
    let service = Service::apply(namespace.cluster(), &manifest);
    let ready = service.comes_to("Ready", "LauncherFailed");
    println!("    {}", ready.message);
    assert!(ready.message.contains("/no-such-program"), "{ready:?}");
}
