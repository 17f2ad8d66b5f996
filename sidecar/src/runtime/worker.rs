//! A runtime with one thread, for tasks that take turns and gain nothing from a second core.
//!
//! On a shared runtime, each hand-over between them may wake another thread.

use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

use crate::error::SidecarError;

/// Dropping it ends its tasks, without waiting for them.
pub(crate) struct Worker(Option<Runtime>);

impl Worker {
    pub(crate) fn start(name: &str) -> Result<Self, SidecarError> {
        let mut builder = Builder::new_multi_thread();
        let runtime = builder
            .worker_threads(1)
            .thread_name(name)
            .enable_all()
            .build();
        Ok(Self(Some(
            runtime.map_err(|source| SidecarError::Thread { source })?,
        )))
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
        self.0.as_ref().expect("only dropping takes it").spawn(task)
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}
