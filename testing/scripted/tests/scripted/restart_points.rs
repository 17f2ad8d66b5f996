//! What the tests of `Directory` apps wait for, and the orders that they give.

use byzantine_harness::eventually::until;
use byzantine_proof::Digest;
use byzantine_recovery::Order;
use byzantine_scripted::Service;
use byzantine_status::{DirectoryStatus, KeptFiles, PointStatus, Status};
use byzantine_store::orders::Orders;

/// The first report of a replica that is as expected.
pub(crate) async fn reports(
    service: &Service,
    replica: u8,
    expected: impl Fn(&Status) -> bool,
) -> Status {
    let status = async || service.status(replica).await;
    let is_expected = |status: &Option<Status>| status.as_ref().is_some_and(&expected);
    until("it reports", status, is_expected).await.unwrap()
}

/// The same for its snapshots.
pub(crate) async fn snapshots(
    service: &Service,
    replica: u8,
    expected: impl Fn(&DirectoryStatus) -> bool,
) -> DirectoryStatus {
    let is_expected = |status: &Status| status.directory.as_ref().is_some_and(&expected);
    let status = reports(service, replica, is_expected).await;
    status.directory.unwrap()
}

pub(crate) fn points(status: &Status) -> Option<&PointStatus> {
    status.directory.as_ref()?.points.as_ref()
}

/// Waits until all replicas are ready, and have the same ledger.
pub(crate) async fn caught_up(service: &Service) {
    let roots = async || {
        let mut roots = Vec::new();
        for replica in service.replicas() {
            let status = reports(service, replica, |status| status.ready).await;
            roots.push((status.ledger_size, status.ledger_root));
        }
        roots
    };
    until("all have caught up", roots, |roots| {
        roots.iter().all(|root| *root == roots[0])
    })
    .await;
}

/// Waits for a certified snapshot with every call so far, which all administrators request.
pub(crate) async fn take_snapshot(service: &Service) {
    let call = points(&service.status(0).await.unwrap()).unwrap().last_call;
    for replica in service.replicas() {
        give(service, replica, Order::Snapshot(call));
    }
    for replica in service.replicas() {
        snapshots(service, replica, |own| own.certified_ordinal >= Some(call)).await;
    }
}

fn give(service: &Service, replica: u8, order: Order) {
    let data = service.config(replica).data;
    Orders::of(&data).give(order).unwrap();
}

/// Asks a replica to stop its serving app, and to keep the files.
pub(crate) fn request_files(service: &Service, replica: u8) {
    give(service, replica, Order::Stop);
}

/// Approves these files on every replica.
pub(crate) fn approve(service: &Service, files: &KeptFiles, accepts_loss: bool) {
    for replica in service.replicas() {
        approve_on(
            service,
            replica,
            &files.digest,
            files.finished,
            accepts_loss,
        );
    }
}

/// Approves kept files or a snapshot with every write up to the call `finished`.
pub(crate) fn approve_on(
    service: &Service,
    replica: u8,
    digest: &str,
    finished: u64,
    accepts_loss: bool,
) {
    let digest = Digest::from_hex(digest).unwrap();
    let order = Order::Files {
        digest,
        finished,
        accepts_loss,
    };
    give(service, replica, order);
}
