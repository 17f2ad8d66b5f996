//! The admin port while a replica waits for the disk space to start with.

use std::sync::Arc;

use tokio::net::TcpListener;

use super::server::{Page, Pages, before_start, serve};

/// Reports the replica as alive and not ready, until it is dropped.
pub(crate) async fn serve_full_disk(listener: &TcpListener) {
    serve(Arc::new(FullDisk), listener).await;
}

struct FullDisk;

impl Pages for FullDisk {
    async fn page(&self, path: &str) -> Option<Page> {
        before_start(path, "the disk is full; free disk space")
    }
}
