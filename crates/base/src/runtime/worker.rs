//! A task with a thread of its own, which it shares with the tasks that it spawns.
//!
//! On a shared runtime, each hand-over between such tasks may wake another thread.

use std::cell::Cell;

use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

use crate::error::SidecarError;

thread_local! {
    /// Set by a test that steps whole sidecars by a paused clock. A sidecar that such a thread runs
    /// keeps its driver and its workers on its own runtime.
    pub static IS_STEPPED: Cell<bool> = const { Cell::new(false) };
}

/// Dropping it ends its tasks, without waiting for them.
pub struct Worker {
    task: JoinHandle<()>,
    runtime: Option<Runtime>,
}

impl Worker {
    /// Runs `task` on a new runtime with one worker thread, which is called `name`.
    pub fn spawn(
        name: &str,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> Result<Self, SidecarError> {
        if IS_STEPPED.get() {
            let (task, runtime) = (tokio::spawn(task), None);
            return Ok(Self { task, runtime });
        }
        let mut builder = Builder::new_multi_thread();
        let runtime = builder
            .worker_threads(1)
            .thread_name(name)
            .enable_all()
            .build();
        let runtime = runtime.map_err(|source| SidecarError::Thread { source })?;
        Ok(Self {
            task: runtime.spawn(task),
            runtime: Some(runtime),
        })
    }

    /// Waits until the task has returned or panicked.
    pub async fn ended(&mut self) {
        if !self.task.is_finished() {
            // A panic has printed its message.
            let _ = (&mut self.task).await;
        }
    }

    /// Ends the task before its runtime, which it may be using.
    pub async fn stop(mut self) {
        self.task.abort();
        self.ended().await;
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        if let Some(runtime) = self.runtime.take() {
            runtime.shutdown_background();
        }
    }
}
