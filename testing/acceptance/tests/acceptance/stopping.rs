//! A graceful stop finishes what was accepted, and one replica's stop does not wait for others' work.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use byzantine_harness::eventually::{eventually, within};
use byzantine_harness::programs::program;
use byzantine_harness::service::Part;
use byzantine_harness::{Call, Launch, Service};
use nix::sys::signal::{Signal, kill};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::watch;

async fn start() -> Service {
    let app = program("target").display().to_string();
    let service = Launch::command(&[&app]).start().await;
    service.client().call(&Call::get("/", "first"), 1).await;
    service
}

/// Sends a request that takes the app 0.3 seconds, except for the last `withheld` bytes.
async fn send(service: &Service, withheld: usize) -> TcpStream {
    let request = b"POST /slow HTTP/1.1\r\nhost: localhost\r\ncontent-length: 3\r\n\r\n0.3";
    let stream = TcpStream::connect(service.gateway_address(1)).await;
    let mut stream = stream.expect("the gateway listens");
    let sent = stream.write_all(&request[..request.len() - withheld]).await;
    sent.expect("the request is sent");
    stream
}

async fn assert_answered(mut stream: TcpStream) {
    let mut response = String::new();
    let read = stream.read_to_string(&mut response).await;
    read.expect("the connection ends in order");
    assert!(response.starts_with("HTTP/1.1 200 "), "{response:?}");
    assert!(response.ends_with("done\n"), "{response:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn stopping_all_replicas_answers_what_one_gateway_accepted() {
    let mut service = start().await;
    let mut running = Vec::new();
    for _ in 0..4 {
        running.push(send(&service, 0).await);
    }
    let mut uploading = send(&service, 1).await;
    let clients = async {
        for stream in running {
            assert_answered(stream).await;
        }
        // The other replicas have nothing to do now, and have not heard of this request.
        tokio::time::sleep(Duration::from_secs(1)).await;
        uploading.write_all(b"3").await.expect("it is still open");
        assert_answered(uploading).await;
    };
    tokio::join!(service.stop(), clients);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_primary_that_stops_alone_under_load_leaves_and_hands_over() {
    let mut service = start().await;
    let status = service.status(1).await.expect("it has a status");
    let (primary, witness) = (status.primary, (status.primary + 1) % 4);
    let (client, (stop, stopped)) = (service.client_without(primary), watch::channel(false));
    let load = async {
        let mut statuses = BTreeMap::<u16, usize>::new();
        for number in (0..).take_while(|_| !*stopped.borrow()) {
            let call = Call::post("/slow", &0.02.into(), format!("load-{number}"));
            let status = client.call(&call, number).await.status();
            *statuses.entry(status).or_default() += 1;
        }
        statuses
    };
    let leave = async {
        let (pid, signaled) = (service.pid(primary, Part::Sidecar), Instant::now());
        kill(pid.expect("it runs"), Signal::SIGTERM).expect("our own process takes signals");
        let gone = async || (service.pid(primary, Part::Sidecar) != pid).then_some(());
        // Half of the time after which a replica leaves in any case.
        within(Duration::from_secs(9), "the primary has left", gone).await;
        println!("the primary left after {:?}", signaled.elapsed());
        let replaced = async || {
            service
                .status(witness)
                .await
                .filter(|it| it.primary != primary)
        };
        eventually("another replica is primary", replaced).await;
        stop.send_replace(true);
    };
    let (statuses, ()) = tokio::join!(load, leave);
    assert_eq!(statuses.into_keys().collect::<Vec<_>>(), [200]);
    service.stop().await;
}
