//! What a reader can reach besides files.

use byzantine_base::telemetry::status::AdoptionDelay;
use byzantine_harness::eventually::until;
use byzantine_harness::programs::repository;
use byzantine_harness::reconfigure::{adopted, delayed};
use byzantine_harness::{Launch, Service};

use super::{READERS, page, read, warnings, write};

const WAYS: [&str; 6] = ["path", "abstract", "datagram", "tcp", "udp", "pipe"];

const DIRECTORY: [&str; 2] = ["--state", "directory"];

fn command(options: &[&str]) -> Launch {
    let project = repository().join("testing/acceptance/apps/projects/outlets");
    let launch = Launch::command(&["python3", "-S", "app.py"]).in_project(&project);
    launch.with_options(options)
}

fn launch(options: &[&str]) -> Launch {
    command(&[&DIRECTORY, &READERS[..], options].concat())
}

async fn assert_all_ways(service: &Service, whose: &str, outcome: &str) {
    assert_ways(service, &WAYS, whose, outcome).await;
}

async fn assert_ways(service: &Service, ways: &[&str], whose: &str, outcome: &str) {
    for way in ways {
        let path = format!("/{whose}/{way}");
        assert_eq!(
            page(&service.following(None), read(&path)).await,
            outcome,
            "{path}"
        );
    }
}

async fn warns(service: &Service, text: &str) {
    let has_it = |it: &String| it.contains(text);
    until(text, async || warnings(service, 0).await, has_it).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_reaches_its_own_sockets_and_none_of_the_main_process() {
    let mut service = launch(&[]).start().await;
    assert_all_ways(&service, "own", "sent").await;
    assert_eq!(page(&service.client(), write()).await, 0);
    assert_eq!(warnings(&service, 0).await, "");
    assert_all_ways(&service, "main", "refused").await;
    assert_eq!(page(&service.client(), write()).await, 0);
    warns(&service, "was refused the use of stream").await;
    service.stop().await;
}

/// Adoption: readers lose the socket of the main process.
#[tokio::test(flavor = "multi_thread")]
async fn a_service_of_version_7_adopts_only_once_its_readers_have_served_without_such_a_socket() {
    let mut service = launch(&[]).of_version(7).start().await;
    service.stop().await;
    service.allow_adoption();
    service.start().await;
    delayed(&service, 0, AdoptionDelay::ReadersUntried).await;
    // Outside a pod, a reader's connection to another process's port counts as a call to another service.
    let allowed: Vec<_> = WAYS.into_iter().filter(|it| *it != "tcp").collect();
    assert_ways(&service, &allowed, "main", "sent").await;
    warns(&service, "has used stream").await;
    for replica in service.replicas() {
        delayed(&service, replica, AdoptionDelay::ReaderSockets).await;
    }
    service.stop().await;

    service.start().await;
    assert_ways(&service, &["path"], "own", "sent").await;
    adopted(&mut service).await;
    assert_all_ways(&service, "main", "refused").await;
    service.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_without_the_library_serve_with_a_warning() {
    let mut service = launch(&["--determinism", "own"]).start().await;
    assert_all_ways(&service, "own", "sent").await;
    warns(&service, "nothing blocks the connections of readers").await;
    service.stop().await;
}
