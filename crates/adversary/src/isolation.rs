//! A file that cuts a running replica off: whoever can write its volume can do so.

use std::path::PathBuf;
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use byzantine_base::runtime::interposer::Interposer;
use byzantine_base::runtime::interposer::{Isolation, Outbound, Outgoing};
use http::{HeaderMap, StatusCode};
use tokio::sync::watch;

/// How often the file is looked for; a file system tells nobody that one has come.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// A replica that is cut off from its peers while a file exists.
pub(crate) struct Isolated {
    inner: Box<dyn Interposer>,
    isolation: Isolation,
}

impl Isolated {
    /// Looks for the file until this is dropped.
    pub(crate) fn by(file: PathBuf, inner: Box<dyn Interposer>) -> Self {
        let (switch, isolation) = watch::channel(file.exists());
        thread::spawn(move || {
            while !switch.is_closed() {
                thread::sleep(CHECK_INTERVAL);
                let isolated = file.exists();
                switch.send_if_modified(|last| std::mem::replace(last, isolated) != isolated);
            }
        });
        let isolation = Isolation::new(isolation);
        Self { inner, isolation }
    }
}

impl Interposer for Isolated {
    fn outbound(&self, outbound: &Outbound<'_>) -> Vec<Outgoing> {
        self.inner.outbound(outbound)
    }

    fn isolation(&self) -> Isolation {
        self.isolation.clone()
    }

    fn application_response(
        &self,
        status: &mut StatusCode,
        headers: &mut HeaderMap,
        body: &mut Bytes,
    ) {
        self.inner.application_response(status, headers, body);
    }

    fn client_response(&self, response: http::Response<Bytes>) -> http::Response<Bytes> {
        self.inner.client_response(response)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use byzantine_base::runtime::interposer::Honest;

    use super::*;

    #[tokio::test]
    async fn the_file_cuts_the_replica_off_and_its_absence_lets_it_rejoin() {
        let volume = tempfile::tempdir().unwrap();
        let file = volume.path().join("isolate");
        fs::write(&file, "").unwrap();
        let mut isolation = Isolated::by(file.clone(), Box::new(Honest)).isolation();
        assert!(isolation.lasts());
        fs::remove_file(&file).unwrap();
        isolation.ended().await;
        fs::write(&file, "").unwrap();
        isolation.begun().await;
    }
}
