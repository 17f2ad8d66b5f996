//! Lets work go on only while a gate is open.

use tokio::sync::watch;

/// All clones are the same gate.
#[derive(Debug, Clone)]
pub struct Gate {
    is_open: watch::Sender<bool>,
    /// Each piece of work holds a receiver.
    inside: watch::Sender<()>,
}

impl Gate {
    /// A gate in the given state, with no work inside.
    pub fn new(is_open: bool) -> Self {
        Self {
            is_open: watch::Sender::new(is_open),
            inside: watch::Sender::default(),
        }
    }

    /// Lets waiting and later work pass.
    pub fn open(&self) {
        self.is_open.send_replace(true);
    }

    /// Ends all work, without waiting for that.
    pub fn close(&self) {
        self.is_open.send_replace(false);
    }

    /// Ends all work, and returns when it has been dropped.
    pub async fn clear(&self) {
        self.close();
        self.inside.closed().await;
    }

    /// Waits until the gate is in the given state, which may be at once.
    pub async fn wait_until(&self, is_open: bool) {
        // The sender is at hand, so this cannot fail.
        let _ = (self.is_open.subscribe().wait_for(|it| *it == is_open)).await;
    }

    /// `None` if the gate is closed before the work is done.
    pub async fn run<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let _inside = self.inside.subscribe();
        tokio::select! {
            biased;
            () = self.wait_until(false) => None,
            done = work => Some(done),
        }
    }
}

/// For the connections of an HTTP client.
impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Gate {
    fn execute(&self, connection: F) {
        let gate = self.clone();
        tokio::spawn(async move { gate.run(connection).await });
    }
}
