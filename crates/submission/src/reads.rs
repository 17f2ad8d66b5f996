//! How unordered reads travel between the gateway, the driver and the executor.

use std::sync::Arc;
use std::time::Duration;

use byzantine_base::config::App;
use byzantine_consensus::limits::GATEWAY_READS;
use byzantine_consensus::{Fallback, Outcome, ReadCall, ReadEnd, ReadTicket, Request};
use byzantine_proof::MAX_MEMBERS;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{Instant, timeout};

/// The reads that a replica can hold for all gateways, and so the length of its queues.
pub const READ_QUEUE: usize = GATEWAY_READS * MAX_MEMBERS;

/// What the driver is told about reads.
#[derive(Debug)]
pub enum ReadInput {
    /// A client of this gateway wants one.
    Asked(Request, oneshot::Sender<ReadEnd>),
    /// The app has responded to one, or will not.
    Ran(ReadTicket, Outcome),
}

/// A read on its way to the app.
#[derive(Debug)]
pub struct AppRead {
    /// The request to run, with the ticket that identifies the read to the driver.
    pub call: ReadCall,
    /// The time after which the result is no longer wanted.
    pub deadline: Instant,
    driver: mpsc::Sender<ReadInput>,
}

impl AppRead {
    /// Sends `outcome` to the driver without waiting. A full or closed queue drops the outcome.
    pub fn report(&self, outcome: Outcome) {
        // A driver that has ended or is behind gives up on the read by itself.
        let _ = self
            .driver
            .try_send(ReadInput::Ran(self.call.ticket, outcome));
    }
}

/// The gateway's way to a driver, for reads.
pub struct Reader {
    app: Arc<App>,
    driver: mpsc::Sender<ReadInput>,
    places: Semaphore,
    /// For a driver that is held up by its disk; otherwise the core ends each read sooner.
    timeout: Duration,
}

/// A driver's ends.
pub struct ReadPort {
    /// The app on which the reads run.
    pub app: Arc<App>,
    /// New reads from the gateway, and the outcomes of reads that have run.
    pub inputs: mpsc::Receiver<ReadInput>,
    own: mpsc::Sender<ReadInput>,
    executor: mpsc::Sender<AppRead>,
}

impl Reader {
    /// The gateway's and the driver's ends; `None` if the app declares no read-only path.
    pub fn channel(
        app: &App,
        executor: &mpsc::Sender<AppRead>,
        timeout: Duration,
    ) -> Option<(Self, ReadPort)> {
        let app = Arc::new(
            Some(app)
                .filter(|it| !it.read_only_paths.is_empty())?
                .clone(),
        );
        let (driver, inputs) = mpsc::channel(READ_QUEUE);
        let port = ReadPort {
            app: Arc::clone(&app),
            inputs,
            own: driver.clone(),
            executor: executor.clone(),
        };
        let reader = Self {
            app,
            driver,
            places: Semaphore::new(GATEWAY_READS),
            timeout,
        };
        Some((reader, port))
    }

    /// Has the replicas respond to a request without ordering it.
    pub async fn read(&self, request: &Request) -> ReadEnd {
        if !self
            .app
            .declares_read_only(&request.method, &request.target)
        {
            return Err(Fallback::Ineligible);
        }
        let _place = self.places.try_acquire().map_err(|_| Fallback::Busy)?;
        let (reply, end) = oneshot::channel();
        let asked = self
            .driver
            .try_send(ReadInput::Asked(request.clone(), reply));
        asked.map_err(|_| Fallback::Unavailable)?;
        let end = timeout(self.timeout, end)
            .await
            .map_err(|_| Fallback::Timeout)?;
        end.unwrap_or(Err(Fallback::Unavailable))
    }
}

impl ReadPort {
    /// Hands a read to the executor; false if its queue is full.
    pub fn run(&self, call: ReadCall) -> bool {
        let read = AppRead {
            deadline: Instant::now() + call.patience,
            call,
            driver: self.own.clone(),
        };
        self.executor.try_send(read).is_ok()
    }
}
