//! What tasks need of each other: values that they share, work beside them, pauses out of step.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Semaphore;

/// Takes a value that is changed whole, so that it can be used even if a task panicked meanwhile.
pub fn lock<T>(value: &Mutex<T>) -> MutexGuard<'_, T> {
    value.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs blocking or long work on a thread of its own, so that it delays no other task.
pub async fn run_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    let done = tokio::task::spawn_blocking(work).await;
    // A panic there is a broken invariant of its own.
    done.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))
}

/// Waits for one of the turns, and returns `work` with it. Blocking work goes on when its caller is
/// canceled, so a turn that the caller kept would not limit how much of it runs.
pub async fn in_turn<T, W: FnOnce() -> T>(
    turns: &Arc<Semaphore>,
    work: W,
) -> impl FnOnce() -> T + use<T, W> {
    // Nobody closes such a semaphore.
    let turn = Arc::clone(turns).acquire_owned().await;
    move || {
        let _turn = turn;
        work()
    }
}

/// Half the pause and a random part of the other half, so that replicas started together do not
/// ask or dial in step.
pub fn jittered(pause: Duration) -> Duration {
    let random = getrandom::u32().unwrap_or(0);
    pause / 2 + pause.mul_f64(f64::from(random) / f64::from(u32::MAX) / 2.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn work_keeps_its_turn_after_its_caller_is_canceled() {
        let turns = Arc::new(Semaphore::new(1));
        let (started, has_started) = tokio::sync::oneshot::channel();
        let (end, ended) = std::sync::mpsc::channel();
        let work = move || started.send(()).map(|()| ended.recv());
        tokio::select! {
            _ = async { run_blocking(in_turn(&turns, work).await).await } => unreachable!(),
            _ = has_started => {}
        }
        assert_eq!(turns.available_permits(), 0);
        end.send(()).unwrap();
        drop(turns.acquire().await.unwrap());
    }
}
